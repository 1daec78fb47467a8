/** How much of a cluster the notes of its present nodes cover. */
import { expect, test } from 'vitest';
import { SLOTS } from '../../../src/ring/index.js';
import { EVERY_MS, type Past, PRESENT } from '../../../src/status/history.js';
import { joinPasts } from '../../../src/status/joined-history.js';

const SUMMARY = { operations: 0, hits: 0, misses: 0, evictions: 0, refused: 0, microseconds: [] };

/** The notes of a node that has led these shares of the slots, each for half a minute. */
function pastOf(first: number, ...shares: readonly number[]): Past {
  let ledSlotMs = 0;
  return [0, ...shares].map((share, index) => {
    ledSlotMs += share * SLOTS * EVERY_MS;
    return [first + index, { ...SUMMARY, atMs: (first + index) * EVERY_MS, ledSlotMs }];
  });
}

const coveragesOf = (...pasts: readonly Past[]): number[] =>
  joinPasts(pasts.map((past, index) => ({ name: `${index}`, past, slots: SLOTS / 4 }))).map(({ coverage }) => coverage);

test('the time before a restart lacks the share of that node', () => {
  expect(coveragesOf(pastOf(0, 0.75, 0.875, 0.75), pastOf(2, 0.25))).toEqual([1, 0.75, 0.875, 1]);
});

test('the time before a join lacks nothing', () => {
  expect(coveragesOf(pastOf(0, 1, 0.75, 0.5), pastOf(1, 0.25, 0.5))).toEqual([1, 1, 1, 1]);
});

test('a node of 0.7.0 counts with its present slots, and leaves no sample of the present', () => {
  const old: Past = [0, 1, 2].map((moment) => [moment, SUMMARY]);
  const present: Past = [[PRESENT, { ...SUMMARY, atMs: 2.5 * EVERY_MS }]];
  expect(coveragesOf([...pastOf(0, 0.5, 0.75), ...present], old)).toEqual([1, 0.75, 1]);
});
