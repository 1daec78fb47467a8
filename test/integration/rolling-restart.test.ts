/** Nodes stop as planned and return, one after the other, like in an upgrade. Clients do not notice it. */
// @module-tag slow
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { Henge } from '../../src/client/index.js';
import type { RebalanceStatus } from '../../src/cluster/index.js';
import { TestCluster } from '../support/cluster.js';
import type { TestDaemon } from '../support/daemon.js';
import { SteadyLoad } from '../support/steady-load.js';

const TIMEOUT_MS = 90_000;
/** Longer than the least that a stopping node waits, and much shorter than the most. */
const SLOW_MS = 3_500;
const KEYS = Array.from({ length: 400 }, (_, index) => `key-${index}`);

async function isWhole(client: Henge): Promise<void> {
  const states = async () => (await client.topology()).members.map(({ state }) => state);
  while ((await states()).some((state) => state !== 'in')) await sleep(50);
}

/** Resolves when a node knows that every member is alive. */
async function knowsAll(node: TestDaemon): Promise<void> {
  const heard = async () => {
    const status = (await (await fetch(`${node.http}/v1/rebalance`)).json()) as RebalanceStatus;
    return status.nodes.every(({ epoch }) => epoch !== null);
  };
  while (!(await heard())) await sleep(20);
}

test.each(['one', 'quorum'] as const)(
  'every node stops and returns under a load at %s: no request fails, and nothing acknowledged is lost',
  {
    timeout: TIMEOUT_MS,
  },
  async (ack) => {
    using folder = scratch();
    const places = Object.fromEntries(
      [...'abc'].map((name) => [name, { words: [`--arena=${join(folder.path, `${name}.arena`)}`] }] as const),
    );
    await using cluster = await TestCluster.startIn(places, 'abc', '--rf=2', '--workers=2');
    await using client = await Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 5_000 });
    const load = new SteadyLoad(client, KEYS, ack);
    await load.goesOn(KEYS.length);

    for (const name of 'abc') {
      const node = cluster.node(name);
      node.signal('SIGTERM');
      expect(await node.ended).toBe(0);
      expect(node.log.some(({ event }) => event === 'resting')).toBe(true);
      const back = await cluster.startNode(name);
      expect(await back.event('arena')).toMatchObject({ origin: 'warm' });
      await isWhole(client);
      await load.goesOn(KEYS.length);
    }
    await load.stop();

    expect([load.failures, load.lastFailure]).toEqual([0, undefined]);
    expect(await load.lost()).toEqual([]);
  },
);

test('a node that starts with an old copy of its arena has everything that was acknowledged since', {
  tags: ['smoke'],
  timeout: TIMEOUT_MS,
}, async () => {
  using folder = scratch();
  const arena = join(folder.path, 'b.arena');
  await using cluster = await TestCluster.startIn({ a: {}, b: { words: [`--arena=${arena}`] } }, 'ab', '--workers=1');
  await using client = await Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 10_000 });
  const restart = async (whileStopped: () => Promise<void>): Promise<TestDaemon> => {
    cluster.node('b').signal('SIGTERM');
    expect(await cluster.node('b').ended).toBe(0);
    await whileStopped();
    const back = await cluster.startNode('b');
    await isWhole(client);
    return back;
  };
  const writeAll = (value: string) =>
    client.setMany(
      KEYS.map((key) => [key, value] as const),
      { ack: 'all' },
    );

  await writeAll('old');
  expect(await (await restart(() => copyFile(arena, `${arena}.old`))).event('arena')).toMatchObject({ origin: 'warm' });
  await writeAll('new');
  expect(await (await restart(() => copyFile(`${arena}.old`, arena))).event('arena')).toMatchObject({ origin: 'new' });

  expect(new Set(await client.getMany(KEYS))).toEqual(new Set(['new']));
});

test.each(['a new leader', 'the coordinator'])(
  'a stopping node stays until its slots are taken over, also if %s is slow',
  { timeout: TIMEOUT_MS },
  async (role) => {
    await using cluster = await TestCluster.start('abc', '--rf=2', '--workers=1', '--lease-ttl=1m');
    await cluster.isInSync();
    const { name: coordinator } = (await cluster.record('coordinator')) as { readonly name: string };
    const [stopping, other] = [...'abc'].filter((name) => name !== coordinator) as [string, string];
    const [node, slow] = [cluster.node(stopping), cluster.node(role === 'the coordinator' ? coordinator : other)];
    await knowsAll(node);

    await slow.freeze();
    node.signal('SIGTERM');
    await sleep(SLOW_MS);
    const hasStayed = node.log.every(({ event }) => event !== 'draining');
    slow.signalAll('SIGCONT');

    expect(hasStayed).toBe(true);
    expect(await node.ended).toBe(0);
    expect(node.log.filter(({ event }) => event === 'unrelieved')).toEqual([]);
  },
);

test('a node that stops while all others do does not wait for them', { timeout: TIMEOUT_MS }, async () => {
  await using cluster = await TestCluster.start('abc', '--rf=2', '--workers=1');
  const nodes = [...'abc'].map((name) => cluster.node(name));
  for (const node of nodes) node.signal('SIGTERM');
  expect(await Promise.all(nodes.map(({ ended }) => ended))).toEqual([0, 0, 0]);
});

test('a node that is told twice to stop does not wait for others to lead', { timeout: TIMEOUT_MS }, async () => {
  await using cluster = await TestCluster.start('ab', '--rf=2', '--workers=1');
  const node = cluster.node('b');
  await knowsAll(node);
  node.signal('SIGTERM');
  await node.event('resting');
  node.signal('SIGTERM');
  expect(await node.ended).toBe(0);
});
