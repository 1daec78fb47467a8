/**
 * Turns the rounds of a measurement into the reported figure.
 *
 * A round measures both sides one after the other, so that a slow minute of the machine slows both. The ratio is taken
 * within each round, and the median over all rounds is reported. The spread tells how much the rounds differ.
 */
import { median, spread } from '../../src/bench/report/statistics.js';
import { goalOf } from './goals.js';

export { median, spread };

/** The result of a suite: one value per round, with the other side's values of the same rounds. */
export interface Measurement {
  readonly id: string;
  readonly unit: string;
  readonly values: readonly number[];
  readonly against?: { readonly name: string; readonly values: readonly number[] };
  /** Which side is divided by the other; `ours/theirs` by default. */
  readonly ratio?: 'ours/theirs' | 'theirs/ours';
}

/** One line of a report, with the fields of `npm run bench -- SUITE --json FILE`. */
export interface Figure {
  readonly id: string;
  /** Median over the rounds. */
  readonly value: number;
  readonly unit: string;
  /** The other side and its median; null for a figure without a comparison. */
  readonly against: { readonly name: string; readonly value: number } | null;
  /** Median of the rounds' ratios. */
  readonly ratio: number | null;
  /** (highest - lowest) / median over the rounds, of the ratio if there is one, and otherwise of the value. */
  readonly spread: number;
  readonly rounds: number;
  /** The value of each round, from which a diff takes the spread of the value. */
  readonly values: readonly number[];
  readonly command: string;
  /** The goal in goals.ts; null for figures that only inform. */
  readonly goal: string | null;
  readonly isHeld: boolean | null;
}

/** Throws a RangeError if a side has no rounds or the sides differ in their number, which is a bug in the suite. */
export function toFigure(measurement: Measurement, command: string): Figure {
  const { id, unit, values, against } = measurement;
  if (values.length === 0) throw new RangeError(`${id} was measured in no round`);
  const ratios = against === undefined ? undefined : ratiosOf(measurement, against.values);
  const value = median(values);
  const ratio = ratios === undefined ? null : median(ratios);
  const goal = goalOf(id);
  return {
    id,
    value,
    unit,
    against: against === undefined ? null : { name: against.name, value: median(against.values) },
    ratio,
    spread: spread(ratios ?? values),
    rounds: values.length,
    values,
    command,
    goal: goal === undefined ? null : goal.text,
    isHeld: goal === undefined ? null : goal.isHeldBy(value, ratio),
  };
}

function ratiosOf({ id, values, ratio }: Measurement, theirs: readonly number[]): number[] {
  if (theirs.length !== values.length) {
    throw new RangeError(`${id} has ${values.length} rounds of ours and ${theirs.length} of theirs`);
  }
  return values.map((ours, round) => {
    const other = theirs[round] ?? Number.NaN;
    return ratio === 'theirs/ours' ? other / ours : ours / other;
  });
}

/** The geometric mean, for ratios: it treats half and double alike. */
export function geometricMean(values: readonly number[]): number {
  return Math.exp(values.reduce((sum, value) => sum + Math.log(value), 0) / values.length);
}
