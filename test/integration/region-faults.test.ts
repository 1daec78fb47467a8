/** A link between two real clusters while it is cut, while nodes fail, and after a gap. */
// @module-tag slow
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { FaultProxy, urlThrough } from '../../rig/network/index.js';
import { Henge, type Member } from '../../src/client/index.js';
import { HEAD_KEY, NOTE_PREFIX } from '../../src/regions/keys.js';
import { walkAll } from '../../src/regions/walks.js';
import type { FollowedStatus } from '../../src/status/regions.js';
import { LONG_TIMEOUT, TestRegion } from '../support/regions.js';

const SLOW = { timeout: 180_000 };
const keysOf = (name: string, count: number): string[] =>
  Array.from({ length: count }, (_, at) => `shop:${name}:${at}`);
const linkOf = async (region: TestRegion) => (await region.status()).follows[0] as FollowedStatus;
const keep = (region: TestRegion, keys: readonly string[]) =>
  region.cache.setMany(
    keys.map((key) => [key, 'old'] as const),
    { local: true, ack: 'one' },
  );
const countKept = async (region: TestRegion, keys: readonly string[]): Promise<number> =>
  (await region.cache.getMany(keys)).filter((value) => value !== undefined).length;

describe('with one node a side', () => {
  let [origin, follower, proxy] = [] as unknown as [TestRegion, TestRegion, FaultProxy];
  const follow = (...words: readonly string[]) => follower.follow('eu', urlThrough(proxy), '--prefix=shop:', ...words);

  beforeAll(async () => {
    [origin, follower] = await Promise.all([
      TestRegion.start('a', '--region-log=64k', '--max-value=8k'),
      TestRegion.start('x', '--redis=127.0.0.1:0'),
    ]);
    proxy = await FaultProxy.open(origin.cluster.node('a').address);
    await follow();
    return async () => {
      proxy[Symbol.dispose]();
      await Promise.all([origin, follower].map((region) => region[Symbol.asyncDispose]()));
    };
  }, 120_000);

  /** Runs `cause`, and expects one gap that ends the shared keys and nothing else. */
  async function expectGap(reason: RegExp, cause: () => Promise<unknown>): Promise<void> {
    const { gaps } = await linkOf(follower);
    const from = follower.cluster.node('x').log.length;
    await keep(follower, ['shop:canary', 'own']);
    await cause();
    await expect.poll(() => linkOf(follower), LONG_TIMEOUT).toMatchObject({ gaps: gaps + 1, state: 'following' });
    await follower.catchUp(origin, 'shop:');
    expect(await follower.cache.getMany(['shop:canary', 'own'])).toEqual([undefined, 'old']);
    expect(await linkOf(follower)).toMatchObject({
      gaps: gaps + 1,
      lastGap: { reason: expect.stringMatching(reason) },
    });
    expect(await follower.cluster.node('x').event('region-gap', from)).toMatchObject({ region: 'eu' });
  }

  test('changes during a cut arrive after it, in batches that fit small values, and nothing else ends', async () => {
    const keys = keysOf('cut', 1_500);
    await keep(follower, [...keys, 'shop:canary']);
    proxy.cut();
    await origin.cache.deleteMany(keys);
    await expect
      .poll(async () => (await origin.status()).followers[0]?.backlogBytes, LONG_TIMEOUT)
      .toBeGreaterThan(20_000);
    expect(await countKept(follower, keys)).toBe(keys.length);
    proxy.mend();
    await expect.poll(() => countKept(follower, keys), LONG_TIMEOUT).toBe(0);
    expect([await follower.cache.get('shop:canary'), (await linkOf(follower)).gaps]).toEqual(['old', 0]);
  });

  test('a follower that is away does not pin the log, and has a gap', () =>
    expectGap(/log was full/, async () => {
      proxy.cut();
      await origin.cache.deleteMany(keysOf('many', 10_000));
      await expect
        .poll(() => origin.status(), LONG_TIMEOUT)
        .toMatchObject({ logBytes: 0, followers: [{ backlogBytes: null }] });
      proxy.mend();
    }));

  test('a follower that the origin has forgotten has a gap', () =>
    expectGap(/forgotten/, async () => {
      const { id } = await follower.status();
      expect(await origin.henge('region', 'remove', String(id))).toMatchObject({ status: 0 });
    }));

  test('with a delay, a value that was loaded from a lagging database ends too', async () => {
    await follow('--delay=2s');
    await keep(follower, ['shop:late']);
    await origin.cache.delete('shop:late');
    await expect.poll(() => follower.cache.has('shop:late'), LONG_TIMEOUT).toBe(false);
    await follower.cache.getOrSet('shop:late', () => 'old');
    expect(await follower.cache.has('shop:late')).toBe(true);
    await expect.poll(() => follower.cache.has('shop:late'), LONG_TIMEOUT).toBe(false);
  });

  test('with a delay, the next relay repeats the clear of a gap only when that is due', async () => {
    await follow('--delay=10m');
    const { id } = await follower.status();
    await expectGap(/forgotten/, () => origin.henge('region', 'remove', id as string));
    const { gaps } = await linkOf(follower);
    await keep(follower, ['shop:canary']);
    // A changed link goes on from its cursor, as another relay would.
    await follow('--delay=9m');
    // A new term would be confirmed by the second wish.
    await sleep(1_500);
    await follower.catchUp(origin, 'shop:');
    expect([await follower.cache.has('shop:canary'), (await linkOf(follower)).gaps]).toEqual([true, gaps]);
    await follow();
    await expect.poll(() => follower.cache.has('shop:canary'), LONG_TIMEOUT).toBe(false);
    await follower.catchUp(origin, 'shop:');
    expect(await linkOf(follower)).toMatchObject({ gaps });
  });

  test('a gap after a loss in this region is still counted by the next relay', async () => {
    const { gaps } = await linkOf(follower);
    // The cursor is saved, and would not be saved again on this idle link.
    await sleep(1_000);
    await follower.cache.set(`${NOTE_PREFIX}ab}L`, '');
    await expect.poll(() => linkOf(follower), LONG_TIMEOUT).toMatchObject({ gaps: gaps + 1 });
    await follow();
    const replayed = (await linkOf(follower)).replayed;
    await follower.catchUp(origin, 'shop:');
    await expect.poll(async () => (await linkOf(follower)).replayed, LONG_TIMEOUT).toBeGreaterThan(replayed);
    expect(await linkOf(follower)).toMatchObject({
      gaps: gaps + 1,
      lastGap: { reason: expect.stringMatching(/this cluster/) },
    });
  });

  test('beyond the limit on the lag, shared keys are misses in every reader until the link is back', async () => {
    await follow('--max-lag=3s');
    const near = await follower.connect({ near: { prefixes: ['shop:'] } });
    const redis = new Redis(follower.cluster.node('x').redisUrl);
    onTestFinished(() => redis.disconnect());
    await keep(follower, ['shop:kept', 'shop:changed', 'own']);
    await expect
      .poll(() => near.get('shop:kept').then(() => near.metrics().near.hits), LONG_TIMEOUT)
      .toBeGreaterThan(0);
    proxy.cut();
    await origin.cache.delete('shop:changed');
    await expect.poll(() => near.get('shop:kept'), LONG_TIMEOUT).toBeUndefined();
    expect([await redis.get('shop:kept'), await redis.mget('shop:kept', 'own')]).toEqual([null, [null, 'old']]);
    for (const value of [1, 2]) expect(await follower.cache.getOrSet('shop:loaded', () => value)).toBe(value);
    let endSlowLoad: ((value: string) => void) | undefined;
    const slow = follower.cache.getOrSet('shop:slow', () => new Promise<string>((resolve) => (endSlowLoad = resolve)));
    await expect.poll(() => endSlowLoad).toBeDefined();
    const later = follower.cache.getOrSet('shop:slow', () => 'new');
    await follower.cache.get('shop:slow');
    endSlowLoad?.('old');
    expect(await Promise.all([slow, later])).toEqual(['old', 'new']);
    await follower.cache.withLock('shop:job', async () =>
      expect(await follower.cache.lockHolder('shop:job')).toBeDefined(),
    );
    expect(await linkOf(follower)).toMatchObject({ isMissing: true });
    proxy.mend();
    await expect.poll(() => near.getMany(['shop:kept', 'shop:changed']), LONG_TIMEOUT).toEqual(['old', undefined]);
    await follow();
  }, 60_000);

  test('after the link is removed, the origin notes nothing and keeps nothing', async () => {
    expect(await follower.henge('region', 'remove', 'eu', '--json')).toMatchObject({
      stdout: expect.stringContaining('"isOriginTold":true'),
    });
    await keep(follower, ['shop:free']);
    await origin.cache.deleteMany([...keysOf('free', 1_000), 'shop:free']);
    await sleep(1_000);
    expect(await origin.status()).toMatchObject({ followers: [], logBytes: 0 });
    expect(await origin.cluster.node('a').metric('henge_protected_bytes')).toBeLessThan(2_000);
    expect(await follower.cache.get('shop:free')).toBe('old');
    await follow();
    await follower.catchUp(origin, 'shop:');
    expect([await follower.cache.get('shop:free'), (await linkOf(follower)).gaps]).toEqual(['old', 0]);
  });

  test('an origin that starts empty is a gap', SLOW, async () => {
    await keep(follower, ['shop:canary']);
    await origin.cluster.node('a')[Symbol.asyncDispose]();
    proxy.target = (await origin.cluster.startNode('a')).address;
    await expect.poll(() => follower.cache.has('shop:canary'), LONG_TIMEOUT).toBe(false);
    await expect
      .poll(() => linkOf(follower), LONG_TIMEOUT)
      .toMatchObject({ state: 'following', lastGap: expect.any(Object) });
  });
});

