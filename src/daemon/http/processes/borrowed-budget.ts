/**
 * A budget of the whole node, as a further process sees it. The units and the queue stay with the HTTP thread.
 *
 * Released units are kept for a moment, so that a run of large requests needs few messages.
 */
import type { Allowance } from '../budget.js';

const KEEP_MS = 20;

/** The HTTP thread's budget. */
export interface Lender {
  take(units: number, signal: AbortSignal | undefined): Promise<unknown>;
  tryTake(units: number): Promise<boolean>;
  release(units: number): void;
}

export class BorrowedBudget implements Allowance {
  /** As of the thread's last look. */
  hasWaiters = false;
  #spare = 0;
  #takers = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(private readonly lender: Lender) {}

  tryTake(units: number): boolean {
    if (units > this.#spare) return false;
    this.#spare -= units;
    return true;
  }

  async takeIfFree(units: number): Promise<boolean> {
    if (this.tryTake(units)) return true;
    this.#giveBack();
    return this.lender.tryTake(units);
  }

  async take(units: number, signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    if (this.tryTake(units)) return;
    this.#giveBack();
    this.#takers++;
    try {
      await this.lender.take(units, signal);
    } finally {
      this.#takers--;
    }
  }

  release(units: number): void {
    this.#spare += units;
    if (this.hasWaiters || this.#takers > 0) this.#giveBack();
    else this.#timer ??= setTimeout(() => this.#giveBack(), KEEP_MS).unref();
  }

  #giveBack(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (this.#spare > 0) this.lender.release(this.#spare);
    this.#spare = 0;
  }
}
