/** A call of getOrSet gets no value from before a change: with today's nodes, those of the releases, and the fake. */
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeAll, expect, test, vi } from 'vitest';
import { fakeHenge } from '../../src/client/testing/index.js';
import type { Henge } from '../../src/index.js';
import { describeBuilds, RELEASES, TODAY } from '../support/releases/builds.js';
import { MixedCluster } from '../support/releases/mixed-cluster.js';
import { until } from '../support/steady-time.js';

const CALLERS = 20;

const CHANGES: Record<string, (cache: Henge, key: string) => Promise<unknown>> = {
  delete: (cache, key) => cache.delete(key),
  set: (cache, key) => cache.set(key, 'new'),
  clear: (cache) => cache.clear(),
};
const CASES = Object.entries(CHANGES).flatMap(([name, change]) =>
  ['missing', 'stale'].map((state) => ({ name, change, state })),
);

async function changeDuringLoad(cache: Henge, other: Henge, { name, change, state }: (typeof CASES)[number]) {
  const key = `${name}:${state}`;
  // The clear of an earlier case must be over: a node voids the tokens of its millisecond.
  await sleep(5);
  if (state === 'stale') await cache.getOrSet(key, () => 'stale', { ttl: 1, staleIfError: '1m' });
  await until(async () => (await cache.get(key)) === undefined);
  const finishes: ((value: string) => void)[] = [];
  const load = vi.fn(() => new Promise<string>((resolve) => finishes.push(resolve)));
  const callOneByOne = async (): Promise<Promise<string>[]> => {
    const calls: Promise<string>[] = [];
    for (let i = 0; i < CALLERS; i++) {
      calls.push(cache.getOrSet(key, load));
      // The second request follows the call's own, of which there are at most two.
      await cache.has(key).then(() => cache.has(key));
    }
    return calls;
  };

  const before = await callOneByOne();
  await until(() => finishes.length > 0);
  await change(other, key);
  const after = await callOneByOne();
  const loads = name === 'set' ? 1 : 2;
  await until(() => finishes.length >= loads);
  finishes[0]?.('old');
  finishes[1]?.('new');

  expect(load).toHaveBeenCalledTimes(loads);
  expect(new Set(await Promise.all(before))).toEqual(new Set(['old']));
  expect(new Set(await Promise.all(after))).toEqual(new Set(['new']));
  expect(await other.get(key)).toBe('new');
}

describeBuilds([TODAY, ...RELEASES], 'nodes of', (nodes) => {
  let cluster: MixedCluster;
  beforeAll(async () => {
    cluster = await MixedCluster.start(nodes, 'ab');
    return () => cluster[Symbol.asyncDispose]();
  });

  test.for(CASES)("another client's $name outdates the load of a $state key", async (each) => {
    await using cache = await cluster.connect(TODAY);
    await using other = await cluster.connect(TODAY);
    await changeDuringLoad(cache, other, each);
  });
});

test.for(CASES)("the fake's $name outdates the load of a $state key", async (each) => {
  await using cache = fakeHenge();
  await changeDuringLoad(cache, cache, each);
});