test(
  'no invalidation is lost, and nothing is cleared, while the relays and other nodes die and return',
  SLOW,
  async () => {
    const words = ['--workers=1', '--lease-ttl=2s'];
    await using origin = await TestRegion.start('abc', ...words);
    await using follower = await TestRegion.start('xyz', ...words);
    await follower.follow('eu', origin.url, '--prefix=shop:');
    const [keys, canaries] = [keysOf('key', 20_000), keysOf('canary', 200)];
    await keep(follower, [...keys, ...canaries]);
    const acknowledged: string[] = [];
    let isOver = false;
    const load = (async () => {
      for (const key of keys) {
        if (isOver) break;
        // A delete that is under way at a node's death may fail, and promises nothing.
        origin.cache.delete(key).then(
          () => acknowledged.push(key),
          () => {},
        );
        await sleep(2);
      }
    })();
    for (const [region, name] of [
      [origin, 'a'],
      [follower, 'x'],
      [origin, 'b'],
    ] as const) {
      await region.cluster.node(name)[Symbol.asyncDispose]();
      await follower.catchUp(origin, 'shop:');
      await region.cluster.startNode(name);
      await expect
        .poll(async () => (await region.cache.topology()).members.map(({ state }) => state), LONG_TIMEOUT)
        .toEqual(['in', 'in', 'in']);
      await region.cluster.isInSync();
    }
    isOver = true;
    await load;
    await expect.poll(() => countKept(follower, acknowledged), LONG_TIMEOUT).toBe(0);
    expect(acknowledged.length).toBeGreaterThan(500);
    expect([await countKept(follower, canaries), (await linkOf(follower)).gaps]).toEqual([canaries.length, 0]);
  },
);

