/** Paths in the clone. The rig runs both compiled and from its source, so it searches for the root folder. */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const ROOT = findRoot(dirname(fileURLToPath(import.meta.url)));

/** The `henge` command. */
export const MAIN = join(ROOT, 'dist/cli/main.js');

/** Python with Django and redis-py, once scripts/programs.mjs has installed it. */
export const PYTHON = join(ROOT, 'node_modules/.cache/django/bin/python');

function findRoot(from: string): string {
  if (existsSync(join(from, 'package-lock.json'))) return from;
  if (dirname(from) === from) throw new Error('the rig runs only inside a clone of the repository');
  return findRoot(dirname(from));
}
