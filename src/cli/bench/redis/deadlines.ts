/**
 * Gives the calls of ioredis a deadline, as those of Henge's client have, so that both sides count alike.
 * Its own `commandTimeout` costs a timer for each call.
 */

const SWEEP_MS = 10;
/** ioredis keeps a call until its server responds. Beyond this many late ones, new calls fail unsent. */
const LATE_MAX = 100_000;

export const failure = (code: string, message: string): Error => Object.assign(new Error(message), { code });
const LATE = failure('DEADLINE', 'it did not respond within --deadline');

export class Deadlines implements Disposable {
  /** Oldest first. */
  readonly #open = new Set<{ readonly endMs: number; readonly reject: (error: Error) => void }>();
  /** Responses that have arrived are read before the sweep. */
  readonly #timer = setInterval(() => setImmediate((nowMs) => this.#sweep(nowMs), performance.now()), SWEEP_MS);
  #late = 0;

  /** A call that fails in time rejects with the result of `explain`. */
  constructor(
    private readonly deadlineMs: number,
    private readonly explain: (error: Error) => Error,
  ) {}

  /** Hot path: two promises, an entry of a set, and one reading of the clock. */
  run<T>(send: () => Promise<T>): Promise<T> {
    if (this.#late >= LATE_MAX) return Promise.reject(LATE);
    return new Promise((resolve, reject) => {
      const call = { endMs: performance.now() + this.deadlineMs, reject };
      send().then(
        (value) => {
          if (!this.#open.delete(call)) this.#late--;
          resolve(value);
        },
        (error) => {
          if (!this.#open.delete(call)) this.#late--;
          reject(this.explain(error));
        },
      );
      this.#open.add(call);
    });
  }

  #sweep(nowMs: number): void {
    for (const call of this.#open) {
      if (call.endMs > nowMs) return;
      this.#open.delete(call);
      this.#late++;
      call.reject(LATE);
    }
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    this.#sweep(Number.POSITIVE_INFINITY);
  }
}
