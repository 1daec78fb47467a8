/**
 * Paths of the harness. It runs compiled, from dist-bench/bench, and uncompiled in tests, so it searches for the
 * project's root folder.
 */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const ROOT = findRoot(dirname(fileURLToPath(import.meta.url)));

/** Output folder of the harness's build, ignored by git. */
export const BUILD = join(ROOT, 'dist-bench');

/** The `henge` command. */
export const MAIN = join(ROOT, 'dist/cli/main.js');

/** Path of a compiled script that runs in its own process. */
export function compiledScript(name: string): string {
  return join(BUILD, 'bench', `${name}.js`);
}

function findRoot(from: string): string {
  if (existsSync(join(from, 'package-lock.json'))) return from;
  if (dirname(from) === from) throw new Error('the harness runs only inside a clone of the repository');
  return findRoot(dirname(from));
}
