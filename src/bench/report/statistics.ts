/**
 * Decides whether two lists of rounds differ.
 *
 * A benchmark has a handful of rounds, and their noise is far from normal, so the rule uses only order and range.
 * Two equal sides separate by chance in 1 of 126 cases with five rounds, but in 1 of 10 with three, which is why few
 * rounds need a wider margin. The rule is symmetric: it hides a small loss exactly as often as a small win.
 */

export const RULE =
  'A difference counts only if every round of one side beats every round of the other, and the medians differ by ' +
  "more than 5 % and by more than the spread. A side's spread is (highest round - lowest round) / median; the wider " +
  'of the two applies, or their sum with fewer than five rounds.';

/** Fewer rounds say nothing about the spread. */
export const ROUNDS_MIN = 3;
const ROUNDS_FOR_ONE_SPREAD = 5;
/** Two processes of one program differ by a few percent for as long as they live, which no round reveals. */
const DIFFERENCE_MIN = 0.05;

/** A side's rounds in short. */
export interface Summary {
  readonly median: number;
  readonly lowest: number;
  readonly highest: number;
  /** (highest - lowest) / median. */
  readonly spread: number;
  readonly rounds: number;
}

export function summarize(values: readonly number[]): Summary {
  return {
    median: median(values),
    lowest: Math.min(...values),
    highest: Math.max(...values),
    spread: spread(values),
    rounds: values.length,
  };
}

/** Applies RULE. */
export function differs(a: Summary, b: Summary): boolean {
  const isSeparate = a.lowest > b.highest || b.lowest > a.highest;
  const gap = Math.abs(a.median - b.median) / Math.min(Math.abs(a.median), Math.abs(b.median));
  const isFew = Math.min(a.rounds, b.rounds) < ROUNDS_FOR_ONE_SPREAD;
  const noise = isFew ? a.spread + b.spread : Math.max(a.spread, b.spread);
  return isSeparate && gap > Math.max(noise, DIFFERENCE_MIN);
}

/** The middle value, or the mean of the two middle values; NaN for an empty list. */
export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const upper = sorted[sorted.length >> 1] ?? Number.NaN;
  const lower = sorted[(sorted.length - 1) >> 1] ?? Number.NaN;
  return (lower + upper) / 2;
}

/** (highest - lowest) / median; 0 if all values are equal. */
export function spread(values: readonly number[]): number {
  const width = Math.max(...values) - Math.min(...values);
  return width === 0 ? 0 : width / Math.abs(median(values));
}
