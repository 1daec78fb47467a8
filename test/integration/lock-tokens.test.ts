/** Fencing tokens when a cluster is bootstrapped again, and what its higher epochs mean to a running cluster. */
// @module-tag slow
import { expect, test, vi } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { firstEpochOf } from '../../src/daemon/membership/first-epoch.js';
import { Henge } from '../../src/index.js';
import { TestCluster } from '../support/cluster.js';
import { TestDaemon } from '../support/daemon.js';

const LONG_TIMEOUT = { timeout: 30_000, interval: 100 };

test('tokens grow when a node is replaced without its registry, and the app is warned if they fall', {
  timeout: 90_000,
}, async () => {
  using warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  using first = scratch();
  using second = scratch();
  using third = scratch();
  let node = await TestDaemon.startBehind([], first.path);
  await using _ = { [Symbol.asyncDispose]: () => node[Symbol.asyncDispose]() };
  await using client = await Henge.connect({ seeds: node.address });
  const words = ['--workers=1', `--listen=${node.address}`];
  const tokenAfter = async (start: () => Promise<TestDaemon>): Promise<string> => {
    await node[Symbol.asyncDispose]();
    node = await start();
    return vi.waitFor(() => client.withLock('job', ({ token }) => token), LONG_TIMEOUT);
  };

  // A restart raises the epoch.
  const restarted = await tokenAfter(() => TestDaemon.startBehind([], first.path, ...words));
  // A new cluster's first epoch counts seconds, and this one may have had more epochs than seconds so far.
  const epoch = Number.parseInt(restarted.slice(0, 8), 16);
  await expect.poll(() => firstEpochOf(new Date().toISOString()), LONG_TIMEOUT).toBeGreaterThan(epoch);
  const replaced = await tokenAfter(() => TestDaemon.startBehind([], second.path, ...words));
  expect(replaced.slice(0, 8) > restarted.slice(0, 8)).toBe(true);
  expect(warn).not.toHaveBeenCalled();

  // This registry begins at epoch 1, like that of an older release.
  await tokenAfter(() => TestDaemon.start(third.path, ...words));
  expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining(replaced), { code: 'HENGE_LOCK_TOKEN_FELL' });
});

test('a cluster ignores a member that comes back with a registry of its own', { timeout: 90_000 }, async () => {
  using other = scratch();
  const words: string[] = [];
  await using cluster = await TestCluster.startIn({ a: { words } }, 'abc');
  await cluster.isInSync();
  await using client = await Henge.connect({ seeds: cluster.node('b').address, deadlineMs: 20_000 });
  const keys = Array.from({ length: 50 }, (_, at) => `key${at}`);
  await Promise.all(keys.map((key) => client.set(key, key, { ack: 'all' })));
  words.push(`--registry=dir:${other.path}`, `--listen=${cluster.node('a').address}`);
  // The others stand still meanwhile, so they still count the node as present when they meet its successor.
  for (const name of 'bc') await cluster.node(name).freeze();
  await cluster.node('a')[Symbol.asyncDispose]();
  await cluster.startNode('a');
  for (const name of 'bc') cluster.node(name).signalAll('SIGCONT');

  const states = async () => (await client.topology()).members.map(({ state }) => state);
  await expect.poll(states, LONG_TIMEOUT).toEqual(['away', 'in', 'in']);
  expect((await client.topology()).epoch).toBeLessThan(100);
  expect(await Promise.all(keys.map((key) => client.get(key)))).toEqual(keys);
});
