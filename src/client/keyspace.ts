/**
 * Operations on the keys of a cluster, or of a namespace, which is a key prefix. Each method drafts one request and
 * hands it to the fleet. A call with many keys sends one request per key: they are pipelined, which makes batch
 * requests unnecessary.
 *
 * Methods that return promises reject with HengeError and never throw. A missing key is undefined, never an error.
 */

import { Encoding, Opcode, RequestFlag, type Version } from '../protocol/index.js';
import { checkOptions } from './base/arguments.js';
import { HengeError, wrongArgument } from './base/errors.js';
import { countOf, entriesOf, inBatches, laidOver, pairOf, type ValuesByKey } from './batches.js';
import { type Count, type Entry, type Kept, safeNumber } from './calls/answer.js';
import { AnswerKind, type Draft } from './calls/call.js';
import {
  hasVersion,
  integerOf,
  putCreateOptions,
  putIncrement,
  putSetOptions,
  putTtl,
  putVersion,
  TTL_AT,
} from './calls/extras.js';
import { encodeValue, kindOf } from './codec/codec.js';
import { checkKey, joinKeys } from './connection/frame-writer.js';
import { getStream, type Space, setStream } from './large/calls.js';
import type { ByteSource } from './large/write-stream.js';
import type { Flights, Loader } from './loading/flight.js';
import { isForNear, type Near } from './near/near.js';
import {
  ackFlags,
  type CallOptions,
  type ClientSettings,
  type ConditionalSetOptions,
  CREATE_OPTIONS,
  type CreateOptions,
  DELETE_OPTIONS,
  type DeleteOptions,
  deadlineOf,
  type GetOrSetOptions,
  INCREMENT_OPTIONS,
  type IncrementOptions,
  type Key,
  parseTtl,
  SCAN_OPTIONS,
  type ScanOptions,
  SET_OPTIONS,
  type SetOptions,
  type Ttl,
  type WriteOptions,
} from './options.js';
import { Requests, type Shared } from './requests.js';
import type { Fleet } from './routing/fleet.js';
import { clearWithChunks } from './scan/clear.js';
import { type FoundKey, pairsOf, scanAll, skipHash } from './scan/walk.js';
import type { EntryOptions, GetOptions, InvalidateOptions } from './tags/call-options.js';
import { invalidateTags, takeStamp } from './tags/calls.js';
import { isTagged, type Stamp } from './tags/options.js';
import { setTagged } from './tags/tagged-set.js';
import { type KeyEvent, KeyWatch } from './watch/watch.js';

/** The methods on keys that a client and its namespaces have. A missing key is undefined, never an error. */
export class Keyspace {
  readonly #shared: Shared;
  readonly #fleet: Fleet;
  readonly #settings: ClientSettings;
  readonly #flights: Flights;
  readonly #prefix: string;
  readonly #near: Near | undefined;
  readonly #requests: Requests;
  #encoding = 0;
  #encoded: Draft['value'];
  readonly #client: Keyspace;

  /** @internal Use Henge.connect and namespace. */
  constructor(shared: Shared, flights: Flights, prefix: string, client?: Keyspace) {
    this.#client = client ?? this;
    this.#shared = shared;
    this.#fleet = shared.fleet;
    this.#settings = shared.settings;
    this.#flights = flights;
    this.#prefix = prefix;
    this.#near = shared.near;
    this.#requests = new Requests(shared, flights, prefix);
  }

  /** @internal The client that this keyspace belongs to. */
  get client(): Keyspace {
    return this.#client;
  }

  /** The keys that begin with `name:`, with the same methods. Namespaces nest. */
  namespace(name: string): Keyspace {
    if (typeof name !== 'string' || name === '') throw wrongArgument('a namespace needs a name');
    return this.behind(`${name}:`);
  }

