/** A node that was given up starts empty however it comes back, so it undoes no delete. */
// @module-tag slow
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { henge } from '../../rig/command.js';
import { Henge } from '../../src/client/index.js';
import { TestCluster } from '../support/cluster.js';

const TIMEOUT_MS = 120_000;
const keys = (prefix: string): string[] => Array.from({ length: 100 }, (_, index) => `${prefix}:${index}`);
const [DELETED, UNTOUCHED] = [keys('deleted'), keys('untouched')];

const connect = (cluster: TestCluster, name: string): Promise<Henge> =>
  Henge.connect({ seeds: cluster.node(name).address, deadlineMs: 10_000, ack: 'all' });

/** Resolves when the node `seed` shows these members, as in `a:in,b:away`, and no change is under way. */
async function becomes(cluster: TestCluster, seed: string, wanted: string): Promise<void> {
  for (;;) {
    const reply = await fetch(`${cluster.node(seed).http}/v1/topology`);
    const view = (await reply.json()) as { members?: { name: string; state: string }[]; next?: object; gone?: object };
    const members = view.members?.map(({ name, state }) => `${name}:${state}`).join();
    if (members === wanted && !view.next && !view.gone) return;
    await sleep(50);
  }
}

async function remove(cluster: TestCluster, name: string, seed: string): Promise<void> {
  while ((await henge(['remove', name, '--seeds', cluster.node(seed).address])).status !== 0) await sleep(200);
}

/** Only b has an arena. It is paused or killed, and given up; then a deletes keys. */
async function giveUp(cluster: TestCluster, how: 'paused' | 'killed'): Promise<void> {
  {
    await using client = await connect(cluster, 'a');
    await client.setMany([...DELETED, ...UNTOUCHED].map((key) => [key, 'old']));
  }
  if (how === 'paused') cluster.node('b').signalAll('SIGSTOP');
  else await cluster.node('b').kill();
  await becomes(cluster, 'a', 'a:in,b:away');
  await remove(cluster, 'b', 'a');
  await becomes(cluster, 'a', 'a:in');
  await using client = await Henge.connect({ seeds: cluster.node('a').address, deadlineMs: 10_000 });
  await client.deleteMany(DELETED);
}

async function start(rf: number): Promise<TestCluster> {
  const cluster = new TestCluster({ words: [`--rf=${rf}`, '--workers=1', '--lease-ttl=1s', '--grace=10m'] });
  await cluster.startNode('a');
  await cluster.startNode('b', { words: [`--arena=${cluster.arenaOf('b')}`] });
  await becomes(cluster, 'a', 'a:in,b:in');
  await cluster.isInSync();
  return cluster;
}

async function comeBack(cluster: TestCluster, how: 'paused' | 'killed'): Promise<void> {
  if (how === 'paused') cluster.node('b').signalAll('SIGCONT');
  else await cluster.node('b').start();
}

async function found(cluster: TestCluster, names: readonly string[]): Promise<number> {
  await using client = await connect(cluster, 'b');
  return (await client.getMany([...names])).filter((value) => value !== undefined).length;
}

const warnings = (cluster: TestCluster, name = 'given-up') => cluster.log.filter(({ event }) => event === name);

describe.each(['paused', 'killed'] as const)('a node that was %s and given up', { timeout: TIMEOUT_MS }, (how) => {
  test('undoes no delete when it joins a member that has restarted empty, and says what it dropped', async () => {
    await using cluster = await start(2);
    await giveUp(cluster, how);
    await cluster.node('a').kill();
    await cluster.node('a').start();
    await comeBack(cluster, how);
    await becomes(cluster, 'a', 'a:in,b:in');
    expect(await found(cluster, [...DELETED, ...UNTOUCHED])).toBe(0);
    expect(warnings(cluster)).toMatchObject([{ items: 200, keptItems: 0 }]);
    expect(await cluster.node('b').metric('henge_stale_items_dropped_total')).toBe(200);
  });

  test.each([1, 2])('undoes no delete when it is the last node alive, with --rf %i', async (rf) => {
    await using cluster = await start(rf);
    await giveUp(cluster, how);
    await cluster.node('a').kill();
    await comeBack(cluster, how);
    await remove(cluster, 'a', 'b');
    await becomes(cluster, 'b', 'b:in');
    expect(await found(cluster, [...DELETED, ...UNTOUCHED])).toBe(0);
  });
});

describe('with --rf 1, a node that was given up', { timeout: TIMEOUT_MS }, () => {
  test('merges its items, and later deletes win', async () => {
    await using cluster = await start(1);
    await giveUp(cluster, 'killed');
    await comeBack(cluster, 'killed');
    await becomes(cluster, 'a', 'a:in,b:in');
    expect([await found(cluster, DELETED), await found(cluster, UNTOUCHED)]).toEqual([0, UNTOUCHED.length]);
    expect(warnings(cluster)).toMatchObject([{ items: 0, keptItems: expect.toSatisfy((items) => items > 0) }]);
  });

  test('undoes no delete that the next leader has lost in a restart, and says what it drops for that', async () => {
    await using cluster = await start(1);
    await giveUp(cluster, 'killed');
    await cluster.node('a').kill();
    await cluster.node('a').start();
    await comeBack(cluster, 'killed');
    await becomes(cluster, 'a', 'a:in,b:in');
    expect(await found(cluster, DELETED)).toBe(0);
    const keptItems = warnings(cluster)[0]?.keptItems;
    await expect.poll(() => warnings(cluster, 'stale-dropped')).toMatchObject([{ items: keptItems }]);
  });
});
