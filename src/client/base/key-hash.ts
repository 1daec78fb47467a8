/** A hash of keys that is the same for a key as text and as bytes. */

import type { Key } from './key.js';

export const FNV_PRIME = 0x01000193;
export const ASCII_MAX = 0x7f;
/** Keys may come from an app's users, who must not be able to choose one bucket. */
export const SEED = (Math.random() * 2 ** 32) | 0;

/** FNV-1a of the key's bytes. It continues the hash of a prefix, so that the two need not be joined. */
export function runningHashOf(key: Key, ofPrefix = SEED): number {
  let hash = ofPrefix;
  for (let at = 0; at < key.length; at++) {
    const code = typeof key === 'string' ? key.charCodeAt(at) : (key[at] as number);
    if (code > ASCII_MAX && typeof key === 'string') return runningHashOf(Buffer.from(key), ofPrefix);
    hash = Math.imul(hash ^ code, FNV_PRIME);
  }
  return hash;
}
