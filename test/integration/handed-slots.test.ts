/** Clients are told of handed-over slots, whichever worker of a node they are connected to. */
// @module-tag slow
import { expect, test, vi } from 'vitest';
import { Henge } from '../../src/client/index.js';
import { Routes } from '../../src/client/routing/routes.js';
import { countSlots } from '../../src/cluster/index.js';
import { TODAY } from '../support/releases/builds.js';
import { MixedCluster } from '../support/releases/mixed-cluster.js';

test('clients of every worker hear of the slots that a drained node hands over', { timeout: 60_000 }, async () => {
  await using cluster = await MixedCluster.start(TODAY, 'ab', { config: { workers: 2 }, hasUsers: false });
  const connect = () => Henge.connect({ seeds: [cluster.node('a').address], deadlineMs: 10_000 });
  const clients = [await connect(), await connect(), await connect(), await connect()];
  const { slots } = await (clients[0] as Henge).stats('a');
  // A pushed frame is valid only during the call.
  let told = 0;
  vi.spyOn(Routes.prototype, 'follow').mockImplementation((handed) => {
    told += countSlots(Uint8Array.from(handed.slots));
  });

  expect(await cluster.command(TODAY, 'drain', 'a')).toMatchObject({ status: 0 });

  await Promise.all(clients.map((client) => client.close()));
  expect(told).toBe(clients.length * Number(slots));
});
