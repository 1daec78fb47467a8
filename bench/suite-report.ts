/** The report of a suite: its measurements as cases with their goals, and as `figures` for scripts. */
import { caseOf, type Figure, figureOf, type Report, type SuiteRun, suiteReport } from '../src/bench/report/index.js';
import { goalOf } from './goals.js';
import type { Measurement } from './suite.js';

export interface SuiteReport extends Report {
  readonly figures: readonly Figure[];
}

/** Throws a RangeError if a side has no rounds or the sides differ in their number, which is a bug in the suite. */
export function reportOf(run: SuiteRun, measurements: readonly Measurement[]): SuiteReport {
  for (const { id, values, against } of measurements) {
    if (values.length === 0) throw new RangeError(`${id} was measured in no round`);
    if (against !== undefined && against.values.length !== values.length) {
      throw new RangeError(`${id} has ${values.length} rounds of ours and ${against.values.length} of theirs`);
    }
  }
  const cases = measurements.map((measurement) => caseOf(measurement, goalOf(measurement.id)?.bound));
  return { ...suiteReport(run, cases), figures: cases.map((measured) => figureOf(measured, run.command)) };
}

/** A sentence for each goal of correctness that any round missed. */
export function missedCorrectness(measurements: readonly Measurement[]): string[] {
  return measurements.flatMap((measurement) => {
    const { id, unit, values, against } = measurement;
    const goal = goalOf(id);
    if (goal?.kind !== 'correctness') return [];
    const missed = values.filter((value, round) => {
      const theirs = against && { against: { ...against, values: against.values.slice(round, round + 1) } };
      return !figureOf(caseOf({ ...measurement, values: [value], ...theirs }, goal.bound), '').isHeld;
    });
    if (missed.length === 0) return [];
    return [`${id} missed its goal of correctness, ${goal.bound}: ${missed.join(', ')} ${unit}.`];
  });
}
