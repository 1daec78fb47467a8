/** What operators see of a node behind a long link. The nodes are real, each in a network namespace. */
// @module-tag slow
import { expect, test } from 'vitest';
import { commandFor } from '../../rig/command.js';
import { bothWays, Network, obstacleToShaping } from '../../rig/network/index.js';
import { TestCluster } from '../support/cluster.js';
import { jsonOf } from '../support/demotion.js';

test('a node 400 ms away serves all views, which name it until it is well', { timeout: 240_000 }, async ({ skip }) => {
  const obstacle = obstacleToShaping();
  skip(obstacle !== undefined, obstacle);
  await using network = await Network.open();
  network.addLocalHost();
  const [a, b, c] = [await network.addHost(), await network.addHost(), await network.addHost()];
  const places = { a: { host: a }, b: { host: b }, c: { host: c } };
  await using cluster = await TestCluster.startIn(places, 'abc', '--insecure', '--lease-ttl=10s');
  await cluster.isInSync();
  const henge = commandFor(cluster.node('a').address);

  await network.shape(bothWays(c), { delayMs: 200 });
  await cluster.node('a').event('member-bypassed');
  const view = {
    findings: [{ code: 'slow-node', nodes: ['c'], text: expect.stringContaining('writes do not wait for it') }],
    nodes: [{ condition: 'in' }, { condition: 'in' }, { condition: 'demoted' }],
  };
  for (const { address, http } of [cluster.node('a'), cluster.node('c')]) {
    await expect.poll(async () => (await fetch(`${http}/v1/cluster`)).json()).toMatchObject(view);
    expect(await jsonOf(commandFor(address)('status', '--json'))).toMatchObject(view);
  }
  expect((await jsonOf(henge('top', '--count=1', '--json'))).nodes[2]?.roundTripMs).toBeGreaterThan(200);
  expect((await henge('doctor')).stdout).toMatch(/all nodes answer\nwarning +c is slow/);
  const metrics = await (await fetch(`${cluster.node('a').http}/metrics`)).text();
  expect(metrics).toContain('henge_member_slow{member="c"} 1');
  expect(metrics).toContain('henge_member_demoted{member="c",cause="slow"} 1');
  expect(await henge('promote', 'c')).toMatchObject({ status: 1, stderr: expect.stringContaining('still slow') });

  await network.shape(bothWays(c), {});
  await cluster.node('a').event('node-recovered');
  await cluster.node('a').event('member-promoted');
  await expect.poll(() => jsonOf(henge('status', '--json'))).toMatchObject({ findings: [] });
});
