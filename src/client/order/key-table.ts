/**
 * A hash table for the queues of keys. They come and go within a round trip, which makes a Map rehash
 * all the time. Here the queues themselves are the links of a bucket's chain, so the table allocates nothing.
 */

import type { Key } from '../base/key.js';
import { ASCII_MAX, FNV_PRIME, SEED } from '../base/key-hash.js';

export interface Chained<T> {
  /** The key's bytes as latin1, which for ASCII is the key itself. */
  readonly id: string;
  readonly hash: number;
  nextInBucket: T | undefined;
}

const BUCKETS_MIN = 1_024;
export const GROUPS = 1_024;
/** Ids tend to stand at the end of a key. Keys with one suffix share a group, and only take the longer way. */
const SUFFIX_LENGTH = 4;
const SUFFIX_RADIX = 37;

export const idOf = (key: Key): string => Buffer.from(key as string).toString('latin1');

/** The same without a copy, if the key's hash shows that it is ASCII. */
const idFor = (key: Key, hash: number): string => (hash >= 0 && typeof key === 'string' ? key : idOf(key));

/** The same for a key as text and as bytes; negative unless it is ASCII. */
function hashOf(key: Key): number {
  const id = typeof key === 'string' ? key : idOf(key);
  let hash = SEED;
  let bits = 0;
  for (let at = 0; at < id.length; at++) {
    const code = id.charCodeAt(at);
    bits |= code;
    hash = Math.imul(hash ^ code, FNV_PRIME);
  }
  hash = (hash ^ (hash >>> 15)) & 0x3fff_ffff;
  if (bits <= ASCII_MAX) return hash;
  return typeof key === 'string' ? hashOf(Buffer.from(key)) : ~hash;
}

/** A quick hash of the ASCII characters at a key's end, which are the same as text and as bytes. Hot path. */
export function groupOf(key: Key): number {
  let hash = 0;
  for (let at = key.length - 1, from = Math.max(0, at - SUFFIX_LENGTH + 1); at >= from; at--) {
    const code = typeof key === 'string' ? key.charCodeAt(at) : (key[at] as number);
    if (code > ASCII_MAX) break;
    hash = hash * SUFFIX_RADIX + code;
  }
  return hash & (GROUPS - 1);
}

export class KeyTable<T extends Chained<T>> {
  size = 0;
  /** The number of items by `groupOf`. Most lookups end at a zero here. */
  readonly groupSizes = new Int32Array(GROUPS);
  #buckets: (T | undefined)[] = new Array(BUCKETS_MIN).fill(undefined);

  constructor(private readonly make: (id: string, hash: number) => T) {}

  find(key: Key): T | undefined {
    const hash = hashOf(key);
    let item = this.#buckets[hash & (this.#buckets.length - 1)];
    while (item !== undefined && (item.hash !== hash || item.id !== idFor(key, hash))) item = item.nextInBucket;
    return item;
  }

  /** For a key that the table does not have. */
  add(key: Key): T {
    const hash = hashOf(key);
    (this.groupSizes[groupOf(key)] as number)++;
    if (++this.size > this.#buckets.length) this.#resize(4 * this.#buckets.length);
    return this.#link(this.make(idFor(key, hash), hash));
  }

  /** Does nothing if the table does not have the item. */
  delete(item: T): void {
    const at = item.hash & (this.#buckets.length - 1);
    let before = this.#buckets[at];
    if (before === item) this.#buckets[at] = item.nextInBucket;
    else {
      while (before !== undefined && before.nextInBucket !== item) before = before.nextInBucket;
      if (before === undefined) return;
      before.nextInBucket = item.nextInBucket;
    }
    (this.groupSizes[groupOf(item.id)] as number)--;
    if (--this.size === 0 && this.#buckets.length > 16 * BUCKETS_MIN) this.#resize(BUCKETS_MIN);
  }

  /** In an order that differs between processes. */
  values(): T[] {
    const all: T[] = [];
    for (let item of this.#buckets) for (; item !== undefined; item = item.nextInBucket) all.push(item);
    return all;
  }

  #link(item: T): T {
    const at = item.hash & (this.#buckets.length - 1);
    item.nextInBucket = this.#buckets[at];
    this.#buckets[at] = item;
    return item;
  }

  #resize(buckets: number): void {
    const all = this.values();
    this.#buckets = new Array(buckets).fill(undefined);
    for (const item of all) this.#link(item);
  }
}
