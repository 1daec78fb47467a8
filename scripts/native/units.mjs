/**
 * Joins native sources into larger translation units (a unity build), written to native/build/units/. Most of the work
 * on a file goes into its headers and templates, and a unit does that work once for all its files.
 */
import { basename, dirname, join, relative } from 'node:path';
import { writeIfChanged } from './files.mjs';
import { inputReader, ROOT, sourcesOf } from './sources.mjs';

const UNITS = 'native/build/units';
/** Larger units save little more, take more memory, and leave cores without work. */
const UNIT_FILES_MAX = 32;
const UNIT_TESTS_MAX = 12;
/** These define functions of the C library, which the headers of other files declare differently. */
const STAND_INS = /^portable/;

const INCLUDE = /^#include (?:"([^"]+)"|<[^>]+>)/gm;
const CONDITION = /^#if/m;
const ANONYMOUS_NAMESPACE = /^namespace \{$.*?^\} +\/\/ namespace$/gms;
const DEFINITION = /^(?!namespace|template)\w.*? (\w+)(?: final)?(?:[([{]| [={:])/gm;
const REPLACES_NEW = /^void\* operator new\(/m;

/** `store` for native/test/store_test.cc. */
export function nameOfTest(path) {
  return basename(path, '_test.cc');
}

/**
 * Returns units as { path, sources }. A unit is a program that runs the test file named by its argument. Each file is
 * in a namespace of its own, so its headers are included beforehand. Files share a unit if they test the same layers.
 * A file stays alone if it has an `#if`, which may stand around an include, or if it replaces `operator new`, which
 * would take checks of AddressSanitizer from the others.
 */
export async function testUnits(tests) {
  const inputsOf = inputReader();
  const textOf = (path) => inputsOf(path)[0].text;
  const isAlone = (path) => CONDITION.test(textOf(path)) || inputsOf(path).some(({ text }) => REPLACES_NEW.test(text));
  const includesIn = (path) =>
    Array.from(textOf(path).matchAll(INCLUDE), ([line, name]) => (name ? include(join(dirname(path), name)) : line));
  const linesOf = (sources) => [
    ...new Set(sources.flatMap(includesIn)),
    ...sources.flatMap((path) => [`namespace ${nameOfTest(path)}_test {`, include(path), '}']),
    'int main(int count, char** words) {',
    '  const std::string name = count == 2 ? words[1] : "";',
    ...sources.map(nameOfTest).map((name) => `  if (name == "${name}") return ${name}_test::main();`),
    `  std::puts("Name one test: ${sources.map(nameOfTest).join(', ')}");`,
    '  return 2;',
    '}',
  ];
  const layersOf = (path) => [...new Set(inputsOf(path).map((input) => layerOf(input.path)))].sort().join();
  const groups = groupsOf(tests, (path) => (isAlone(path) ? path : layersOf(path)));
  return Promise.all(groups.map((sources) => unitOf(sources, linesOf)));
}

/**
 * Returns the units of a part as { path, sources }, each from one layer. Two files are kept apart if a private name
 * of one means something else to the other. Patterns find those names; if the compiler reports one more, rename it.
 * @param {'addon' | 'core'} part
 */
export function sourceUnits(part, root = ROOT) {
  const inputsOf = inputReader();
  const groups = [];
  for (const path of sourcesOf(part, root)) {
    const layer = STAND_INS.test(basename(path)) ? path : layerOf(path, root);
    const file = { path, layer, ...namesOf(inputsOf(path)) };
    const agrees = (other) => other.layer === layer && !clashes(file, other) && !clashes(other, file);
    const group = groups.find((files) => files.length < UNIT_FILES_MAX && files.every(agrees));
    if (group === undefined) groups.push([file]);
    else group.push(file);
  }
  const linesOf = (sources) => sources.map((path) => include(path, root));
  return Promise.all(
    groups.map((files) =>
      unitOf(
        files.map(({ path }) => path),
        linesOf,
        root,
      ),
    ),
  );
}

/** The names that a source defines for itself, and those that it sees in its headers. */
function namesOf([source, ...headers]) {
  const definedIn = (text) => Array.from(text.matchAll(DEFINITION), ([, name]) => name);
  for (const header of headers) header.names ??= definedIn(header.text);
  return {
    own: definedIn(source.text.match(ANONYMOUS_NAMESPACE)?.join('\n') ?? ''),
    seen: new Set(headers.flatMap(({ names }) => names)),
  };
}

function clashes(file, other) {
  return file.own.some((name) => other.own.includes(name) || (other.seen.has(name) && !file.seen.has(name)));
}

function layerOf(path, root = ROOT) {
  return relative(join(root, 'native'), path).split(/[/.]/)[0];
}

function groupsOf(sources, keyOf) {
  const keys = sources.map(keyOf);
  return [...new Set(keys)].flatMap((key) => split(sources.filter((_, at) => keys[at] === key)));
}

/** As few groups as the limit allows, of about equal size. */
function split(sources) {
  const count = Math.ceil(sources.length / UNIT_TESTS_MAX);
  const startOf = (at) => Math.ceil((at * sources.length) / count);
  return Array.from({ length: count }, (_, at) => sources.slice(startOf(at), startOf(at + 1)));
}

async function unitOf(sources, linesOf, root = ROOT) {
  if (sources.length === 1) return { path: sources[0], sources };
  const name = `${basename(dirname(sources[0]))}-${basename(sources[0], '.cc')}-and-${sources.length - 1}`;
  const path = join(root, UNITS, `${name}.cc`);
  await writeIfChanged(path, `${linesOf(sources).join('\n')}\n`);
  return { path, sources };
}

function include(path, root = ROOT) {
  return `#include "${relative(join(root, UNITS), path)}"  // NOLINT(bugprone-suspicious-include)`;
}
