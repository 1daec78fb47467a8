/** Nodes of a release and today's nodes work in one cluster. */
// @module-tag slow
import { rm } from 'node:fs/promises';
import { Redis } from 'ioredis';
import { describe, expect, test } from 'vitest';
import { type Build, QUOTA_RELEASES, RELEASES, TODAY } from '../support/releases/builds.js';
import { MixedCluster, REGISTRY_KINDS, type RegistryKind } from '../support/releases/mixed-cluster.js';
import { Stock } from '../support/releases/stock.js';
import { SteadyLoad } from '../support/steady-load.js';

const SLOW = { timeout: 240_000 };
const KEYS = 200;

const keysOf = (prefix: string) => Array.from({ length: KEYS }, (_, index) => `${prefix}:${index}`);

/** Repeats `check` while `work` runs. Rejects if either fails. */
async function meanwhile(check: () => Promise<void>, work: () => Promise<void>): Promise<void> {
  let isDone = false;
  const checking = async () => {
    while (!isDone) await check();
  };
  const working = work().finally(() => {
    isDone = true;
  });
  for (const outcome of await Promise.allSettled([working, checking()])) {
    if (outcome.status === 'rejected') throw outcome.reason;
  }
}

/** Restarts three nodes of one build into another, while clients of both builds read and write. */
async function expectRollingRestart(from: Build, to: Build, registry: RegistryKind): Promise<void> {
  const release = from === TODAY ? to : from;
  await using cluster = await MixedCluster.start(from, 'abc', { registry });
  await using oldClient = await cluster.connect(release);
  await using newClient = await cluster.connect(TODAY);
  const stock = await Stock.write(oldClient);
  const loads = [new SteadyLoad(oldClient, keysOf('old'), 'quorum'), new SteadyLoad(newClient, keysOf('new'), 'one')];
  const read = async () => {
    for (const client of [oldClient, newClient]) await stock.expectSample(client);
  };

  // Restarted nodes with a Redis port want forwarding connections, which the oldest releases do not have.
  if (registry === 'folder') cluster.configure({ redis: '127.0.0.1:0' });
  try {
    for (const [round, name] of [...'abc'].entries()) {
      await meanwhile(read, () => cluster.stopNode(name));
      await stock.change(oldClient, round);
      await meanwhile(read, async () => {
        expect(await cluster.startNode(to, name)).toBe('warm');
        await cluster.settles();
        await Promise.all(loads.map((load) => load.goesOn(KEYS)));
      });
    }
  } finally {
    await Promise.all(loads.map((load) => load.stop()));
  }

  for (const load of loads) {
    expect([load.failures, load.lastFailure]).toEqual([0, undefined]);
    expect(await load.lost()).toEqual([]);
  }
  await stock.expectWhole(oldClient);
  if (registry !== 'folder') return;
  await Promise.all(keysOf('shared').map((key) => oldClient.set(key, key)));
  const redis = new Redis(cluster.redisUrl('a'));
  expect(await redis.mget(keysOf('shared')).finally(() => redis.disconnect())).toEqual(keysOf('shared'));
}

describe.for(QUOTA_RELEASES)('a rollback to $name', (release) => {
  test('goes node by node under load, keeps the arenas, and no call fails', SLOW, () =>
    expectRollingRestart(TODAY, release, 'folder'),
  );
});

describe.for(RELEASES)('a cluster of $name', (release) => {
  test.for(REGISTRY_KINDS)('upgrades node by node under load, and no call fails (%s)', SLOW, (registry) =>
    expectRollingRestart(release, TODAY, registry),
  );

  test("gets a node back with a new arena, which today's node fills", SLOW, async () => {
    await using cluster = await MixedCluster.start(TODAY, 'ab');
    await using client = await cluster.connect(release);
    const stock = await Stock.write(client);
    await cluster.stopNode('a');
    await rm(cluster.path('a.arena'));
    await cluster.startNode(release, 'a');
    await cluster.settles();
    for (const words of [['a'], ['a', '--cancel'], ['b']]) {
      expect(await cluster.command(TODAY, 'prepare-stop', ...words)).toMatchObject({ status: 0 });
    }
    await cluster.stopNode('b');
    await stock.expectWhole(client);
  });

  test("takes over from today's node, with its registry and users, and hands back", SLOW, async () => {
    await using cluster = await MixedCluster.start(TODAY, 'a', { config: { rf: 1 } });
    await using client = await cluster.connect(TODAY);
    const stock = await Stock.write(client);
    await stock.change(client, 0);

    for (const [build, joining, leaving] of [
      [release, 'b', 'a'],
      [TODAY, 'c', 'b'],
    ] as const) {
      await cluster.startNode(build, joining);
      await cluster.settles();
      const drain = () => cluster.command(build, 'drain', leaving);
      let { status, stderr } = await drain();
      // A released command gives up if one request for the topology fails, as when it meets the node that ends. The
      // drain goes on, and an operator would give the command again.
      if (status !== 0 && build !== TODAY) ({ status, stderr } = await drain());
      if (!stderr.includes(`there is no node ${leaving}`) || build === TODAY) expect(status, stderr).toBe(0);
      expect(await cluster.node(leaving).hasEnded()).toBe(0);
      await cluster.settles();
      await stock.expectWhole(client);
    }
  });
});
