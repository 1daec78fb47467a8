/**
 * Checks the includes of native/: a layer includes only the layers that it is built on, headers form no cycle, and only
 * the addon knows Node-API. Prints one line for each violation, and exits with 1 if there is any.
 *
 *   node scripts/native-layers.mjs [FOLDER]   default: native/
 */
import { readFileSync } from 'node:fs';
import { relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { codeFilesIn, includesOf } from './native/sources.mjs';

/** The layers that each one is built on. It may include those, and all that they may include. */
const LAYERS = {
  store: [],
  replication: ['store'],
  migrations: ['replication'],
  lua: [],
  commands: ['migrations', 'lua'],
  protocol: ['commands'],
  'protocol/henge': ['protocol'],
  'protocol/peer': ['protocol/henge'],
  'protocol/resp': ['protocol'],
  tls: [],
  'server/connections': ['protocol/peer', 'protocol/resp'],
  'server/channels': ['server/connections'],
  'server/forwarding': ['server/connections'],
  'server/sessions': ['server/channels', 'server/forwarding'],
  'server/streams': ['server/sessions'],
  'server/engine': ['server/streams'],
  'server/io': ['server/engine', 'tls'],
  addon: ['server/io'],
  test: ['server/io'],
};
const NODE_API = /^[ \t]*#[ \t]*include[ \t]*[<"](?:[^>"]*\/)?((?:node_api|js_native_api|napi)\w*\.h)[>"]/m;

const FOLDER = resolve(process.argv[2] ?? fileURLToPath(new URL('../native', import.meta.url)));
const FILES = new Map(codeFilesIn(FOLDER).map(describe));

const violations = [...[...FILES.keys()].flatMap(violationsOf), ...cycles()];
for (const violation of violations) console.log(violation);
process.exitCode = violations.length === 0 ? 0 : 1;

function describe(path) {
  const text = readFileSync(path, 'utf8');
  const includes = includesOf(path, text).map((header) => relative(FOLDER, header));
  return [relative(FOLDER, path), { includes, nodeApi: NODE_API.exec(text)?.[1] }];
}

function violationsOf(file) {
  const layer = layerOf(file);
  if (layer === undefined) return [`${file} is in no layer; scripts/native-layers.mjs lists them`];
  const { includes, nodeApi } = FILES.get(file);
  const found = includes.flatMap((header) => {
    if (!FILES.has(header)) return [`${file} includes ${header}, which does not exist`];
    const other = layerOf(header);
    if (other === undefined || mayInclude(layer, other)) return [];
    return [`${file} includes ${header}, but ${layer}/ must not depend on ${other}/`];
  });
  if (nodeApi !== undefined && layer !== 'addon')
    found.push(`${file} includes ${nodeApi}, but only addon/ may use Node-API`);
  return found;
}

/** The innermost layer that contains the file. */
function layerOf(file) {
  if (file === 'addon.cc') return 'addon';
  return Object.keys(LAYERS).findLast((layer) => file.startsWith(`${layer}/`));
}

function mayInclude(layer, other) {
  return layer === other || LAYERS[layer].some((lower) => mayInclude(lower, other));
}

/** A depth-first search: a file that is reached again from itself closes a cycle. */
function cycles() {
  const found = [];
  const finished = new Set();
  const visit = (file, trail) => {
    if (trail.includes(file)) {
      found.push(`includes form a cycle: ${[...trail.slice(trail.indexOf(file)), file].join(' -> ')}`);
    } else if (!finished.has(file)) {
      for (const header of FILES.get(file)?.includes ?? []) visit(header, [...trail, file]);
      finished.add(file);
    }
  };
  for (const file of FILES.keys()) visit(file, []);
  return found;
}
