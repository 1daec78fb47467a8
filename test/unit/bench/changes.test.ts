import { expect, test } from 'vitest';
import { atEqualMemory } from '../../../bench/compare/parts/hit-ratio.js';
import { Calls, WRITE_EVERY } from '../../../bench/compare/parts/witness.js';

const ALWAYS = [0, Number.POSITIVE_INFINITY] as const;

test('a witness counts failed reads, failed writes and lost writes apart', async () => {
  const stored = new Map<string, unknown>();
  let state: 'sound' | 'forgetful' | 'down' = 'sound';
  const answer = async (work: () => unknown) => (state === 'down' ? Promise.reject(new Error('down')) : work());
  const calls = new Calls(
    {
      get: (key) => answer(() => stored.get(key)),
      set: (key, value) => answer(() => state === 'sound' && stored.set(key, value)),
    },
    100,
  );
  await calls.fill();
  const rounds = [
    ['forgetful', 7],
    ['down', 3],
    ['sound', 50],
  ] as const;

  for (const [next, writes] of rounds) {
    state = next;
    for (let call = 0; call < writes * WRITE_EVERY; call++) await calls.make(performance.now()).catch(() => undefined);
  }

  const seen = await calls.judge({ quiet: ALWAYS, change: ALWAYS });
  expect(seen).toMatchObject({ lostWrites: 7, failedWrites: 3, failedReads: 3 * (WRITE_EVERY - 1) });
});

test('hit ratios are compared at a size that every server really used', () => {
  const curve = (...points: [number, number][]) => points.map(([mib, hitPercent]) => ({ mib, hitPercent }));

  expect(atEqualMemory([curve([8, 50], [24, 66]), curve([12, 50], [16, 60], [32, 76])])).toEqual({
    mib: 18,
    percents: [60, 62],
  });
  expect(atEqualMemory([curve([8, 50], [16, 60]), curve([20, 50], [30, 60])])).toBeUndefined();
});
