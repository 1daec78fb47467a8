import { expect, test } from 'vitest';
import { checkBackOff, checkMinority } from './health.js';

const span = (beganMs: number, endedMs: number) => ({ name: 'a', beganMs, endedMs });

test('a node must be well for twice as long after its second demotion', () => {
  const slow = [span(0, 6_000), span(20_000, 26_000)];
  expect(checkBackOff([span(5_000, 17_000), span(25_000, 47_000)], slow)).toEqual([]);
  expect(checkBackOff([span(5_000, 17_000), span(25_000, 37_000)], slow)).toHaveLength(1);
});

test('a node that is still slow may not lead again', () => {
  expect(checkBackOff([span(5_000, 17_000)], [span(0, 30_000)])).toHaveLength(1);
});

test('half of the members are no minority', () => {
  const base = ['a', 'b', 'c', 'd'].map((name, at) => ({ name, number: at + 1, zone: '', weight: 1 }));
  const before = { epoch: 1, base, gone: [] };
  expect(checkMinority(before, { ...before, nextDemoted: ['a'] })).toEqual([]);
  expect(checkMinority(before, { ...before, nextDemoted: ['a', 'b'] })).toHaveLength(1);
});
