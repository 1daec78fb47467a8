/** The cluster changes while its data is uneven: keys crowd into few slots, and values have very different sizes. */
// @module-tag slow
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { Henge } from '../../src/client/index.js';
import { SLOTS } from '../../src/ring/index.js';
import { TestCluster } from '../support/cluster.js';
import { unevenBytes, unevenKey } from '../support/uneven.js';

const TIMEOUT_MS = 180_000;
/** Number of hash tags, 0 for plain keys, and number of keys. One slot gets far more than a whole segment should. */
const SHAPES = [
  [0, 20_000],
  [1, 60_000],
  [20, 100_000],
  [1_000, 20_000],
] as const;
const ITEMS = SHAPES.reduce((sum, [, keys]) => sum + keys, 0);
/** More than one record and one batch of a stream hold. */
const BYTES_MAX = 70_000;
const BATCH = 2_000;
const RF = 2;

const valueAt = (at: number): string => String(at).padEnd(unevenBytes(at, BYTES_MAX), '.');

function* batches(): Generator<{ readonly tags: number; readonly entries: (readonly [string, string])[] }> {
  for (const [tags, keys] of SHAPES) {
    const entryOf = (at: number) => [unevenKey(`of${tags}`, at, tags), valueAt(at)] as const;
    for (let from = 0; from < keys; from += BATCH)
      yield { tags, entries: Array.from({ length: BATCH }, (_, at) => entryOf(from + at)) };
  }
}

/** The number of missing or wrong values, by number of tags. */
async function lost(client: Henge): Promise<Record<number, number>> {
  const counts: Record<number, number> = {};
  for (const { tags, entries } of batches()) {
    const values = await client.getMany<string>(entries.map(([key]) => key));
    const wrong = entries.filter(([, value], at) => values[at] !== value).length;
    if (wrong > 0) counts[tags] = (counts[tags] ?? 0) + wrong;
  }
  return counts;
}

/** Waits until exactly these nodes are members, and every slot has its copies in sync. */
async function settled(client: Henge, names: string): Promise<void> {
  const isSettled = async (): Promise<boolean> => {
    const { members, next } = await client.topology();
    const present = members.filter(({ state }) => state === 'in').map(({ name }) => name);
    if (next !== undefined || members.length !== names.length || present.sort().join('') !== names) return false;
    const all = await Promise.all(present.map((name) => client.stats(name)));
    return all.reduce((sum, { slots, copySlots }) => sum + Number(slots) + Number(copySlots), 0) === RF * SLOTS;
  };
  // A node that has just started may not respond yet.
  while (!(await isSettled().catch(() => false))) await sleep(50);
}

test('nodes join, leave, restart and die: every key is read back, and no node evicts', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await TestCluster.start('ab', `--rf=${RF}`, '--workers=2', '--memory=256mb');
  await using client = await Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 20_000 });
  const expectAll = async (after: string, names: string): Promise<void> => {
    await settled(client, names);
    const evicted = await Promise.all([...names].map((name) => cluster.node(name).metric('henge_evictions_total')));
    expect({ after, lost: await lost(client), evicted }).toEqual({ after, lost: {}, evicted: evicted.map(() => 0) });
  };
  await settled(client, 'ab');
  for (const { entries } of batches()) await client.setMany(entries, { ack: 'all' });

  await cluster.startNode('c');
  await expectAll('a join', 'abc');

  const headers = { 'x-henge-operator': 'test' };
  await fetch(`${cluster.node('b').http}/v1/members/a/drain`, { method: 'POST', headers });
  expect(await cluster.node('a').ended).toBe(0);
  await expectAll('a drain', 'bc');

  cluster.node('b').signal('SIGTERM');
  expect(await cluster.node('b').ended).toBe(0);
  await cluster.startNode('b');
  await expectAll('a restart', 'bc');

  // Only b is left, which got all its items by catch-up.
  cluster.node('c').killAll();
  await cluster.node('c').ended;
  await cluster.startNode('c');
  await expectAll('a kill', 'bc');
  expect(await Promise.all([...'bc'].map(async (name) => (await client.stats(name)).items))).toEqual([ITEMS, ITEMS]);
});
