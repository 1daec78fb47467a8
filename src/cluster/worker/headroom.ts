/**
 * Turns readings of a worker's load into the share of its time that moving data may take.
 *
 * A worker without requests gives all of its time. Otherwise the share follows the idle time of its I/O thread. The
 * thread's work for moving data counts as load too, so any number of senders together leave part of it idle.
 */

/** Counts that only grow. */
export interface Load {
  /** For how long the I/O thread has worked, or has waited for the engine's lock. */
  readonly busyMs: number;
  /** Requests of clients. A write that a leader sends counts too, because a client may wait for its acknowledgement. */
  readonly requests: number;
}

/** The share of a saturated worker. It guarantees that a change ends. */
export const SHARE_MIN = 1 / 16;
/** Idle time that is left for bursts of requests. */
const IDLE_RESERVE = 0.25;
/** The part of the remaining idle time that one sender takes. */
const PART = 2 / 3;
/** From this rate on a worker serves clients. Health checks and operators' commands stay below it. */
const REQUESTS_PER_MS_MIN = 0.2;
/** How long a worker counts as serving after a burst. A thread that gets no time would look idle. */
const SERVING_MS = 500;
/** Shortest time between two readings: a shorter one has too few requests to judge by. */
const READING_MS_MIN = 20;
/** Time over which the idle share is averaged, so that many senders do not speed up and slow down in step. */
const SMOOTHING_MS = 200;
/** Longest time between two readings that still shows the present load. */
const READING_AGE_MS_MAX = 2_000;

export class Headroom {
  #last: (Load & { readonly atMs: number }) | undefined;
  #idle = 1;
  #servesUntilMs = 0;
  #isServing = true;

  /** Whether clients would notice a stream at full speed. Until two readings show otherwise, they would. */
  get isServing(): boolean {
    return this.#isServing;
  }

  /** From SHARE_MIN to 1. */
  get share(): number {
    return this.#isServing ? Math.max(SHARE_MIN, (this.#idle - IDLE_RESERVE) * PART) : 1;
  }

  isDue(nowMs: number): boolean {
    return this.#last === undefined || nowMs - this.#last.atMs >= READING_MS_MIN;
  }

  read(load: Load, nowMs: number): void {
    if (!this.isDue(nowMs)) return;
    const last = this.#last;
    this.#last = { ...load, atMs: nowMs };
    if (last === undefined || nowMs - last.atMs > READING_AGE_MS_MAX) {
      this.#isServing = true;
      return;
    }
    const sinceMs = nowMs - last.atMs;
    const idle = Math.min(1, Math.max(0, 1 - (load.busyMs - last.busyMs) / sinceMs));
    this.#idle += (idle - this.#idle) * Math.min(1, sinceMs / SMOOTHING_MS);
    if (load.requests - last.requests >= REQUESTS_PER_MS_MIN * sinceMs) this.#servesUntilMs = nowMs + SERVING_MS;
    this.#isServing = nowMs < this.#servesUntilMs;
  }
}
