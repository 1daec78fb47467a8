/** Keys as callers give them: their type, their checks, and prefixes. */

import { Limit } from '../../protocol/index.js';
import { HengeError } from './errors.js';

/** 1 to 65,535 bytes. They need not be UTF-8. */
export type Key = string | Uint8Array;

/** Checks a key before room is made for it. @throws HengeError INVALID_KEY */
export function checkKey(key: unknown): void {
  if (typeof key !== 'string' && !(key instanceof Uint8Array)) {
    throw new HengeError('INVALID_KEY', `a key is a string or a Uint8Array, not ${typeof key}`);
  }
  if (key.length === 0) throw new HengeError('INVALID_KEY', 'a key has at least one byte');
  if (key.length > Limit.KEY_BYTES_MAX) refuseKey(key.length);
}

export function refuseKey(keyBytes: number): never {
  throw new HengeError('INVALID_KEY', `a key has at most ${Limit.KEY_BYTES_MAX} bytes, not ${keyBytes}`);
}

/** Joins prefix and key: to a string if both are strings, else to bytes. */
export function joinKeys(prefix: Key, key: Key): Key {
  if (typeof prefix === 'string' && typeof key === 'string') return prefix + key;
  return Buffer.concat([Buffer.from(prefix as string), Buffer.from(key as string)]);
}
