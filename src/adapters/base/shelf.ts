/** The keys of one store of a caching library: apart from all others, of any length, and with any lifetime. */

import { createHash } from 'node:crypto';
import type { ConnectOptions, Keyspace, SetOptions } from '../../index.js';
import type { Connection } from './connection.js';

/** Longer keys are shortened. The rest of a key's 65,535 bytes is left to namespaces. */
const KEY_BYTES_MAX = 32_768;
const KEPT_CHARACTERS = 1_024;
/** A little below the longest time to live that a client takes. */
const TTL_MS_MAX = 99 * 365 * 86_400_000;
/** Calls in flight for one list of keys. */
const BATCH = 1_024;

/** For a client that a store makes: these libraries know no limit to a value's size. */
export const STORE_DEFAULTS: ConnectOptions = { largeValues: true };

/** Key, value, and lifetime in milliseconds: see Shelf.set. */
export type Item = readonly [key: string, value: unknown, ttlMs: number | undefined];

/**
 * The namespace of a library's store: `keyv` for the default one, `keyv/NAME` for others. No name can reach into
 * another store's keys, or into the app's own.
 */
export function namespaceOf(library: string, name: string | undefined): string {
  return !name || name === library ? library : `${library}/${name.replace(/[%:]/g, encodeURIComponent)}`;
}

export class Shelf {
  readonly #connection: Connection;
  readonly #namespace: string;

  constructor(connection: Connection, namespace: string) {
    this.#connection = connection;
    this.#namespace = namespace;
  }

  /** The keys that begin with `name:`. */
  within(name: string): Shelf {
    return new Shelf(this.#connection, `${this.#namespace}:${name}`);
  }

  async get<T>(key: string): Promise<T | undefined> {
    return (await this.#client()).get<T>(this.#keyOf(key));
  }

  getMany<T>(keys: readonly string[]): Promise<(T | undefined)[]> {
    return inBatches(keys, (key) => this.get<T>(key));
  }

  async has(key: string): Promise<boolean> {
    return (await this.#client()).has(this.#keyOf(key));
  }

  hasMany(keys: readonly string[]): Promise<boolean[]> {
    return inBatches(keys, (key) => this.has(key));
  }

  async take<T>(key: string): Promise<T | undefined> {
    return (await this.#client()).take<T>(this.#keyOf(key));
  }

  /** A lifetime of 0 or less has ended, and deletes the key. Without a lifetime the client's `ttl` applies. */
  async set(key: string, value: unknown, ttlMs: number | undefined): Promise<void> {
    const client = await this.#client();
    if (ttlMs !== undefined && ttlMs <= 0) await client.delete(this.#keyOf(key));
    else await client.set(this.#keyOf(key), value, optionsOf(ttlMs));
  }

  async setMany(items: readonly Item[]): Promise<void> {
    await inBatches(items, (item) => this.set(...item));
  }

  async delete(key: string): Promise<boolean> {
    return (await this.#client()).delete(this.#keyOf(key));
  }

  deleteMany(keys: readonly string[]): Promise<boolean[]> {
    return inBatches(keys, (key) => this.delete(key));
  }

  async clear(): Promise<void> {
    await (await this.#client()).namespace(this.#namespace).clear();
  }

  /** Each key once. A very long key comes in its short form, which names the same item. */
  async keys(prefix: string): Promise<string[]> {
    const keys = new Set<string>();
    for await (const key of (await this.#client()).namespace(this.#namespace).scan({ prefix })) keys.add(String(key));
    return [...keys];
  }

  async *entries<T>(): AsyncGenerator<[key: string, value: T], void> {
    const keyspace = (await this.#client()).namespace(this.#namespace);
    for await (const [key, value] of keyspace.scan<T>({ values: true })) yield [String(key), value];
  }

  #client(): Promise<Keyspace> {
    return this.#connection.client();
  }

  #keyOf(key: string): string {
    if (Buffer.byteLength(key) <= KEY_BYTES_MAX) return `${this.#namespace}:${key}`;
    return `${this.#namespace}:${key.slice(0, KEPT_CHARACTERS)}~${createHash('sha256').update(key).digest('hex')}`;
  }
}

function optionsOf(ttlMs: number | undefined): SetOptions | undefined {
  return ttlMs === undefined ? undefined : { ttl: ttlMs > TTL_MS_MAX ? 0 : ttlMs };
}

async function inBatches<T, R>(list: readonly T[], call: (one: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  for (let at = 0; at < list.length; at += BATCH) {
    results.push(...(await Promise.all(list.slice(at, at + BATCH).map(call))));
  }
  return results;
}
