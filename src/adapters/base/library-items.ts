/** The keys of one store of a caching library: apart from all others, of any length, and with any lifetime. */

import { createHash } from 'node:crypto';
import { KEEPS_OLD } from '../../client/base/write-marks.js';
import {
  type ConnectOptions,
  type Entry,
  HengeError,
  type Keyspace,
  type MissCause,
  type SetOptions,
} from '../../index.js';
import { type ClientSource, Connection } from './connection.js';
import { isForeign, isRefusal, Warnings } from './warnings.js';

/** Longer keys are shortened. The rest of a key's 65,535 bytes is left to namespaces. */
const KEY_BYTES_MAX = 32_768;
/** Of one UTF-16 code unit. */
const UTF8_BYTES_MAX = 3;
const KEPT_CHARACTERS = 1_024;
/** A little below the longest time to live that a client takes. */
const TTL_MS_MAX = 99 * 365 * 86_400_000;
/** Calls in flight for one list of keys. */
const BATCH = 1_024;

/** For a client that a store makes: these libraries know no limit to a value's size. */
const STORE_DEFAULTS: ConnectOptions = { largeValues: true };

/** Key, value, and lifetime in milliseconds: see LibraryItems.set. */
export type Item = readonly [key: string, value: unknown, ttlMs: number | undefined];

/** The connection of a library's store: to `client`, or else to a client with these options. */
export function connectionOf(
  library: string,
  client: ClientSource | undefined,
  options: ConnectOptions = {},
): Connection {
  const warnings = new Warnings(`henge/${library}`);
  const ignored = Object.entries(options).flatMap(([name, value]) => (value === undefined ? [] : name));
  if (client !== undefined && ignored.length > 0) {
    warnings.once('HENGE_BAD_SETTINGS', `these options have no effect beside 'client': ${ignored.join(', ')}`);
  }
  return new Connection(client === undefined ? options : client, STORE_DEFAULTS, warnings);
}

/**
 * The namespace of a library's store: `keyv` for the default one, `keyv/NAME` for others. No name can reach into
 * another store's keys, or into the app's own.
 */
export function namespaceOf(library: string, name: string | undefined): string {
  return !name || name === library ? library : `${library}/${name.replace(/[%:]/g, encodeURIComponent)}`;
}

export class LibraryItems {
  constructor(
    private readonly connection: Connection,
    private readonly namespace: string,
    /** The last set of each key that has one under way. */
    private readonly sets: Map<string, Item> = new Map(),
  ) {}

  /** The keys that begin with `name:`. */
  within(name: string): LibraryItems {
    return new LibraryItems(this.connection, `${this.namespace}:${name}`, this.sets);
  }

