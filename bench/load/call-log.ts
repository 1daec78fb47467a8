/**
 * Every call of a paced load, for the timeline of a kill or a join. A call belongs to the moment at which it was due.
 * A failed one counts with the time that it took, and one that never ends has failed.
 */
import { type Histogram, Latencies } from '../../src/bench/load/index.js';
import type { Timeline } from '../../src/bench/report/index.js';

/** Milliseconds from the end of the warm-up. */
type Span = readonly [fromMs: number, toMs: number];
export interface Spans {
  readonly quiet: Span;
  readonly change: Span;
  /** A span to hold the change against. */
  readonly control?: Span;
  /** A span in which to find the recovery. A call is late if it fails, or takes `lateMs`. */
  readonly slowness?: { readonly span: Span; readonly lateMs: number };
}

export type CallSummary = Pick<Timeline, 'failedReads' | 'failedWrites' | 'quietP99Ms' | 'changeP99Ms'> & {
  readonly controlP99Ms?: number;
  readonly histograms: Readonly<Record<'quiet' | 'change' | 'control', Histogram>>;
  /** The time until the last late call of the last second whose p99 is late. */
  readonly recoveryMs?: { readonly calls: number; readonly reads: number };
  /** The time until writes are no longer late. */
  readonly writesResumeMs?: number;
};

interface Call {
  readonly dueAtMs: number;
  readonly isWrite: boolean;
  /** Undefined until the call ends. */
  tookMs: number | undefined;
  isDone: boolean;
}

export class CallLog {
  readonly #calls: Call[] = [];
  readonly #beganAtMs = performance.now();

  /** Returns the function that records the call's end. */
  begin(dueAtMs: number, isWrite: boolean): (isDone: boolean) => void {
    const call: Call = { dueAtMs, isWrite, tookMs: undefined, isDone: false };
    this.#calls.push(call);
    return (isDone) => {
      call.isDone = isDone;
      call.tookMs = performance.now() - dueAtMs;
    };
  }

  summary({ quiet, change, control, slowness }: Spans): CallSummary {
    const failed = this.#calls.filter(({ isDone }) => !isDone);
    const failedWrites = failed.filter(({ isWrite }) => isWrite).length;
    const [before, during, beside] = [this.#timesIn(quiet), this.#timesIn(change), this.#timesIn(control ?? [0, 0])];
    const p99Ms = (latencies: Latencies) => latencies.percentile(99) / 1_000;
    return {
      failedReads: failed.length - failedWrites,
      failedWrites,
      quietP99Ms: p99Ms(before),
      changeP99Ms: p99Ms(during),
      histograms: { quiet: before.histogram(), change: during.histogram(), control: beside.histogram() },
      ...(control && { controlP99Ms: p99Ms(beside) }),
      ...(slowness && {
        writesResumeMs: this.#writesResumeMs(slowness),
        recoveryMs: {
          calls: this.#recoveryMs(this.#calls, slowness),
          reads: this.#recoveryMs(
            this.#calls.filter(({ isWrite }) => !isWrite),
            slowness,
          ),
        },
      }),
    };
  }

  #recoveryMs(calls: readonly Call[], { span: [fromMs, toMs], lateMs }: NonNullable<Spans['slowness']>): number {
    const sinceMs = ({ dueAtMs }: Call): number => dueAtMs - this.#beganAtMs - fromMs;
    for (let endMs = toMs - fromMs; endMs > 0; endMs -= 1_000) {
      const second = calls.filter((call) => sinceMs(call) >= Math.max(0, endMs - 1_000) && sinceMs(call) < endMs);
      const late = second.filter(({ isDone, tookMs = 0 }) => !isDone || tookMs >= lateMs);
      if (late.length > second.length / 100) return Math.max(...late.map(sinceMs));
    }
    return 0;
  }

  /** A failed write counts until it was due: it may have hung on an old connection while new writes worked. */
  #writesResumeMs({ span: [fromMs], lateMs }: NonNullable<Spans['slowness']>): number {
    return this.#calls
      .filter(({ isWrite, isDone, tookMs = 0 }) => isWrite && (!isDone || tookMs >= lateMs))
      .map(({ dueAtMs, isDone, tookMs = 0 }) => dueAtMs + (isDone ? tookMs : 0) - this.#beganAtMs - fromMs)
      .reduce((last, ms) => Math.max(last, ms), 0);
  }

  #timesIn([fromMs, toMs]: Span): Latencies {
    const latencies = new Latencies();
    for (const { dueAtMs, tookMs } of this.#calls) {
      const atMs = dueAtMs - this.#beganAtMs;
      if (atMs >= fromMs && atMs < toMs) latencies.record((tookMs ?? performance.now() - dueAtMs) * 1_000);
    }
    return latencies;
  }
}
