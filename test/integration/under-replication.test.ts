/** `henge status` and the metrics of real nodes, while a cluster grows and shrinks. */
// @module-tag slow
import { expect, test } from 'vitest';
import { commandFor } from '../../rig/command.js';
import { SLOTS } from '../../src/ring/index.js';
import { TestCluster } from '../support/cluster.js';

const UNDER_REPLICATED = 'henge_under_replicated_slots';

test('three nodes that shrink to one are under-replicated until another one joins', { timeout: 90_000 }, async () => {
  await using cluster = await TestCluster.start('abc', '--lease-ttl=1m');
  const node = cluster.node('a');
  const henge = commandFor(node.address);
  await cluster.isInSync();
  expect(await henge('drain', 'c')).toMatchObject({ status: 0 });
  await expect.poll(() => node.metric(UNDER_REPLICATED)).toBe(0);

  cluster.node('b').killAll();
  await cluster.topology('a', ({ away }) => String(away) === 'b');
  expect(await henge('remove', 'b')).toMatchObject({ status: 0 });
  await expect.poll(() => node.metric(UNDER_REPLICATED)).toBe(SLOTS);
  const { status, stdout, stderr } = await henge('status');
  expect(status).toBe(1);
  expect(stdout).toContain('1 of 2 copies');
  expect(stderr).toContain('16,384 slots are under-replicated.');

  await cluster.startNode('d');
  await expect.poll(() => node.metric(UNDER_REPLICATED)).toBe(0);
});

test('a single node is healthy, and so is a second one that waits for its data', { timeout: 60_000 }, async () => {
  await using cluster = await TestCluster.start('a');
  const node = cluster.node('a');
  const henge = commandFor(node.address);
  await cluster.isInSync();
  const { status, stdout } = await henge('status', '--json');
  expect(status).toBe(0);
  expect(JSON.parse(stdout)).toMatchObject({ rf: 2, copiesMin: 1, underReplicatedSlots: 0 });

  await henge('rebalance', 'pause');
  const joining = await cluster.startNode('b');
  await expect.poll(() => joining.metric('henge_joining')).toBe(1);
  await expect.poll(() => joining.metric('henge_up')).toBe(0);
  expect(await node.metric(UNDER_REPLICATED)).toBe(0);
  await henge('rebalance', 'resume');
  await expect.poll(() => joining.metric('henge_joining')).toBe(0);
});

test("the lag of an idle node's event loop does not include the sampling period", async () => {
  await using cluster = await TestCluster.start('a');
  const lag = () => cluster.node('a').metric('nodejs_eventloop_lag_p50_seconds');
  // A reading without samples is 0, and one that included the period would never be below 0.2.
  await expect.poll(lag, { interval: 700 }).toSatisfy((seconds: number) => seconds > 0 && seconds < 0.2);
});
