/**
 * The clock of deadlines, and the timer that checks them. Deadlines are real time.
 *
 *   timer: notes the time ──▶ the event loop polls its sockets ──▶ sweep: fails what was due at that time
 *
 * So a response that arrived by its deadline is read before its call can fail, however long the process was blocked.
 *
 * One poll is too little if the block kept a request from being sent, if the responses exceed the socket's buffer, or
 * if the call takes a further request. So a deadline that passes during a block gets a grace period: the time that it
 * lost, but at most half as long as the block. It gets only one, so a series of slow iterations does not stretch it.
 */

import { SteadyClock } from './clock.js';
import { HengeError } from './errors.js';
import { updateShapes } from './shapes.js';
import { clearTimeout, eventLoop, setTimeout } from './timers.js';

/** Pause between checks of the deadlines, and so their precision. */
export const SWEEP_MS = 10;
/** A node that has owed a response and sent nothing for so long has had its time. Its calls get no grace period. */
export const SILENT_MS_MIN = 250;
/** A timer that is later than this was blocked. */
const JITTER_MS_MAX = 10;
/** A longer iteration is a pause, in which a failover may have happened. */
const USUAL_ITERATION_MS_MAX = 500;
/** Enough to connect to a cluster, or to read some hundred megabytes. */
export const GRACE_MS_MAX = 500;

/** A time in which this process checked no deadline, and the end of the grace period after it. */
interface Block {
  readonly from: number;
  readonly to: number;
  readonly graceEndsAt: number;
}

function withGrace(deadlineAt: number, blocks: readonly Block[]): number {
  for (const { from, to, graceEndsAt } of blocks) {
    if (deadlineAt > from && deadlineAt <= to) return Math.min(deadlineAt + to - from, graceEndsAt);
  }
  return deadlineAt;
}

export class Deadlines {
  /** The time for judging nodes. */
  readonly steady: SteadyClock;
  /** The sockets were polled after this time. No later deadline is overdue. */
  polledAt = 0;
  /** Number of checks that came late, because an iteration of the event loop was slow. */
  slowIterations = 0;
  /** How long the iteration before this sweep took; 0 unless it was slow. */
  slowIterationMs = 0;
  /** The blocks whose grace periods may not have ended. */
  #blocks: readonly Block[] = [];
  /** Deadlines up to this time have had their grace period, or are those of requests that were made in one. */
  #gracedUntil = 0;
  #behindUntil = 0;
  #sweptAt = 0;
  /** How late the timer of the last sweep was. */
  #lateMs = 0;
  #tickedAt = 0;
  #timer: NodeJS.Timeout | undefined;

  /** `sweep` fails the overdue calls, and returns whether any are left to check. */
  constructor(
    readonly now: () => number,
    private readonly sweep: () => boolean,
  ) {
    this.steady = new SteadyClock(now);
  }

  /** Checks deadlines from now on, and keeps the process alive meanwhile. */
  start(): void {
    if (this.#timer !== undefined) return;
    this.#tickedAt = this.now();
    this.steady.tick(true);
    this.#timer = setTimeout(this.#tick, SWEEP_MS);
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.steady.tick(false);
    updateShapes();
  }

  /** The time that a call has for a further request; 0 or less if it has none. */
  msLeft(deadlineAt: number, nowMs = this.now()): number {
    if (deadlineAt > nowMs) return deadlineAt - nowMs;
    // After a block, responses may be read before the timer runs.
    if (this.#timer !== undefined) this.#noteBlock(nowMs);
    const endsAt = withGrace(deadlineAt, this.#blocks);
    if (endsAt > nowMs) this.#gracedUntil = Math.max(this.#gracedUntil, endsAt + JITTER_MS_MAX);
    return endsAt - nowMs;
  }

  /**
   * The sockets were polled after the deadline, and its grace period is over. That takes two slow iterations at most.
   */
  isOverdue(deadlineAt: number): boolean {
    return deadlineAt <= this.polledAt && withGrace(deadlineAt, this.#blocks) <= this.#sweptAt;
  }

  /** The sockets were polled after the grace period too. That takes three slow iterations at most. */
  isLongOverdue(deadlineAt: number): boolean {
    return withGrace(deadlineAt, this.#blocks) <= this.polledAt;
  }

  /** The age of the last poll, beyond the time that an iteration of this event loop takes anyway. */
  get unreadMs(): number {
    return this.now() - this.polledAt - Math.min(this.#lateMs, USUAL_ITERATION_MS_MAX);
  }

  /** This process may still be catching up on a block, so a timeout says nothing about a node that responds. */
  get isBehind(): boolean {
    return this.polledAt < this.#behindUntil;
  }

  readonly #tick = (): void => {
    const nowMs = this.now();
    const lateMs = nowMs - this.#tickedAt - SWEEP_MS;
    if (lateMs > JITTER_MS_MAX) {
      this.slowIterations++;
      this.#behindUntil = Math.max(this.#behindUntil, nowMs + lateMs);
      this.#noteBlock(nowMs);
    }
    this.#tickedAt = nowMs;
    this.steady.tick(true);
    // A timer that began after the poll would miss every other slow iteration.
    this.#timer?.refresh();
    eventLoop.setImmediate(this.#afterPoll, nowMs, lateMs);
  };

  readonly #afterPoll = (polledAt: number, lateMs: number): void => {
    if (this.#timer === undefined) return;
    this.polledAt = polledAt;
    this.#lateMs = lateMs;
    this.#sweptAt = this.now();
    const iterationMs = Math.max(lateMs, this.#sweptAt - polledAt);
    this.slowIterationMs = iterationMs > JITTER_MS_MAX ? iterationMs : 0;
    if (!this.sweep()) this.stop();
  };

  #noteBlock(to: number): void {
    const from = Math.max(this.#tickedAt + SWEEP_MS, this.#gracedUntil);
    if (to - from <= JITTER_MS_MAX) return;
    const block = { from, to, graceEndsAt: to + Math.min(Math.floor((to - from) / 2), GRACE_MS_MAX) };
    this.#blocks = [...this.#blocks.filter(({ graceEndsAt }) => graceEndsAt > this.polledAt), block];
    this.#gracedUntil = to;
  }
}

/** The deadline of a call's next request. @throws HengeError DEADLINE */
export function msLeft(clock: { msLeft(deadlineAt: number): number }, deadlineAt: number): number {
  const ms = Math.ceil(clock.msLeft(deadlineAt));
  if (ms > 0) return ms;
  throw new HengeError('DEADLINE', 'the deadline passed between two requests of the call');
}
