/**
 * Keeps compiled objects outside the clone, by a hash of all that they were made from. Another clone, branch or release
 * with the same sources then compiles nothing.
 *
 * The folder is HENGE_BUILD_CACHE, by default ~/.cache/henge; `off` turns the cache off. It only saves time, so a cache
 * that is damaged or cannot be written counts as empty. Entries are gzipped for the sake of gzip's checksum.
 */
import { readdir, readFile, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { writeAtomically } from './files.mjs';

/** Room for several versions of the sanitized tests, which are by far the largest objects. */
const CACHE_BYTES_MAX = 512 * 2 ** 20;
const ENTRY = /^[\da-f]{64}\.gz/;
const FOLDER = folderOf(process.env);

/** @param {NodeJS.ProcessEnv} env */
function folderOf({ HENGE_BUILD_CACHE: chosen, XDG_CACHE_HOME: caches, HOME: home }) {
  if (chosen) return chosen === 'off' ? undefined : resolve(chosen, 'objects');
  const parent = caches || (home && join(home, '.cache'));
  return parent ? join(parent, 'henge/objects') : undefined;
}

/**
 * @param {string} key
 * @returns {Promise<Buffer | undefined>}
 */
export async function readCached(key) {
  if (FOLDER === undefined) return undefined;
  const path = join(FOLDER, `${key}.gz`);
  const bytes = await readFile(path).then(gunzipSync).catch(ignore);
  await utimes(path, new Date(), new Date()).catch(ignore);
  return bytes;
}

/**
 * @param {string} key
 * @param {Buffer} bytes
 */
export async function writeCached(key, bytes) {
  if (FOLDER === undefined) return;
  const write = (unfinished) => writeFile(unfinished, gzipSync(bytes, { level: 1 }));
  await writeAtomically(join(FOLDER, `${key}.gz`), write).catch(ignore);
}

/** Deletes the least recently used entries beyond the limit. */
export async function trimCache() {
  if (FOLDER === undefined) return;
  const names = (await readdir(FOLDER).catch(() => [])).filter((name) => ENTRY.test(name));
  const describe = (path) => stat(path).then(({ size, mtimeMs }) => ({ path, size, mtimeMs }), ignore);
  const entries = (await Promise.all(names.map((name) => describe(join(FOLDER, name))))).filter(Boolean);
  let bytes = 0;
  for (const { path, size } of entries.sort((a, b) => b.mtimeMs - a.mtimeMs)) {
    bytes += size;
    if (bytes > CACHE_BYTES_MAX) await rm(path).catch(ignore);
  }
}

function ignore() {
  return undefined;
}
