/**
 * A hash table for the queues of keys. Every write adds one and removes it a round trip later, which makes a Map rehash
 * all the time. Here the queues themselves are the links of a bucket's chain, so the table allocates nothing.
 */

import type { Key } from '../base/key.js';

export interface Chained<T> {
  /** The key's bytes as latin1, which for ASCII is the key itself. */
  readonly id: string;
  readonly hash: number;
  nextInBucket: T | undefined;
}

const BUCKETS_MIN = 1_024;
const FNV_PRIME = 0x01000193;
/** Keys may come from an app's users, who must not be able to choose one bucket. */
const SEED = (Math.random() * 2 ** 32) | 0;
const ASCII_MAX = 0x7f;

export const idOf = (key: Key): string => Buffer.from(key as string).toString('latin1');

export class KeyTable<T extends Chained<T>> {
  size = 0;
  #buckets: (T | undefined)[] = new Array(BUCKETS_MIN).fill(undefined);

  constructor(private readonly make: (id: string, hash: number) => T) {}

  /** Hot path: one pass over an ASCII key. */
  find(key: Key, mayAdd: true): T;
  find(key: Key, mayAdd: boolean): T | undefined;
  find(key: Key, mayAdd: boolean): T | undefined {
    const id = typeof key === 'string' ? key : idOf(key);
    let hash = SEED;
    let bits = 0;
    for (let at = 0; at < id.length; at++) {
      const code = id.charCodeAt(at);
      bits |= code;
      hash = Math.imul(hash ^ code, FNV_PRIME);
    }
    if (bits > ASCII_MAX && typeof key === 'string') return this.find(Buffer.from(key), mayAdd);
    hash = (hash ^ (hash >>> 15)) & 0x3fff_ffff;
    let item = this.#buckets[hash & (this.#buckets.length - 1)];
    while (item !== undefined && (item.hash !== hash || item.id !== id)) item = item.nextInBucket;
    if (item !== undefined || !mayAdd) return item;
    if (++this.size > this.#buckets.length) this.#resize(4 * this.#buckets.length);
    return this.#link(this.make(id, hash));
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
