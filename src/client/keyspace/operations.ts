/**
 * The work behind the methods of Keyspace, which documents them. Each drafts one request and sends it. A call with many
 * keys sends one request per key: they are pipelined, which makes batch requests unnecessary.
 *
 * Methods that return promises reject with HengeError and never throw. The frequent ones are not async functions, which
 * would cost each call two more promises and two more microtasks.
 */

import { Encoding, IF_UNWRAPPED_AT, Opcode, RequestFlag, type Version } from '../../protocol/index.js';
import { abortable, abortError } from '../base/abort.js';
import type { AppShare } from '../base/app-share.js';
import { checkOptions } from '../base/arguments.js';
import { backgroundOf } from '../base/background.js';
import {
  ackFlags,
  type CallOptions,
  CREATE_OPTIONS,
  type CreateOptions,
  DELETE_OPTIONS,
  type DeleteOptions,
  deadlineOf,
  INCREMENT_OPTIONS,
  type IncrementOptions,
  localFlag,
  parseVersion,
  type TouchCondition,
  type WriteOptions,
} from '../base/call-options.js';
import { msLeft } from '../base/deadlines.js';
import { HengeError, wrongArgument } from '../base/errors.js';
import { checkKey, joinKeys, type Key } from '../base/key.js';
import { parseTtl, type Ttl } from '../base/times.js';
import { KEEPS_OLD, OF_ITEM } from '../base/write-marks.js';
import { Mark, ResultKind } from '../calls/call.js';
import {
  hasVersion,
  integerOf,
  putCreateOptions,
  putIncrement,
  putSetOptions,
  putTtl,
  putVersion,
  TTL_AT,
} from '../calls/extras.js';
import type { Draft } from '../calls/request.js';
import type { Entry } from '../calls/response.js';
import type { Channels } from '../channels/channels.js';
import { encodeValue, kindOf } from '../codec/codec.js';
import type { Compression } from '../codec/compression.js';
import type { LargeValues } from '../large/large-values.js';
import type { ByteSource } from '../large/write-stream.js';
import type { LoadParts } from '../loading/flight-cache.js';
import type { Flights } from '../loading/flights.js';
import { type ListCall, ListLoad } from '../loading/list.js';
import type { Loader } from '../loading/loader.js';
import type { GetOrSetOptions, LoadSettings, LoadSpace } from '../loading/options.js';
import type { Locks } from '../locks/locks.js';
import { fullNameOf, type HeldLock, type Lock, type LockHolder, type LockOptions } from '../locks/options.js';
import { isForNear, type Near } from '../near/near.js';
import type { Listed, Owed } from '../order/bulk-list.js';
import type { KeyQueues } from '../order/key-queues.js';
import type { Steps } from '../order/place.js';
import type { ReadNote } from '../reading/counts.js';
import { needsOpening, Reads } from '../reading/reads.js';
import { markMsOf } from '../requests/queries.js';
import { Requests } from '../requests/requests.js';
import type { RequestRouter } from '../routing/request-router.js';
import { clearWithChunks } from '../scan/clear.js';
import { SCAN_OPTIONS, type ScanOptions } from '../scan/options.js';
import { type FoundKey, pairsOf, scanAll, skipHash } from '../scan/walk.js';
import type { EntryOptions, GetOptions, InvalidateOptions } from '../tags/call-options.js';
import { SET_OPTIONS, type SetOptions } from '../tags/call-options.js';
import { invalidateTags, takeStamp } from '../tags/calls.js';
import { isTagged, NEVER, type Stamp } from '../tags/options.js';
import { type AppKeyOf, type KeyEvent, KeyWatch } from '../watch/watch.js';
import type { LateDeletes } from '../writing/late-deletes.js';
import { setTagged } from '../writing/tagged-set.js';
import { bulkFor, countOf, entriesOf, inBatches, laidOver, pairOf, type ValuesByKey } from './batches.js';
import { getStream, type Space, setStream } from './streams.js';

/** The parts of a client that all its keyspaces use. henge.ts puts them together. */
export interface Parts extends LoadParts {
  readonly settings: LoadSettings & {
    readonly compression: Compression | undefined;
    readonly hashTags: boolean;
    readonly lateDeletes: boolean;
  };
  readonly router: RequestRouter;
  readonly queues: KeyQueues;
  readonly large: LargeValues;
  readonly flights: Flights;
  readonly locks: Locks;
  readonly channels: Channels;
  readonly lateDeletes: LateDeletes;
}

