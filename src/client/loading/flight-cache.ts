/** The requests of getOrSet: a read that asks for the fill lease, the lease's upkeep, and the write. Keys are whole. */

import { Encoding, isProvisional, type Version } from '../../protocol/index.js';
import { ackFlags, parseProtect, readFlags } from '../base/call-options.js';
import { HengeError } from '../base/errors.js';
import type { Key } from '../base/key.js';
import { BLANK, keepShape } from '../base/shapes.js';
import { type Encoded, isRedisCollection, withFreshness } from '../codec/codec.js';
import { readEnvelope, type Tagging, withEnvelope } from '../codec/envelope.js';
import { isForNear } from '../near/near.js';
import { type ReadParts, Reads } from '../reading/reads.js';
import type { Judged } from '../reading/value-resolver.js';
import {
  type Bulk,
  type Lease,
  Level,
  type LoadRead,
  purposeOf,
  type Read,
  ResultKind,
  tokenOf,
  type Write,
} from '../requests/cluster.js';
import type { GetOptions } from '../tags/call-options.js';
import type { TagRead } from '../tags/marker-read.js';
import { beginsWith } from '../tags/options.js';
import { itemTtlMsOf, type LoadSettings, type Task } from './options.js';
import type { SharedValue } from './shared-value.js';
import { validate } from './validation.js';

/** The parts of a client that getOrSet needs. */
export interface LoadParts extends ReadParts {
  readonly settings: LoadSettings;
  readonly random: () => number;
}

export interface Filled extends SharedValue {
  /** The value after the `validate` of the flight's own task. Only that task's caller gets it. */
  readonly output?: unknown;
  /** As in Freshness. */
  readonly plainBytes?: number;
  readonly tagging?: Tagging | undefined;
  /** The value is from this flight's loader, not from the cache. */
  readonly isLoaded?: boolean;
}

/** A value that the caller cannot decode or does not accept is too stale for any use. */
export const UNUSABLE: Judged = { value: undefined, freshUntil: Number.NEGATIVE_INFINITY, isUnusable: true };

export const isUndecodable = (error: unknown): boolean => error instanceof HengeError && error.code === 'CORRUPT_VALUE';

/** The lease if no node could be asked. */
export const NO_LEASE: Lease = { isTaken: false, condition: undefined };

export class FlightCache {
  readonly #reads: Reads;
  /** The first read of most calls, so that a hit need not allocate it. */
  readonly #usual: LoadRead;

  constructor(private readonly parts: LoadParts) {
    this.#reads = new Reads(parts, '');
    this.#usual = this.#plainRead(parts.settings.deadlineMs, parts.settings.readFlags);
  }

  /** The near cache's value, if that may serve the call. */
  near(key: Key, options: Task['options']): SharedValue | undefined {
    const kept = isForNear(options) && options.refresh !== true ? this.parts.near?.fresh(key) : undefined;
    return options.tags === undefined || typeof options.tags === 'function' ? kept : undefined;
  }

  /** Adds the output of the call's `validate` to what a read finds. */
  validated(task: Task, read: Promise<Judged>): Promise<Judged> {
    const { settings } = this.parts;
    if (task.options.validate === undefined) return read;
    return read.then(async (found) => {
      if (!('value' in found)) return found;
      const result = await validate(task, found.value, settings);
      return { ...found, ...('output' in result ? result : UNUSABLE) };
    });
  }

