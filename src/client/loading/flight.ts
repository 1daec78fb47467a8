/**
 * One load of a key, which all callers in this client share:
 *
 *   wait for the fill lease ──▶ stamp the tags ──▶ run the loader ──▶ encode ──▶ validate ──▶ store, or remove the old
 *
 * The key's leader decides which process loads, by giving it the lease. The lease comes with a moment, and the result
 * wins over all that is older than that, and over nothing else (native/commands/fill_leases.h). So two loads of a key
 * cost a query, and do no other harm. If an older value may stay, the event `unstored` says so.
 */

import type { Version } from '../../protocol/index.js';
import { abortable } from '../base/abort.js';
import { closedError, HengeError, type HengeErrorCode } from '../base/errors.js';
import type { Key } from '../base/key.js';
import { appNow } from '../base/moment.js';
import { BLANK, keepShape } from '../base/shapes.js';
import { performance, setTimeout } from '../base/timers.js';
import { youngList } from '../base/young.js';
import type { Judged } from '../reading/value-resolver.js';
import { type Cluster, type Lease, tokenOf } from '../requests/cluster.js';
import { LoadTags } from '../tags/load-tags.js';
import type { TagRead } from '../tags/marker-read.js';
import { parseTags } from '../tags/options.js';
import type { Tags } from '../tags/tags.js';
import type { Batched } from './batch.js';
import type { Filled, FlightCache } from './flight-cache.js';
import { type Loader, LoaderContext } from './loader.js';
import { type LoaderRun, runLoader } from './loader-run.js';
import { Load } from './nesting.js';
import { itemTtlMsOf, type LoadSettings, loadDeadlineMsOf, revalidateMsOf, type Task, ttlMsOf } from './options.js';
import type { Permits } from './permits.js';
import type { Renewals } from './renewals.js';
import { ownValueOf, type SharedValue, share } from './shared-value.js';
import { validateLoaded } from './validation.js';

/** Bounds of the pause between reads of a key that another process loads: an eighth of the time waited so far. */
const WAIT_MS_MIN = 5;
export const WAIT_MS_MAX = 500;
/** The loader of a list holds many leases, for which the other process may wait in turn. So it waits only so long. */
const BATCH_WAIT_MS_MAX = 250;
/** Most reads in search of a token that lasts, about 100 ms. Tokens keep changing if a key is deleted all the time. */
const DOUBT_READS_MAX = 16;
/** After so many loads of other processes with unusable values, a flight stops waiting. None may ever be usable. */
const VAIN_LOADS_MAX = 2;
/** The node works, and has refused this value. After other errors the caller does not wait for another deadline. */
const REFUSALS: readonly HengeErrorCode[] = ['VALUE_TOO_LARGE', 'OUT_OF_MEMORY', 'PROTECTED_FULL', 'INVALID_ARGUMENT'];

export interface LoadEvents {
  /** Is called for every loaded value that the cache did not store, unless it has newer data. */
  readonly unstored: (key: Key, error: HengeError) => void;
  /** Is called once for every failed load that a stale value hid from a caller. */
  readonly refreshFailed: (key: Key, error: unknown) => void;
  readonly loaderEnded: (scope: string, run: LoaderRun) => void;
}

/** The parts of a client that all its flights use. */
export interface FlightBase extends LoadEvents {
  readonly cache: FlightCache;
  readonly settings: LoadSettings;
  readonly permits: Permits;
  readonly renewals: Renewals;
  readonly cluster: Cluster;
  readonly tags: Tags;
  /** Counts the reads and loaders that flights have begun, to order them against calls. */
  readonly stamps: { last: number };
  /** Is called just before the flight's promise settles. Returns `isLatest`. */
  ended(flight: FlightView, outcome: Outcome | undefined): boolean;
}

/** A read of the key, as far as tags depend on it. It is a class to avoid pretenuring (base/young.ts). */
export class KeyRead {
  constructor(
    /** The result of `LoadStamps.sentIn` when it began. */
    readonly sentBefore: number,
    /** The reads of the markers of the call's tags. */
    readonly markers?: TagRead[],
  ) {}
}

keepShape(new KeyRead(0));

/** It waits for the write, and is a class for the same reason. */
class LoadedValue implements Filled {
  readonly isLoaded = true;

  constructor(
    readonly value: unknown,
    readonly encoded: Filled['encoded'],
    readonly output: unknown,
    readonly tagging: Filled['tagging'],
  ) {}
}

keepShape(new LoadedValue(BLANK, BLANK, BLANK, BLANK));

/** The value, or the error of a read. Each caller handles that by its own `onCacheError`. */
export type Outcome = Filled | { readonly cacheError: unknown };

