/** A hash of keys for tables within the client. Unlike a key's slot it ignores hash tags. */

import type { Key } from './options.js';

const FNV_OFFSET = 0x811c9dc5 | 0;
const FNV_PRIME = 0x01000193;
const ASCII_MAX = 0x7f;

/** 32-bit FNV-1a of the key's bytes, so text and its UTF-8 agree. Hot path: no allocation for ASCII text. */
export function hashOf(key: Key): number {
  if (typeof key !== 'string') return hashOfBytes(key);
  let hash = FNV_OFFSET;
  for (let i = 0; i < key.length; i++) {
    const code = key.charCodeAt(i);
    if (code > ASCII_MAX) return hashOfBytes(Buffer.from(key));
    hash = Math.imul(hash ^ code, FNV_PRIME);
  }
  return hash;
}

function hashOfBytes(bytes: Uint8Array): number {
  let hash = FNV_OFFSET;
  for (let i = 0; i < bytes.length; i++) hash = Math.imul(hash ^ (bytes[i] as number), FNV_PRIME);
  return hash;
}