const WRAPPER_ONLY = RequestFlag.NO_VALUE | RequestFlag.WANT_WRAPPER;

/** Whether a set replaces whatever value its key has, and so owes a delete if it fails. */
const isOverwrite = (options: SetOptions | undefined): boolean =>
  options === undefined ||
  !(options.ifAbsent || 'ifVersion' in options || (KEEPS_OLD in options && options[KEEPS_OLD]));

const itself = <T>(item: T): T => item;

const owedFlagsOf = (options: WriteOptions | undefined): number => (options?.local === true ? RequestFlag.LOCAL : 0);

/** The delete will still run, or is reported. */
function asOwed(error: unknown): never {
  if (!(error instanceof HengeError) || !error.retryable) throw error;
  const message = `the key may not be deleted yet, so the client keeps trying: ${error.message}`;
  throw new HengeError(error.code, message, { maybeApplied: true, cause: error });
}

/** The public members, which escaping.ts has too. */
export type KeyOperations = Pick<Operations, keyof Operations>;

export class Operations {
  readonly prefix: string;
  readonly #parts: Parts;
  readonly #router: RequestRouter;
  readonly #settings: Parts['settings'];
  readonly #flights: Flights;
  readonly #loadSpace: LoadSpace;
  readonly #near: Near | undefined;
  readonly #requests: Requests;
  readonly #reads: Reads;
  /** The same operations, for the steps of a call that runs alone on its key. */
  #steps: Operations | undefined;
  #encoding = 0;
  #encoded: Draft['value'];

  constructor(parts: Parts, prefix: string, areSteps = false) {
    this.#parts = parts;
    this.#router = parts.router;
    this.#settings = parts.settings;
    this.#flights = parts.flights;
    this.prefix = prefix;
    this.#loadSpace = { scope: prefix, settings: parts.settings };
    this.#near = parts.near;
    this.#requests = new Requests(parts, parts.flights, prefix, areSteps);
    this.#reads = new Reads(parts, prefix, !areSteps);
  }

  /** The address of the key's leader. */
  addressOf(key: Key): string | undefined {
    return this.#router.addressOf(joinKeys(this.prefix, key));
  }

