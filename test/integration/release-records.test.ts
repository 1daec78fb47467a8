/** Tags, chunks, hashes, sorted sets, sessions and Next.js entries of a release are whole after an upgrade. */
// @module-tag slow
import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Redis } from 'ioredis';
import { beforeAll, describe, expect, test } from 'vitest';
import { ROOT } from '../../rig/paths.js';
import type { HengeSessionStore } from '../../src/adapters/session/index.js';
import {
  type Build,
  PLAIN_RELEASES,
  QUOTA_RELEASES,
  RELEASES,
  SCRIPTING_RELEASES,
  TODAY,
} from '../support/releases/builds.js';
import { MixedCluster } from '../support/releases/mixed-cluster.js';
import { noise } from '../support/releases/stock.js';

const LARGE = noise('large', 3 * 2 ** 20);
const HASH = { name: 'größer', count: '7', empty: '' };
const RANKING = ['last', '-inf', 'größer', '1.5', 'first', '7'];
const MEMBERS = Array.from({ length: 8_192 }, (_, at) => `m${at}`);
const SESSION = { user: 'ada', cookie: { originalMaxAge: 3_600_000, httpOnly: true, secure: true, path: '/' } };

const adapterOf = ({ main }: Build, name: string): string => join(main, '../../../dist-client', `${name}.cjs`);

describe.for(RELEASES.filter((one) => !PLAIN_RELEASES.includes(one)))('what the apps of $name stored', (release) => {
  let cluster: MixedCluster;

  async function withRedis<T>(use: (redis: Redis) => Promise<T>): Promise<T> {
    const redis = new Redis(cluster.node('a').redis, { db: 3 });
    return use(redis).finally(() => redis.disconnect());
  }

  async function withSessions<T>(build: Build, use: (store: HengeSessionStore) => Promise<T>): Promise<T> {
    const Store: typeof HengeSessionStore = createRequire(import.meta.url)(
      adapterOf(build, 'session'),
    ).HengeSessionStore;
    const store = new Store(cluster.node('a').address, { deadlineMs: 20_000 });
    return use(store).finally(() => store.close());
  }

  async function runNext(build: Build, action: 'write' | 'read'): Promise<string> {
    const script = join(ROOT, 'test/support/releases/next-entries.mjs');
    const words = [script, adapterOf(build, 'next'), cluster.path('server'), action];
    const env = { HENGE_SEEDS: cluster.node('a').address };
    return (await promisify(execFile)(process.execPath, words, { env })).stdout;
  }

  beforeAll(async () => {
    cluster = await MixedCluster.start(release, 'a', { hasUsers: false, config: { rf: 1, redis: '127.0.0.1:0' } });
    await using client = await cluster.connect(release, { largeValues: true });
    await client.set('kept', { a: 1 }, { tags: ['one'] });
    await client.set('dead', 2, { tags: ['one', 'two'] });
    await client.getOrSet('stale', () => 3, { tags: ['three'] });
    await client.invalidateTags('two');
    await client.invalidateTags('three', { staleFor: '1h' });
    await client.set('{tag}large', LARGE, { ttl: '1h' });
    await withRedis((redis) => redis.multi().hset('hash', HASH).expire('hash', 3_600).exec());
    if (SCRIPTING_RELEASES.includes(release)) {
      await withRedis((redis) =>
        redis
          .multi()
          .zadd('ranking', ...RANKING.toReversed())
          .expire('ranking', 3_600)
          .exec(),
      );
    }
    if (QUOTA_RELEASES.includes(release)) {
      await withRedis((redis) => redis.zadd('full', ...MEMBERS.flatMap((member, at) => [at, member])));
    }
    await withSessions(release, async (store) => {
      for (const id of ['active', 'ended']) await store.set(id, SESSION);
      await store.destroy('ended');
    });
    mkdirSync(cluster.path('server'));
    writeFileSync(cluster.path('required-server-files.json'), '{ "config": {} }');
    writeFileSync(cluster.path('BUILD_ID'), 'V1StGXR8_Z5jdHi6B-myT');
    await runNext(release, 'write');

    await cluster.stopNode('a');
    expect(await cluster.startNode(TODAY, 'a')).toBe('warm');
    await cluster.settles();
    return () => cluster[Symbol.asyncDispose]();
  });

  test('tagged values keep their invalidations, and take new ones', async () => {
    await using client = await cluster.connect(TODAY);
    expect(await client.getMany(['kept', 'dead', 'stale'])).toEqual([{ a: 1 }, undefined, undefined]);
    expect(await client.getEntry('stale', { stale: true })).toMatchObject({ value: 3, isStale: true });
    await client.invalidateTags('one');
    expect(await client.get('kept')).toBeUndefined();
  });

  test('a large value has all its chunks', async () => {
    await using client = await cluster.connect(TODAY, { largeValues: true });
    expect((await client.get<Buffer>('{tag}large'))?.equals(LARGE)).toBe(true);
  });

  test('a hash has its fields, its database and its lifetime', () =>
    withRedis(async (redis) => {
      expect(await redis.hgetall('hash')).toEqual(HASH);
      expect(await redis.hincrby('hash', 'count', 1)).toBe(8);
      expect(await redis.ttl('hash')).toBeGreaterThan(3_000);
    }));

  if (SCRIPTING_RELEASES.includes(release)) {
    test('a sorted set has its members, their order and its lifetime', () =>
      withRedis(async (redis) => {
        expect((await redis.zrange('ranking', '0', '-1', 'WITHSCORES')).flat()).toEqual(RANKING);
        expect(await redis.zincrby('ranking', 1, 'first')).toBe('8');
        expect(await redis.ttl('ranking')).toBeGreaterThan(3_000);
      }));
  }

  if (QUOTA_RELEASES.includes(release)) {
    test('a sorted set of the largest size has all its members', () =>
      withRedis(async (redis) => expect(await redis.zrange('full', '0', '-1')).toEqual(MEMBERS)));
  }

  test('users stay logged in, and logged out', () =>
    withSessions(TODAY, async (store) => {
      expect(await store.get('active')).toMatchObject(SESSION);
      expect(await store.get('ended')).toBeNull();
    }));

  test('Next.js finds its pages, fetches, images and functions, and not what was invalidated', async () => {
    expect(JSON.parse(await runNext(TODAY, 'read'))).toEqual({
      fetch: 'kept',
      invalidated: null,
      image: 'picture',
      page: '<p>größer</p>',
      function: 'result',
    });
  });
});
