/** A clock for the locks of the fake client. It follows the app's `Date` and timers, and `advance`. */

import type { Clock } from '../locks/environment.js';

interface Timer {
  readonly at: number;
  readonly run: () => void;
  disarm?: (() => void) | undefined;
}

export class LockClock implements Clock {
  readonly isManual = true;
  readonly #timers = new Set<Timer>();
  #passedMs = 0;
  /** Undefined while the clock stands still. */
  #startedAt: number | undefined;

  now(): number {
    return this.#passedMs + (this.#startedAt === undefined ? 0 : Math.max(0, Date.now() - this.#startedAt));
  }

  after(ms: number, run: () => void): () => void {
    const timer: Timer = { at: this.now() + ms, run };
    this.#timers.add(timer);
    this.#arm(timer);
    return () => this.#remove(timer);
  }

  setRunning(isRunning: boolean): this {
    this.#passedMs = this.now();
    this.#startedAt = isRunning ? Date.now() : undefined;
    for (const timer of this.#timers) this.#arm(timer);
    return this;
  }

  /** Has no effect while the clock stands still. */
  advance(ms: number): void {
    if (this.#startedAt === undefined) return;
    this.#passedMs += ms;
    for (const timer of [...this.#timers].sort((a, b) => a.at - b.at)) {
      if (timer.at <= this.now()) this.#fire(timer);
      else if (this.#timers.has(timer)) this.#arm(timer);
    }
  }

  #arm(timer: Timer): void {
    timer.disarm?.();
    timer.disarm = undefined;
    if (this.#startedAt === undefined) return;
    const { setTimeout: set, clearTimeout: clear } = globalThis;
    const handle = set(() => this.#fire(timer), Math.max(0, timer.at - this.now()));
    timer.disarm = () => clear(handle);
  }

  #fire(timer: Timer): void {
    if (!this.#timers.has(timer)) return;
    this.#remove(timer);
    timer.run();
  }

  #remove(timer: Timer): void {
    if (this.#timers.delete(timer)) timer.disarm?.();
  }
}
