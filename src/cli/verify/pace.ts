/**
 * Gives permits at an even rate to all callers that ask for them. Permits that were missed while every caller waited
 * for the cluster are not made up for: a burst afterwards would distort the latencies.
 */
import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';

/** Timers fire late. A delay of up to this long is made up for. */
const BEHIND_MS_MAX = 20;

export class Pace {
  readonly #intervalMs: number;
  #dueMs = Number.NEGATIVE_INFINITY;

  constructor(
    perSecond: number,
    private readonly signal: AbortSignal,
  ) {
    this.#intervalMs = 1000 / perSecond;
    // Every waiting caller listens to the signal, and Node would suspect a leak.
    setMaxListeners(0, signal);
  }

  /** Resolves to true when the caller gets a permit, or to false when there are no more permits. */
  async permit(): Promise<boolean> {
    const now = performance.now();
    this.#dueMs = Math.max(this.#dueMs + this.#intervalMs, now - BEHIND_MS_MAX);
    const waitMs = this.#dueMs - now;
    // An abort rejects the sleep; the next line then ends the permits.
    if (waitMs >= 1) await sleep(waitMs, undefined, { signal: this.signal }).catch(() => undefined);
    return !this.signal.aborted;
  }
}