/** Why a key is loaded. `hadTags`: its old value had tags. */
export type Cause =
  | { readonly kind: 'miss' }
  /** The value is invalidated, too stale or unusable, or the caller refreshes it. */
  | {
      readonly kind: 'replace';
      readonly hadTags: boolean;
      /** The key has no value for anybody. Otherwise the lease may be for a newer value than the caller has read. */
      readonly isMissing: boolean;
      /** The caller will take a stale value if the loader is slow. */
      readonly mayBeLeft: boolean;
      readonly leaseStamp: number;
    }
  /** A stale value is refreshed in the background. */
  | { readonly kind: 'revalidate'; readonly hadTags: boolean }
  /** The cache could not be read, so nothing is stored. */
  | { readonly kind: 'noCache'; readonly error: HengeError };

export const isMissing = (cause: Cause): boolean =>
  cause.kind === 'replace' ? cause.isMissing : cause.kind !== 'revalidate';

export const leaseStampOf = (cause: Cause): number => (cause.kind === 'replace' ? cause.leaseStamp : 0);

/** What a call knows of its key when it needs a load. */
export interface Need {
  readonly task: Task;
  readonly cause: Cause;
  readonly lease: Lease;
  readonly read: KeyRead;
}

/** What a flight waits for, given the other loads of its key. */
export interface Turn {
  /** The load that has the lease waits for this one, so this one does not wait for the lease. */
  readonly isImpatient: boolean;
  /** A flight that must end first. */
  readonly previous?: FlightView | undefined;
  /** For a moment after a clear, a node gives every read a new token. The loader waits until two reads agree. */
  readonly isTokenInDoubt?: boolean;
}

/** Only a flight's own methods change it. */
export type FlightView = Readonly<Flight>;

export class Flight implements Batched {
  readonly task: Task;
  readonly load: Load;
  readonly outcome: Promise<Outcome>;
  /** The stamp from before its lease was asked for. Loads of other processes may have begun since. */
  leaseStamp: number;
  /** The stamp of the read or loader that yields the value; Infinity while that has yet to begin. */
  stamp = Number.POSITIVE_INFINITY;
  /** Undefined until this flight's loader has ended. */
  loadSeconds: number | undefined;
  /** No write and no newer flight came before the flight ended. */
  isLatest = false;
  /** The loader added tags, and the cache could give no stamp. */
  stampError: unknown;
  /** Why an older value may have stayed in the cache. */
  storeError: HengeError | undefined;

  readonly #cause: Cause;
  #lease: Lease;
  #read: KeyRead;
  #isImpatient: boolean;
  /** The callers that want the result, and those of them that wait for it. */
  #callers = 0;
  #waiting = 0;
  #isFailureReported = false;
  #hasAppFailed = false;
  #isTelling = false;
  #isLeaseOver = false;
  #tags: LoadTags | undefined;
  /** The waits for loaders that have ended, and the start of the present one. */
  #waitedMs = 0;
  #waitsSince: number | undefined;
  /** Made on first use: a signal costs more than the rest of a miss, and most loaders ignore theirs. */
  #controller: AbortController | undefined;
  #onAbort: ((reason: unknown) => void) | undefined;

  /** Begins the load. */
  constructor(
    private readonly base: FlightBase,
    { task, cause, lease, read }: Need,
    { isImpatient, previous, isTokenInDoubt = false }: Turn,
  ) {
    this.task = task;
    this.leaseStamp = leaseStampOf(cause);
    this.#cause = cause;
    this.#lease = lease;
    this.#read = read;
    this.#isImpatient = isImpatient;
    this.load = new Load(base.permits, task, this.isRefresh || (cause.kind === 'replace' && cause.mayBeLeft));
    if (!this.isRefresh) this.load.parent = Load.current;
    this.#setLease(lease);
    this.outcome = this.#run(previous, isTokenInDoubt);
  }

  /** Adds a caller, who waits until `stopWaiting`. `waiter`: the load whose loader has made the call. */
  join(waiter: Load | undefined, isUrgent: boolean): void {
    this.#callers++;
    this.#waiting++;
    if (isUrgent) this.base.permits.urge(this.load);
    waiter?.waitFor(this.load);
  }

  /** The caller still wants the result, so the load goes on. */
  stopWaiting(waiter: Load | undefined): void {
    waiter?.stopWaitingFor(this.load);
    this.#waiting--;
  }

  /** Adds a caller who neither waits nor leaves. */
  keep(): void {
    this.#callers++;
  }

  /** Removes a caller whose signal has fired. Returns whether it was the last one. */
  leave(): boolean {
    return --this.#callers === 0;
  }

