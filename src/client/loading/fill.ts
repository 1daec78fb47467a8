/**
 * The work of one flight: waits for the fill lease, runs the loader, stores the value.
 *
 * The key's leader decides which process loads, by giving it the lease. The lease also carries the condition for
 * storing the value: the key was not written or deleted while the loader ran.
 *
 * A value that may be used when stale is stored with the time until which it is fresh, and expires only later. The time
 * is of this machine's clock, so clock skew between machines changes how long a value is fresh.
 */

import { isProvisional, RequestFlag, type Version } from '../../protocol/index.js';
import { abortable } from '../base/abort.js';
import { HengeError } from '../base/errors.js';
import type { Key } from '../base/key.js';
import { appNow } from '../base/moment.js';
import { limitAppTime, performance, setTimeout } from '../base/timers.js';
import { type Lease, tokenOf } from '../calls/response.js';
import type { Tagging } from '../codec/envelope.js';
import type { RequestRouter } from '../routing/request-router.js';
import { LoadTags } from '../tags/load-tags.js';
import type { TagRead } from '../tags/marker-read.js';
import type { Tags } from '../tags/tags.js';
import type { FlightCache } from './flight-cache.js';
import { LoaderContext } from './loader-context.js';
import { Load } from './nesting.js';
import type { Loader, LoadSettings } from './options.js';
import { itemTtlMsOf, loadDeadlineMsOf, revalidateMsOf, type Task, ttlMsOf } from './options.js';
import type { Permits } from './permits.js';
import type { Renewals } from './renewals.js';

/** Bounds of the pause between reads of a key that another process loads: an eighth of the time waited so far. */
const WAIT_MS_MIN = 5;
export const WAIT_MS_MAX = 500;
/** Most reads in search of a token that lasts, about 100 ms. Tokens keep changing if a key is deleted all the time. */
const DOUBT_READS_MAX = 16;

/** The lease if no node could be asked. */
export const NO_LEASE: Lease = { isTaken: false, condition: undefined };

/** One run of a loader of getOrSet. */
export interface LoaderRun {
  /** Start time, as of performance.now(). */
  readonly startedAt: number;
  /** How long the loader ran. */
  readonly seconds: number;
  /** It ran in the background, behind a stale value. */
  readonly isRefresh: boolean;
  /** What the loader threw, or LOAD_DEADLINE. The property exists only if it failed. */
  readonly error?: unknown;
}

export interface LoadEvents {
  /** Is called for every loaded value that the cache did not store. */
  readonly unstored: (key: Key, error: HengeError) => void;
  /** Is called once for every failed load that a stale value hid from a caller. */
  readonly refreshFailed: (key: Key, error: unknown) => void;
  readonly loaderEnded: (scope: string, run: LoaderRun) => void;
}

/** The parts of a client that all its fills use. */
export interface FillBase extends LoadEvents {
  readonly cache: FlightCache;
  readonly settings: LoadSettings;
  readonly permits: Permits;
  readonly renewals: Renewals;
  readonly router: RequestRouter;
  readonly tags: Tags;
  /** Counts the reads and loaders that fills have begun, to order them against calls. */
  readonly stamps: { last: number };
}

/** A read of the key, as far as tags depend on it. */
export interface KeyRead {
  /** The value of `LoadStamps.sent` when it began. */
  readonly sentBefore: number;
  /** The reads of the markers of the call's tags. */
  readonly markers: TagRead[] | undefined;
}

/** What the first caller knows of the key. */
export interface Start {
  readonly lease: Lease;
  readonly read: KeyRead;
  /** The key has no value for anybody. Otherwise the lease may be that of a newer value than the caller has read. */
  readonly isMissing: boolean;
  /** The key's old value had tags. */
  readonly hadTags?: boolean;
  /** The cache could not be read, so nothing is stored. */
  readonly cacheError?: HengeError;
  /** A refresh in the background, which a stale value does not satisfy. */
  readonly isRefresh?: boolean;
}

/** The value, or the error of a read. Each caller handles that by its own `onCacheError`. */
export type Outcome = Filled | { readonly cacheError: unknown };

