/** Finds the native sources and the headers that they include. Every .cc file below native/ is a source. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

export const ROOT = fileURLToPath(new URL('../..', import.meta.url));
export const BUILD = join(ROOT, 'native/build');

/** Our own headers are included in quotes, by their path from the including file. */
const QUOTED_INCLUDE = /^[ \t]*#[ \t]*include[ \t]*"([^"]+)"/gm;

/**
 * The sources of one part: the addon, the tests, or the core that both are linked with.
 * @param {'addon' | 'test' | 'core'} part
 * @param {string} root the folder that contains native/
 */
export function sourcesOf(part, root = ROOT) {
  const native = join(root, 'native');
  const partOf = (path) => /^(addon|test)(\/|\.cc$)/.exec(relative(native, path))?.[1] ?? 'core';
  return codeFilesIn(native).filter((path) => path.endsWith('.cc') && partOf(path) === part);
}

/** All sources and headers below a folder, sorted. */
export function codeFilesIn(folder) {
  const below = (entry) => {
    const path = join(folder, entry.name);
    if (entry.name === 'build' || entry.name.startsWith('.')) return [];
    if (entry.isDirectory()) return codeFilesIn(path);
    return /\.(cc|h)$/.test(path) ? [path] : [];
  };
  return readdirSync(folder, { withFileTypes: true }).flatMap(below).sort();
}

/** The paths of the headers that a file includes in quotes, whatever `#if` may stand around them. */
export function includesOf(path, text) {
  return Array.from(text.matchAll(QUOTED_INCLUDE), ([, name]) => join(dirname(path), name));
}

/** Returns a function that lists a source and our headers that it includes, each as { path, text }. */
export function inputReader() {
  const files = new Map();
  const read = (path) => {
    // A missing header is left for the compiler to report.
    const text = existsSync(path) ? readFileSync(path, 'utf8') : 'missing';
    files.set(path, { path, text, includes: includesOf(path, text) });
    return files.get(path);
  };
  const describe = (path) => files.get(path) ?? read(path);
  return (source) => {
    const inputs = new Set([describe(source)]);
    // The loop also visits what it adds.
    for (const { includes } of inputs) for (const header of includes) inputs.add(describe(header));
    return [...inputs];
  };
}