  /** The first read of a call. Pass its error to `isUndecodable`, which spares a hit one promise. */
  first(task: Task, markers: TagRead[] | undefined): Promise<Judged> {
    const { scope, tags, options, deadlineMs: ms } = task;
    const { loadStamps } = this.parts.tags;
    // One reading serves all keys of a list.
    if (!task.entry?.index) {
      if (options.tags === undefined) loadStamps.readAhead(scope, ms);
      else loadStamps.readAheadTagged(scope, ms);
    }
    if (options.refresh) return this.again(task, markers);
    const { read, deadlineMs } = options;
    const own = (read ?? deadlineMs ?? tags) === undefined ? undefined : { read, deadlineMs: ms, tags };
    const isShared = options.onCacheError === 'stale';
    return this.validated(task, this.#read(task, own, isShared, markers, task.bulks?.next('read')));
  }

  /** A later read of an open call, from the leader. All callers of a flight may get its value. */
  again(task: Task, markers: TagRead[] | undefined): Promise<Judged> {
    const found = this.validated(task, this.#read(task, laterRead(task), true, markers, task.bulks?.next('read')));
    return found.catch((error) => (isUndecodable(error) ? UNUSABLE : Promise.reject(error)));
  }

  /**
   * The value, with the time until which it is fresh. The reads of the named tags' markers are added to `markers`.
   * `isShared`: further callers may get the value, so the result needs its bytes.
   */
  #read(
    task: Task,
    options: GetOptions | undefined,
    isShared: boolean,
    markers?: TagRead[],
    bulk?: Bulk,
  ): Promise<Judged> {
    const { key, scope, deadlineMs } = task;
    const { cluster, near, settings } = this.parts;
    try {
      const level = readFlags(options?.read, settings.readFlags);
      const found: Promise<Judged> =
        isShared || options?.tags !== undefined || (near && isForNear(options))
          ? this.#reads.open(key, ResultKind.FRESHNESS, options, bulk, undefined, scope, markers)
          : cluster.read(key, (options ?? bulk) ? this.#plainRead(deadlineMs, level, options, bulk) : this.#usual);
      if (level === Level.LEADER) return found;
      return found.then((it) => ('freshUntil' in it ? it : this.#askLeader(task, options ?? {}, isShared, it)));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #plainRead(deadlineMs: number, level: number, options?: GetOptions, bulk?: Bulk): LoadRead {
    return { as: ResultKind.FRESHNESS, deadlineMs, level, purpose: purposeOf(ResultKind.FRESHNESS, options), bulk };
  }

  /** Only the leader gives leases. */
  async #askLeader(task: Task, options: GetOptions, isShared: boolean, miss: Judged): Promise<Judged> {
    const second = await this.#read(task, { ...options, read: 'primary', uncounted: true }, isShared);
    // A tagged value that has arrived meanwhile must be judged at `quorum` too: a marker's leader may be cut off.
    const isQuorum = readFlags(options.read, this.parts.settings.readFlags) === Level.QUORUM;
    const isJudgedWeakly = isQuorum && 'freshUntil' in second && second.tagging !== undefined;
    const last = await (isJudgedWeakly ? this.#read(task, { ...options, uncounted: true }, isShared) : second);
    return miss.isBroken ? { ...last, isBroken: true } : last;
  }

  /**
   * The version of the key's item, if that is as dead as one that was just read: it has the same stamp and tags, or
   * like that one it has no stamp. Never rejects.
   */
  async versionIfDead(key: Key, invalidated: Tagging | undefined, deadlineAt: number): Promise<Version | undefined> {
    try {
      const found = await this.parts.resolver.wrapperOf({ key, level: Level.LEADER, deadlineAt });
      if (found === undefined || isRedisCollection(found.encoding)) return undefined;
      if (found.encoding !== Encoding.TAGGED) return invalidated === undefined ? found.version : undefined;
      if (invalidated === undefined) return undefined;
      const { scopeBytes, moments, tags } = readEnvelope(found.bytes);
      const hasTags = tags.length === invalidated.tags.length && beginsWith(tags, invalidated.tags);
      const hasStamp = moments === invalidated.moments && scopeBytes === Buffer.byteLength(invalidated.scope);
      return hasTags && hasStamp ? found.version : undefined;
    } catch {
      // The caller reads the key again, and gets the error then.
      return undefined;
    }
  }

  /** Asks for the key's fill lease. Its holder renews it or gives it back, within the client's default deadline. */
  lease(task: Task, lease: NonNullable<Read<unknown>['lease']>): Promise<Lease> {
    const { deadlineMs } = lease === 'take' ? task : this.parts.settings;
    const [as, bulk] = [ResultKind.LEASE, task.bulks?.next('lease')];
    return this.parts.cluster.read(task.key, { as, deadlineMs, want: 'nothing', lease, wantsMoment: true, bulk });
  }

  /** Asks for the lease of a key whose value is stale. Never rejects. */
  tryLease(task: Task): Promise<Lease> {
    return this.lease(task, 'take').catch(() => NO_LEASE);
  }

  /**
   * Stores a loaded value, unless the key has newer data. One that may be used when stale is stored with the time until
   * which it is fresh, and expires only later. That time is of this machine's clock. Rejects with LOAD_CONFLICT.
   */
  store(task: Task, lease: Lease, { encoded, tagging }: Filled, freshMs: number): Promise<unknown> {
    const { protect, jitter } = task.options;
    const ownMs = jitter ? Math.ceil(freshMs * (1 - jitter * this.parts.random())) : freshMs;
    const ttlMs = itemTtlMsOf(task.options, ownMs);
    try {
      const plain = ttlMs === ownMs ? (encoded as Encoded) : withFreshness(encoded as Encoded, Date.now() + ownMs);
      const value = tagging === undefined ? plain : withTags(plain, tagging);
      const change = { kind: 'set', value, ttlMs, isProtected: parseProtect(protect, ttlMs > 0) } as const;
      return this.parts.cluster.write(task.key, change, this.#writeOf(task, lease));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Deletes the key, unless it has newer data. Rejects with LOAD_CONFLICT. */
  async remove(task: Task, lease: Lease): Promise<unknown> {
    return this.parts.cluster.write(task.key, { kind: 'delete' }, this.#writeOf(task, lease));
  }

  /** A provisional version comes without a moment, and the key must then keep it. @throws HengeError */
  #writeOf({ bulks, options, deadlineMs }: Task, lease: Lease): Write {
    const token = tokenOf(lease);
    // A key in doubt refuses a loaded value above level `one`. At `one` it is cached, and loses against absent copies.
    const level = ackFlags(token && isProvisional(token) ? 'one' : options.ack, this.parts.settings.ackFlags);
    const condition = token ? { version: lease.moment ?? token, isMoment: lease.moment !== undefined } : 'absent';
    // Any other load of a missing key is new enough for an ordinary call.
    const supersedes = token !== undefined && (lease.hasItem || options.refresh);
    return { deadlineMs, level, if: condition, supersedes, isLocal: true, isOrdered: true, bulk: bulks?.next('write') };
  }
}

const laterRead = ({ deadlineMs, tags }: Task): GetOptions => ({ read: 'primary', deadlineMs, tags, uncounted: true });

// Later reads are rare, and the code of every hit has seen their options.
keepShape(laterRead(BLANK));

function withTags({ encoding, bytes }: Encoded, { scope, moments, tags }: Tagging): Encoded {
  const envelope = { scopeBytes: Buffer.byteLength(scope), moments, tags, encoding };
  return { encoding: Encoding.TAGGED, bytes: withEnvelope(envelope, bytes) };
}