export interface Filled {
  readonly value: unknown;
  /** As in Freshness. */
  readonly plainBytes?: number;
  readonly tagging?: Tagging | undefined;
  /** The value is from this fill's loader, not from the cache. */
  readonly isLoaded?: boolean;
  /** The loader added tags, and the cache could give no stamp. The value was not stored. */
  readonly stampError?: unknown;
}

interface Previous {
  readonly load: Load;
  readonly ended: Promise<unknown>;
}

export class Fill<T = unknown> {
  readonly load: Load;
  callers = 0;
  /** The stamp of the read or loader that yields the value; Infinity while that has yet to begin. */
  stamp = Number.POSITIVE_INFINITY;
  /** Undefined until this fill's loader has ended. */
  loadSeconds: number | undefined;
  #hasLoaderFailed = false;
  /** The waits for loaders that have ended, and the start of the present one. */
  #waitedMs = 0;
  #waitsSince: number | undefined;
  #lease = NO_LEASE;
  #isLeaseOver = false;
  #read: KeyRead;
  /** Made on first use: a signal costs more than the rest of a miss, and most loaders ignore theirs. */
  #controller: AbortController | undefined;

  /**
   * `isTokenInDoubt`: the key may just have been cleared. For a moment after a clear, a node gives every read a new
   * token that is already void, so the loader waits until two reads agree.
   */
  constructor(
    private readonly base: FillBase,
    private readonly task: Task<T>,
    private readonly start: Start,
    private readonly isTokenInDoubt: boolean,
  ) {
    this.load = new Load(base.permits, task.key, task.id);
    this.#read = start.read;
    this.adopt(start.lease);
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    return this.#controller.signal;
  }

  /** How long this fill has waited for loaders: its own, those ahead of it, and those of other processes. */
  get appMs(): number {
    return this.#waitedMs + (this.#waitsSince === undefined ? 0 : appNow() - this.#waitsSince);
  }

  /** Whether a caller that fails now does so because of a loader. */
  get isAppAtFault(): boolean {
    return this.#hasLoaderFailed || this.#waitsSince !== undefined;
  }

  /** Aborts the loader, if it heeds its signal. */
  abort(reason: unknown): void {
    this.#controller ??= new AbortController();
    this.#controller.abort(reason);
  }

