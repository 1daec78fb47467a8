/** Whether the other members could take over from a slow one. */
import { expect, test } from 'vitest';
import { isHot, type Load, lacksMemory, wouldOverload } from '../../../src/cluster/health/headroom.js';

const IDLE: Load = {
  delays: [],
  requestsPerSecond: 0,
  bytesPerSecond: 0,
  cores: 0,
  workers: 1,
  room: 'enough',
  weight: 1,
};
const load = (more: Partial<Load>): Load => ({ ...IDLE, ...more });

test.each<[Partial<Load>, boolean]>([
  [{ cores: 0.3, requestsPerSecond: 31 }, true],
  [{ cores: 0.3, requestsPerSecond: 30 }, false],
  [{ cores: 0.29, requestsPerSecond: 31 }, false],
  [{ cores: 0.3, requestsPerSecond: 60, weight: 2 }, false],
  [{ bytesPerSecond: 5_000_000 }, true],
  [{ bytesPerSecond: 4_999_999 }, false],
  [{ bytesPerSecond: 5_000_000, weight: 4 }, false],
  [{ bytesPerSecond: 1_500_001, saturation: 'link' }, true],
  [{ bytesPerSecond: 1_500_000, saturation: 'link' }, false],
  [{ requestsPerSecond: 31, saturation: 'link' }, true],
])('a node is hot with much work, and three times the median for its weight: %j is %s', (own, isSo) => {
  const others = [200, 2, 20].map((requestsPerSecond) => load({ requestsPerSecond, bytesPerSecond: 1e6, weight: 2 }));
  expect(isHot(load(own), others)).toBe(isSo);
});

test('a full processor is busy and not starved if it gets as much time as the others', () => {
  const isBusy = (cores: number) => isHot(load({ cores, saturation: 'processor' }), [load({ cores: 0.1 })]);
  expect([isBusy(0.1), isBusy(0.05)]).toEqual([true, false]);
});

test('the others may be nine tenths busy with the share of the demoted node', () => {
  const after = (cores: number) => wouldOverload(load({ weight: 2 }), [load({ cores }), load({ cores })]);
  expect([after(0.45), after(0.46)]).toEqual([false, true]);
});

test.each<[Load['room'], Load['room'], boolean]>([
  ['enough', 'enough', false],
  ['tight', 'enough', true],
  ['tight', 'evicting', false],
  ['none', 'evicting', true],
])('whether a stand-in with the room %s lacks memory, beside a member with %s: %s', (room, other, isSo) => {
  expect(lacksMemory([IDLE, load({ room })], [IDLE, load({ room: other })])).toBe(isSo);
});
