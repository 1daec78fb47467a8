/** The requests of getOrSet: a read that asks for the fill lease, the lease's upkeep, and the write. Keys are whole. */

import { Encoding, Opcode, RequestFlag, type Version } from '../../protocol/index.js';
import type { Key } from '../base/key.js';
import { type Draft, ReadFlag, ResultKind } from '../calls/call.js';
import { putSetOptions } from '../calls/extras.js';
import { readFlags } from '../calls/options.js';
import type { Lease } from '../calls/response.js';
import { encodeValue, isRedisCollection, withFreshness } from '../codec/codec.js';
import { readEnvelope, type Tagging, withEnvelope } from '../codec/envelope.js';
import { isForNear } from '../near/near.js';
import { type ReadParts, Reads } from '../reading/reads.js';
import { type Judged, WRAPPER_ONLY } from '../reading/value-resolver.js';
import type { Requests } from '../requests/requests.js';
import type { GetOptions } from '../tags/call-options.js';
import { SET_OPTIONS, type SetOptions } from '../tags/call-options.js';
import type { TagRead } from '../tags/marker-read.js';
import { beginsWith } from '../tags/options.js';
import type { LoadSettings, Task } from './options.js';

/** The parts of a client that getOrSet needs. */
export interface LoadParts extends ReadParts {
  readonly settings: LoadSettings;
}

export class FlightCache {
  readonly #reads: Reads;

  constructor(
    private readonly parts: LoadParts,
    private readonly requests: Requests,
  ) {
    this.#reads = new Reads(parts, requests, '');
  }

  /** The first read of a call. */
  first<T>({ key, scope, tags, options, deadlineMs: ms }: Task<T>, markers: TagRead[] | undefined): Promise<Judged> {
    const { loadStamps } = this.parts.tags;
    if (tags === undefined) loadStamps.readAhead(scope, ms);
    else loadStamps.readAheadTagged(scope, ms);
    const { read, deadlineMs } = options;
    return this.#read(
      key,
      (read ?? deadlineMs ?? tags) === undefined ? undefined : { read, deadlineMs, tags },
      scope,
      markers,
    );
  }

  /** A later read of an open call, from the leader. */
  again<T>({ key, scope, deadlineMs, tags }: Task<T>, markers: TagRead[] | undefined): Promise<Judged> {
    return this.#read(key, { read: 'primary', deadlineMs, tags, uncounted: true }, scope, markers);
  }

  /** The value, with the time until which it is fresh. The reads of the named tags' markers are added to `markers`. */
  #read(key: Key, options: GetOptions | undefined, scope: string, markers?: TagRead[]): Promise<Judged> {
    const { requests, parts } = this;
    try {
      const level = readFlags(options?.read, parts.settings.readFlags);
      const found: Promise<Judged> =
        options?.tags !== undefined || (parts.near && isForNear(options))
          ? this.#reads.open(key, RequestFlag.LEASE, ResultKind.FRESHNESS, options, scope, undefined, markers)
          : requests.send(requests.read(key, RequestFlag.LEASE, ResultKind.FRESHNESS, options), options);
      if (level === ReadFlag.PRIMARY) return found;
      return found.then((it) => ('freshUntil' in it ? it : this.#askLeader(key, options ?? {}, scope, it)));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Only the leader gives leases. */
  async #askLeader(key: Key, options: GetOptions, scope: string, miss: Judged): Promise<Judged> {
    const second = await this.#read(key, { ...options, read: 'primary', uncounted: true }, scope);
    // A tagged value that has arrived meanwhile must be judged at `quorum` too: a marker's leader may be cut off.
    const isQuorum = readFlags(options.read, this.parts.settings.readFlags) === ReadFlag.QUORUM;
    const isJudgedWeakly = isQuorum && 'freshUntil' in second && second.tagging !== undefined;
    const last = await (isJudgedWeakly ? this.#read(key, { ...options, uncounted: true }, scope) : second);
    return miss.isBroken ? { ...last, isBroken: true } : last;
  }

  /**
   * The version of the key's item, if that is as dead as one that was just read: it has the same stamp and tags, or
   * like that one it has no stamp. Never rejects.
   */
  async versionIfDead(key: Key, invalidated: Tagging | undefined, deadlineAt: number): Promise<Version | undefined> {
    try {
      const found = await this.parts.resolver.fetch({ key, flags: WRAPPER_ONLY | RequestFlag.WANT_META, deadlineAt });
      if (!('bytes' in found) || isRedisCollection(found.encoding)) return undefined;
      if (found.encoding !== Encoding.TAGGED) return invalidated === undefined ? found.version : undefined;
      // An older node sends no wrapper.
      if (invalidated === undefined || found.bytes.length === 0) return undefined;
      const { scopeBytes, moment, tags } = readEnvelope(found.bytes);
      const hasTags = tags.length === invalidated.tags.length && beginsWith(tags, invalidated.tags);
      const hasStamp = moment === invalidated.moment && scopeBytes === Buffer.byteLength(invalidated.scope);
      return hasTags && hasStamp ? found.version : undefined;
    } catch {
      // The caller reads the key again, and gets the error then.
      return undefined;
    }
  }

  /** Asks for the key's fill lease. With a flag, its holder renews the lease or gives it back. */
  lease(key: Key, flag: number, deadlineMs?: number): Promise<Lease> {
    const flags = RequestFlag.LEASE | RequestFlag.NO_VALUE | RequestFlag.WANT_META | flag;
    const draft = this.requests.read(key, flags, ResultKind.LEASE, { deadlineMs, read: 'primary' });
    draft.isUnordered = true;
    return this.requests.send(draft, undefined);
  }

  /** Stores a value that getOrSet loaded. After `freshUntil` it is stale, but still kept. */
  store(
    key: Key,
    value: unknown,
    freshUntil: number | undefined,
    options: SetOptions,
    tagging?: Tagging,
  ): Promise<unknown> {
    try {
      const draft = this.#draftStore(key, value, freshUntil, options, tagging);
      return this.requests.send(draft, options);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #draftStore(key: Key, value: unknown, freshUntil: number | undefined, options: SetOptions, tagging?: Tagging): Draft {
    const plain = encodeValue(value, this.parts.settings);
    const { encoding, bytes } = freshUntil === undefined ? plain : withFreshness(plain, freshUntil);
    const draft = this.requests.write(Opcode.SET, key, options, SET_OPTIONS);
    draft.flags |= RequestFlag.LOCAL;
    draft.resultKind = ResultKind.DONE;
    draft.extrasBytes = 8;
    putSetOptions(draft, options, this.parts.settings.ttlMs);
    draft.encoding = encoding;
    draft.value = bytes;
    if (tagging !== undefined) {
      const { scope, moment, tags } = tagging;
      draft.encoding = Encoding.TAGGED;
      draft.value = withEnvelope({ scopeBytes: Buffer.byteLength(scope), moment, tags, encoding }, bytes);
    }
    return draft;
  }
}
