/** Writes files under a temporary name and renames them, so that parallel builds and daemons never see half a file. */
import { randomUUID } from 'node:crypto';
import { mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';

/**
 * @template T
 * @param {string} path
 * @param {(unfinished: string) => Promise<T>} write
 */
export async function writeAtomically(path, write) {
  await mkdir(dirname(path), { recursive: true });
  const unfinished = `${path}.${randomUUID()}`;
  try {
    const result = await write(unfinished);
    await rename(unfinished, path);
    return result;
  } finally {
    await rm(unfinished, { force: true });
  }
}

/**
 * @param {string} path
 * @param {string} text
 */
export async function writeIfChanged(path, text) {
  if ((await readFile(path, 'utf8').catch(() => '')) === text) return;
  await writeAtomically(path, (unfinished) => writeFile(unfinished, text));
}