  /** @internal The keys that begin with the prefix. */
  behind(prefix: string): Keyspace {
    return new Keyspace(this.#shared, this.#flights, this.#prefix + prefix, this.#client);
  }

  /** @internal The address of the key's leader. */
  addressOf(key: Key): string | undefined {
    return this.#fleet.addressOf(joinKeys(this.#prefix, key));
  }

  /** The value, or undefined if the key is missing. */
  get<T = unknown>(key: Key, options?: GetOptions): Promise<T | undefined> {
    // Hot path without options: see Fleet.issue.
    try {
      if (options?.tags !== undefined) return this.#requests.open(key, 0, AnswerKind.VALUE, options);
      const near =
        this.#near !== undefined && isForNear(options) ? this.#getNear<T>(this.#near, key, options) : undefined;
      if (near !== undefined) return near;
      return this.#requests.send(this.#requests.read(key, 0, AnswerKind.VALUE, options), options);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Undefined if the key is not one for the near cache. */
  #getNear<T>(near: Near, key: Key, options: GetOptions | undefined): Promise<T | undefined> | undefined {
    checkKey(key);
    const fullKey = joinKeys(this.#prefix, key);
    if (!near.admits(fullKey)) return undefined;
    const open = (kept: Kept): unknown => this.#requests.openKept(kept, key, options);
    return near.get(fullKey, () => this.#requests.ask(key, 0, options), open) as Promise<T | undefined>;
  }

  /** The value with its version and its remaining time to live. */
  async getEntry<T = unknown>(key: Key, options?: EntryOptions): Promise<Entry<T> | undefined> {
    return this.#requests.get(key, RequestFlag.WANT_META, AnswerKind.ENTRY, options);
  }

  /** The values, in the order of the keys. Rejects with the first error, if any. */
  getMany<T = unknown>(keys: Iterable<Key>, options?: GetOptions): Promise<(T | undefined)[]> {
    return inBatches(this.#fleet, keys, (key) => this.get<T>(key, options));
  }

  /** Whether the key exists. The value is not sent, unless it has tags. */
  async has(key: Key, options?: GetOptions): Promise<boolean> {
    return this.#requests.get(key, RequestFlag.NO_VALUE, AnswerKind.FOUND, options);
  }

  /** Milliseconds until the key expires; Infinity if it never does, undefined if it is missing. */
  async ttl(key: Key, options?: GetOptions): Promise<number | undefined> {
    const flags = RequestFlag.NO_VALUE | RequestFlag.WANT_META;
    return this.#requests.get(key, flags, AnswerKind.TTL, options);
  }

  /**
   * Stores the value. With `ifAbsent` or `ifVersion` it resolves to the new version, or to undefined if the condition
   * did not hold and nothing was stored.
   */
  set(key: Key, value: unknown, options: ConditionalSetOptions): Promise<Version | undefined>;
  set(key: Key, value: unknown, options?: SetOptions): Promise<void>;
  set(key: Key, value: unknown, options?: SetOptions): Promise<unknown> {
    try {
      this.#encode(value, isTagged(options));
      return this.#set(key, options);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Stores what was encoded last. */
  #set(key: Key, options: SetOptions | undefined): Promise<unknown> {
    const draft = this.#requests.write(Opcode.SET, key, options, SET_OPTIONS);
    draft.answer = AnswerKind.DONE;
    draft.extrasBytes = 8;
    if (options === undefined) putTtl(draft, TTL_AT, this.#settings.ttlMs);
    else putSetOptions(draft, options, this.#settings.ttlMs);
    draft.encoding = this.#encoding;
    draft.value = this.#encoded;
    if (isTagged(options)) return setTagged(this.#shared, this.#requests, this.#prefix, draft, options as SetOptions);
    return this.#requests.send(draft, options);
  }

  /**
   * Stores the bytes of a source of any size up to the limit of `largeValues`, with bounded memory. The value appears
   * when the source has ended; until then, and if the source fails, the key keeps its old value.
   */
  setStream(key: Key, source: ByteSource, options: ConditionalSetOptions): Promise<Version | undefined>;
  setStream(key: Key, source: ByteSource, options?: SetOptions): Promise<void>;
  async setStream(key: Key, source: ByteSource, options: SetOptions = {}): Promise<unknown> {
    return setStream(this.#space(), key, source, options);
  }

  /** A string or bytes of any size as a stream, or undefined if the key is missing. */
  async getStream(key: Key, options: GetOptions = {}): Promise<ReadableStream<Uint8Array> | undefined> {
    return getStream(this.#space(), key, options);
  }

  #space(): Space {
    const set: Space['set'] = (key, { encoding, bytes }, options) => {
      this.#encoding = encoding;
      this.#encoded = bytes;
      return this.#set(key, options);
    };
    return { shared: this.#shared, requests: this.#requests, prefix: this.#prefix, set };
  }

  /**
   * Stores every value under its key. An entry's own options override `options`. Rejects with the first error; the
   * other entries may have been stored.
   */
  setMany(entries: Iterable<readonly [Key, unknown, SetOptions?]>, options?: SetOptions): Promise<void>;
  setMany(entries: ValuesByKey, options?: SetOptions): Promise<void>;
  async setMany(
    entries: Iterable<readonly [Key, unknown, SetOptions?]> | ValuesByKey,
    options?: SetOptions,
  ): Promise<void> {
    await inBatches(this.#fleet, entriesOf(entries), (entry) => {
      const [key, value, own] = pairOf(entry);
      return this.set(key, value, laidOver(options, own));
    });
  }

  /**
   * Deletes the key and resolves to its value. If several callers take a key at the same time, only one gets the value;
   * the others get undefined.
   */
  async take<T = unknown>(key: Key, options: WriteOptions = {}): Promise<T | undefined> {
    const deadlineMs = deadlineOf(options, this.#settings.deadlineMs);
    const endAt = performance.now() + deadlineMs;
    for (let msLeft = deadlineMs; msLeft > 0; msLeft = endAt - performance.now()) {
      const rest = { ...options, deadlineMs: msLeft };
      const entry = await this.getEntry<T>(key, { ...rest, read: 'primary' });
      if (entry === undefined) return undefined;
      const isTaken = await this.#fleet.goOn(() => this.delete(key, { ...rest, ifVersion: entry.version }));
      // If the key was written meanwhile, the newer value is taken.
      if (isTaken) return entry.value;
    }
    throw new HengeError('DEADLINE', 'the key was written again and again until the deadline; nothing was taken');
  }

  /** Deletes the key, and resolves to whether it existed (with `ifVersion`: in that version). */
  async delete(key: Key, options?: DeleteOptions): Promise<boolean> {
    const draft = this.#requests.write(Opcode.DELETE, key, options, DELETE_OPTIONS);
    draft.answer = AnswerKind.FOUND;
    if (options !== undefined && hasVersion(options)) putVersion(draft, options.ifVersion);
    return this.#requests.send(draft, options);
  }

  /** Deletes the keys, and resolves to how many of them existed. */
  async deleteMany(keys: Iterable<Key>, options?: WriteOptions): Promise<number> {
    return countOf(await inBatches(this.#fleet, keys, (key) => this.delete(key, options)));
  }

  /** Sets a new time to live (0: the item never expires, and is not protected). Resolves to false if it is missing. */
  async touch(key: Key, ttl: Ttl, options?: WriteOptions): Promise<boolean> {
    const ttlMs = parseTtl(ttl);
    const draft = this.#requests.write(Opcode.TOUCH, key, options);
    draft.answer = AnswerKind.FOUND;
    draft.extrasBytes = 8;
    putTtl(draft, TTL_AT, ttlMs);
    return this.#requests.send(draft, options);
  }

  /** Sets a new time to live for all keys, and resolves to how many of them existed. */
  async touchMany(keys: Iterable<Key>, ttl: Ttl, options?: WriteOptions): Promise<number> {
    return countOf(await inBatches(this.#fleet, keys, (key) => this.touch(key, ttl, options)));
  }

  /**
   * Adds `by` to an integer atomically, and resolves to the result. A missing key counts as `initial` (default 0) and
   * is created, unless `create` is false: then the result is undefined. Bigints cover the whole signed 64-bit range.
   */
  increment(key: Key, by?: number, options?: IncrementOptions<number> & { create?: true }): Promise<number>;
  increment(key: Key, by: bigint, options?: IncrementOptions<bigint> & { create?: true }): Promise<bigint>;
  increment(key: Key, by?: number, options?: IncrementOptions<number>): Promise<number | undefined>;
  increment(key: Key, by: bigint, options?: IncrementOptions<bigint>): Promise<bigint | undefined>;
  async increment(key: Key, by: number | bigint = 1, options?: IncrementOptions<number | bigint>): Promise<unknown> {
    const draft = this.#increment(key, by, options);
    draft.answer = typeof by === 'bigint' ? AnswerKind.BIGINT : AnswerKind.NUMBER;
    return this.#requests.send(draft, options);
  }

  /** Like `increment`, with the key's remaining time to live: what a rate limiter needs, in one call. */
  incrementEntry(key: Key, by?: number, options?: IncrementOptions<number> & { create?: true }): Promise<Count<number>>;
  incrementEntry(key: Key, by: bigint, options?: IncrementOptions<bigint> & { create?: true }): Promise<Count<bigint>>;
  incrementEntry(key: Key, by?: number, options?: IncrementOptions<number>): Promise<Count<number> | undefined>;
  incrementEntry(key: Key, by: bigint, options?: IncrementOptions<bigint>): Promise<Count<bigint> | undefined>;
  async incrementEntry(
    key: Key,
    by: number | bigint = 1,
    options?: IncrementOptions<number | bigint>,
  ): Promise<unknown> {
    const draft = this.#increment(key, by, options);
    draft.answer = AnswerKind.COUNT;
    draft.flags |= RequestFlag.WANT_META;
    const count = await this.#requests.send<Count<bigint> | undefined>(draft, options);
    return count === undefined || typeof by === 'bigint' ? count : { ...count, value: safeNumber(count.value) };
  }

  #increment(key: Key, by: number | bigint, options: IncrementOptions<number | bigint> | undefined): Draft {
    const draft = this.#requests.write(Opcode.INCREMENT, key, options, INCREMENT_OPTIONS);
    putIncrement(draft, by, options, this.#settings.ttlMs);
    return draft;
  }

  /** Like `increment`, but subtracts `by`. */
  decrement(key: Key, by?: number, options?: IncrementOptions<number> & { create?: true }): Promise<number>;
  decrement(key: Key, by: bigint, options?: IncrementOptions<bigint> & { create?: true }): Promise<bigint>;
  decrement(key: Key, by?: number, options?: IncrementOptions<number>): Promise<number | undefined>;
  decrement(key: Key, by: bigint, options?: IncrementOptions<bigint>): Promise<bigint | undefined>;
  async decrement(key: Key, by: number | bigint = 1, options?: IncrementOptions<number | bigint>): Promise<unknown> {
    integerOf('by', by);
    return this.increment(key, -by as number, options as IncrementOptions<number>);
  }

  /**
   * Appends text or bytes to stored text or bytes atomically, and resolves to the new length in bytes. A missing key is
   * created, unless `create` is false: then the result is undefined.
   */
  append(key: Key, addition: string | Uint8Array, options?: CreateOptions & { create?: true }): Promise<number>;
  append(key: Key, addition: string | Uint8Array, options?: CreateOptions): Promise<number | undefined>;
  async append(key: Key, addition: string | Uint8Array, options?: CreateOptions): Promise<number | undefined> {
    if (typeof addition !== 'string' && !(addition instanceof Uint8Array)) {
      throw wrongArgument(`only a string or bytes can be appended, not ${typeof addition}`);
    }
    const draft = this.#requests.write(Opcode.APPEND, key, options, CREATE_OPTIONS);
    draft.answer = AnswerKind.LENGTH;
    draft.encoding = typeof addition === 'string' ? Encoding.UTF8 : Encoding.BYTES;
    draft.value = addition;
    draft.extrasBytes = 8;
    putCreateOptions(draft, TTL_AT, options, this.#settings.ttlMs);
    return this.#requests.send(draft, options);
  }

  /**
   * The stored value. If the key is missing, calls the loader and stores its result (but not undefined). Concurrent
   * calls for one key in this process share one read, one run of the loader, and its result.
   * @see GetOrSetOptions for stale values and for a failing cache
   */
  getOrSet<T>(key: Key, load: Loader<T>, options: GetOrSetOptions<T> = {}): Promise<T> {
    try {
      checkKey(key);
      this.#fleet.checkOpen();
      const fullKey = joinKeys(this.#prefix, key);
      const near = isForNear(options) ? this.#near?.fresh(fullKey) : undefined;
      if (near !== undefined && options.tags === undefined) return Promise.resolve(near.value as T);
      return this.#flights.run(fullKey, load, options, this.#prefix);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /**
   * Ends all values that have one of the tags in this namespace, in constant time: also those that are being loaded.
   * If the call fails, the client keeps trying, and meanwhile treats the tags as invalidated.
   */
  async invalidateTags(tags: string | readonly string[], options: InvalidateOptions = {}): Promise<void> {
    await invalidateTags(this.#shared, this.#prefix, tags, options);
  }

  /**
   * The moment now. Take it before a load, and give it to `set`: invalidations in between then end the value. With
   * `create: false` the result is undefined if the namespace has not used tags yet.
   */
  stamp(options?: CallOptions & { create?: true }): Promise<Stamp>;
  stamp(options?: CallOptions & { create?: boolean | undefined }): Promise<Stamp | undefined>;
  async stamp(options?: CallOptions & { create?: boolean | undefined }): Promise<Stamp | undefined> {
    return takeStamp(this.#shared, this.#prefix, options);
  }

  /**
   * All keys; those that are not UTF-8 come as Buffers. A key may come again if nodes join, leave or fail meanwhile,
   * and be missed if it is created or deleted meanwhile. With `values`, yields pairs, and no Redis hashes.
   */
  scan(options?: ScanOptions & { values?: false | undefined }): AsyncGenerator<FoundKey, void, undefined>;
  scan<T = unknown>(options: ScanOptions & { values: true }): AsyncGenerator<[FoundKey, T], void, undefined>;
  async *scan(options: ScanOptions = {}): AsyncGenerator<FoundKey | [FoundKey, unknown], void, undefined> {
    const deadlineMs = deadlineOf(options, this.#settings.deadlineMs, SCAN_OPTIONS);
    this.#fleet.checkOpen();
    const { signal, values = false } = options;
    const prefix = this.#prefixOf(options.prefix);
    const walk = { prefix, skipped: Buffer.byteLength(this.#prefix), deadlineMs, signal, values };
    const read = (key: Key): Promise<unknown> => this.get(key, { deadlineMs, signal }).catch(skipHash);
    for await (const keys of scanAll(this.#fleet, walk))
      yield* values ? pairsOf(keys, await this.#fleet.goOn(() => inBatches(this.#fleet, keys, read))) : keys;
  }

  /**
   * Deletes every key (of the namespace), with the promise of a delete at the level `ack`; resolves to how many there
   * were. A key that is written meanwhile may stay.
   */
  async clear(options: WriteOptions = {}): Promise<number> {
    // Ignoring a prefix would delete every key.
    if ((options as ScanOptions)?.prefix !== undefined) throw wrongArgument('clear() has no prefix: use a namespace');
    const deadlineMs = deadlineOf(options, this.#settings.deadlineMs);
    this.#fleet.checkOpen();
    this.#fleet.endSharing();
    this.#near?.clear();
    this.#flights.forgetAll(this.#prefix);
    const level = ackFlags(options.ack, this.#settings.ackFlags);
    if (!this.#shared.order.isEmpty) await this.#shared.order.passedOn();
    const clear = { prefix: this.#prefix, deadlineMs, signal: options.signal, ackFlags: level };
    try {
      return await clearWithChunks(this.#fleet, clear);
    } finally {
      this.#near?.clear();
      this.#flights.forgetAll(this.#prefix);
    }
  }

  /**
   * Events of the keys that begin with the prefix, whoever changes them: written, deleted, expired. The first event is
   * a gap, and another gap comes whenever events may be missing. The loop ends with `break`, or when the signal fires.
   */
  watch(prefix?: Key, options: { readonly signal?: AbortSignal | undefined } = {}): AsyncIterable<KeyEvent> {
    checkOptions(options, { signal: true }, 'watch()', '{ signal }');
    const fullPrefix = Buffer.from(this.#prefixOf(prefix) as string);
    return new KeyWatch(this.#fleet.watches, fullPrefix, Buffer.byteLength(this.#prefix), options.signal);
  }

  /** The whole prefix of a scan or a watch. Unlike a key it may be empty. */
  #prefixOf(prefix: Key = ''): Key {
    if (prefix !== '') checkKey(prefix);
    return joinKeys(this.#prefix, prefix);
  }

  /**
   * Encodes the value, or leaves that to the frame writer where it saves a copy. This must happen before drafting: the
   * caller's own toJSON may run here, and may use this client and its draft.
   */
  #encode(value: unknown, needsBytes: boolean): void {
    let encoding = kindOf(value, this.#settings);
    let encoded = value as Draft['value'];
    if (needsBytes || encoding === Encoding.MSGPACK || this.#settings.compression !== undefined) {
      ({ encoding, bytes: encoded } = encodeValue(value, this.#settings));
    }
    this.#encoding = encoding;
    this.#encoded = encoded;
  }
}
