/** What nodes push to a client, in clusters whose sizes are a factor of ten apart. */
import { describe, expect, it } from 'vitest';
import { freePorts } from '../../../rig/ports.js';
import type { TopologyView } from '../../../src/cluster/index.js';
import { TopologyFeed } from '../../../src/daemon/worker/topology-feed.js';
import { Henge } from '../../../src/index.js';
import { FEATURES, Feature, Opcode, readResponse, Status, withoutRows } from '../../../src/protocol/index.js';
import { ReferenceCluster } from '../../support/client-cluster.js';
import { type ReferenceServer, topologyOf } from '../../support/client-server.js';
import { until, useSteadyTime } from '../../support/steady-time.js';

useSteadyTime();
const PORT = await freePorts(30);
const CONNECTION = 1;

/** Reference servers that tell one client the topology through real feeds. */
async function start(size: number, features = FEATURES) {
  const cluster = await ReferenceCluster.start(size, PORT, { rf: 2 });
  const pushes: string[] = [];
  const feedOf = (server: ReferenceServer): TopologyFeed => {
    const push = (frame: Uint8Array): void => {
      const text = readResponse(Buffer.from(frame), 0).value.toString();
      pushes.push(text);
      server.push(JSON.parse(text));
    };
    const feed = new TopologyFeed(
      { subscribe: () => {}, respond: (_, frame) => push(frame), sayFarewell: push },
      () => server.topology as TopologyView,
    );
    server.intercept = ({ opcode }) => {
      if (opcode === Opcode.HELLO) feed.greeted(CONNECTION, features);
      if (opcode === Opcode.SUBSCRIBE) feed.subscribe(CONNECTION);
      return opcode === Opcode.TOPOLOGY ? { status: Status.OK, value: Buffer.from(feed.textFor(CONNECTION)) } : 'serve';
    };
    return feed;
  };
  const feeds = new Map(cluster.servers.map((server) => [server.name, feedOf(server)]));
  const count = (opcode: number): number => cluster.servers.reduce((sum, server) => sum + server.count(opcode), 0);
  const client = await Henge.connect({ seeds: cluster.seeds.slice(0, 1) });
  await until(() => count(Opcode.SUBSCRIBE) === size);
  return {
    cluster,
    feeds,
    pushes,
    requests: () => ({ fetches: count(Opcode.TOPOLOGY) - 1, subscriptions: count(Opcode.SUBSCRIBE) - size }),
    view: (epoch: number, away: string[] = []) =>
      topologyOf(cluster.servers, epoch, { rf: 2, away, resting: away }) as TopologyView,
    /** These nodes push the view. Resolves when the client has exactly that. */
    async publish(view: TopologyView, names = [...feeds.keys()]) {
      for (const name of names) {
        cluster.server(name).topology = view;
        feeds.get(name)?.publish();
      }
      await expect.poll(() => Henge.routerOf(client).topology).toEqual(view);
    },
    async [Symbol.asyncDispose]() {
      await client.close();
      await cluster.stop();
    },
  };
}

const withNewTable = (view: TopologyView): TopologyView => ({ ...view, table: { ...view.table, id: 'new' } });

describe.each([3, 30])('with %i nodes', (size) => {
  it('an epoch of a restart costs each connection under 160 bytes, and no request', async () => {
    await using world = await start(size);
    await world.publish(world.view(2, ['b']));
    await world.publish(world.view(3));
    expect(world.pushes.join('').length / (2 * size)).toBeLessThan(160);
    expect(world.requests()).toEqual({ fetches: 0, subscriptions: 0 });
  });

  it('a new slot table is fetched once', async () => {
    await using world = await start(size);
    await world.publish(withNewTable(world.view(2)));
    expect(world.pushes.join('').length / size).toBeLessThan(80);
    expect(world.requests()).toEqual({ fetches: 1, subscriptions: 0 });
  });
});

it('any one node tells an epoch while all others are silent, even after it has skipped some', async () => {
  await using world = await start(3);
  await world.publish(world.view(2, ['a']), ['c']);
  await world.publish(world.view(3, ['c']), ['b']);
  expect(world.requests()).toEqual({ fetches: 0, subscriptions: 0 });
});

it('deltas carry changes within an epoch, and remove fields and members', async () => {
  await using world = await start(3);
  await world.publish({ ...world.view(1), failoverMs: 9_000 });
  await world.publish({ ...world.view(2), members: world.view(2).members.filter(({ name }) => name !== 'b') });
  expect(world.requests()).toEqual({ fetches: 0, subscriptions: 0 });
});

it('a client that lacks the base of a delta gets the topology without the table', async () => {
  await using world = await start(3);
  world.cluster.server('c').topology = { ...world.view(1), failoverMs: 9_000 };
  world.feeds.get('c')?.subscribe(CONNECTION);
  await world.publish(world.view(2, ['a']), ['c']);
  await world.publish(world.view(3), ['c']);
  expect(world.requests()).toEqual({ fetches: 0, subscriptions: 1 });
});

it('a client without the feature gets whole topologies', async () => {
  await using world = await start(3, FEATURES & ~Feature.TOPOLOGY_DELTAS);
  await world.publish(world.view(2, ['a']), ['c']);
  expect(world.pushes).toEqual([JSON.stringify(withoutRows(world.view(2, ['a'])))]);
});

it('a stopping node sends the slot table only if that is newer than the connection', async () => {
  await using world = await start(3);
  world.feeds.get('a')?.sayFarewell();
  world.cluster.server('b').topology = withNewTable(world.view(2));
  world.feeds.get('b')?.sayFarewell();
  expect(world.pushes.map((text) => text.includes('"rows"'))).toEqual([false, true, false]);
});
