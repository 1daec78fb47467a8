/**
 * Machines that never return. The cluster goes on without them, whatever it was doing: by itself after the grace, or at
 * once when an operator removes them. Nodes that wait to join do not stop existing members from returning.
 */
// @module-tag slow
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { henge } from '../../rig/command.js';
import { scratch } from '../../rig/folders.js';
import { Henge } from '../../src/client/index.js';
import { TestCluster } from '../support/cluster.js';
import { TestDaemon } from '../support/daemon.js';
import { SteadyLoad } from '../support/steady-load.js';

const TIMEOUT_MS = 120_000;
const KEYS = Array.from({ length: 400 }, (_, index) => `key-${index}`);
const OLD = Array.from({ length: 20_000 }, (_, index) => [`old-${index}`, index] as const);
const QUICK = ['--rf=2', '--workers=1', '--lease-ttl=1s'] as const;

/** Resolves when exactly these members are `in` and no change is under way. The test's timeout limits the wait. */
async function becomes(client: Henge, names: string): Promise<void> {
  for (;;) {
    const { members, next, gone } = await client.topology();
    const isWhole = members.every(({ state, isJoining }) => state === 'in' && isJoining !== true);
    if (isWhole && !next && !gone && members.map(({ name }) => name).join('') === names) return;
    await sleep(50);
  }
}

async function changing(client: Henge): Promise<void> {
  while ((await client.topology()).next === undefined) await sleep(5);
}

async function missing(client: Henge): Promise<number> {
  const values = await client.getMany<number>(OLD.map(([key]) => key));
  return OLD.filter(([, value], at) => values[at] !== value).length;
}

async function filled(cluster: TestCluster): Promise<Henge> {
  const client = await Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 5_000, ack: 'quorum' });
  await client.setMany(OLD);
  await cluster.isInSync();
  return client;
}

/** Checks that quorum writes succeed again and no acknowledged one is lost. */
async function writesWork(client: Henge): Promise<void> {
  const load = new SteadyLoad(client, KEYS, 'quorum');
  await load.goesOn(2 * KEYS.length);
  await load.stop();
  expect([load.failures, load.lastFailure]).toEqual([0, undefined]);
  expect(await load.lost()).toEqual([]);
}

describe('a member that dies for good', () => {
  test('while another node joins is replaced by it, and quorum writes work again', {
    timeout: TIMEOUT_MS,
  }, async () => {
    await using cluster = await TestCluster.start('ab', ...QUICK, '--grace=3s');
    await using client = await filled(cluster);
    await cluster.startNode('c');
    await changing(client);
    cluster.node('b').killAll();
    await becomes(client, 'ac');
    await writesWork(client);
    expect(await missing(client)).toBe(0);
  });

  test('while it is drained leaves when the others have its copies', { timeout: TIMEOUT_MS }, async () => {
    await using cluster = await TestCluster.start('abc', ...QUICK, '--grace=3s');
    await using client = await filled(cluster);
    const drained = henge(['drain', 'c', '--seeds', cluster.node('a').address]);
    await changing(client);
    cluster.node('c').killAll();
    await becomes(client, 'ab');
    expect((await drained).status).toBe(0);
    await writesWork(client);
    expect(await missing(client)).toBe(0);
  });

  test('can be replaced by a node with another name', { timeout: TIMEOUT_MS }, async () => {
    await using cluster = await TestCluster.start('abc', ...QUICK, '--grace=3s');
    await using client = await filled(cluster);
    cluster.node('b').killAll();
    await cluster.startNode('d');
    await becomes(client, 'acd');
    await writesWork(client);
    expect(await missing(client)).toBe(0);
  });

  test('is removed by the step that henge init prints, also if the cluster has given it up', {
    timeout: TIMEOUT_MS,
  }, async () => {
    using folder = scratch();
    const init = (...words: string[]) => henge(['init', ...words, '--dir', `${folder.path}/cluster`, '--json']);
    await init(...[...'abcde'].map((name, at) => `${name}=192.0.2.${at + 1}`));
    const { steps } = JSON.parse((await init('--forget', 'c,d')).stdout) as { steps: string[] };
    const [, ...step] = steps.find((line) => line.startsWith('henge remove'))?.split(' ') ?? [];
    // Only c is still a member.
    await using cluster = await TestCluster.start('abc', ...QUICK, '--grace=10m');
    await using client = await Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 5_000 });
    const run = (words: string[]) => henge([...words, '--seeds', cluster.node('a').address]);
    expect(await run(step)).toMatchObject({ status: 1, stderr: expect.stringContaining('henge drain c') });

    cluster.node('c').killAll();
    expect(await run(['remove', 'cc'])).toMatchObject({ status: 1, stderr: expect.stringContaining('no node cc') });
    expect(await run(step)).toMatchObject({ status: 0 });
    await becomes(client, 'ab');
    expect(await run(step)).toMatchObject({ status: 0, stdout: expect.stringMatching(/are out of .* already/) });
  });

  test('can be removed by an operator, and joins like a new node when it is back', {
    tags: ['smoke'],
    timeout: TIMEOUT_MS,
  }, async () => {
    // The node kept its memory, but items that were deleted meanwhile must not come back with it.
    using folder = scratch();
    const places = { b: { words: [`--arena=${folder.path}/b`] } };
    await using cluster = await TestCluster.startIn(places, 'abc', ...QUICK, '--grace=10m');
    await using client = await filled(cluster);
    const seeds = ['--seeds', cluster.node('a').address];
    const living = await henge(['remove', 'b', ...seeds]);
    expect([living.status, living.stderr]).toEqual([1, expect.stringContaining('henge drain b')]);

    cluster.node('b').killAll();
    while ((await client.topology()).members.every(({ state }) => state !== 'away')) await sleep(50);
    const drained = await henge(['drain', 'b', ...seeds]);
    expect([drained.status, drained.stderr]).toEqual([1, expect.stringContaining('henge remove b')]);
    expect(await henge(['remove', 'b', ...seeds])).toMatchObject({
      status: 0,
      stdout: expect.stringContaining('b is out'),
    });
    await becomes(client, 'ac');
    await client.deleteMany(OLD.map(([key]) => key));

    await cluster.startNode('b');
    await becomes(client, 'abc');
    await writesWork(client);
    expect((await client.getMany(OLD.map(([key]) => key))).filter((value) => value !== undefined)).toEqual([]);
  });
});

