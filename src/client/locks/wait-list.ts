/**
 * The callers of one client that wait for one lock. They are served in the order of their calls, and share one place in
 * the cluster's queue (queue.ts), so a thousand callers cost the cluster no more than one. After each grant the list
 * goes to the end of that queue. A call that finds its lock free needs no list (locks.ts).
 */

import { abortError } from '../base/abort.js';
import { afterReading } from '../base/clock.js';
import { SWEEP_MS } from '../base/deadlines.js';
import { HengeError } from '../base/errors.js';
import type { Acquisition, Attempt, Grant } from './acquisition.js';
import type { LeaseParts, LockLease } from './lease.js';
import { LOOK_MS, type Pace } from './pace.js';
import type { Queue } from './queue.js';
import type { LockParts } from './store.js';
import type { Wakeups } from './wakeups.js';

export interface WaitListParts extends LockParts, Pick<LeaseParts, 'release'> {
  readonly pace: Pace;
  readonly wakeups: Wakeups;
  readonly queue: Queue;
  granted(caller: Caller, grant: Grant): void;
  /** Gives up the place in the queue. A turn that was not used goes to the next waiter. */
  leave(wasServed: boolean): void;
  timeout(waitMs: number): HengeError;
  emptied(): void;
}

/** A call of `lock` or `withLock`, until it has the lock or fails. */
export interface Caller {
  readonly name: string;
  readonly hasCallback: boolean;
  /** On the clock of waits. */
  readonly beganAt: number;
  readonly acquisition: Acquisition;
  /** A first attempt that was sent before the caller came to a list. */
  attempt: Promise<Attempt> | undefined;
  resolve(lease: LockLease): void;
  reject(error: unknown): void;
}

interface Waiter extends Caller {
  isOverdue: boolean;
  /** Removes the timer and the listener. */
  stop(): void;
}

const noResponseError = (waitMs: number): HengeError =>
  new HengeError('UNREACHABLE', `the lock's node did not respond within the wait of ${waitMs} ms`);

/** The attempt goes on with a read, which finds out whether the node is really gone. */
function undecidedIfLost(error: unknown): Attempt {
  if (error instanceof HengeError && error.code === 'CONNECTION_LOST') return 'undecided';
  throw error;
}

export class WaitList {
  readonly #waiters = new Set<Waiter>();
  /** Waiters for which no attempt has ended yet. However short their wait is, a healthy node gets one. */
  readonly #untried = new Set<Waiter>();
  /** The waiter whose acquisition is being written. */
  #trying: Waiter | undefined;
  #isRunning = false;
  #hasTried = false;
  /** The lock has just gone to a caller of this list. */
  #isTaken = false;
  #isWoken = false;
  /** At the last look the lock was free, and it was another client's turn. */
  #wasFree = false;
  #endPause: (() => void) | undefined;
  /** Why the last attempt failed. */
  #error: HengeError | undefined;

  constructor(private readonly parts: WaitListParts) {}

  get length(): number {
    return this.#waiters.size;
  }

