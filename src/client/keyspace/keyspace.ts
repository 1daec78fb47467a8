/**
 * The methods on the keys of a cluster, or of a namespace, which is a key prefix. This file has their types and their
 * documentation. operations.ts does the work, within tracing.ts while somebody listens. Destructive methods
 * take one argument more than their types show, so that narrowing.ts can refuse it.
 */

import type { Version } from '../../protocol/index.js';
import { escapeBraces } from '../base/braces.js';
import {
  type CallOptions,
  type CreateOptions,
  type DeleteOptions,
  type IncrementOptions,
  type ReadLevel,
  readFlags,
  type TouchCondition,
  type WriteOptions,
} from '../base/call-options.js';
import { wrongArgument } from '../base/errors.js';
import { joinKeys, type Key } from '../base/key.js';
import type { Ttl } from '../base/times.js';
import { Bulk } from '../calls/call.js';
import type { Count, Entry } from '../calls/response.js';
import type { ChannelTarget, SubscribeOptions } from '../channels/options.js';
import type { Subscription } from '../channels/subscription.js';
import { explain } from '../explain/explain.js';
import type { Explanation } from '../explain/explanation.js';
import type { ByteSource } from '../large/write-stream.js';
import type { BatchLoader, Loader } from '../loading/loader.js';
import type { GetOrSetManyOptions, GetOrSetOptions } from '../loading/options.js';
import type { TypeCheck } from '../loading/validator.js';
import type { HeldLock, Lock, LockHolder, LockOptions } from '../locks/options.js';
import type { ReadReport } from '../reading/counts.js';
import type { ScanOptions } from '../scan/options.js';
import type { FoundKey } from '../scan/walk.js';
import type {
  ConditionalSetOptions,
  EntryOptions,
  GetOptions,
  InvalidateOptions,
  SetOptions,
} from '../tags/call-options.js';
import type { Stamp } from '../tags/options.js';
import type { KeyEvent } from '../watch/watch.js';
import { inBulk, type ValuesByKey } from './batches.js';
import { CLOSED } from './closed.js';
import { escapingOperations } from './escaping.js';
import { type NamespaceOptions, partsWith } from './namespace-options.js';
import { refusalOf, scanRefusalOf } from './narrowing.js';
import { type KeyOperations, Operations, type Parts } from './operations.js';
import { type Commands, commandChannel, traced, traceSubscribe } from './tracing.js';

/**
 * The methods on keys that a client and its namespaces have. A missing key is undefined, never an error. `V` is the
 * type of the values: see `namespace`.
 */
export class Keyspace<V = unknown> {
  readonly #parts: Parts;
  readonly #prefix: string;
  readonly #client: Keyspace;
  readonly #operations: KeyOperations;
  #traced: Commands | undefined;

  /** @internal Use Henge.connect and namespace. */
  constructor(parts: Parts, prefix: string, client?: Keyspace) {
    this.#parts = parts;
    this.#prefix = prefix;
    this.#client = client ?? this;
    this.#operations = parts.settings.hashTags ? new Operations(parts, prefix) : escapingOperations(parts, prefix);
  }

  /** Hot path of every call: one flag, and one look at the channel. */
  get #calls(): Commands {
    if (this.#parts.router.isClosing) return CLOSED;
    if (!commandChannel.hasSubscribers) return this.#operations;
    this.#traced ??= traced(this.#operations, this.#client);
    return this.#traced;
  }

  /** @internal The client that this keyspace belongs to. */
  get client(): Keyspace {
    return this.#client;
  }