  get<T>(key: string): Promise<T | undefined> {
    return this.connection.run((client) => this.#orMiss(client.get<T>(this.#keyOf(key)), key));
  }

  /** A read of the library's bookkeeping, which counts as neither hit nor miss. */
  getUncounted<T>(key: string): Promise<T | undefined> {
    return this.connection.run((client) => this.#orMiss(client.get<T>(this.#keyOf(key), { uncounted: true })));
  }

  /** Turns a hit of `get` into a miss. */
  reportMiss(key: string, cause: MissCause): void {
    this.connection.current?.reportRead(this.#keyOf(key), cause);
  }

  getMany<T>(keys: readonly string[]): Promise<(T | undefined)[]> {
    return this.#inBatches(keys, (client, key) => this.#orMiss(client.get<T>(this.#keyOf(key)), key));
  }

  has(key: string): Promise<boolean> {
    return this.connection.run((client) => client.has(this.#keyOf(key)));
  }

  hasMany(keys: readonly string[]): Promise<boolean[]> {
    return this.#inBatches(keys, (client, key) => client.has(this.#keyOf(key)));
  }

  take<T>(key: string): Promise<T | undefined> {
    return this.connection.run((client) => this.#orMiss(client.take<T>(this.#keyOf(key)), key));
  }

  /**
   * A lifetime of 0 or less has ended, and deletes the key. Without a lifetime the client's `ttl` applies. An item that
   * is refused deletes its key too, as in memcached: libraries swallow the error, and would serve the old value.
   */
  set(...item: Item): Promise<void> {
    return this.connection.run((client) => this.#write(client, item));
  }

  /** A write of the library's bookkeeping, whose old value is better than none. Protection needs an expiry. */
  setMarker(key: string, value: unknown, ttlMs: number, given: SetOptions): Promise<unknown> {
    const options = { ...given, ttl: Math.min(ttlMs, TTL_MS_MAX), [KEEPS_OLD]: true };
    return this.connection.run((client) => client.set(this.#keyOf(key), value, options));
  }

  /** For a late write, which must not open a client that the store has closed. */
  async getMarker(key: string): Promise<Entry<unknown> | undefined> {
    const client = this.connection.current;
    if (client === undefined) throw new HengeError('CLOSED', 'the store is closed');
    return client.getEntry(this.#keyOf(key), { uncounted: true });
  }

  /** Reports a refusal only at the end, so that no other key keeps its old value. */
  async setMany(items: readonly Item[]): Promise<void> {
    let refusal: unknown;
    const defer = (error: unknown): void => {
      if (!isRefusal(error)) throw error;
      this.connection.warnings.failed(error);
      refusal ??= error;
    };
    await this.#inBatches(
      items,
      (client, item) => this.#write(client, item).catch(defer),
      ([key]) => key,
    );
    if (refusal !== undefined) throw refusal;
  }

  delete(key: string): Promise<boolean> {
    return this.connection.run((client) => client.delete(this.#keyOf(key)));
  }

  deleteMany(keys: readonly string[]): Promise<boolean[]> {
    return this.#inBatches(
      keys,
      (client, key) => client.delete(this.#keyOf(key)),
      (key) => key,
    );
  }

  async clear(): Promise<void> {
    await this.connection.run((client) => client.namespace(this.namespace).clear());
  }

  /** Each key once. A very long key comes in its short form, which names the same item. */
  keys(prefix: string): Promise<string[]> {
    return this.connection.run(async (client) => {
      const keys = await Array.fromAsync(client.namespace(this.namespace).scan({ prefix }), (key) => String(key));
      return [...new Set(keys)];
    });
  }

  /** The caller sets the pace, so closing does not wait for the end of this. */
  async *entries<T>(): AsyncGenerator<[key: string, value: T], void> {
    const keyspace = (await this.connection.client()).namespace(this.namespace);
    try {
      for await (const [key, value] of keyspace.scan<T>({ values: true })) yield [String(key), value];
    } catch (error) {
      this.connection.warnings.failed(error);
      throw error;
    }
  }

  /** `countedKey` is the key of a read that counts as a hit or a miss. */
  #orMiss<T>(read: Promise<T>, countedKey?: string): Promise<T | undefined> {
    return read.catch((error) => {
      if (!isForeign(error)) throw error;
      this.connection.warnings.foreign();
      if (countedKey !== undefined) this.reportMiss(countedKey, 'absent');
      return undefined;
    });
  }

  async #write(client: Keyspace, item: Item): Promise<void> {
    const [name, value, ttlMs] = item;
    const key = this.#keyOf(name);
    this.sets.set(key, item);
    try {
      await (ttlMs !== undefined && ttlMs <= 0 ? client.delete(key) : client.set(key, value, optionsOf(ttlMs)));
    } catch (error) {
      // A later set replaces the old value itself, and the delete would undo it.
      if (isRefusal(error) && this.sets.get(key) === item) await client.delete(key);
      throw error;
    } finally {
      if (this.sets.get(key) === item) this.sets.delete(key);
    }
  }

  /**
   * A failure ends the call. A list of writes gives `writtenKeyOf`: the keys of its later batches are then deleted,
   * which the client delivers after an outage, so that none keeps its old value.
   */
  async #inBatches<T, R>(
    list: readonly T[],
    call: (client: Keyspace, one: T) => Promise<R>,
    writtenKeyOf?: (one: T) => string,
  ): Promise<R[]> {
    if (list.length === 0) return [];
    return this.connection.run(async (client) => {
      const single = async (one: T): Promise<R> => call(client, one);
      const send = client.inBulk(single, list.length);
      const results: R[] = [];
      for (let at = 0; at < list.length; at += BATCH) {
        try {
          results.push(...(await Promise.all(list.slice(at, at + BATCH).map(send))));
        } catch (error) {
          const rest = writtenKeyOf ? list.slice(at + BATCH).map((one) => this.#keyOf(writtenKeyOf(one))) : [];
          if (rest.length > 0) client.deleteMany(rest).catch(() => undefined);
          throw error;
        }
      }
      return results;
    });
  }

  #keyOf(key: string): string {
    if (key.length * UTF8_BYTES_MAX <= KEY_BYTES_MAX || Buffer.byteLength(key) <= KEY_BYTES_MAX)
      return `${this.namespace}:${key}`;
    return `${this.namespace}:${key.slice(0, KEPT_CHARACTERS)}~${createHash('sha256').update(key).digest('hex')}`;
  }
}

function optionsOf(ttlMs: number | undefined): SetOptions | undefined {
  return ttlMs === undefined ? undefined : { ttl: ttlMs > TTL_MS_MAX ? Number.POSITIVE_INFINITY : ttlMs };
}