test('with one copy, a node that returns empty before its failover is a gap', SLOW, async () => {
  await using origin = await TestRegion.start('abcd', '--rf=1', '--lease-ttl=2s');
  await using follower = await TestRegion.start('x');
  await follower.follow('eu', origin.url, '--prefix=shop:');
  // The loss of the log would be a gap too.
  const { members } = await origin.cache.topology();
  const { relay } = await origin.status();
  const ownerOfHead = Henge.routerOf(origin.cache).leaderOf(HEAD_KEY);
  const { name } = members.find((one) => ![relay, ownerOfHead].includes(one.name)) as Member;
  await origin.cluster.node(name)[Symbol.asyncDispose]();
  await origin.cluster.startNode(name);
  await expect
    .poll(() => linkOf(follower), LONG_TIMEOUT)
    .toMatchObject({ lastGap: { reason: expect.stringMatching(/lost acknowledged/) } });
});

test('a deleted loss note that a former stand-in still has clears nothing', SLOW, async () => {
  await using origin = await TestRegion.start('abc', '--rf=2');
  await using follower = await TestRegion.start('x');
  const { cache, cluster } = origin;
  const notes = Array.from({ length: 20 }, (_, at) => `${NOTE_PREFIX}${10 + at}}L`);
  await cluster.node('c').stop();
  for (const note of notes) await cache.set(note, '', { ack: 'quorum' });
  await cluster.node('c').start();
  await cluster.settles(cache);
  await cache.deleteMany(notes, { ack: 'all' });
  await follower.follow('eu', origin.url, '--prefix=shop:');
  await keep(follower, ['shop:canary']);

  // Each epoch makes the relay walk, and the lag grows until it has logged what it found.
  expect(await origin.henge('weight', 'a', '1.1')).toMatchObject({ status: 0 });
  const changedAtMs = performance.now();
  const freshAtMs = async () => performance.now() - (await linkOf(follower)).lagMs;
  await expect.poll(freshAtMs, LONG_TIMEOUT).toBeGreaterThan(changedAtMs + 1_000);
  const left: Buffer[] = [];
  await walkAll(cache, Buffer.from(NOTE_PREFIX), async (keys) => void left.push(...keys));
  expect(left.length).toBeGreaterThan(0);
  expect([await follower.cache.has('shop:canary'), (await linkOf(follower)).gaps]).toEqual([true, 0]);
});

test('a loss note from before the relay began is a gap', SLOW, async () => {
  await using origin = await TestRegion.start('a');
  await using follower = await TestRegion.start('xy', '--rf=2');
  await follower.cache.set(`${NOTE_PREFIX}ab}L`, '', { ack: 'quorum' });
  await follower.follow('eu', origin.url, '--prefix=shop:');
  await expect.poll(async () => (await linkOf(follower)).lastGap?.reason, LONG_TIMEOUT).toMatch(/this cluster/);
});
