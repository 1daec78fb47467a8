/**
 * The stored form of keys under `hashTags: false`: each `{` becomes `{}~`. The first hash tag is then empty, so nodes
 * of every release hash the whole key. The `~` tells the escape from an empty object in another client's key.
 *
 * A key's escape is the escapes of its parts in a row, so namespaces and prefixes keep their meaning.
 */

import { Limit } from '../../protocol/index.js';
import { HengeError } from './errors.js';
import type { Key } from './key.js';

const BRACE = 0x7b;
const ESCAPE = '{}~';
const UNESCAPED = /\{(?!\}~)/;

/** Anything that is no valid key passes unchanged, for the call to refuse. */
export function escapeBraces<K>(key: K): K {
  if (!hasBrace(key) || key.length > Limit.KEY_BYTES_MAX) return key;
  return like(key, textOf(key).replaceAll('{', ESCAPE));
}

/** The app's key. Undefined if no key has this stored form: a client with hash tags wrote it. */
export function unescapeBraces<K extends Key>(stored: K): K | undefined {
  if (!hasBrace(stored)) return stored;
  const text = textOf(stored);
  return UNESCAPED.test(text) ? undefined : like(stored, text.replaceAll(ESCAPE, '{'));
}

/** Several callers may get the same error. */
const restored = new WeakSet<HengeError>();

/** Puts the app's key into an error and its causes, in place of the stored one. */
export function withAppKey<E>(error: E): E {
  for (let one: unknown = error; one instanceof HengeError && !restored.has(one); one = one.cause) {
    restored.add(one);
    if (one.key !== undefined) Reflect.set(one, 'key', unescapeBraces(one.key) ?? one.key);
  }
  return error;
}

const hasBrace = (key: unknown): key is Key =>
  typeof key === 'string' ? key.includes('{') : key instanceof Uint8Array && key.includes(BRACE);

const textOf = (key: Key): string => (typeof key === 'string' ? key : Buffer.from(key).toString('latin1'));

const like = <K>(key: K, text: string): K => (typeof key === 'string' ? text : Buffer.from(text, 'latin1')) as K;
