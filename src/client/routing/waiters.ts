/** Callers that wait, each within its own deadline, until the topology meets their condition. */

import { steadyTimeout } from '../base/clock.js';
import { clearTimeout } from '../base/timers.js';

export class Waiters {
  readonly #waiting = new Set<(isLate: boolean) => void>();

  /** Resolves at the deadline, or at the first `look` at which the condition holds. */
  until(isMet: () => boolean, deadlineMs: number): Promise<void> {
    return new Promise((resolve) => {
      const end = (isLate: boolean): void => {
        if (!isLate && !isMet()) return;
        clearTimeout(timer);
        this.#waiting.delete(end);
        resolve();
      };
      const timer = steadyTimeout(() => end(true), deadlineMs);
      this.#waiting.add(end);
    });
  }

  look(): void {
    for (const end of this.#waiting) end(false);
  }
}