  /**
   * The keys that begin with `name:`, with the same methods. Namespaces nest. After `namespace<User>('user')`, reads
   * return a User, and the compiler refuses to store anything else. Nothing is checked at run time.
   */
  namespace<T = V>(name: string, options?: NamespaceOptions): Keyspace<T> {
    if (typeof name !== 'string' || name === '') throw wrongArgument('a namespace needs a name');
    return new Keyspace(partsWith(this.#parts, options), `${this.#prefix}${name}:`, this.#client);
  }

  /** @internal For adapters: the calls that the returned function makes share a window, like those of `getMany`. */
  inBulk<I, R>(call: (item: I) => R, count?: number): (item: I) => R {
    return inBulk(this.#parts.queues, call, new Bulk(true, count));
  }

  /** @internal For adapters: corrects the count of hits and misses. `read` is the level of the read. Never fails. */
  reportRead(key: Key, report: ReadReport, read?: ReadLevel): void {
    const { counts, settings } = this.#parts;
    const fullKey = joinKeys(this.#prefix, key);
    counts.report(settings.hashTags ? fullKey : escapeBraces(fullKey), report, readFlags(read, settings.readFlags));
  }

  /** @internal The keys that begin with the prefix. */
  behind<T = V>(prefix: string): Keyspace<T> {
    return new Keyspace(this.#parts, this.#prefix + prefix, this.#client);
  }

  /** @internal For adapters' background work: the same keys, whose calls are not published on `henge:command`. */
  untraced(): Keyspace<V> {
    const keys = this.behind('');
    keys.#traced = keys.#operations;
    return keys;
  }

  /** The value, or undefined if the key is missing. */
  get<T extends V = V>(key: Key, options?: GetOptions): Promise<T | (unknown extends V ? never : V) | undefined> {
    return this.#calls.get<T>(key, options);
  }

  /** The value with its version and its remaining time to live. */
  getEntry<T extends V = V>(
    key: Key,
    options?: EntryOptions,
  ): Promise<Entry<T | (unknown extends V ? never : V)> | undefined> {
    return this.#calls.getEntry<T>(key, options);
  }

  /** The values, in the order of the keys. Rejects with the first error, if any. */
  getMany<T extends V = V>(
    keys: Iterable<Key>,
    options?: GetOptions,
  ): Promise<(T | (unknown extends V ? never : V) | undefined)[]> {
    return this.#calls.getMany<T>(keys, options);
  }

  /** Whether `get` would find a value. The value is not sent. */
  has(key: Key, options?: GetOptions): Promise<boolean> {
    return this.#calls.has(key, options);
  }

  /**
   * Milliseconds until the key expires; Infinity if it never does, undefined if it is missing. It includes the time for
   * which `getOrSet` keeps a stale value.
   */
  ttl(key: Key, options?: GetOptions): Promise<number | undefined> {
    return this.#calls.ttl(key, options);
  }

  /**
   * The value's size, age, time to live and tags, and its version on each copy; or why the key is missing, and since
   * when. It is no use of the key. It asks every node, so it is meant for debugging. The deadline holds for each round
   * of questions, and tags and chunks need further rounds. Eight explanations run at a time, and others wait.
   * @throws HengeError if no copy of the key responds
   */
  explain(key: Key, options?: Pick<CallOptions, 'deadlineMs' | 'signal'>): Promise<Explanation> {
    return explain({ parts: this.#parts, prefix: this.#prefix, isClosing: this.#parts.router.isClosing }, key, options);
  }

  /**
   * Stores the value. With `ifAbsent` or `ifVersion` it resolves to the new version, or to undefined if the condition
   * did not hold and nothing was stored.
   */
  set(key: Key, value: V, options: ConditionalSetOptions): Promise<Version | undefined>;
  set(key: Key, value: V, options?: SetOptions): Promise<void>;
  set(key: Key, value: V, options?: SetOptions): Promise<unknown> {
    return this.#calls.set(key, value, options);
  }

  /**
   * Stores the bytes of a source of any size up to the limit of `largeValues`, with bounded memory. The value appears
   * when the source has ended; until then, and if the source fails, the key keeps its old value. The bytes are not
   * compressed.
   */
  setStream(key: Key, source: ByteSource, options: ConditionalSetOptions): Promise<Version | undefined>;
  setStream(key: Key, source: ByteSource, options?: SetOptions): Promise<void>;
  setStream(key: Key, source: ByteSource, options?: SetOptions): Promise<unknown> {
    return this.#calls.setStream(key, source, options);
  }

  /** A string or bytes of any size as a stream, or undefined if the key is missing. */
  getStream(key: Key, options?: GetOptions): Promise<ReadableStream<Uint8Array> | undefined> {
    return this.#calls.getStream(key, options);
  }

  /**
   * Stores every value under its key. An entry's own options override `options`. Rejects with the first error; the
   * other entries may have been stored.
   */
  setMany(entries: Iterable<readonly [Key, V, SetOptions?]>, options?: SetOptions): Promise<void>;
  setMany(entries: ValuesByKey<V>, options?: SetOptions): Promise<void>;
  setMany(entries: Iterable<readonly [Key, V, SetOptions?]> | ValuesByKey<V>, options?: SetOptions): Promise<void> {
    if (isAsynchronous(entries)) {
      return Promise.reject(
        wrongArgument('setMany takes no promise, stream or async iterator: await its entries first'),
      );
    }
    return this.#calls.setMany(entries, options);
  }

  /**
   * Deletes the key and resolves to its value. If several callers take a key at the same time, only one gets the value;
   * the others get undefined.
   */
  take<T extends V = V>(key: Key, options?: WriteOptions): Promise<T | (unknown extends V ? never : V) | undefined>;
  take(key: Key, options?: WriteOptions, surplus?: unknown): Promise<unknown> {
    return refusalOf('take', options, surplus) ?? this.#calls.take(key, options);
  }

  /** Deletes the key, and resolves to whether it existed (with `ifVersion`: in that version). */
  delete(key: Key, options?: DeleteOptions): Promise<boolean>;
  delete(key: Key, options?: DeleteOptions, surplus?: unknown): Promise<boolean> {
    return refusalOf('delete', options, surplus) ?? this.#calls.delete(key, options);
  }

  /** Deletes the keys, and resolves to how many of them existed. */
  deleteMany(keys: Iterable<Key>, options?: WriteOptions): Promise<number>;
  deleteMany(keys: Iterable<Key>, options?: WriteOptions, surplus?: unknown): Promise<number> {
    return refusalOf('deleteMany', options, surplus) ?? this.#calls.deleteMany(keys, options);
  }

  /**
   * Sets a new time to live (Infinity: the item never expires, and is not protected). Resolves to false if it is
   * missing. It changes the version, and does not keep a value with stale options fresh for longer.
   */
  touch(key: Key, ttl: Ttl, options?: WriteOptions): Promise<boolean> {
    return this.#calls.touch(key, ttl, options);
  }

  /** @internal For adapters: `touch`, if the item meets the condition. */
  touchIf(key: Key, ttl: Ttl, condition: TouchCondition, options?: WriteOptions): Promise<boolean> {
    return this.#calls.touch(key, ttl, options, condition);
  }

  /** Sets a new time to live for all keys, and resolves to how many of them existed. */
  touchMany(keys: Iterable<Key>, ttl: Ttl, options?: WriteOptions): Promise<number> {
    return this.#calls.touchMany(keys, ttl, options);
  }

  /**
   * Adds `by` to an integer atomically, and resolves to the result. A missing key counts as `initial` (default 0) and
   * is created, unless `create` is false: then the result is undefined. Bigints cover the whole signed 64-bit range. A
   * tagged value is refused with NOT_A_NUMBER.
   */
  increment(key: Key, by?: number, options?: IncrementOptions<number> & { create?: true }): Promise<number>;
  increment(key: Key, by: bigint, options?: IncrementOptions<bigint> & { create?: true }): Promise<bigint>;
  increment(key: Key, by?: number, options?: IncrementOptions<number>): Promise<number | undefined>;
  increment(key: Key, by: bigint, options?: IncrementOptions<bigint>): Promise<bigint | undefined>;
  increment(key: Key, by?: number | bigint, options?: IncrementOptions<number | bigint>): Promise<unknown> {
    return this.#calls.increment(key, by, options);
  }

  /** Like `increment`, with the key's remaining time to live: what a rate limiter needs, in one call. */
  incrementEntry(key: Key, by?: number, options?: IncrementOptions<number> & { create?: true }): Promise<Count<number>>;
  incrementEntry(key: Key, by: bigint, options?: IncrementOptions<bigint> & { create?: true }): Promise<Count<bigint>>;
  incrementEntry(key: Key, by?: number, options?: IncrementOptions<number>): Promise<Count<number> | undefined>;
  incrementEntry(key: Key, by: bigint, options?: IncrementOptions<bigint>): Promise<Count<bigint> | undefined>;
  incrementEntry(key: Key, by?: number | bigint, options?: IncrementOptions<number | bigint>): Promise<unknown> {
    return this.#calls.incrementEntry(key, by, options);
  }

  /** Like `increment`, but subtracts `by`. */
  decrement(key: Key, by?: number, options?: IncrementOptions<number> & { create?: true }): Promise<number>;
  decrement(key: Key, by: bigint, options?: IncrementOptions<bigint> & { create?: true }): Promise<bigint>;
  decrement(key: Key, by?: number, options?: IncrementOptions<number>): Promise<number | undefined>;
  decrement(key: Key, by: bigint, options?: IncrementOptions<bigint>): Promise<bigint | undefined>;
  decrement(key: Key, by?: number | bigint, options?: IncrementOptions<number | bigint>): Promise<unknown> {
    return this.#calls.decrement(key, by, options);
  }

  /**
   * Appends text or bytes to stored text or bytes atomically, and resolves to the new length in bytes. A missing key is
   * created, unless `create` is false: then the result is undefined. A tagged, compressed or large value is refused
   * with NOT_TEXT.
   */
  append(key: Key, addition: string | Uint8Array, options?: CreateOptions & { create?: true }): Promise<number>;
  append(key: Key, addition: string | Uint8Array, options?: CreateOptions): Promise<number | undefined>;
  append(key: Key, addition: string | Uint8Array, options?: CreateOptions): Promise<number | undefined> {
    return this.#calls.append(key, addition, options);
  }

  /**
   * The stored value. If the key is missing, calls the loader and stores its result (but not undefined). One loader
   * runs per key in the whole cluster, and other processes wait for its result. A process that has waited for
   * `loadDeadlineMs` runs its own loader. Every caller gets its own decoded copy, on a miss as on a hit. A result that
   * cannot be encoded rejects with INVALID_ARGUMENT.
   * @see GetOrSetOptions for stale values and for a failing cache
   */
  getOrSet<T extends V | undefined, Loaded = T>(
    key: Key,
    load: Loader<Loaded>,
    options: Omit<GetOrSetOptions<T>, 'validate'> & { readonly validate: TypeCheck<T, Exclude<Loaded, undefined>> },
  ): Promise<T | (unknown extends Loaded ? never : Extract<Loaded, undefined>)>;
  getOrSet<T extends V | undefined>(
    key: Key,
    load: Loader<T>,
    options?: GetOrSetOptions<T>,
  ): Promise<T | (unknown extends V ? never : V)>;
  getOrSet(key: Key, load: Loader<unknown>, options?: GetOrSetOptions): Promise<unknown> {
    return this.#calls.getOrSet(key, load, options);
  }

  /**
   * Like `getOrSet` for each key, but one run of the loader gets all the missing ones. The values are in the order of
   * the keys, and undefined for a key that the loader has left out. Rejects with the first error of any key.
   */
  getOrSetMany<T extends V, K extends Key = string, Loaded = T>(
    keys: Iterable<K> & object,
    load: BatchLoader<K, Loaded>,
    options: Omit<GetOrSetManyOptions<T, K>, 'validate'> & { readonly validate: TypeCheck<T, Loaded> },
  ): Promise<(T | undefined)[]>;
  getOrSetMany<T extends V, K extends Key = string>(
    keys: Iterable<K> & object,
    load: BatchLoader<K, T>,
    options?: GetOrSetManyOptions<T, K>,
  ): Promise<(T | (unknown extends V ? never : V) | undefined)[]>;
  getOrSetMany(
    keys: Iterable<Key>,
    load: BatchLoader<Key, unknown>,
    options?: GetOrSetManyOptions,
  ): Promise<unknown[]> {
    return this.#calls.getOrSetMany(keys, load, options);
  }

  /**
   * Ends all values that have one of the tags in this namespace and those inside it, in constant time: also values that
   * are being loaded. If the call fails, the client keeps trying, and meanwhile treats the tags as invalidated. It is
   * not ordered with calls on keys, so await it.
   */
  invalidateTags(tags: string | readonly string[], options?: InvalidateOptions): Promise<void>;
  invalidateTags(tags: string | readonly string[], options?: InvalidateOptions, surplus?: unknown): Promise<void> {
    return refusalOf('invalidateTags', options, surplus) ?? this.#calls.invalidateTags(tags, options);
  }

  /**
   * The moment now. Take it before a load, and give it to `set`: invalidations in between then end the value. With
   * `create: false` the result is undefined if the namespace has not used tags yet.
   */
  stamp(options?: CallOptions & { create?: true }): Promise<Stamp>;
  stamp(options?: CallOptions & { create?: boolean | undefined }): Promise<Stamp | undefined>;
  stamp(options?: CallOptions & { create?: boolean | undefined }): Promise<Stamp | undefined> {
    return this.#calls.stamp(options);
  }

  /**
   * Waits for the lock, runs `work` under it, releases it, and resolves to the result. Locks are not reentrant.
   * @throws HengeError LOCK_TIMEOUT; LOCK_LOST if the lock ended before `work` did. An error of `work` passes through
   */
  withLock<T>(name: string, work: (lock: HeldLock) => T, options?: LockOptions): Promise<Awaited<T>> {
    return this.#calls.withLock(name, work, options);
  }

  /**
   * Waits for the lock, and holds it until `release()` or the end of an `await using`.
   * @throws HengeError LOCK_TIMEOUT
   */
  lock(name: string, options?: LockOptions): Promise<Lock> {
    return this.#calls.lock(name, options);
  }

  /** The lock's holder, or undefined if it is free. For people and dashboards: the result may be outdated. */
  lockHolder(name: string): Promise<LockHolder | undefined> {
    return this.#calls.lockHolder(name);
  }

  /**
   * All keys; those that are not UTF-8 come as Buffers. A key may come again if nodes join, leave or fail meanwhile,
   * and be missed if it is created or deleted meanwhile. With `values`, yields pairs, and no Redis sets, hashes or
   * sorted sets. Without it, the keys of stale values are listed too, so that a loop of deletes finds them.
   */
  scan(options?: ScanOptions & { values?: false | undefined }): AsyncGenerator<FoundKey, void, undefined>;
  scan<T extends V = V>(options: ScanOptions & { values: true }): AsyncGenerator<[FoundKey, T], void, undefined>;
  scan(options?: ScanOptions, surplus?: unknown): AsyncGenerator<FoundKey | [FoundKey, unknown], void, undefined> {
    return scanRefusalOf(options, surplus) ?? this.#calls.scan(options);
  }

  /**
   * Deletes every key (of the namespace), with the promise of a delete at the level `ack`; resolves to how many there
   * were. A key that another client writes meanwhile may stay. The count includes markers of tags and chunks, and may
   * be too low while members change. The call needs every node that is not away. The Redis databases from 1 on stay.
   */
  clear(options?: WriteOptions): Promise<number>;
  clear(options?: WriteOptions, surplus?: unknown): Promise<number> {
    return refusalOf('clear', options, surplus) ?? this.#calls.clear(options);
  }

  /**
   * Events of the keys that begin with the prefix, whoever changes them: written, deleted, expired. The first event is
   * a gap, and another gap comes whenever events may be missing. The loop ends with `break`, or when the signal fires.
   */
  watch(prefix?: Key, options?: { readonly signal?: AbortSignal | undefined }): AsyncIterable<KeyEvent> {
    return this.#operations.watch(prefix, options);
  }

  /**
   * Sends the value to the channel's subscribers in the whole cluster, and resolves to the number of subscriptions that
   * it reached. A client's messages arrive in the order of its calls, each at most once. The default deadline is 5 s,
   * unless the client has a `deadlineMs`. One client's subscriptions to the same channel or prefix count as one.
   * Messages are not compressed.
   */
  publish<T = unknown>(channel: string, value: T, options?: CallOptions): Promise<number> {
    return this.#calls.publish(channel, value, options);
  }

  /**
   * The messages of a channel, or of all channels that begin with a prefix, from the moment that `ready` resolves. A
   * gap comes whenever messages may be missing. The loop ends with `break` or `close`, or when the signal fires.
   * @throws HengeError INVALID_ARGUMENT, INVALID_KEY
   */
  subscribe<T = unknown>(target: ChannelTarget, options?: SubscribeOptions): Subscription<T> {
    const subscription = this.#parts.channels.subscribe<T>(this.#prefix, target, options);
    if (commandChannel.hasSubscribers) traceSubscribe(subscription.standing(), this.#client);
    return subscription;
  }
}

/** Such an object would pass for a record, and its internal state for the entries. */
function isAsynchronous(entries: unknown): boolean {
  if (typeof entries !== 'object' || entries === null || Symbol.iterator in entries) return false;
  return Symbol.asyncIterator in entries || typeof Reflect.get(entries, 'then') === 'function';
}
