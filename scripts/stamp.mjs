/** Skips builds that would change nothing: each built folder stores a hash of its source files. */
import { createHash } from 'node:crypto';
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join, relative } from 'node:path';

const NAME = '.built-from';

/** Calls `make` unless `target` was made from `files` as they are now. False when `make` says that it failed. */
export async function makeIfStale(target, files, make) {
  const hash = createHash('sha256');
  for (const file of files) hash.update(relative(target, file)).update(await readFile(file));
  const wanted = hash.digest('hex');
  const stamp = join(target, NAME);
  if ((await readFile(stamp, 'utf8').catch(() => '')) === wanted) return true;

  await rm(stamp, { force: true });
  if (!(await make())) return false;
  await writeFile(stamp, wanted);
  return true;
}

/** Every file below a folder, relative to it. */
export async function filesIn(folder) {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true });
  return entries
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name).slice(folder.length + 1))
    .sort();
}
