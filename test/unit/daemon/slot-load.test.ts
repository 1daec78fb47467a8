/** A node's recent load, from its workers' samples. */
import { expect, test } from 'vitest';
import { foundingTopology, LOAD_ROUND_MS, topologyView } from '../../../src/cluster/index.js';
import { SlotLoadMeter } from '../../../src/daemon/telemetry/slot-load.js';
import { leaderFinder, SLOTS } from '../../../src/ring/index.js';
import { seededRandom } from '../../support/seeded-random.js';
import { smallTopology } from '../../support/tables.js';

const VIEW = topologyView(smallTopology(2), 2, new Map());
const [OWN = 0, OTHER = 0] = [1, 2].map((node) =>
  [...Array(16).keys()].find((slot) => leaderFinder(VIEW)(slot) === node),
);

const times = (count: number, slot: number): number[] => Array(count).fill(slot);

/** A meter with a sample every two seconds, of so many requests each. */
function meterWith(requests: readonly number[], slots = () => times(256, OWN), view = VIEW): SlotLoadMeter {
  const meter = new SlotLoadMeter(1);
  for (const [at, count] of requests.entries()) {
    meter.add({ requests: count, seconds: 2, slots: slots().slice(0, count) }, [view], 2_000 * (at + 1));
  }
  return meter;
}

test('the samples of all workers add up, and reads from a replica are kept apart', () => {
  const meter = new SlotLoadMeter(1);
  meter.add({ requests: 600, seconds: 2, slots: [...times(200, OWN), ...times(100, OTHER)] }, [VIEW], 2_000);
  meter.add({ requests: 200, seconds: 2, slots: times(100, OWN) }, [VIEW], 2_000);
  expect(meter.read(2_500, 1)).toMatchObject({
    requestsPerSecond: 400,
    samples: 400,
    slots: [[OWN, 300]],
    replicaReads: [[OTHER, 100]],
  });
});

test('a sample is forgotten after one round', () => {
  expect(meterWith([600]).read(2_000 + LOAD_ROUND_MS, 1)).toMatchObject({ requestsPerSecond: 0, slots: [] });
});

test('a load has lasted when it fills a round of the present epoch', () => {
  const hasLasted = (requests: readonly number[], epoch = 1) =>
    meterWith(requests).read(2_000 * requests.length, epoch).hasLasted;
  expect(hasLasted([0, ...times(8, 900)])).toBe(true);
  expect(hasLasted([0, ...times(8, 900)], 2)).toBe(false);
  expect(hasLasted([0, 100, ...times(7, 900)])).toBe(false);
  expect(hasLasted(times(3, 900))).toBe(false);
  expect(hasLasted([0, 0, 3], 2)).toBe(true);
});

test.for([1, 7])('cold slots are not taken for hot ones in %i samples', (samples) => {
  const view = topologyView(foundingTopology([{ name: 'n1', number: 1, zone: '', weight: 1 }]), 1, new Map());
  const random = seededRandom(samples);
  const cold = () => Array.from({ length: 192 }, () => 1 + Math.floor((random() * SLOTS) / 16));
  const meter = meterWith(times(samples, 2_000), () => [...times(64, 0), ...cold()], view);
  const [hot, ...others] = meter.read(2_000 * samples, 1).slots;
  expect(hot).toEqual([0, expect.closeTo(250, -1)]);
  expect(others.reduce((sum, [, rate]) => sum + rate, 0)).toBeLessThan(20);
});
