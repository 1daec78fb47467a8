import { expect, test } from 'vitest';
import { Pace } from '../../../demo/pace.js';

const VISITORS = 128;

/** The rates of ten seconds, on a machine whose hits queue beyond `capacity` look-ups a second. */
function ratesOn(capacity: number): number[] {
  const pace = new Pace();
  return Array.from({ length: 10_000 }, (_, nowMs) => {
    const rate = (1000 * VISITORS) / pace.pauseMs;
    pace.noteHit(rate > capacity ? 11 : 0.5, nowMs);
    return rate;
  });
}

test.for([800, 5_000, 30_000])('the visitors settle near a capacity of %i look-ups a second', (capacity) => {
  const settled = ratesOn(capacity).slice(5_000);
  expect(Math.min(...settled)).toBeGreaterThan(0.75 * capacity);
  expect(Math.max(...settled)).toBeLessThan(1.2 * capacity);
});

test('the visitors go on when no hit is quick', () => {
  expect(ratesOn(0).at(-1)).toBeGreaterThan(500);
});
