/**
 * The work of one flight: waits for the fill lease, runs the loader, stores the value.
 *
 * The key's leader decides which process loads, by giving it the lease. The lease also carries the condition for
 * storing the value: the key was not written or deleted while the loader ran.
 */

import { RequestFlag, type Version } from '../../protocol/index.js';
import { abortable } from '../base/abort.js';
import type { HengeError } from '../base/errors.js';
import { appNow } from '../base/moment.js';
import { performance, setTimeout } from '../base/timers.js';
import { type Lease, tokenOf } from '../calls/response.js';
import type { Judged } from '../reading/value-resolver.js';
import { LoadTags } from '../tags/load-tags.js';
import type { TagRead } from '../tags/marker-read.js';
import { parseTags } from '../tags/options.js';
import type { Batched } from './batch.js';
import type { FillBase, Filled } from './fill-base.js';
import type { FlightCache } from './flight-cache.js';
import type { Loader } from './loader.js';
import { LoaderContext } from './loader-context.js';
import { type LoaderRun, runLoader } from './loader-run.js';
import { Load } from './nesting.js';
import { loadDeadlineMsOf, revalidateMsOf, type Task } from './options.js';
import { supersede } from './supersede.js';
import { validateLoaded } from './validation.js';

/** Bounds of the pause between reads of a key that another process loads: an eighth of the time waited so far. */
const WAIT_MS_MIN = 5;
export const WAIT_MS_MAX = 500;
/** Most reads in search of a token that lasts, about 100 ms. Tokens keep changing if a key is deleted all the time. */
const DOUBT_READS_MAX = 16;
/** After so many loads of other processes with unusable values, a fill stops waiting. None may ever be usable. */
const VAIN_LOADS_MAX = 2;

/** The lease if no node could be asked. */
export const NO_LEASE: Lease = { isTaken: false, condition: undefined };

/** A read of the key, as far as tags depend on it. */
export interface KeyRead {
  /** The result of `LoadStamps.sentIn` when it began. */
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
  /** The caller will take a stale value if the loader is slow. */
  readonly mayBeLeft?: boolean;
}

/** The value, or the error of a read. Each caller handles that by its own `onCacheError`. */
export type Outcome = Filled | { readonly cacheError: unknown };

interface Previous {
  readonly load: Load;
  readonly ended: Promise<unknown>;
}