  /** For a client that is closed: ends the load unless a caller waits for it. */
  endIfLeft(): void {
    if (this.#waiting > 0) return;
    this.#isFailureReported = true;
    this.abort(closedError());
    this.load.runner.endIfAborted?.();
  }

  /** A failure is reported once: this returns true only the first time. */
  claimFailure(): boolean {
    const isFirst = !this.#isFailureReported;
    this.#isFailureReported = true;
    return isFirst;
  }

  /** Hot path of a miss: with the lease and a free permit, it waits only for the loader and for the write. */
  async #run(previous: FlightView | undefined, isTokenInDoubt: boolean): Promise<Outcome> {
    const { base, task, load } = this;
    const cause = this.#cause;
    const { scope, deadlineMs, options, entry } = task;
    let outcome: Outcome | undefined;
    let endRenewal: (() => void) | undefined;
    entry?.setFlight(true);
    // The first caller joins meanwhile: a nested load must be known as such when it asks for a permit.
    await undefined;
    try {
      if (previous !== undefined) await this.#waitFor(previous.load, previous.outcome.catch(ignore));
      const isKnown = cause.kind === 'noCache' || (isMissing(cause) && !isTokenInDoubt && !previous);
      if (!isKnown || (this.#lease.isTaken && !this.#isImpatient)) outcome = await this.#awaitLease(isTokenInDoubt);
      if (outcome !== undefined) return outcome;
      if (this.#lease.isTaken) this.#setLease({ ...this.#lease, isTaken: false });
      this.stamp = Number.POSITIVE_INFINITY;

      const expectsTags = options.tags !== undefined || ('hadTags' in cause && cause.hadTags);
      const tags = new LoadTags(base, { scope, deadlineMs, sentBefore: this.#read.sentBefore, expectsTags }, task.tags);
      this.#tags = tags;
      endRenewal = base.renewals.add(() => this.#renew(tags));
      try {
        const stamping = this.#lease.condition && tags.stamp(this.#read.markers);
        if (stamping !== undefined) await stamping;
      } catch (cacheError) {
        outcome = { cacheError };
        return outcome;
      }

      this.#waitsSince = appNow();
      const value = await (entry === undefined ? runLoader(this) : entry.load(this, tags.add));
      let shared: SharedValue;
      try {
        shared = share(value, base.settings);
      } catch (error) {
        await this.#removeOld(false);
        throw error;
      }
      this.#hasAppFailed = true;
      const output = options.validate && value !== undefined ? await this.#validate(shared) : undefined;
      // A schema may turn a value into undefined, which the functions of the options are not called for.
      const shown = output === undefined ? value : output;
      if (entry !== undefined && typeof options.tags === 'function' && shown !== undefined) {
        const own = parseTags(options.tags(shown, entry.key));
        if (own.length > 0) tags.add(own);
      }
      this.#hasAppFailed = false;

      const ending = tags.end();
      const stamped = ending !== undefined && 'then' in ending ? await ending : ending;
      const filled = new LoadedValue(shared.value, shared.encoded, output, stamped?.tagging);
      const freshMs = ttlMsOf(task, shown);
      this.stampError = stamped?.error;
      const obstacle = this.stampError ?? this.#lackOfLease();
      if (freshMs === undefined) await this.#removeOld(true);
      else if (obstacle !== undefined) await this.#giveUp(obstacle);
      else {
        const stored = base.cache.store(task, this.#lease, filled, freshMs);
        const marked = tags.finishMarkers(options.protect ? itemTtlMsOf(options, freshMs) : 0);
        try {
          await stored;
          this.#isLeaseOver = true;
        } catch (error) {
          await this.#giveUp(error);
        }
        if (marked !== undefined) await marked;
      }
      outcome = filled;
      return outcome;
    } finally {
      endRenewal?.();
      load.end();
      entry?.setFlight(false);
      if (!this.#isLeaseOver && !this.#lease.isTaken) this.#tell('giveBack');
      this.isLatest = base.ended(this, outcome);
    }
  }

  /** Reads the key until it has a value, or until this flight may load it: then the result is undefined. */
  async #awaitLease(isTokenInDoubt: boolean): Promise<Outcome | undefined> {
    const { task, isRefresh, load } = this;
    const { cache, stamps } = this.base;
    const staleMsMax = isRefresh ? 0 : revalidateMsOf(task.options);
    const beganAt = performance.now();
    for (let readCount = 0, vainCount = 0; ; readCount++) {
      const waitedMs = performance.now() - beganAt;
      const isOverdue = waitedMs >= this.loadDeadlineMs || (waitedMs >= BATCH_WAIT_MS_MAX && load.holdsUpBatch);
      const mayLoad = !this.#lease.isTaken || this.#isImpatient || isOverdue || vainCount >= VAIN_LOADS_MAX;
      const isInDoubt = isTokenInDoubt && readCount < DOUBT_READS_MAX;
      if (!mayLoad || (isInDoubt && readCount > 1)) {
        this.stamp = Number.POSITIVE_INFINITY;
        const pauseMs = Math.min(WAIT_MS_MAX, Math.max(WAIT_MS_MIN, waitedMs / 8));
        const paused = mayLoad ? undefined : task.entry?.batcher.pause(pauseMs);
        await this.#waitFor(load.holderOf(this.token), paused ?? pause(pauseMs), mayLoad);
      }
      const stamp = ++stamps.last;
      if (!this.isForced) this.stamp = stamp;
      const found = await this.#readAgain().catch((cacheError: unknown) => ({ cacheError }));
      if ('cacheError' in found) return found;
      const { token } = this;
      if ('isTaken' in found) {
        this.adopt(found, stamp);
        if (isInDoubt && this.token !== token) continue;
        if (!this.#lease.isTaken || this.#isImpatient || isOverdue) return undefined;
      } else if (Date.now() - found.freshUntil < staleMsMax && !(found.isStale && isRefresh)) return found;
      else if (mayLoad) return undefined;
      else {
        this.adopt(await cache.tryLease(task), stamp);
        if (found.isUnusable && this.token !== token) vainCount++;
      }
    }
  }

  #readAgain(): Promise<Judged> {
    const { base, task } = this;
    const read = nextRead(base, task);
    this.#read = this.isForced ? new KeyRead(read.sentBefore) : read;
    return this.isForced ? base.cache.lease(task, 'take') : base.cache.again(task, read.markers);
  }

  /** Waits for `ended`. Meanwhile this flight depends on `other`, if that is a load of this process. */
  async #waitFor(other: Load | undefined, ended: Promise<unknown>, isPending = false): Promise<void> {
    if (other !== undefined && this.load.wouldDeadlock(other)) {
      this.#isImpatient = true;
      return;
    }
    if (other !== undefined) this.load.waitFor(other);
    if (other !== undefined || this.#lease.isTaken) this.#waitsSince = appNow();
    this.task.entry?.setPending(isPending);
    try {
      await abortable(ended, this.signal);
      this.task.entry?.setPending(true);
    } finally {
      this.#endWait(appNow());
      if (other !== undefined) this.load.stopWaitingFor(other);
    }
  }

  #endWait(now: number): void {
    this.#waitedMs += now - (this.#waitsSince ?? now);
    this.#waitsSince = undefined;
  }

  #renew(tags: LoadTags): void {
    const { permits } = this.base;
    // The loaders that hold all permits may wait for another process, whose loaders in turn wait for this lease.
    this.#tell(permits.isStuck(this.load) ? 'giveBack' : 'renew');
    tags.renew();
    permits.tick(this.load);
  }

  #validate(shared: SharedValue): Promise<unknown> {
    const msLeft = Math.max(1, this.loadDeadlineMs - 1_000 * (this.loadSeconds ?? 0));
    return validateLoaded(this.task, ownValueOf(shared, this.base.settings), { ms: msLeft, source: this });
  }

  #lackOfLease(): HengeError | undefined {
    if (this.#lease.condition !== undefined) return undefined;
    const why = 'the leader of this key could not be reached, or gave no fill lease';
    return this.#cause.kind === 'noCache' ? this.#cause.error : new HengeError('NOT_READY', why);
  }

  /** The value cannot be stored. Rejects only for the caller's own mistakes. */
  async #giveUp(error: unknown): Promise<void> {
    const isConflict = error instanceof HengeError && error.code === 'LOAD_CONFLICT';
    const removal = isConflict ? undefined : this.#removeOld(false);
    if (removal !== undefined) void this.task.background?.add(removal);
    if (!(error instanceof HengeError) || REFUSALS.includes(error.code)) await removal;
    else if (this.#mayLeaveOlder) this.storeError = error;
    if (!(error instanceof HengeError) || error.code === 'INVALID_ARGUMENT') throw error;
    this.base.unstored(this.task.key, error);
  }

  /** A refresh removes even a missing key, so that no older load stores it. Never rejects. */
  async #removeOld(reportsFailure: boolean): Promise<void> {
    const { base, task } = this;
    const lease = this.#lease;
    if (this.token === undefined) {
      if (!reportsFailure || (isMissing(this.#cause) && !this.isForced) || lease.condition !== undefined) return;
      this.storeError = this.#lackOfLease() as HengeError;
      base.unstored(task.key, this.storeError);
      return;
    }
    if (!lease.hasItem && !this.isForced) return;
    try {
      await base.cache.remove(task, lease);
      this.#isLeaseOver = true;
    } catch (error) {
      if (this.#mayLeaveOlder) this.storeError ??= error as HengeError;
      if (reportsFailure) base.unstored(task.key, error as HengeError);
    }
  }

  get #mayLeaveOlder(): boolean {
    return this.#lease.hasItem !== false || this.isForced;
  }

  #tell(step: 'renew' | 'giveBack'): void {
    // The renewals of a long list may take longer than their interval.
    if (this.token === undefined || (this.#isTelling && step === 'renew')) return;
    this.#isTelling = this.task.entry !== undefined;
    // A lease that is neither renewed nor given back ends by itself.
    const end = (): void => {
      this.#isTelling = false;
    };
    const told = this.base.cache.lease(this.task, step).then(end, end);
    void this.task.background?.add(told);
  }

  /**
   * Takes over the lease that a read got, unless the loader has begun: the moment must be from before that. To the node
   * all callers are alike, so "taken" may mean by this flight.
   */
  adopt(lease: Lease, leaseStamp: number): void {
    if (this.hasLoaderBegun) return;
    const token = tokenOf(lease);
    const isOwn = !this.#lease.isTaken && token !== undefined && token === this.token;
    if (isOwn && (lease.moment ?? token) < (this.#lease.moment ?? token)) return;
    this.leaseStamp = leaseStamp;
    this.#setLease(isOwn && lease.isTaken ? { ...lease, isTaken: false } : lease);
  }

  #setLease(lease: Lease): void {
    this.#lease = lease;
    this.load.token = lease.isTaken ? undefined : tokenOf(lease);
  }

  get hasLoaderBegun(): boolean {
    return this.#tags !== undefined && this.stamp !== Number.POSITIVE_INFINITY;
  }

  get token(): Version | undefined {
    return tokenOf(this.#lease);
  }

  get isRefresh(): boolean {
    return this.#cause.kind === 'revalidate';
  }

  /** The caller passed `refresh`, so no cached value will do. */
  get isForced(): boolean {
    return this.task.options.refresh === true;
  }

  get loadDeadlineMs(): number {
    return loadDeadlineMsOf(this.task.options, this.base.settings);
  }

  /** How long this flight has waited for loaders: its own, those ahead of it, and those of other processes. */
  get appMs(): number {
    return this.#waitedMs + (this.#waitsSince === undefined ? 0 : appNow() - this.#waitsSince);
  }

  /** Whether a caller that fails now does so because of a loader. */
  get isAppAtFault(): boolean {
    return this.#hasAppFailed || this.#waitsSince !== undefined;
  }

  get isAborted(): boolean {
    return this.#controller?.signal.aborted === true;
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    return this.#controller.signal;
  }

  /** Aborts the loader, if it heeds its signal. */
  abort(reason: unknown): void {
    if (!this.isAborted) this.#onAbort?.(reason);
    this.#controller ??= new AbortController();
    this.#controller.abort(reason);
  }

  onAbort(listener: (reason: unknown) => void): void {
    this.#onAbort = listener;
  }

  callLoader(): unknown {
    const loader = this.task.load as Loader<unknown>;
    this.noteLoaderStart();
    return loader(new LoaderContext(this, (this.#tags as LoadTags).add));
  }

  loaderEnded(run: LoaderRun): void {
    this.noteLoaderEnd(run);
    this.base.loaderEnded(this.task.scope, run);
  }

  noteLoaderStart(): void {
    this.stamp = ++this.base.stamps.last;
  }

  noteLoaderEnd(run: LoaderRun): void {
    this.#endWait(run.startedAt + 1_000 * run.seconds);
    this.#hasAppFailed = 'error' in run;
    this.loadSeconds = run.seconds;
  }
}

const ignore = (): undefined => undefined;

/** For a read of the key that begins now. */
export const nextRead = ({ tags }: FlightBase, task: Task): KeyRead =>
  new KeyRead(tags.loadStamps.sentIn(task.scope), task.tags && youngList());

/** `keepsProcess`: the timer keeps the process alive. */
export const pause = (ms: number, keepsProcess = true): Promise<void> =>
  new Promise((resolve) => {
    const timer = setTimeout(resolve, ms);
    if (!keepsProcess) timer.unref();
  });

// It waits for `previous` for ever, and keeps a Load too.
keepShape(new Flight(BLANK, BLANK, { isImpatient: false, previous: { outcome: BLANK } as never }));
