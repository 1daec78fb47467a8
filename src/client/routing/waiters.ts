/** Callers that wait, each within its own deadline, until the topology meets their condition. */

import type { Deadlines } from '../base/deadlines.js';

interface Waiter {
  readonly deadlineAt: number;
  isMet(): boolean;
  resolve(): void;
}

export class Waiters {
  readonly #waiting = new Set<Waiter>();

  constructor(private readonly deadlines: Deadlines) {}

  get count(): number {
    return this.#waiting.size;
  }

  /** Resolves at the deadline, or at the first `look` at which the condition holds. */
  until(isMet: () => boolean, deadlineMs: number): Promise<void> {
    this.deadlines.start();
    const deadlineAt = this.deadlines.now() + deadlineMs;
    return new Promise((resolve) => this.#waiting.add({ deadlineAt, isMet, resolve }));
  }

  look(): void {
    for (const waiter of this.#waiting) {
      if (!waiter.isMet() && !this.deadlines.isOverdue(waiter.deadlineAt)) continue;
      this.#waiting.delete(waiter);
      waiter.resolve();
    }
  }
}
