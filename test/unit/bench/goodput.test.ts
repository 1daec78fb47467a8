import { expect, test } from 'vitest';
import { longestWaitMs, timelyPerSecond } from '../../../bench/compare/goodput/spans.js';

const STEP = { fromMs: 2_000, toMs: 4_000 };

test.each([
  ['meets its deadline', 2_000, 3_000, 0.5],
  ['is late', 2_000, 3_001, 0],
  ['began before the step', 1_900, 2_100, 0.5],
  ['ended before the step', 1_800, 1_900, 0],
  ['ends after the step', 3_900, 4_100, 0],
])('a call that %s, from %i to %i ms, gives a goodput of %d', (_, fromMs, toMs, goodput) => {
  expect(timelyPerSecond([{ fromMs, toMs }], STEP, 1_000)).toBe(goodput);
});

test.each([
  ['is never confirmed', 500, Infinity, 3_500],
  ['began before the step', 500, 2_500, 2_000],
  ['ended before the step', 0, 1_900, 10],
])('beside a quick probe, one that %s, from %d to %d ms, gives a lag of %i', (_, fromMs, toMs, lagMs) => {
  const quick = { fromMs: 3_000, toMs: 3_010 };
  expect(longestWaitMs([quick, { fromMs, toMs }], STEP)).toBe(lagMs);
});
