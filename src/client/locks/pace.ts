/**
 * How often a waiter looks at its lock without being woken. A look renews its place in the queue, and makes up for a
 * lost event. The pauses grow with the number of locks that the client waits for, so that all of them share one budget
 * of requests. A waiter whose pause is longer than LOOK_MS *sleeps*.
 */

/** Pause of a client that waits for few locks. */
export const LOOK_MS = 400;
/** A queue has at least 9 s to live after a look (queue.ts). */
const SLEEP_MS_MAX = 7_000;
/** 40 looks a second for the whole client. */
const SLEEP_MS_PER_LOCK = 25;
/** Pause of the first waiter while no events come. Those behind it wait a multiple. */
const POLL_MS = 20;
/** 333 looks a second for the whole client, while no events come or requests fail. */
const POLL_MS_PER_LOCK = 3;
const RETRY_MS = 50;
const RETRY_MS_MAX = 1_000;
/** Waiters that began together drift apart by up to this share of their sleep. */
const JITTER_SHARE = 0.2;

export class Pace {
  constructor(
    private readonly countLocks: () => number,
    private readonly random: () => number,
  ) {}

  /** The pause while events come. */
  lookMs(): number {
    const ms = Math.min(this.countLocks() * SLEEP_MS_PER_LOCK, SLEEP_MS_MAX);
    return ms <= LOOK_MS ? LOOK_MS : Math.max(LOOK_MS, Math.round(ms * (1 - JITTER_SHARE * this.random())));
  }

  /** The pause while no events come. `ahead`: the number of waiters before this one. */
  pollMs(ahead: number): number {
    return Math.max(POLL_MS * (ahead + 1), this.countLocks() * POLL_MS_PER_LOCK);
  }

  retryMs(): number {
    return Math.min(Math.max(RETRY_MS, this.countLocks() * POLL_MS_PER_LOCK), RETRY_MS_MAX);
  }
}