  get token(): Version | undefined {
    return tokenOf(this.#lease);
  }

  /** Takes over the lease that a read got. To the node all callers are alike, so "taken" may mean by this fill. */
  adopt(lease: Lease): void {
    const token = tokenOf(lease);
    if (lease.isTaken && !this.#lease.isTaken && token !== undefined && token === this.token) return;
    this.#lease = lease;
    this.load.token = lease.isTaken ? undefined : token;
  }

  /**
   * `previous`: a fill of the same key that must end first. `onEnd` is called just before the promise settles.
   *
   * Hot path of a miss: with the lease and a free permit, it waits only for the loader and for the write.
   */
  async run(previous: Previous | undefined, onEnd: (outcome: Outcome | undefined) => void): Promise<Outcome> {
    let outcome: Outcome | undefined;
    // The first caller joins meanwhile: a nested load must be known as such when it asks for a permit.
    await undefined;
    try {
      if (previous !== undefined) await this.#waitFor(previous.load, previous.ended);
      const { cacheError, isMissing } = this.start;
      const isKnown = cacheError !== undefined || (isMissing && !this.isTokenInDoubt && previous === undefined);
      if (!isKnown || this.#lease.isTaken) outcome = await this.#awaitLease();
      outcome ??= await this.#loadAndStore();
      return outcome;
    } finally {
      this.load.end();
      if (!this.#isLeaseOver && !this.#lease.isTaken) this.#tell(RequestFlag.GIVE_BACK);
      onEnd(outcome);
    }
  }

  /** Reads the key until it has a value, or until this fill may load it: then the result is undefined. */
  async #awaitLease(): Promise<Outcome | undefined> {
    const { options } = this.task;
    const { cache, settings, stamps } = this.base;
    const staleMsMax = this.start.isRefresh ? 0 : revalidateMsOf(options);
    const beganAt = performance.now();
    for (let readCount = 0; ; readCount++) {
      const waitedMs = performance.now() - beganAt;
      const mayLoad = !this.#lease.isTaken || waitedMs >= loadDeadlineMsOf(options, settings);
      const isInDoubt = this.isTokenInDoubt && readCount < DOUBT_READS_MAX;
      if (!mayLoad || (isInDoubt && readCount > 1)) {
        this.stamp = Number.POSITIVE_INFINITY;
        const paused = pause(Math.min(WAIT_MS_MAX, Math.max(WAIT_MS_MIN, waitedMs / 8)));
        await this.#waitFor(this.load.holderOf(this.token), paused);
      }
      this.stamp = ++stamps.last;
      this.#read = nextRead(this.base, this.task);
      const found = await cache.again(this.task, this.#read.markers).catch((cacheError: unknown) => ({ cacheError }));
      if ('cacheError' in found) return found;
      if ('isTaken' in found) {
        const isNew = tokenOf(found) !== this.token;
        this.adopt(found);
        if (isInDoubt && isNew) continue;
        if (!this.#lease.isTaken || waitedMs >= loadDeadlineMsOf(options, settings)) return undefined;
      } else if (Date.now() - found.freshUntil < staleMsMax && !(found.isStale && this.start.isRefresh)) return found;
      else if (mayLoad) return undefined;
      else this.adopt(await leaseOf(cache, this.task));
    }
  }

  /** Waits for `ended`. Meanwhile this fill depends on `other`, if that is a load of this process. */
  async #waitFor(other: Load | undefined, ended: Promise<unknown>): Promise<void> {
    if (other !== undefined) {
      this.load.checkMayWaitFor(other);
      this.load.waitFor(other);
    }
    if (other !== undefined || this.#lease.isTaken) this.#waitsSince = appNow();
    try {
      await abortable(ended, this.signal);
    } finally {
      this.#endWait(appNow());
      if (other !== undefined) this.load.stopWaitingFor(other);
    }
  }

  #endWait(now: number): void {
    this.#waitedMs += now - (this.#waitsSince ?? now);
    this.#waitsSince = undefined;
  }

  async #loadAndStore(): Promise<Outcome> {
    const { base, task, load } = this;
    if (this.#lease.isTaken) this.adopt({ isTaken: false, condition: this.#lease.condition });
    this.stamp = Number.POSITIVE_INFINITY;
    const { scope, deadlineMs } = task;
    const expectsTags = task.tags !== undefined || this.start.hadTags === true;
    const tags = new LoadTags(base, { scope, deadlineMs, sentBefore: this.#read.sentBefore, expectsTags }, task.tags);
    const endRenewal = base.renewals.add(() => {
      // The loaders that hold all permits may wait for another process, whose loaders in turn wait for this lease.
      this.#tell(base.permits.isStuck(load) ? RequestFlag.GIVE_BACK : RequestFlag.RENEW);
      tags.renew();
    });
    try {
      try {
        const stamping = this.#lease.condition && tags.stamp(this.#read.markers);
        if (stamping !== undefined) await stamping;
      } catch (cacheError) {
        return { cacheError };
      }
      const permit = base.permits.acquire(load);
      if (permit !== undefined) {
        this.#waitsSince = appNow();
        await permit;
      }
      const value = await this.#runLoader(tags);
      const ending = tags.end();
      const stamped = ending !== undefined && 'then' in ending ? await ending : ending;
      const error = stamped?.error;
      if (error === undefined) await this.#store(value, stamped?.tagging, tags);
      else if (!(error instanceof HengeError)) throw error;
      else if (value !== undefined) base.unstored(task.key, error);
      return { value, tagging: stamped?.tagging, isLoaded: true, stampError: error };
    } finally {
      endRenewal();
    }
  }

  /**
   * Runs the loader, which has its permit, with a deadline. When that passes, the loader's signal fires and the callers
   * get an error.
   */
  #runLoader(tags: LoadTags): Promise<T> {
    const { base, task, load } = this;
    // All callers may have left while the loader waited for its permit.
    if (this.#controller?.signal.aborted) {
      base.permits.release(load);
      throw this.#controller.signal.reason;
    }
    this.stamp = ++base.stamps.last;
    const deadlineMs = loadDeadlineMsOf(task.options, base.settings);
    const isRefresh = this.start.isRefresh === true;
    const startedAt = appNow();
    this.#waitsSince ??= startedAt;
    return new Promise((resolve, reject) => {
      const end = (hasFailed: boolean, result: unknown): void => {
        if (this.loadSeconds !== undefined) return;
        cancelLimit();
        const endedAt = appNow();
        const seconds = (endedAt - startedAt) / 1_000;
        this.#endWait(endedAt);
        this.#hasLoaderFailed = hasFailed;
        this.loadSeconds = seconds;
        load.leave();
        base.permits.release(load);
        if (hasFailed) reject(result);
        else resolve(result as T);
        const run = { startedAt, seconds, isRefresh };
        base.loaderEnded(task.scope, hasFailed ? { ...run, error: result } : run);
      };
      const cancelLimit = limitAppTime(() => {
        const error = new HengeError('LOAD_DEADLINE', `the loader did not end within ${deadlineMs} ms`, {
          key: task.key,
        });
        this.abort(error);
        end(true, error);
      }, deadlineMs);
      load.enter(callLoader, { loader: task.load, context: new LoaderContext(this, tags.add), end });
    });
  }

  #tell(flag: number): void {
    if (this.token === undefined) return;
    // A lease that is neither renewed nor given back ends by itself.
    const told = this.base.cache.lease(this.task.key, flag).catch(() => undefined);
    void this.task.background?.add(told);
  }

  /**
   * Stores a loaded value if the key has not changed since the loader began. If the cache does not store the value, the
   * only effect is that the next caller loads again.
   * @throws errors that are the caller's own mistake
   */
  #store(value: T, tagging: Tagging | undefined, tags: LoadTags): Promise<unknown> | undefined {
    const { options } = this.task;
    const ttlMs = ttlMsOf(options, value, this.base.settings);
    if (ttlMs === undefined) return undefined;
    const { condition } = this.#lease;
    if (condition === undefined) {
      const why = 'the leader of this key could not be reached, or gave no fill lease';
      this.base.unstored(this.task.key, this.start.cacheError ?? new HengeError('NOT_READY', why));
      return undefined;
    }
    const { protect, deadlineMs } = options;
    const ttl = itemTtlMsOf(options, ttlMs);
    const freshUntil = ttl === ttlMs ? undefined : Date.now() + ttlMs;
    const ifVersion = this.token;
    // A key in doubt refuses a fill above level `one`. At `one` the value is cached, and loses against absent copies.
    const ack = ifVersion && isProvisional(ifVersion) ? 'one' : options.ack;
    const write = ifVersion
      ? { ifVersion, ttl, protect, ack, deadlineMs }
      : { ifAbsent: true, ttl, protect, ack, deadlineMs };
    const stored = this.base.cache.store(this.task.key, value, freshUntil, write, tagging).then(
      () => {
        // The key has a new value, which has ended the lease.
        this.#isLeaseOver = true;
      },
      (error: unknown) => {
        if (!(error instanceof HengeError) || error.code === 'INVALID_ARGUMENT') throw error;
        this.base.unstored(this.task.key, error);
      },
    );
    const marked = tags.finishMarkers(protect ? ttl : 0);
    return marked === undefined ? stored : Promise.all([stored, marked]);
  }
}

interface LoaderCall<T> {
  readonly loader: Loader<T>;
  readonly context: Parameters<Loader<T>>[0];
  end(hasFailed: boolean, result: unknown): void;
}

/** A query builder runs when its `then` is called, so that happens in the load's async context too. */
function callLoader<T>({ loader, context, end }: LoaderCall<T>): void {
  const fail = (error: unknown): void => end(true, error);
  try {
    Promise.resolve(loader(context)).then((value) => end(false, value), fail);
  } catch (error) {
    fail(error);
  }
}

/** For a read of the key that begins now. */
export const nextRead = <T>({ tags }: FillBase, task: Task<T>): KeyRead => ({
  sentBefore: tags.loadStamps.sent,
  markers: task.tags && [],
});

/** Asks for the lease of a key whose value is stale. */
export const leaseOf = <T>(cache: FlightCache, { key, deadlineMs }: Task<T>): Promise<Lease> =>
  cache.lease(key, 0, deadlineMs).catch(() => NO_LEASE);

/** `keepsProcess`: the timer keeps the process alive. */
export const pause = (ms: number, keepsProcess = true): Promise<void> =>
  new Promise((resolve) => {
    const timer = setTimeout(resolve, ms);
    if (!keepsProcess) timer.unref();
  });
