/**
 * The promises of a cluster of real nodes when nodes stall, die together, or lose their registry while clients write.
 */
// @module-tag slow
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { henge } from '../../rig/command.js';
import type { LogLine } from '../../rig/daemon.js';
import { Etcd } from '../../rig/etcd.js';
import { type AckLevel, Henge } from '../../src/client/index.js';
import { buildSlotTable, type RingMember, slotOf } from '../../src/ring/index.js';
import { TestCluster } from '../support/cluster.js';
import { isEtcdInstalled } from '../support/etcd.js';
import { unequalCopies } from '../support/node-door.js';
import { SteadyLoad } from '../support/steady-load.js';

const TIMEOUT_MS = 90_000;
const LEASE_MS = 3_000;
const KEYS = Array.from({ length: 400 }, (_, index) => `key-${index}`);

const isAway = (name: string) => (line: LogLine) => (line.away as readonly string[]).includes(name);
const isWhole = (line: LogLine) => (line.away as unknown[]).length + (line.returning as unknown[]).length === 0;

async function connected(cluster: TestCluster): Promise<Henge> {
  return Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 4_000 });
}

async function loaded(client: Henge, ack: AckLevel): Promise<SteadyLoad> {
  const load = new SteadyLoad(client, KEYS, ack);
  await load.goesOn(KEYS.length);
  return load;
}

/** Resolves when every key has `copies` equal copies on these nodes. The test's timeout limits the wait. */
async function evenCopies(cluster: TestCluster, names: string, copies: number): Promise<void> {
  const addresses = [...names].map((name) => cluster.node(name).address);
  while ((await unequalCopies(addresses, KEYS, copies)).length > 0) await sleep(200);
}

test('bursts of writes at quorum outlast a replica that stands still for a moment', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await TestCluster.start('ab', '--rf=2', '--workers=1', '--memory=32mb', '--lease-ttl=30s');
  await using client = await Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 30_000, ack: 'quorum' });
  await cluster.isInSync();
  const pairs = Array.from({ length: 20_000 }, (_, index) => [`key-${index % 5_000}`, index] as const);
  {
    using _ = cluster.node('b').starve({ pauseMs: 300, runMs: 50 });
    await Promise.all(pairs.slice(0, 3_000).map(([key]) => client.set(key, -1)));
    await client.setMany(pairs);
  }
  const last = new Map(pairs);
  expect(await client.getMany([...last.keys()])).toEqual([...last.values()]);
});

test('a node paused for longer than its lease loses no write of a quorum, and gets its copies back', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await TestCluster.start('abc', '--rf=2');
  await using client = await connected(cluster);
  const load = await loaded(client, 'quorum');

  cluster.node('c').signalAll('SIGSTOP');
  await cluster.topology('a', isAway('c'));
  await load.goesOn(2 * KEYS.length);
  const from = cluster.node('a').log.length;
  cluster.node('c').signalAll('SIGCONT');
  await cluster.topology('a', isWhole, from);
  await load.goesOn(KEYS.length);
  await load.stop();

  expect(cluster.changes('a')).toEqual(['-c ~', '- ~c', '- ~']);
  expect(await load.lost()).toEqual([]);
  await evenCopies(cluster, 'abc', 2);
});

test('two of five nodes that die together are away in one epoch, and items with a third copy survive', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await TestCluster.start('abcde', '--rf=3', '--grace=2s');
  await using client = await connected(cluster);
  const hasOneCopyLeft = slotsOnBoth(await client.topology(), 'b', 'e');
  const load = await loaded(client, 'quorum');

  cluster.node('b').killAll();
  cluster.node('e').killAll();
  await cluster.topology('a', isAway('b'));
  await load.goesOn(KEYS.length);
  await load.stop();

  expect(await load.lost((key) => !hasOneCopyLeft(key))).toEqual([]);
  const told = [...'acd'].flatMap((name) => cluster.node(name).log.filter(({ event }) => event === 'possible-loss'));
  expect(new Set(told.map(({ level }) => level))).toEqual(new Set(['warn']));
  await expect.poll(() => cluster.changes('a')).toEqual(['-b,e ~', '-b,e ~ +']);
  // A slot that waits for its absent copies has no replica in sync.
  expect(await henge(['remove', 'b', 'e', `--seeds=${cluster.node('a').address}`])).toMatchObject({ status: 0 });
  await evenCopies(cluster, 'acd', 3);
});

interface Cluster {
  readonly members: readonly RingMember[];
  readonly rf: number;
}

/** Whether a key's slot has copies on both nodes. */
function slotsOnBoth(topology: Cluster, first: string, second: string): (key: string) => boolean {
  const { members, rows, rf } = buildSlotTable(topology.members, topology.rf);
  return (key) => {
    const slot = slotOf(key);
    const row = [...rows.subarray(slot * rf, (slot + 1) * rf)].map((member) => members[member]);
    return row.includes(first) && row.includes(second);
  };
}

describe.skipIf(!isEtcdInstalled)('when etcd is paused for longer than a lease', () => {
  test('nodes with --on-partition serve go on, and no epoch begins', { timeout: TIMEOUT_MS }, async () => {
    await using etcd = await Etcd.start();
    await using cluster = await TestCluster.start('abc', `--registry=etcd:${etcd.url}`, '--rf=2');
    await using client = await connected(cluster);
    const load = await loaded(client, 'quorum');

    await etcd.pause();
    await sleep(LEASE_MS + 1_500);
    await load.goesOn(KEYS.length);
    etcd.resume();
    await sleep(LEASE_MS);
    await load.goesOn(KEYS.length);
    await load.stop();

    expect(load.failures, String(load.lastFailure)).toBe(0);
    expect(await load.lost()).toEqual([]);
    expect(cluster.changes('a')).toEqual([]);
  });

  test('nodes with --on-partition fence refuse writes but serve reads, and accept writes again by themselves', {
    timeout: TIMEOUT_MS,
  }, async () => {
    await using etcd = await Etcd.start();
    const words = [`--registry=etcd:${etcd.url}`, '--on-partition=fence', '--rf=2', '--workers=1'];
    await using cluster = await TestCluster.start('abc', ...words);
    await using client = await Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 500 });
    const load = await loaded(client, 'one');

    await etcd.pause();
    await sleep(LEASE_MS);
    // Responses from before the fence may only be read now.
    await load.fails(8);
    const before = load.acknowledgements;
    await load.fails(20);
    expect(load.acknowledgements).toBe(before);
    const found = await client.getMany(KEYS);
    // A failed set leaves a late delete in its place.
    const current = (key: string, at: number) =>
      found[at] === undefined && load.failed.has(key) ? undefined : load.acknowledged.get(key);
    expect(found).toEqual(KEYS.map(current));
    expect(found.filter((value) => value !== undefined)).not.toEqual([]);
    etcd.resume();
    do await load.goesOn(KEYS.length);
    while (load.failed.size > 0);
    await load.stop();
    expect(await load.lost()).toEqual([]);
  });
});
