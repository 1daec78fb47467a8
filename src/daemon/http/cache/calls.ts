/**
 * Admits the calls of HTTP requests to the data port, and starts those of one event-loop iteration together.
 *
 * The client writes at the end of each tick, and every HTTP request has a tick of its own. Without the wait for the end
 * of the iteration, each request would cost a write here, and a wake-up, a read and a write in a worker.
 */
import type { Budget } from '../budget.js';

export class Calls {
  #endOfIteration: Promise<void> | undefined;

  constructor(private readonly budget: Budget) {}

  /** Hot path: one immediate for each iteration. @throws like Budget.take() */
  async run<T>(call: () => Promise<T>): Promise<T> {
    if (!this.budget.tryTake(1)) await this.budget.take(1);
    try {
      this.#endOfIteration ??= this.#awaitIteration();
      await this.#endOfIteration;
      return await call();
    } finally {
      this.budget.release(1);
    }
  }

  #awaitIteration(): Promise<void> {
    return new Promise((resolve) =>
      setImmediate(() => {
        this.#endOfIteration = undefined;
        resolve();
      }),
    );
  }
}