  add(caller: Caller): void {
    const { settings } = caller.acquisition;
    const { signal } = settings;
    const isBehindOthers = this.#waiters.size > this.#untried.size;
    const abort = (): void => this.#fail(waiter, abortError(signal as AbortSignal));
    let cancel: (() => void) | undefined;
    const waitOn = (waitedMs: number): void => {
      const limitMs = settings.waitMs;
      waiter.isOverdue = waitedMs >= limitMs;
      if (waiter.isOverdue) endWait();
      else if (Number.isFinite(limitMs)) cancel = this.parts.clock.after(limitMs - waitedMs, () => waitOn(limitMs));
    };
    const endWait = (): void => {
      if (!this.#untried.has(waiter)) {
        // The grant may have arrived while this process was blocked.
        if (waiter === this.#trying) afterReading(() => this.#giveUp(waiter));
        else this.#giveUp(waiter);
      } else if (settings.waitMs > 0) {
        const isInDoubt = this.parts.cluster.view.is('inDoubt', caller.acquisition.key);
        if (isInDoubt) this.#fail(waiter, this.#error ?? noResponseError(settings.waitMs));
        else cancel = this.parts.clock.after(SWEEP_MS, endWait);
      }
    };
    const stop = (): void => {
      cancel?.();
      signal?.removeEventListener('abort', abort);
    };
    const waiter: Waiter = Object.assign(caller, { isOverdue: false, stop });
    signal?.addEventListener('abort', abort, { once: true });
    this.#waiters.add(waiter);
    if (!isBehindOthers) this.#untried.add(waiter);
    waitOn(caller.attempt === undefined ? 0 : this.parts.clock.now() - caller.beganAt);
    if (!this.#isRunning) void this.#run();
  }

  /** Only a hint: the call of a release may arrive after its turn was used, so the next attempt looks at the queue. */
  readonly wake = (): void => {
    this.#isWoken = true;
    this.#endPause?.();
  };

  failAll(error: unknown): void {
    for (const waiter of this.#waiters) this.#fail(waiter, error);
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    for (let [waiter] = this.#waiters; waiter !== undefined; [waiter] = this.#waiters) {
      const untried = [...this.#untried];
      this.#isWoken = false;
      const pauseMs = await this.#attempt(waiter).catch((error) => this.#failed(error, untried));
      for (const tried of this.#isTaken ? this.#untried : untried) {
        if (this.#untried.delete(tried) && tried.isOverdue) this.#giveUp(tried);
      }
      if (pauseMs > 0 && !this.#isWoken && this.#waiters.size > 0) await this.#pause(pauseMs);
    }
    const { wakeups, queue } = this.parts;
    wakeups.ignore(queue.wakeupKey);
    if (queue.isJoined) this.parts.leave(false);
    this.parts.emptied();
  }

  /** Takes the lock if it is this list's turn, and else keeps its place. Resolves to the pause before the next one. */
  async #attempt(waiter: Waiter): Promise<number> {
    const { queue, wakeups, pace } = this.parts;
    const first = this.#hasTried ? undefined : this.#firstAttemptOf(waiter);
    if (first !== undefined && (await this.#write(waiter, first.catch(undecidedIfLost))) !== 'undecided')
      return this.#joinIfWaiting(waiter);
    const isTaken = this.#isTaken;
    this.#isTaken = false;
    if (isTaken && !waiter.isOverdue) return this.#join();
    const lookMs = this.#wasFree ? LOOK_MS : pace.lookMs();
    const maySleep = lookMs > LOOK_MS && queue.isJoined;
    const ahead = await queue.look(lookMs);
    const dueInMs = await (ahead === 0 ? this.#tryAsFirst(waiter, maySleep) : this.#standBy(waiter, maySleep));
    this.#error = undefined;
    if (dueInMs === undefined) return 0;
    if (!queue.isJoined) return this.#joinIfWaiting(waiter);
    if (ahead === 0 || maySleep) await queue.tidy();
    return Math.min(wakeups.listen(queue.wakeupKey, this.wake) ? lookMs : pace.pollMs(ahead), lookMs, dueInMs + 1);
  }

  #firstAttemptOf({ attempt, acquisition }: Waiter): Promise<Attempt> | undefined {
    this.#hasTried = true;
    return attempt ?? (acquisition.mayTakeIfFree ? acquisition.takeIfFree() : undefined);
  }

  /** As #take. A sleeper nearly always finds the lock held, so it reads before it writes. */
  async #tryAsFirst(waiter: Waiter, maySleep: boolean): Promise<number | undefined> {
    this.#wasFree = false;
    const expiresInMs = maySleep && !waiter.acquisition.mayHold ? await waiter.acquisition.peek() : undefined;
    return expiresInMs ?? this.#take(waiter);
  }

  /** It is the turn of others, who may be dead. Resolves to the milliseconds until this list must look again. */
  async #standBy(waiter: Waiter, maySleep: boolean): Promise<number | undefined> {
    const { queue } = this.parts;
    const { acquisition } = waiter;
    // If the lock is this waiter's, those ahead of it would wait until it expires.
    const mayHold = acquisition.mayHold && this.#waiters.has(waiter);
    if (mayHold && (await this.#write(waiter, acquisition.reclaim())) === undefined) return undefined;
    const wasFree = this.#wasFree;
    if (!maySleep && !wasFree && !queue.isBehindSleeper) return LOOK_MS;
    const expiresInMs = await acquisition.peek();
    this.#wasFree = expiresInMs === undefined;
    // A lock is free for a moment whenever it passes on, and that must not wake the whole queue.
    if (this.#wasFree && queue.isBehindSleeper) await queue.rouse(wasFree ? 'all' : 'first');
    return expiresInMs ?? LOOK_MS;
  }

  #joinIfWaiting(waiter: Waiter): Promise<number> | number {
    return waiter.isOverdue || !this.#waiters.has(waiter) ? 0 : this.#join();
  }

  async #join(): Promise<number> {
    await this.parts.queue.join();
    // A release from now on is either heard, or seen by the next attempt, or followed by the watch's first gap.
    this.parts.wakeups.listen(this.parts.queue.wakeupKey, this.wake);
    return 0;
  }

  /** Resolves to the milliseconds until the lock expires, if another has it. */
  async #take(waiter: Waiter): Promise<number | undefined> {
    return this.#waiters.has(waiter) ? this.#write(waiter, waiter.acquisition.take()) : undefined;
  }

  /** Waits for a write of the waiter, and passes a grant on. Resolves to any other outcome. */
  async #write<Refusal extends number | string>(
    waiter: Waiter,
    writing: Promise<Grant | Refusal>,
  ): Promise<Refusal | undefined> {
    this.#trying = waiter;
    try {
      const outcome = await writing;
      if (typeof outcome !== 'object') return outcome;
      if (!this.#remove(waiter)) return undefined;
      this.#isTaken = true;
      this.parts.leave(true);
      this.parts.granted(waiter, outcome);
      return undefined;
    } finally {
      this.#trying = undefined;
      if (!this.#isTaken && !this.#waiters.has(waiter)) this.#abandon(waiter);
    }
  }

  /** Waiters outlast a failover. New callers hear at once of what a failover does not mend. */
  #failed(error: unknown, untried: readonly Waiter[]): number {
    if (!(error instanceof HengeError) || !error.retryable) {
      this.failAll(error);
      return 0;
    }
    // Whatever a write may have taken is given back.
    this.#error = error.maybeApplied ? new HengeError(error.code, error.message, { cause: error }) : error;
    if (error.code === 'PROTECTED_FULL' || this.parts.cluster.view.is('cutOff')) {
      for (const waiter of untried) this.#fail(waiter, this.#error);
    }
    return this.parts.pace.retryMs();
  }

  async #pause(ms: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#endPause = resolve;
    const cancel = this.parts.clock.after(ms, resolve);
    await promise;
    cancel();
    this.#endPause = undefined;
  }

  #giveUp(waiter: Waiter): void {
    if (!this.#waiters.has(waiter)) return;
    this.#fail(waiter, this.#error ?? this.parts.timeout(waiter.acquisition.settings.waitMs));
  }

  #fail(waiter: Waiter, error: unknown): void {
    if (!this.#remove(waiter)) return;
    if (waiter !== this.#trying) this.#abandon(waiter);
    waiter.reject(error);
    if (this.#waiters.size === this.#untried.size) this.wake();
  }

  #abandon({ acquisition }: Waiter): void {
    if (acquisition.mayHold) void this.parts.release(acquisition);
  }

  #remove(waiter: Waiter): boolean {
    waiter.stop();
    this.#untried.delete(waiter);
    return this.#waiters.delete(waiter);
  }
}
