/** A node's recent load, from its workers' samples. */
import { expect, test } from 'vitest';
import { LOAD_ROUND_MS, topologyView } from '../../../src/cluster/index.js';
import { SlotLoadMeter } from '../../../src/daemon/telemetry/slot-load.js';
import { leaderFinder } from '../../../src/ring/index.js';
import { smallTopology } from '../../support/tables.js';

const VIEW = topologyView(smallTopology(2), 2, new Map());
const [OWN = 0, OTHER = 0] = [1, 2].map((node) =>
  [...Array(16).keys()].find((slot) => leaderFinder(VIEW)(slot) === node),
);

test('the samples of all workers add up, and reads from a replica count for no slot', () => {
  const meter = new SlotLoadMeter(1);
  meter.add({ requests: 600, seconds: 2, slots: [OWN, OWN, OTHER] }, [VIEW], 2_000);
  meter.add({ requests: 200, seconds: 2, slots: [OWN] }, [VIEW], 2_000);
  expect(meter.read(2_500)).toEqual({ requestsPerSecond: 400, slots: [[OWN, 300]] });
});

test('a sample is forgotten after one round', () => {
  const meter = new SlotLoadMeter(1);
  meter.add({ requests: 600, seconds: 2, slots: [OWN] }, [VIEW], 2_000);
  expect(meter.read(2_000 + LOAD_ROUND_MS)).toEqual({ requestsPerSecond: 0, slots: [] });
});
