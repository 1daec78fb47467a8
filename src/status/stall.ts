/**
 * Withdraws the time left of a move that has stalled. That time follows from the mean pace, which a stall lowers only
 * slowly. What counts here is the work that is left: behind a full link, bytes may flow while it does not shrink.
 */
import type { AliveRecord, RebalanceStatus, TopologyView } from '../cluster/index.js';

/** Several reports of each node. */
const WINDOW_MS = 8_000;
/** A move has stalled if its recent pace would take this many times the estimate. */
const SLOWDOWN_MAX = 10;

type Report = Pick<AliveRecord, 'epoch' | 'toMoveBytes' | 'handOvers'>;

export class StallWatch {
  /** The work that was left during the last WINDOW_MS, and once before. */
  #samples: { readonly atMs: number; readonly bytes: number; readonly slots: number }[] = [];

  /** Call this every second. */
  look({ epoch, next }: Pick<TopologyView, 'epoch' | 'next'>, alive: Iterable<Report>, nowMs: number): void {
    if (next === undefined) {
      this.#samples = [];
      return;
    }
    const reports = [...alive].filter((report) => report.epoch === epoch);
    const sum = (field: keyof Report): number => reports.reduce((all, report) => all + report[field], 0);
    this.#samples.push({ atMs: nowMs, bytes: sum('toMoveBytes'), slots: sum('handOvers') });
    while (nowMs - (this.#samples[1]?.atMs ?? nowMs) >= WINDOW_MS) this.#samples.shift();
  }

  correct<S extends Pick<RebalanceStatus, 'etaMs'>>(status: S): S {
    const [first, last, { etaMs }] = [this.#samples[0], this.#samples.at(-1), status];
    if (etaMs === null || first === undefined || last === undefined || last.atMs - first.atMs < WINDOW_MS)
      return status;
    const advances = (work: 'bytes' | 'slots'): boolean => {
      // From the peak, since the first reports of a change come one by one.
      const done = Math.max(...this.#samples.map((sample) => sample[work])) - last[work];
      return done > 0 && (last[work] * WINDOW_MS) / done <= SLOWDOWN_MAX * etaMs;
    };
    return (last.bytes > 0 && advances('bytes')) || advances('slots') ? status : { ...status, etaMs: null };
  }
}
