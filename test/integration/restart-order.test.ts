/** Nodes with arenas stop one after another while writes go on, and start again. The simulator tries all orders. */
// @module-tag slow
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { commandFor } from '../../rig/command.js';
import { scratch } from '../../rig/folders.js';
import { Henge } from '../../src/client/index.js';
import { TestCluster } from '../support/cluster.js';

const POLL_TIMEOUT = { timeout: 40_000, interval: 300 };
const LONG = { timeout: 150_000 };
const COUNT = 1_000;
const keysOf = (kind: string): string[] => Array.from({ length: COUNT }, (_, at) => `${kind}:${at}`);
const [changed, deleted, untouched] = [keysOf('changed'), keysOf('deleted'), keysOf('untouched')];
const NOTHING = { changed: {}, deleted: {}, untouched: {} };
const EVERYTHING = { changed: { new: COUNT }, deleted: {}, untouched: { old: COUNT } };

/** Stops all nodes in turn. Node `a` misses the writes. */
async function stoppedCluster(names: string, ack: 'one' | 'quorum') {
  const folder = scratch();
  const arenaOf = (name: string): string => join(folder.path, name);
  const places = Object.fromEntries([...names].map((name) => [name, { words: [`--arena=${arenaOf(name)}`] }]));
  const cluster = await TestCluster.startIn(places, names, '--rf=2');
  const stop = (name: string) => {
    cluster.node(name).signal('SIGTERM');
    return cluster.node(name).ended;
  };
  await cluster.isInSync();
  const cache = await Henge.connect({ seeds: cluster.seeds.join(), deadlineMs: 20_000, ack });
  await cache.setMany(
    [...changed, ...deleted, ...untouched].map((key) => [key, 'old']),
    { ack: 'all' },
  );
  await stop('a');
  await cache.setMany(changed.map((key) => [key, 'new']));
  await cache.deleteMany(deleted);
  await cache.close();
  for (const name of names.slice(1)) await stop(name);
  return {
    cluster,
    loseArena: (name: string) => rmSync(arenaOf(name)),
    start: (some: string) => Promise.all([...some].map((name) => cluster.startNode(name))),
    status: () => commandFor(cluster.node('a').address)('status'),
    /** Counts the values of each kind of key. */
    async read() {
      await using reader = await Henge.connect({ seeds: cluster.node('a').address, deadlineMs: 20_000 });
      const count = async (keys: string[]) => {
        const counts: Record<string, number> = {};
        for (const value of await reader.getMany<string>(keys)) if (value) counts[value] = (counts[value] ?? 0) + 1;
        return counts;
      };
      return { changed: await count(changed), deleted: await count(deleted), untouched: await count(untouched) };
    },
    async [Symbol.asyncDispose]() {
      await cluster[Symbol.asyncDispose]();
      folder[Symbol.dispose]();
    },
  };
}

test(
  'a node that missed writes gives misses until the former stand-in is back, and then loses nothing',
  LONG,
  async () => {
    await using nodes = await stoppedCluster('abc', 'quorum');
    nodes.loseArena('c');
    await nodes.start('ac');
    await nodes.cluster.topology('a', ({ away, returning }) => `${away}` === 'b' && `${returning}` === '');
    expect(await nodes.read()).toEqual(NOTHING);
    const { status, stderr } = await nodes.status();
    expect(status).toBe(1);
    expect(stderr).toContain('hides older items');
    await expect.poll(() => nodes.cluster.node('a').metric('henge_hidden_slots'), POLL_TIMEOUT).toBeGreaterThan(0);
    expect(await nodes.cluster.node('a').metric('henge_in_sync')).toBe(0);

    await nodes.start('b');
    await expect.poll(nodes.status, POLL_TIMEOUT).toMatchObject({ status: 0 });
    await expect.poll(() => nodes.cluster.node('a').metric('henge_in_sync'), POLL_TIMEOUT).toBe(1);
    await expect.poll(nodes.read, POLL_TIMEOUT).toEqual(EVERYTHING);
  },
);

test.each([
  ['quorum', 'abc'],
  ['one', 'ab'],
] as const)('a node drops its items if the writes at %s that it missed are gone', LONG, async (ack, names) => {
  await using nodes = await stoppedCluster(names, ack);
  for (const name of names.slice(1)) nodes.loseArena(name);
  await nodes.start(names);
  expect(await nodes.read()).toEqual(NOTHING);
  await expect.poll(nodes.status, POLL_TIMEOUT).toMatchObject({ status: 0 });
  expect(await nodes.read()).toEqual(NOTHING);
  await expect.poll(() => nodes.cluster.node('a').metric('henge_items'), POLL_TIMEOUT).toBe(0);
});
