/**
 * A hash of what a build serves: its code, the names of its scripts, and its prerendered pages. It is the same for
 * every copy of a build, also for the standalone one, which has only the chunks that a route's trace lists.
 */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { attempt } from '../base/failures.js';

const MANIFESTS = ['../build-manifest.json', '../prerender-manifest.json', 'server-reference-manifest.json'];
const TRACE = '.nft.json';
/** Reading more would delay the first request by seconds. The prerender manifest has the sizes of the others. */
const PAGES_MAX = 5_000;

export function fingerprintOf(serverDistDir: string, withPages: boolean): string {
  const root = resolve(serverDistDir);
  const files = ['app', 'pages'].flatMap((name) => filesIn(join(root, name))).sort();
  const chunksDir = join(root, 'chunks');
  // The standalone copy also lacks the chunks of pages that only the build renders.
  const traces = files.filter(
    (file) =>
      file.endsWith(`.js${TRACE}`) && existsSync(file.slice(0, -TRACE.length)) && !file.includes('_global-error'),
  );
  const traced = new Set(traces.flatMap(tracedBy).filter((file) => file.startsWith(chunksDir)));
  const code = [...files, ...(traces.length > 0 ? traced : filesIn(chunksDir))].filter((file) => file.endsWith('.js'));
  const pages = withPages ? files.filter((file) => /\.(html|body)$/.test(file)).slice(0, PAGES_MAX) : [];

  const hash = createHash('sha256');
  for (const file of [...MANIFESTS.map((name) => join(root, name)), ...code.sort(), ...pages]) {
    hash.update(`${relative(root, file)}\0`).update(contentOf(file) ?? '');
  }
  return hash.digest('base64url');
}

/** Undefined: the build has no such file. */
export const contentOf = (file: string): Buffer | undefined => attempt(() => readFileSync(file));

function tracedBy(trace: string): string[] {
  const { files = [] }: { files?: string[] } = JSON.parse(String(contentOf(trace) ?? '{}'));
  return files.map((file) => join(trace, '..', file));
}

function filesIn(folder: string): string[] {
  // An app may have only one of the routers.
  const entries = attempt(() => readdirSync(folder, { withFileTypes: true })) ?? [];
  return entries.flatMap((entry) => {
    if (!entry.isDirectory()) return join(folder, entry.name);
    return entry.name.endsWith('.segments') ? [] : filesIn(join(folder, entry.name));
  });
}
