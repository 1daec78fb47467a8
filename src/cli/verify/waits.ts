/**
 * Measures how long calls took, separately in quiet times and in times of change, and how long this process itself was
 * paused.
 *
 * A change is noticed late, so its first seconds look quiet at the time. Therefore calls are collected in windows. A
 * window counts as quiet only if no change was seen in it, in the one before, or in the one after.
 */
import { Latencies } from '../../bench/load/latencies.js';

export interface WaitSummary {
  readonly count: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly longestMs: number;
}

export class Waits {
  readonly #quiet = new Latencies();
  readonly #during = new Latencies();
  #previous = new Latencies();
  #current = new Latencies();
  #previousIsChange = false;
  /** The last window saw a change, so the present one does not count as quiet. */
  #lastWasChange = false;

  record(ms: number): void {
    this.#current.record(ms * 1000);
  }

  /** Ends a window. `isChange`: a change was seen in it. */
  roll(isChange: boolean): void {
    const emptied = this.#previous;
    (this.#previousIsChange || isChange ? this.#during : this.#quiet).add(emptied);
    emptied.reset();
    this.#previous = this.#current;
    this.#previousIsChange = isChange || this.#lastWasChange;
    this.#lastWasChange = isChange;
    this.#current = emptied;
  }

  /** All calls so far. A window that has just ended may still move from quiet to change. */
  summary(): { readonly all: WaitSummary; readonly quiet: WaitSummary; readonly during: WaitSummary } {
    const [quiet, during, all] = [new Latencies(), new Latencies(), new Latencies()];
    quiet.add(this.#quiet);
    during.add(this.#during);
    (this.#previousIsChange ? during : quiet).add(this.#previous);
    (this.#lastWasChange ? during : quiet).add(this.#current);
    all.add(quiet);
    all.add(during);
    return { all: summaryOf(all), quiet: summaryOf(quiet), during: summaryOf(during) };
  }
}

function summaryOf(latencies: Latencies): WaitSummary {
  const { p50, p99, max } = latencies.summary();
  return { count: latencies.count, p50Ms: p50 / 1e3, p99Ms: p99 / 1e3, longestMs: max / 1e3 };
}

/** How often this process checks that it is still running. */
const TICK_MS = 10;
/** Delay of a timer that is normal. */
const TICK_SLACK_MS = 5;

/**
 * Measures pauses of this process: the operating system ran others, or garbage was collected. A response that arrives
 * during a pause looks slow from here although it was not, so pauses are subtracted from the waiting time.
 */
export class Stalls implements Disposable {
  readonly #timer = setInterval(() => this.#tick(), TICK_MS);
  #tickedAtMs = performance.now();
  #stalledMs = 0;
  #longestMs = 0;

  get totalMs(): number {
    return this.#stalledMs + this.#overdueMs();
  }

  get longestMs(): number {
    return Math.max(this.#longestMs, this.#overdueMs());
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }

  #tick(): void {
    const stalledMs = this.#overdueMs();
    this.#stalledMs += stalledMs;
    this.#longestMs = Math.max(this.#longestMs, stalledMs);
    this.#tickedAtMs = performance.now();
  }

  #overdueMs(): number {
    return Math.max(0, performance.now() - this.#tickedAtMs - TICK_MS - TICK_SLACK_MS);
  }
}
