/** The round trips of reads and of getOrSet. Between zones they decide the latency. */
import { randomBytes } from 'node:crypto';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { clockKey, groupKey, tagKey } from '../../src/client/tags/markers.js';
import { Henge, type Keyspace } from '../../src/index.js';
import { TestDaemon } from '../support/daemon.js';
import { type Counted, RoundTrips } from '../support/round-trips.js';

const folder = scratch();
let daemon: TestDaemon;
let counter: RoundTrips;
let client: Henge;
let cache: Keyspace;
let spaces = 0;

beforeAll(async () => {
  daemon = await TestDaemon.start(folder.path);
});

afterAll(async () => {
  await daemon?.[Symbol.asyncDispose]();
  folder[Symbol.dispose]();
});

beforeEach(async () => {
  counter = await RoundTrips.open(daemon.address);
  client = await Henge.connect({ ...counter.options, largeValues: true });
  cache = client.namespace(`space${++spaces}`);
});

afterEach(async () => {
  await client.close();
  counter[Symbol.dispose]();
});

it('a free lock takes two, with one request each, whatever its options are', async () => {
  const { signal } = new AbortController();
  for (const options of [undefined, { wait: 0 }, { wait: '20s', ttl: '1h' }, { signal }]) {
    const calls = [
      () => cache.withLock('job', () => true, options),
      async () => (await cache.lock('job', options)).release(),
    ];
    for (const call of calls) {
      const { result, trips, requests } = await counter.count(call);
      expect([result, trips, requests.length]).toEqual([true, 2, 2]);
    }
  }
});

it('a hit takes one, also with named tags, and two with tags that the call does not name', async () => {
  const tags = ['a', 'b'];
  await cache.set('plain', 1);
  await cache.set('tagged', 2, { tags });
  expect(await counter.count(() => cache.getOrSet('plain', () => 0))).toMatchObject({ result: 1, trips: 1 });
  expect(await counter.count(() => cache.getOrSet('tagged', () => 0, { tags }))).toMatchObject({ result: 2, trips: 1 });
  expect(await counter.count(() => cache.get('tagged', { tags }))).toMatchObject({ result: 2, trips: 1 });
  expect(await counter.count(() => cache.get('tagged'))).toMatchObject({ result: 2, trips: 2 });
});

it('a hit with named tags takes one in a nested namespace, also after outer invalidations of others', async () => {
  const [inner, tags] = [cache.namespace('a').namespace('b'), ['nested']];
  await inner.set('key', 1, { tags });
  for (const outer of [client, cache]) await outer.invalidateTags('other');
  expect(await counter.count(() => inner.getOrSet('key', () => 0, { tags }))).toMatchObject({ result: 1, trips: 1 });
});

it.each([undefined, ['a']])('a known large value with the tags %s takes one, and uses its chunks', async (tags) => {
  await cache.set('page', randomBytes(1_500_000), { tags });
  const chunksIn = ({ requests }: Counted<unknown>): string[] =>
    requests.map(({ key }) => key.toString()).filter((key) => key.includes('henge:chunk:'));
  const download = await counter.count(() => cache.getEntry('page'));
  const check = await counter.count(() => cache.getEntry('page', { known: download.result }));
  expect([check.result?.version, check.trips]).toEqual([download.result?.version, 1]);
  expect(chunksIn(download).length).toBeGreaterThan(1);
  expect(chunksIn(check)).toEqual(chunksIn(download));
  expect(check.receivedBytes).toBeLessThan(1_000);
});

describe('a miss', () => {
  const tripsOfMiss = async (key: string): Promise<number> => {
    const { result, trips } = await counter.count(() => cache.getOrSet(key, async () => 'loaded'));
    expect([result, await cache.get(key)]).toEqual(['loaded', 'loaded']);
    return trips;
  };

  it.each(['no tags', 'tags', 'loaders that add tags'])('takes two in a namespace with %s', async (state) => {
    if (state === 'tags') await cache.set('tagged', 1, { tags: ['a'] });
    if (state === 'loaders that add tags') await cache.getOrSet('tagged', ({ addTags }) => addTags('a') ?? 1);
    const trips: number[] = [];
    for (let at = 0; at < 24; at++) trips.push(await tripsOfMiss(`key${at}`));
    expect(new Set(trips)).toEqual(new Set([2]));
  });

  it('makes at most 16 later hits read the clock, and then one a second', async () => {
    const beganAt = performance.now();
    await cache.getOrSet('key', () => 1);
    const { requests } = await counter.count(async () => {
      for (let at = 0; at < 40; at++) await cache.getOrSet('key', () => 2);
    });
    const readsMax = 16 + Math.floor((performance.now() - beganAt) / 1_000);
    const clocks = [clockKey(''), clockKey(`space${spaces}:`)];
    const counts = clocks.map((clock) => requests.filter(({ key }) => key.toString() === clock).length);
    expect(Math.max(...counts)).toBeLessThanOrEqual(readsMax);
    expect(requests.filter(({ key }) => !clocks.includes(key.toString()))).toHaveLength(40);
  });

  it('takes two as the first call of each namespace', async () => {
    const outer = cache;
    for (let at = 0; at < 20; at++) {
      cache = outer.namespace(`inner${at}`);
      expect(await tripsOfMiss('key')).toBe(2);
    }
  });

  it.each([1, 15, 16, 17, 100])('takes two after %i hits', async (hits) => {
    await cache.set('hit', 1);
    for (const key of ['first', 'second']) {
      for (let at = 0; at < hits; at++) await cache.getOrSet('hit', () => 2);
      expect(await tripsOfMiss(key)).toBe(2);
    }
  });
});