test('the only member serves again after its return, even if another node waits to join', {
  timeout: TIMEOUT_MS,
}, async () => {
  using folder = scratch();
  const start = (name: string): Promise<TestDaemon> =>
    TestDaemon.start(folder.path, ...QUICK, `--name=${name}`, `--arena=${folder.path}/${name}`);
  {
    await using first = await start('a');
    await using client = await Henge.connect({ seeds: first.address });
    await client.setMany(OLD);
  }
  await using stranger = await start('b');
  const readiness = await fetch(`${stranger.http}/readyz`);
  expect([readiness.status, await readiness.text()]).toEqual([
    503,
    expect.stringContaining('no member of the cluster lives'),
  ]);

  await using second = await start('a');
  await using client = await Henge.connect({ seeds: second.address, deadlineMs: 5_000 });
  expect(await missing(client)).toBe(0);
  await becomes(client, 'ab');
  expect(await missing(client)).toBe(0);
});

describe('nodes with new names', { timeout: TIMEOUT_MS }, () => {
  async function serves({ address }: TestDaemon, names: string): Promise<void> {
    await using client = await Henge.connect({ seeds: address, deadlineMs: 5_000 });
    await becomes(client, names);
    await client.setMany(
      KEYS.map((key) => [key, 1]),
      { ack: 'quorum' },
    );
  }

  test('take over by themselves from members that are certainly dead', async () => {
    await using cluster = await TestCluster.start('ab', ...QUICK, '--dead-timeout=1s');
    for (const name of 'ab') cluster.node(name).killAll();
    await Promise.all([...'xy'].map((name) => cluster.startNode(name)));
    await serves(cluster.node('y'), 'xy');
  });

  test('name the command that gives up a member with an arena', async () => {
    using folder = scratch();
    const words = [...QUICK, '--dead-timeout=1s'];
    await (await TestDaemon.start(folder.path, ...words, `--arena=${folder.path}/a`))[Symbol.asyncDispose]();
    await using x = await TestDaemon.start(folder.path, ...words, '--name=x');
    await using y = await TestDaemon.start(folder.path, ...words, '--name=y');
    await sleep(2_000);
    expect(await (await fetch(`${y.http}/readyz`)).text()).toContain('henge remove a;');
    expect(await henge(['remove', 'a', `--seeds=${y.address}`])).toMatchObject({ status: 0 });
    await serves(x, 'xy');
  });
});