  get<T = unknown>(key: Key, options?: GetOptions, note?: ReadNote): Promise<T | undefined> {
    // Hot path without options: see RequestRouter.issue.
    try {
      if (options?.tags !== undefined)
        return this.#reads.open(key, ResultKind.VALUE, options, this.#parts.queues.bulk, note);
      const near =
        this.#near !== undefined && isForNear(options)
          ? this.#reads.near<T>(this.#near, key, options, note)
          : undefined;
      if (near !== undefined) return near;
      return this.#requests.send(this.#requests.read(key, 0, ResultKind.VALUE, options), options);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  getEntry<T = unknown>(key: Key, options?: EntryOptions): Promise<Entry<T> | undefined> {
    try {
      return this.#read(key, RequestFlag.WANT_META, ResultKind.ENTRY, options);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #read<T>(key: Key, flags: number, resultKind: ResultKind, options: EntryOptions | undefined): Promise<T> {
    if (needsOpening(resultKind, options)) return this.#reads.open(key, resultKind, options);
    return this.#requests.send(this.#requests.read(key, flags, resultKind, options), options);
  }

  getMany<T = unknown>(keys: Iterable<Key>, options?: GetOptions, note?: ReadNote): Promise<(T | undefined)[]> {
    return this.#readMany(keys, (key) => this.get<T>(key, options, note), options);
  }

  #readMany<T>(keys: Iterable<Key>, request: (key: Key) => Promise<T>, options?: GetOptions): Promise<T[]> {
    const call = { prefix: this.prefix, isWrite: false, bulk: bulkFor(keys, options), keyOf: itself, request };
    return inBatches(this.#parts.queues, keys, call);
  }

  async has(key: Key, options?: GetOptions): Promise<boolean> {
    return this.#read(key, WRAPPER_ONLY, ResultKind.FOUND, options);
  }

  async ttl(key: Key, options?: GetOptions): Promise<number | undefined> {
    return this.#read(key, WRAPPER_ONLY | RequestFlag.WANT_META, ResultKind.TTL, options);
  }

  set(key: Key, value: unknown, options?: SetOptions): Promise<unknown> {
    try {
      this.#encode(value, isTagged(options));
      return this.#set(key, options);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Stores what was encoded last. */
  #set(key: Key, options: SetOptions | undefined, steps?: Steps): Promise<unknown> {
    const draft = this.#requests.write(Opcode.SET, key, options, SET_OPTIONS);
    draft.extrasBytes = 8;
    if (options === undefined) putTtl(draft, TTL_AT, this.#settings.ttlMs);
    else putSetOptions(draft, options, this.#settings.ttlMs);
    if ((draft.flags & RequestFlag.IF_VERSION) !== 0) draft.extras[IF_UNWRAPPED_AT] = 1;
    draft.encoding = this.#encoding;
    draft.value = this.#encoded;
    // A stream has no place in the queue yet when it fails early, so it takes care of its debt itself.
    if (steps === undefined && isOverwrite(options)) draft.marks |= Mark.OWES_DELETE;
    if (options === undefined || !isTagged(options)) return this.#requests.send(draft, options, steps);
    return setTagged({ parts: this.#parts, requests: this.#requests, scope: this.prefix }, draft, options, steps);
  }

  async setStream(key: Key, source: ByteSource, options: SetOptions = {}, share?: AppShare): Promise<unknown> {
    const write = (steps?: Steps): Promise<unknown> => setStream(this.#space(steps), key, source, options, share);
    // Wrong arguments are refused there, where the source is also closed.
    if (!(typeof key === 'string' || key instanceof Uint8Array) || typeof options !== 'object' || options === null)
      return write();
    const owedFlags = isOverwrite(options) && !options.signal?.aborted ? owedFlagsOf(options) : undefined;
    return this.#parts.queues.stream(joinKeys(this.prefix, key), write, owedFlags);
  }

  async getStream(key: Key, options: GetOptions = {}): Promise<ReadableStream<Uint8Array> | undefined> {
    return getStream(this.#space(), key, options);
  }

  #space(steps?: Steps): Space {
    const set: Space['set'] = (key, { encoding, bytes }, options) => {
      this.#encoding = encoding;
      this.#encoded = bytes;
      return this.#set(key, options, steps);
    };
    const get: Space['get'] = (key, options) => this.#reads.open(key, ResultKind.ENCODED, options);
    return { parts: this.#parts, prefix: this.prefix, get, set };
  }

  async setMany(
    entries: Iterable<readonly [Key, unknown, SetOptions?]> | ValuesByKey,
    options?: SetOptions,
  ): Promise<void> {
    const write = (entry: readonly [Key, unknown, SetOptions?]): Promise<unknown> => {
      const [key, value, own] = pairOf(entry);
      return this.set(key, value, laidOver(options, own));
    };
    const keyOf = (entry: readonly unknown[]): unknown => (Array.isArray(entry) ? entry[0] : undefined);
    const owedKeyOf = (entry: readonly [Key, unknown, SetOptions?]): unknown =>
      Array.isArray(entry) && isOverwrite({ ...laidOver(options, entry[2]) }) ? entry[0] : undefined;
    const owed = this.#owed(options, owedKeyOf, (error) => this.#parts.lateDeletes.takes(error));
    await this.#writeMany(entriesOf(entries), options, write, { keyOf, owed });
  }

  /** A call whose signal has fired before it began does nothing. */
  #owed<I>(
    options: WriteOptions | undefined,
    keyOf: Owed<I>['keyOf'],
    isDueTo: Owed<I>['isDueTo'],
  ): Owed<I> | undefined {
    return options?.signal?.aborted ? undefined : { flags: owedFlagsOf(options), keyOf, isDueTo };
  }

  /** The call ends with the first error, while the other writes go on. */
  #writeMany<I, R>(
    items: Iterable<I>,
    options: CallOptions | undefined,
    writeOne: (item: I) => Promise<R>,
    more?: Partial<Listed<I, R>>,
  ): Promise<R[]> {
    const background = backgroundOf(options, this.#settings);
    const [signal, owed] = [options?.signal, more?.owed];
    const heeding =
      signal && owed ? (item: I) => (signal.aborted ? this.#abort(item, owed, signal) : writeOne(item)) : writeOne;
    const write = background === undefined ? heeding : (item: I) => background.add(heeding(item));
    const call = { prefix: this.prefix, isWrite: true, bulk: bulkFor(items, options), request: write };
    const results = inBatches(this.#parts.queues, items, { ...call, keyOf: itself, ...more });
    return background === undefined ? results : background.after(results);
  }

  /** For an item whose list is under way, but whose own write would not begin. */
  async #abort<I>(item: I, owed: Owed<I>, signal: AbortSignal): Promise<never> {
    const { queues } = this.#parts;
    const [key, error] = [owed.keyOf(item), abortError(signal, true)];
    if ((typeof key === 'string' || key instanceof Uint8Array) && key.length > 0 && owed.isDueTo(error)) {
      const fullKey = joinKeys(this.prefix, key);
      queues.owe(fullKey, queues.timeOfCall(fullKey), owed.flags);
    }
    throw error;
  }

  async take<T = unknown>(key: Key, options: WriteOptions = {}): Promise<T | undefined> {
    const draft = this.#requests.write(Opcode.DELETE, key, options);
    draft.resultKind = ResultKind.VALUE;
    draft.decoder = this.#parts.resolver.forCall();
    // The caller may reuse its buffer.
    const own = typeof key === 'string' ? key : Buffer.from(key);
    // A miss ends the call without a write, so the read needs the copies of its level.
    const read = (draft.flags & RequestFlag.LEVEL_MASK) === 0 ? 'primary' : 'quorum';
    return this.#requests.runAlone(draft, options, (msLeft) => {
      this.#steps ??= new Operations(this.#parts, this.prefix, true);
      return this.#steps.#take<T>(own, options, read, msLeft);
    });
  }

  async #take<T>(
    key: Key,
    options: WriteOptions,
    read: 'primary' | 'quorum',
    deadlineMs: number,
  ): Promise<T | undefined> {
    const router = this.#router;
    const deadlineAt = router.now + deadlineMs;
    const rest = (): WriteOptions => ({ ...options, deadlineMs: msLeft(router, deadlineAt) });
    for (let tries = 0; tries === 0 || router.now < deadlineAt; tries++) {
      const entry = await this.getEntry<T>(key, { ...rest(), read, uncounted: tries > 0 });
      if (entry === undefined) {
        await this.#endCopies(key, rest, read === 'quorum');
        return undefined;
      }
      const isTaken = await this.delete(key, { ...rest(), ifVersion: entry.version });
      // If the key was written meanwhile, the newer value is taken.
      if (isTaken) return entry.value;
    }
    throw new HengeError('DEADLINE', 'the key was written again and again until the deadline; nothing was taken', {
      operation: 'take',
      key: joinKeys(this.prefix, key),
    });
  }

  /**
   * For a take that has missed: another region may have the key, or a replica what the leader has evicted. No item has
   * the version of these conditions, so a write that came meanwhile stays.
   */
  async #endCopies(key: Key, options: () => WriteOptions, needsReplicas: boolean): Promise<unknown> {
    const [router, version] = [this.#router, NEVER as Version];
    if (router.topology?.sharing?.isLinked) return this.delete(key, { ...options(), ifVersion: version });
    if (router.topology?.rf === 1) return undefined;
    // Unlike a delete, a touch leaves a tombstone only if the key may be evicted. The miss stands without it.
    const touch = async (): Promise<boolean> => this.touch(key, 1, options(), { version, mustBeProtected: false });
    const ended = touch().catch(() => false);
    return needsReplicas ? ended : undefined;
  }

  delete(key: Key, options?: DeleteOptions): Promise<boolean> {
    try {
      const draft = this.#requests.write(Opcode.DELETE, key, options, DELETE_OPTIONS);
      draft.resultKind = ResultKind.FOUND;
      if (options !== undefined && hasVersion(options)) {
        putVersion(draft, parseVersion(options.ifVersion));
        return this.#requests.send(draft, options);
      }
      if (!this.#settings.lateDeletes) return this.#requests.send(draft, options);
      draft.marks |= Mark.OWES_DELETE;
      return this.#requests.send<boolean>(draft, options).catch(asOwed);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  async deleteMany(keys: Iterable<Key>, options?: WriteOptions): Promise<number> {
    // One wrong key does not keep the others.
    const isDueTo = (error: unknown): boolean =>
      this.#parts.lateDeletes.takes(error) ||
      (this.#settings.lateDeletes && error instanceof HengeError && error.code === 'INVALID_KEY');
    const owed = this.#owed<Key>(options, itself, isDueTo);
    return countOf(await this.#writeMany(keys, options, (key) => this.delete(key, options), { owed }));
  }

  touch(key: Key, ttl: Ttl, options?: WriteOptions, condition?: TouchCondition): Promise<boolean> {
    try {
      const ttlMs = parseTtl(ttl);
      const draft = this.#requests.write(Opcode.TOUCH, key, options);
      draft.resultKind = ResultKind.FOUND;
      draft.extrasBytes = 8;
      putTtl(draft, TTL_AT, ttlMs);
      if (condition !== undefined) putVersion(draft, parseVersion(condition.version));
      // A session's renewal that waits for a failover must hold up no read.
      draft.isUnordered ||= condition !== undefined;
      if (condition?.mustBeProtected) draft.flags |= RequestFlag.IF_PROTECTED;
      if (options === undefined || !(OF_ITEM in options)) return this.#requests.send(draft, options);
      draft.resultKind = ResultKind.STORED;
      draft.flags |= RequestFlag.WANT_META;
      return this.#requests.send(draft, options).then(Boolean);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  async touchMany(keys: Iterable<Key>, ttl: Ttl, options?: WriteOptions): Promise<number> {
    return countOf(await this.#writeMany(keys, options, (key) => this.touch(key, ttl, options)));
  }

  increment(key: Key, by: number | bigint = 1, options?: IncrementOptions<number | bigint>): Promise<unknown> {
    return this.#increment(key, by, options, false);
  }

  incrementEntry(key: Key, by: number | bigint = 1, options?: IncrementOptions<number | bigint>): Promise<unknown> {
    return this.#increment(key, by, options, true);
  }

  #increment(key: Key, by: number | bigint, options: IncrementOptions<number | bigint> | undefined, isEntry: boolean) {
    try {
      const draft = this.#requests.write(Opcode.INCREMENT, key, options, INCREMENT_OPTIONS);
      putIncrement(draft, by, options, this.#settings.ttlMs);
      if (typeof by === 'bigint') draft.resultKind = isEntry ? ResultKind.BIGINT_COUNT : ResultKind.BIGINT;
      else draft.resultKind = isEntry ? ResultKind.COUNT : ResultKind.NUMBER;
      if (isEntry) draft.flags |= RequestFlag.WANT_META;
      return this.#requests.send(draft, options);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  async decrement(key: Key, by: number | bigint = 1, options?: IncrementOptions<number | bigint>): Promise<unknown> {
    integerOf('by', by);
    return this.increment(key, -by, options);
  }

  async append(key: Key, addition: string | Uint8Array, options?: CreateOptions): Promise<number | undefined> {
    if (typeof addition !== 'string' && !(addition instanceof Uint8Array)) {
      throw wrongArgument(`only a string or bytes can be appended, not ${typeof addition}`);
    }
    const draft = this.#requests.write(Opcode.APPEND, key, options, CREATE_OPTIONS);
    draft.resultKind = ResultKind.LENGTH;
    draft.encoding = typeof addition === 'string' ? Encoding.UTF8 : Encoding.BYTES;
    draft.value = addition;
    draft.extrasBytes = 8;
    putCreateOptions(draft, TTL_AT, options, this.#settings.ttlMs);
    return this.#requests.send(draft, options);
  }

  getOrSet<T>(key: Key, load: Loader<T>, options: GetOrSetOptions<T> = {}, note?: ReadNote): Promise<T> {
    try {
      checkKey(key);
      const given = options as GetOrSetOptions;
      return this.#flights.run(joinKeys(this.prefix, key), load, given, this.#loadSpace, note) as Promise<T>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  async getOrSetMany(
    keys: Iterable<Key>,
    load: ListCall['load'],
    options: ListCall['options'] = {},
    note?: ReadNote,
    storedKeyOf: (key: Key) => Key = itself,
  ): Promise<unknown[]> {
    return new ListLoad(this.#flights, { keys, load, options, note, storedKeyOf, ...this.#loadSpace }).run();
  }

  async invalidateTags(tags: string | readonly string[], options: InvalidateOptions = {}): Promise<void> {
    // Tagged writes that wait for a clear have no stamp yet.
    const cleared = this.#parts.queues.afterClears(this.prefix);
    if (cleared !== undefined) await cleared;
    await invalidateTags(this.#parts, this.prefix, tags, options);
  }

  async stamp(options?: CallOptions & { create?: boolean | undefined }): Promise<Stamp | undefined> {
    return takeStamp(this.#parts, this.prefix, options);
  }

  withLock<T>(name: string, work: (lock: HeldLock) => T, options?: LockOptions): Promise<Awaited<T>> {
    try {
      return this.#parts.locks.withLock(fullNameOf(this.prefix, name), work, options);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  async lock(name: string, options?: LockOptions): Promise<Lock> {
    return this.#parts.locks.lock(fullNameOf(this.prefix, name), options);
  }

  async lockHolder(name: string): Promise<LockHolder | undefined> {
    return this.#parts.locks.holder(fullNameOf(this.prefix, name));
  }

  async *scan(options: ScanOptions = {}): AsyncGenerator<FoundKey | [FoundKey, unknown], void, undefined> {
    const deadlineMs = deadlineOf(options, this.#settings.deadlineMs, SCAN_OPTIONS);
    const { signal, values = false } = options;
    const prefix = this.#prefixOf(options.prefix);
    // Stale values are listed: getOrSet still returns them, so a loop that deletes keys must find them.
    const hasValue = (key: Key): Promise<boolean> =>
      this.#parts.resolver.hasValue({ key, level: 0, deadlineAt: this.#router.now + deadlineMs, mayBeStale: true });
    const walk = { prefix, skipped: Buffer.byteLength(this.prefix), deadlineMs, signal, values, hasValue };
    const read = (key: Key): Promise<unknown> => this.get(key, { deadlineMs, signal, uncounted: true }).catch(skipHash);
    await this.#parts.queues.afterEarlier({ opcode: Opcode.SCAN, key: prefix, deadlineMs });
    for await (const keys of scanAll(this.#parts.cluster, walk))
      yield* values ? pairsOf(keys, await this.#readMany(keys, read)) : keys;
  }

  async clear(options: WriteOptions = {}): Promise<number> {
    const deadlineMs = deadlineOf(options, this.#settings.deadlineMs);
    const { signal } = options;
    if (signal === undefined || signal.aborted) return this.#clear(options, deadlineMs);
    return abortable(this.#clear(options, deadlineMs), signal, true);
  }

  async #clear(options: WriteOptions, deadlineMs: number): Promise<number> {
    const prefix = this.prefix;
    const level = ackFlags(options.ack, this.#settings.ackFlags);
    const isLocal = localFlag(Opcode.CLEAR, options.local) !== 0;
    const markMs = options.deadlineMs === undefined ? markMsOf(this.#router, deadlineMs) : deadlineMs;
    const forget = (): void => {
      this.#near?.clear();
      this.#flights.forgetAll(prefix);
    };
    this.#flights.noteClear();
    forget();
    return this.#parts.queues.clear({ opcode: Opcode.CLEAR, key: prefix, deadlineMs: markMs }, (applied, msLeft) => {
      const marked = (): void => {
        forget();
        applied();
      };
      const clear = { prefix, deadlineMs, markMs: msLeft, signal: options.signal, level, isLocal, marked };
      const run = (): Promise<number> => {
        this.#router.releaseReads(prefix);
        return clearWithChunks(this.#parts.cluster, clear);
      };
      // Earlier reads reach their windows only when the nodes are known.
      return this.#router.known(deadlineMs).then(run).finally(forget);
    });
  }

  watch(
    prefix?: Key,
    options: { readonly signal?: AbortSignal | undefined } = {},
    appKeyOf?: AppKeyOf,
  ): AsyncIterable<KeyEvent> {
    checkOptions(options, { signal: true }, 'watch()', '{ signal }');
    const fullPrefix = Buffer.from(this.#prefixOf(prefix) as string);
    return new KeyWatch(this.#parts.cluster, fullPrefix, Buffer.byteLength(this.prefix), options.signal, appKeyOf);
  }

  publish(channel: string, value: unknown, options?: CallOptions): Promise<number> {
    return this.#parts.channels.publish(this.prefix, channel, value, options);
  }

  /** The whole prefix of a scan or a watch. Unlike a key it may be empty. */
  #prefixOf(prefix: Key = ''): Key {
    if (prefix !== '') checkKey(prefix);
    return joinKeys(this.prefix, prefix);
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