describe('a tagged miss', () => {
  const tags = ['a', 'b'];
  const scope = (): string => `space${spaces}:`;
  const KEYS = {
    clock: () => [clockKey(scope())],
    groups: () => tags.map((tag) => groupKey(scope(), tag)),
    markers: () => tags.map((tag) => tagKey(scope(), tag)),
  };
  const names = Object.keys(KEYS) as (keyof typeof KEYS)[];
  const LOSSES = Array.from({ length: 8 }, (_, bits) => names.filter((_, at) => bits & (1 << at)));
  const HISTORIES: Record<string, () => Promise<unknown>> = {
    'a new key': () => cache.delete('key'),
    'an invalidated value': () => cache.invalidateTags('b'),
    'an invalidated value whose markers were refilled': () => cache.invalidateTags('b').then(() => cache.get('key')),
    'a value without tags': () => cache.set('key', 'old'),
  };
  const CASES = Object.keys(HISTORIES).flatMap((history) => LOSSES.map((lost) => ({ history, lost })));

  it.each(CASES)('takes at most four for $history, without $lost', async ({ history, lost }) => {
    await cache.getOrSet('key', () => 'old', { tags });
    await HISTORIES[history]?.();
    // The refill of a read ends after the read.
    await counter.count(() => Promise.resolve());
    await client.deleteMany(lost.flatMap((name) => KEYS[name]()));
    const { result, trips } = await counter.count(() => cache.getOrSet('key', () => 'new', { tags }));
    expect(result).toBe('new');
    expect(trips).toBeLessThanOrEqual(4);
    expect(await counter.count(() => cache.get('key', { tags }))).toMatchObject({ result: 'new', trips: 1 });
  });

  it.each([
    [2, 0],
    [3, 1],
  ])('takes %i with known tags after %i hits, and reads each marker once', async (expected, hits) => {
    for (let at = 0; at <= hits; at++) await cache.getOrSet('other', () => 1, { tags });
    const { trips, requests } = await counter.count(() => cache.getOrSet('key', () => 2, { tags }));
    // The value's read and write, and two markers and a clock in the namespace and around it.
    expect([trips, requests.length]).toEqual([expected, 2 + 2 * 3]);
  });

  it.each([0, 5])('takes two with a tag that nobody has used, after %i invalidations of others', async (count) => {
    for (let at = 0; at < count; at++) await cache.invalidateTags(`other${at}`);
    await cache.getOrSet('first', () => 1, { tags });
    for (let row = 0; row < 5; row++) {
      const options = { tags: [...tags, `row:${count}:${row}`] };
      await counter.count(() => Promise.resolve());
      expect(await counter.count(() => cache.getOrSet(`key${row}`, () => row, options))).toMatchObject({ trips: 2 });
      await counter.count(() => Promise.resolve());
      expect(await counter.count(() => cache.get(`key${row}`, options))).toMatchObject({ result: row, trips: 1 });
      await cache.invalidateTags(`row:${count}:${row}`);
      expect(await cache.get(`key${row}`)).toBeUndefined();
      await cache.getOrSet(`again${row}`, () => 1, { tags });
    }
  });

  const INVALIDATED = CASES.filter(({ history }) => history === 'an invalidated value');

  it.each(INVALIDATED)('takes one more to learn the tags of $history, without $lost', async ({ history, lost }) => {
    const load = (value: string) => cache.getOrSet('key', ({ addTags }) => addTags(tags) ?? value);
    await load('old');
    await HISTORIES[history]?.();
    await counter.count(() => Promise.resolve());
    await client.deleteMany(lost.flatMap((name) => KEYS[name]()));
    const { result, trips } = await counter.count(() => load('new'));
    expect([result, await cache.get('key')]).toEqual(['new', 'new']);
    expect(trips).toBeLessThanOrEqual(5);
  });

  it('takes at most four if the loader adds new tags', async () => {
    await cache.getOrSet('first', () => 1);
    for (const tag of tags) {
      const { trips } = await counter.count(() => cache.getOrSet(tag, ({ addTags }) => addTags(tag) ?? 'new'));
      expect(trips).toBeLessThanOrEqual(4);
      expect(await counter.count(() => cache.get(tag, { tags: [tag] }))).toMatchObject({ result: 'new', trips: 1 });
    }
  });
});
