import { expect, it } from 'vitest';
import { StallWatch } from '../../../src/status/stall.js';

it.each([
  ['bytes move', 1_000, 0, 60_000],
  ['only slots move', 0, 2, 60_000],
  ['nothing moves', 0, 0, null],
  ['bytes trickle', 5, 0, null],
  ['writes add more than is moved', -100, 0, null],
])('the time left after a good start, when %s', (_, bytesPerSecond, slotsPerSecond, etaMs) => {
  const watch = new StallWatch();
  const report = { epoch: 1, toMoveBytes: 80_000, handOvers: 100 };
  let nowMs = 0;
  const afterTenSeconds = (bytes: number, slots: number) => {
    for (const endMs = nowMs + 10_000; nowMs < endMs; nowMs += 1_000) {
      report.toMoveBytes -= bytes;
      report.handOvers -= slots;
      watch.look({ epoch: 1, next: [] }, [report], nowMs);
    }
    return watch.correct({ etaMs: 60_000 }).etaMs;
  };
  expect(afterTenSeconds(1_000, 0)).toBe(60_000);
  expect(afterTenSeconds(bytesPerSecond, slotsPerSecond)).toBe(etaMs);
  expect(afterTenSeconds(1_000, 0)).toBe(60_000);
});
