/** Each read of an app counts once on a real node, as a hit or a miss, however many requests it takes or shares. */
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { CORRECTIONS } from '../../src/client/connection/read-reports.js';
import { findItem } from '../../src/daemon/http/cache/item.js';
import { type ConnectOptions, Henge } from '../../src/index.js';
import { TestDaemon } from '../support/daemon.js';
import { countsOf } from '../support/read-counts.js';

const folder = scratch();
const LONG_TIMEOUT = { timeout: 10_000, interval: 10 };
const tags = ['a', 'b'];
let daemon: TestDaemon;
let cache: Henge;

const connect = (options?: ConnectOptions) =>
  Henge.connect({ seeds: daemon.address, connectDeadlineMs: 30_000, deadlineMs: 30_000, ...options });
const times = (length: number, call: () => Promise<unknown>) => Promise.all(Array.from({ length }, call));

beforeAll(async () => {
  daemon = await TestDaemon.startBehind([], folder.path, '--rf=1', '--workers=2');
  cache = await connect({ largeValues: true });
});

afterAll(async () => {
  await cache?.close();
  await daemon?.[Symbol.asyncDispose]();
  folder[Symbol.dispose]();
});

/** The hits and the misses that the work adds. STATS follows the client's reports on its connection. */
async function counted(work: () => Promise<unknown>, client = cache): Promise<number[]> {
  const name = (await client.topology()).members[0]?.name ?? '';
  const before = await client.stats(name);
  await work();
  const after = await client.stats(name);
  return ['hits', 'misses'].map((field) => Number(after[field]) - Number(before[field]));
}

it.for([1, 32, 33, 303, 9_000])('%i callers of one request count each', async (callers) => {
  const key = `shared:${callers}`;
  expect(await counted(() => times(callers, () => cache.get(key)))).toEqual([0, callers]);
  expect(await counted(() => times(callers, () => cache.getOrSet(key, () => 1)))).toEqual([0, callers]);
  expect(await counted(() => times(callers, () => cache.getOrSet(key, () => 1)))).toEqual([callers, 0]);
  expect(await counted(() => times(callers, () => cache.get(key)))).toEqual([callers, 0]);
  expect(await counted(() => times(callers, () => findItem(cache, Buffer.from(key), true)))).toEqual([callers, 0]);
});

it.for(['primary', 'nearest', 'quorum'] as const)('an invalidated value is a miss at %s', async (read) => {
  const load = () => cache.getOrSet(read, () => 'v', { tags, read });
  const reads = () => Promise.all([cache.get(read, { read }), cache.getEntry(read, { tags }), cache.getStream(read)]);
  expect(await counted(load)).toEqual([0, 1]);
  expect(await counted(reads)).toEqual([3, 0]);
  await cache.invalidateTags('a');
  expect(await counted(() => times(50, reads))).toEqual([0, 150]);
  expect(await counted(() => times(50, load))).toEqual([0, 50]);
});

it('an unusable value is a miss with a cause of its own', async () => {
  const key = 'refused:1';
  await cache.get(key);
  await cache.set(key, 1);
  const refuseMost = async () => {
    await times(50, () => cache.get(key));
    Henge.partsOf(cache).router.report(key, CORRECTIONS.unusable, { reads: 40 });
    Henge.partsOf(cache).router.report(key, CORRECTIONS.absent, { reads: 2 });
  };
  expect(await counted(refuseMost)).toEqual([8, 42]);
  expect(await countsOf(cache, 'refused:')).toEqual({ hits: 8, absent: 3, unusable: 40 });
});

it('a stale value is a hit only for callers that take it', async () => {
  const options = { ttl: 1, staleIfError: '1h', tags } as const;
  const failing = () => Promise.reject(new Error('down'));
  await cache.getOrSet('stale', () => 1, options);
  await expect.poll(() => cache.get('stale'), LONG_TIMEOUT).toBeUndefined();
  expect(await counted(() => times(40, () => cache.get('stale')))).toEqual([0, 40]);
  expect(await counted(() => times(40, () => cache.getEntry('stale', { stale: true })))).toEqual([40, 0]);
  expect(await counted(() => cache.getOrSet('stale', failing, options))).toEqual([0, 1]);
  expect(await counted(() => cache.getOrSet('stale', failing, { ttl: 1, staleWhileRevalidate: '1h' }))).toEqual([1, 0]);
  await cache.invalidateTags('a');
  expect(await counted(() => cache.get('stale'))).toEqual([0, 1]);
});

it('a large value is one hit, and one miss without its chunks', async () => {
  const { chunks } = Henge.partsOf(cache).large;
  const job = { key: 'large', deadlineMs: 30_000, level: 0 };
  const reads = [() => cache.get('large'), () => cache.getStream('large'), () => cache.getOrSet('large', () => 1)];
  for (const read of reads) {
    expect(await counted(() => cache.set('large', Buffer.alloc(9_000_000)))).toEqual([0, 0]);
    expect(await counted(read)).toEqual([1, 0]);
    await chunks.deleteAll(job, (await chunks.present(job))?.head ?? expect.unreachable());
    expect(await counted(read)).toEqual([0, 1]);
  }
});

it('locks, scans and reads without a value count as neither', async () => {
  const work = async () => {
    await cache.set('own', 1, { tags });
    await cache.set('own', 2, { tags, ifAbsent: true });
    await cache.withLock('lock', () => cache.lockHolder('lock'));
    await Promise.all([cache.has('own'), cache.ttl('own'), cache.get('own', { uncounted: true })]);
    for await (const pair of cache.scan({ prefix: 'own', values: true })) expect(pair).toEqual(['own', 1]);
  };
  expect(await counted(work)).toEqual([0, 0]);
});

it('an invalidated value of the near cache is a miss', async () => {
  await cache.set('near', 1, { tags });
  await using near = await connect({ near: true });
  await vi.waitFor(async () => expect(await counted(() => near.get('near'), near)).toEqual([0, 0]), LONG_TIMEOUT);
  await near.invalidateTags('a');
  expect(await counted(() => near.get('near'), near)).toEqual([0, 1]);
  expect(await counted(() => near.getOrSet('near', () => 2), near)).toEqual([0, 1]);
});
