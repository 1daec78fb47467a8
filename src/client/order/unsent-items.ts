/**
 * Finds the unsent items of bulk calls by their keys: one hash table for all calls, in typed arrays, with about 30
 * bytes for an item and no object. A bucket's chain has the order of the calls. Items that were sent leave it when they
 * are met.
 */

import type { Key } from '../base/key.js';
import { runningHashOf } from '../base/key-hash.js';

/** A bulk call (bulk-list.ts). */
export interface ItemList {
  readonly sequence: number;
  readonly length: number;
  /** The runningHashOf the item's whole key. */
  hashAt(at: number): number;
  hasKeyAt(at: number, key: Key): boolean;
  isSent(at: number): boolean;
  sendAhead(at: number): void;
}

interface Item {
  readonly list: ItemList;
  readonly at: number;
}

/** Room for further calls, so that each item is copied only a few times. */
const GROWTH = 1.5;

export class UnsentItems {
  /** By sequence. */
  readonly #lists = new Map<number, ItemList>();
  /** Lists that are not in the table yet. A short one that meets no other call never gets there. */
  readonly #fresh = new Set<ItemList>();
  #table: Table | undefined;
  #earliest = Number.POSITIVE_INFINITY;

  add(list: ItemList): void {
    this.#lists.set(list.sequence, list);
    this.#fresh.add(list);
    this.#earliest = Math.min(this.#earliest, list.sequence);
  }

  delete(list: ItemList): void {
    this.#lists.delete(list.sequence);
    this.#fresh.delete(list);
    if (this.#lists.size === 0) [this.#table, this.#earliest] = [undefined, Number.POSITIVE_INFINITY];
  }

  /** Puts the items of all lists into the table. */
  index(): void {
    for (const list of this.#fresh) {
      const table = this.#withRoomFor(list.length);
      for (let at = 0; at < list.length; at++) if (!list.isSent(at)) table.add(list.hashAt(at), list.sequence, at);
    }
    this.#fresh.clear();
  }

  /** The key's first item in a call before this sequence. */
  first(key: Key, sequence: number): Item | undefined {
    if (sequence <= this.#earliest) return undefined;
    if (this.#fresh.size > 0) this.index();
    const [table, hash] = [this.#table as Table, runningHashOf(key)];
    const bucket = table.bucketOf(hash);
    for (let before = 0, entry = table.heads[bucket] as number; entry !== 0; entry = table.next[entry] as number) {
      if ((table.sequences[entry] as number) >= sequence) break;
      const item = this.#itemOf(table, entry);
      if (item === undefined) table.unlink(bucket, before, entry);
      else if (table.hashes[entry] === hash && item.list.hasKeyAt(item.at, key)) return item;
      else before = entry;
    }
    return undefined;
  }

  #itemOf({ sequences, places }: Table, entry: number): Item | undefined {
    const [list, at] = [this.#lists.get(sequences[entry] as number), places[entry] as number];
    return list === undefined || list.isSent(at) ? undefined : { list, at };
  }

  #withRoomFor(count: number): Table {
    const old = this.#table ?? new Table(0);
    if (old.count + count <= old.countMax) return old;
    const kept: number[] = [];
    for (let entry = 1; entry <= old.count; entry++) if (this.#itemOf(old, entry) !== undefined) kept.push(entry);
    const table = new Table(Math.ceil((kept.length + count) * GROWTH));
    for (const it of kept) table.add(old.hashes[it] as number, old.sequences[it] as number, old.places[it] as number);
    this.#table = table;
    return table;
  }
}

/** Entries are numbered from 1; 0 ends a chain. */
class Table {
  count = 0;
  readonly heads: Int32Array;
  readonly #tails: Int32Array;
  readonly next: Int32Array;
  readonly hashes: Int32Array;
  readonly sequences: Float64Array;
  readonly places: Uint32Array;

  constructor(readonly countMax: number) {
    this.heads = new Int32Array(2 ** (31 - Math.clz32(countMax | 1)));
    this.#tails = new Int32Array(this.heads.length);
    this.next = new Int32Array(countMax + 1);
    this.hashes = new Int32Array(countMax + 1);
    this.sequences = new Float64Array(countMax + 1);
    this.places = new Uint32Array(countMax + 1);
  }

  bucketOf(hash: number): number {
    return (hash ^ (hash >>> 15)) & (this.heads.length - 1);
  }

  add(hash: number, sequence: number, at: number): void {
    const entry = ++this.count;
    const bucket = this.bucketOf(hash);
    this.hashes[entry] = hash;
    this.sequences[entry] = sequence;
    this.places[entry] = at;
    this.#link(bucket, this.#tails[bucket] as number, entry);
    this.#tails[bucket] = entry;
  }

  unlink(bucket: number, before: number, entry: number): void {
    this.#link(bucket, before, this.next[entry] as number);
    if (this.#tails[bucket] === entry) this.#tails[bucket] = before;
  }

  #link(bucket: number, before: number, entry: number): void {
    if (before === 0) this.heads[bucket] = entry;
    else this.next[before] = entry;
  }
}
