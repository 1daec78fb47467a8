/**
 * A histogram of latencies in microseconds, from 1 µs to 60 s at three significant digits. Longer ones count as 60 s:
 * no call lasts that long, since every call has a deadline.
 */
import { createHistogram, type RecordableHistogram } from 'node:perf_hooks';

const HIGHEST_US = 60_000_000;

export interface LatencySummary {
  readonly p50: number;
  readonly p90: number;
  readonly p99: number;
  readonly p999: number;
  readonly max: number;
  readonly mean: number;
}

/** Rounds to nanoseconds, so that reports do not carry the noise of binary fractions. */
export const msOf = (microseconds: number): number => Math.round(microseconds * 1e3) / 1e6;

export class Latencies {
  private readonly histogram: RecordableHistogram;

  /** @param steps per microsecond. Only histograms with the same number can be added. */
  constructor(private readonly steps = 1) {
    this.histogram = createHistogram({ highest: HIGHEST_US * steps, figures: 3 });
  }

  /** Hot path: about 0.03 µs, no allocation. */
  record(microseconds: number): void {
    this.histogram.record(Math.max(1, Math.round(Math.min(HIGHEST_US, microseconds) * this.steps)));
  }

  get count(): number {
    return this.histogram.count;
  }

  /** In microseconds; 0 when nothing was recorded. */
  percentile(percentile: number): number {
    return this.histogram.percentile(percentile) / this.steps;
  }

  /** In microseconds; all 0 when nothing was recorded. */
  summary(): LatencySummary {
    return {
      p50: this.percentile(50),
      p90: this.percentile(90),
      p99: this.percentile(99),
      p999: this.percentile(99.9),
      max: this.histogram.max / this.steps,
      mean: Math.round(this.histogram.mean) / this.steps || 0,
    };
  }

  add(other: Latencies): void {
    this.histogram.add(other.histogram);
  }

  reset(): void {
    this.histogram.reset();
  }
}