export class Fill implements Batched {
  readonly load: Load;
  /** The result of `run`. */
  outcome: Promise<Outcome> | undefined;
  onAbort: Batched['onAbort'];
  callers = 0;
  /** The stamp of the read or loader that yields the value; Infinity while that has yet to begin. */
  stamp = Number.POSITIVE_INFINITY;
  /** Undefined until this fill's loader has ended. */
  loadSeconds: number | undefined;
  #hasAppFailed = false;
  #isTelling = false;
  #addTags: LoadTags['add'] | undefined;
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
    readonly task: Task,
    private readonly start: Start,
    private readonly isTokenInDoubt: boolean,
  ) {
    this.load = new Load(base.permits, task, start.isRefresh === true || start.mayBeLeft === true);
    this.#read = start.read;
    this.adopt(start.lease);
  }

  get isRefresh(): boolean {
    return this.start.isRefresh === true;
  }

  /** Only its own loader satisfies it. */
  get isForced(): boolean {
    return this.task.options.refresh === true;
  }

  get loadDeadlineMs(): number {
    return loadDeadlineMsOf(this.task.options, this.base.settings);
  }

  get isAborted(): boolean {
    return this.#controller?.signal.aborted === true;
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
    return this.#hasAppFailed || this.#waitsSince !== undefined;
  }

  /** Aborts the loader, if it heeds its signal. */
  abort(reason: unknown): void {
    if (!this.isAborted) this.onAbort?.(reason);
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
    this.task.entry?.setFill(true);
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
      this.task.entry?.setFill(false);
      if (!this.#isLeaseOver && !this.#lease.isTaken) this.#tell(RequestFlag.GIVE_BACK);
      onEnd(outcome);
    }
  }

  /** Reads the key until it has a value, or until this fill may load it: then the result is undefined. */
  async #awaitLease(): Promise<Outcome | undefined> {
    const { task, isRefresh, loadDeadlineMs } = this;
    const { cache, stamps } = this.base;
    const staleMsMax = isRefresh ? 0 : revalidateMsOf(task.options);
    const beganAt = performance.now();
    for (let readCount = 0, vainCount = 0; ; readCount++) {
      const waitedMs = performance.now() - beganAt;
      const mayLoad = !this.#lease.isTaken || waitedMs >= loadDeadlineMs || vainCount >= VAIN_LOADS_MAX;
      const isInDoubt = this.isTokenInDoubt && readCount < DOUBT_READS_MAX;
      if (!mayLoad || (isInDoubt && readCount > 1)) {
        this.stamp = Number.POSITIVE_INFINITY;
        const pauseMs = Math.min(WAIT_MS_MAX, Math.max(WAIT_MS_MIN, waitedMs / 8));
        const paused = mayLoad ? undefined : task.entry?.batcher.pause(pauseMs);
        await this.#waitFor(this.load.holderOf(this.token), paused ?? pause(pauseMs), mayLoad);
      }
      if (!this.isForced) this.stamp = ++stamps.last;
      const found = await this.#readAgain().catch((cacheError: unknown) => ({ cacheError }));
      if ('cacheError' in found) return found;
      const { token } = this;
      if ('isTaken' in found) {
        this.adopt(found);
        if (isInDoubt && this.token !== token) continue;
        if (!this.#lease.isTaken || waitedMs >= loadDeadlineMs) return undefined;
      } else if (Date.now() - found.freshUntil < staleMsMax && !(found.isStale && isRefresh)) return found;
      else if (mayLoad) return undefined;
      else {
        this.adopt(await leaseOf(cache, task));
        if (found.isUnusable && this.token !== token) vainCount++;
      }
    }
  }

  #readAgain(): Promise<Judged> {
    const { base, task } = this;
    const read = nextRead(base, task);
    this.#read = this.isForced ? { ...read, markers: undefined } : read;
    return this.isForced ? base.cache.lease(task, 0, task.deadlineMs) : base.cache.again(task, read.markers);
  }

  /** Waits for `ended`. Meanwhile this fill depends on `other`, if that is a load of this process. */
  async #waitFor(other: Load | undefined, ended: Promise<unknown>, isPending = false): Promise<void> {
    if (other !== undefined) {
      this.load.checkMayWaitFor(other);
      this.load.waitFor(other);
    }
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

  async #loadAndStore(): Promise<Outcome> {
    const { base, task, load } = this;
    if (this.#lease.isTaken) this.adopt({ ...this.#lease, isTaken: false });
    this.stamp = Number.POSITIVE_INFINITY;
    const { scope, deadlineMs, options, entry } = task;
    const expectsTags = options.tags !== undefined || this.start.hadTags === true;
    const tags = new LoadTags(base, { scope, deadlineMs, sentBefore: this.#read.sentBefore, expectsTags }, task.tags);
    const endRenewal = base.renewals.add(() => {
      // The loaders that hold all permits may wait for another process, whose loaders in turn wait for this lease.
      this.#tell(base.permits.isStuck(load) ? RequestFlag.GIVE_BACK : RequestFlag.RENEW);
      tags.renew();
      base.permits.tick(load);
    });
    try {
      try {
        const stamping = this.#lease.condition && tags.stamp(this.#read.markers);
        if (stamping !== undefined) await stamping;
      } catch (cacheError) {
        return { cacheError };
      }
      this.#addTags = tags.add;
      this.#waitsSince = appNow();
      const value = await (entry === undefined ? runLoader(this) : entry.load(this, tags.add));
      this.#hasAppFailed = true;
      const output = options.validate === undefined ? value : await validateLoaded(options.validate, value, task.key);
      if (entry !== undefined && typeof options.tags === 'function' && output !== undefined) {
        const own = parseTags(options.tags(output, entry.key));
        if (own.length > 0) tags.add(own);
      }
      this.#hasAppFailed = false;
      const ending = tags.end();
      const stamped = ending !== undefined && 'then' in ending ? await ending : ending;
      const filled = { value, output, tagging: stamped?.tagging, isLoaded: true, stampError: stamped?.error };
      const { cacheError } = this.start;
      this.#isLeaseOver = await supersede(base, { task, filled, lease: this.#lease, tags, cacheError });
      return filled;
    } finally {
      endRenewal();
    }
  }

  callLoader(): unknown {
    const loader = this.task.load as Loader<unknown>;
    this.noteLoaderStart();
    return loader(new LoaderContext(this, this.#addTags as LoadTags['add']));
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

  #tell(flag: number): void {
    // The renewals of a long list may take longer than their interval.
    if (this.token === undefined || (this.#isTelling && flag === RequestFlag.RENEW)) return;
    this.#isTelling = this.task.entry !== undefined;
    // A lease that is neither renewed nor given back ends by itself.
    const end = (): void => {
      this.#isTelling = false;
    };
    const told = this.base.cache.lease(this.task, flag).then(end, end);
    void this.task.background?.add(told);
  }
}

/** For a read of the key that begins now. */
export const nextRead = ({ tags }: FillBase, task: Task): KeyRead => ({
  sentBefore: tags.loadStamps.sentIn(task.scope),
  markers: task.tags && [],
});

/** Asks for the lease of a key whose value is stale. */
export const leaseOf = (cache: FlightCache, task: Task): Promise<Lease> =>
  cache.lease(task, 0, task.deadlineMs).catch(() => NO_LEASE);

/** `keepsProcess`: the timer keeps the process alive. */
export const pause = (ms: number, keepsProcess = true): Promise<void> =>
  new Promise((resolve) => {
    const timer = setTimeout(resolve, ms);
    if (!keepsProcess) timer.unref();
  });
