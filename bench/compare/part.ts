/** The interface of a part of the comparison, and the context that it gets. */
import type { Report } from '../../src/bench/report/index.js';
import type { Workload } from '../../src/bench/workload/index.js';
import { CleanUps } from '../clean-ups.js';
import type { Context } from '../suite.js';
import type { Program } from './contenders/index.js';

export interface Part {
  /** The name for `--only`. */
  readonly name: string;
  /** The expected duration in seconds, for the time that is left. */
  seconds(context: CompareContext): number;
  run(context: CompareContext): Promise<PartResult>;
}

export interface CompareContext extends Context {
  /** Henge first, then the peers that are installed. */
  readonly programs: readonly Program[];
  readonly workloads: readonly Workload[];
  /** The smallest sizes that still run everything, for tests. `isQuick` is true as well. */
  readonly isTiny: boolean;
  /** Shows what runs at the moment, and the share of this part that is done, from 0 to 1. */
  progress(label: string, share?: number): void;
}

/** A part's share of the report. Contenders with the same id are merged. */
export type PartResult = Partial<Pick<Report, 'contenders' | 'cases' | 'curves' | 'timelines' | 'settings' | 'notes'>>;

/** Runs `work` with clean-ups of its own, so that its servers stop when it ends and not with the whole run. */
export async function within<C extends Context, T>(context: C, work: (scope: C) => Promise<T>): Promise<T> {
  const { defer, undo } = new CleanUps();
  // An interrupted run does not come back here.
  context.defer(undo);
  try {
    return await work({ ...context, defer });
  } finally {
    await undo();
  }
}
