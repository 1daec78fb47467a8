import { describe, expect, it } from 'vitest';
import { weightedDraw } from '../../../demo/draw.js';
import { seededRandom } from '../../support/seeded-random.js';

function frequencies(draw: () => number, outcomes: number, draws: number): number[] {
  const seen = new Array<number>(outcomes).fill(0);
  for (let index = 0; index < draws; index++) {
    const outcome = draw();
    seen[outcome] = (seen[outcome] ?? 0) + 1;
  }
  return seen;
}

describe('drawing at random', () => {
  it('draws each outcome as often as its weight says', () => {
    const weights = [5, 0, 1, 3, 1];
    const draws = 100_000;
    const seen = frequencies(weightedDraw(weights, seededRandom(1)), weights.length, draws);
    for (const [outcome, weight] of weights.entries()) {
      expect(Math.abs((seen[outcome] ?? 0) / draws - weight / 10)).toBeLessThan(0.01);
    }
  });

  it('never draws an outcome of weight 0, whatever its place', () => {
    for (const weights of [
      [0, 1, 0.1, 0.2, 0],
      [0.3, 0, 0, 0, 0.7],
      [0, 0, 1],
    ]) {
      const seen = frequencies(weightedDraw(weights, seededRandom(3)), weights.length, 20_000);
      for (const [outcome, weight] of weights.entries()) if (weight === 0) expect(seen[outcome]).toBe(0);
    }
  });
});
