/** The figures of `henge usage` agree with the exact books of a workload. Every node has two workers. */
// @module-tag slow
import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { Henge } from '../../src/index.js';
import { readUsage } from '../../src/usage/gather.js';
import { TestCluster } from '../support/cluster.js';
import { UsageBooks } from '../support/usage-books.js';

const LONG_TIMEOUT = { timeout: 300_000 };

async function start(names: string, memory: string, size: { items: number; scale?: number }) {
  const words = [`--rf=${Math.min(2, names.length)}`, `--memory=${memory}`, '--redis=127.0.0.1:0'];
  const cluster = await TestCluster.start(names, '--workers=2', ...words, '--lease-ttl=10s');
  onTestFinished(() => cluster[Symbol.asyncDispose]());
  await cluster.isInSync();
  const cache = await Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 30_000 });
  const redis = new Redis(cluster.node('a').redisUrl, { enableAutoPipelining: true });
  onTestFinished(() => {
    redis.disconnect();
    return cache.close();
  });
  const books = new UsageBooks({ cache, redis }, size);
  await books.fill();
  await books.change();
  return { cluster, cache, books };
}

test('a full node with 10,000 items', { tags: ['smoke'] }, async () => {
  const { cache, books } = await start('a', '32mb', { items: 10_000, scale: 50 });
  await books.read(4_000);
  const report = await readUsage(cache);
  expect(await books.errorsOf(report)).toEqual([]);
  expect(books.evictedReads).toBeGreaterThan(1_000);
  expect(report).toMatchObject({ isComplete: true, total: { reads: 20_000 }, estimated: { items: false } });
});

test('a full node with a million items', LONG_TIMEOUT, async () => {
  const { cache, books } = await start('a', '112mb', { items: 1_000_000 });
  await books.read(100_000);
  // Each worker counts its first reads of every ten minutes exactly.
  while (!(await readUsage(cache)).estimated.reads) await books.read(50_000);
  const report = await readUsage(cache);
  expect(await books.errorsOf(report)).toEqual([]);
  expect(books.evictedReads).toBeGreaterThan(10_000);
  expect(report.estimated).toEqual({ items: true, reads: true });
});

test.for([
  { items: 10_000, memory: '32mb' },
  { items: 1_000_000, memory: '96mb' },
])('$items items over a join and a failover', LONG_TIMEOUT, async ({ items, memory }) => {
  const { cluster, cache, books } = await start('abc', memory, { items });
  await books.read(10_000);
  await cluster.startNode('d');
  const isJoined = async () => (await cache.topology()).next === undefined && (await cache.stats('d')).slots !== 0;
  await expect.poll(isJoined, LONG_TIMEOUT).toBe(true);
  await cluster.isInSync();
  await books.read(20_000);
  expect(await books.errorsOf(await readUsage(cache))).toEqual([]);

  await cluster.node('b')[Symbol.asyncDispose]();
  await cluster.topology('a', ({ away }) => String(away) === 'b');
  await books.read(40_000);
  const report = await readUsage(cache);
  expect(await books.errorsOf(report)).toEqual([]);
  expect(report.incomplete.map(({ code }) => code)).toContain('away');
});
