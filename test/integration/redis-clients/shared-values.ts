/** Henge's client and Redis clients on the same keys. */
import { randomBytes } from 'node:crypto';
import { decode } from '@msgpack/msgpack';
import { describe, expect, it, onTestFinished } from 'vitest';
import { type ConnectOptions, Henge } from '../../../src/index.js';
import { BEYOND_MESSAGEPACK } from '../../support/encoded.js';
import { KEYS, type SharedCluster } from './shared-cluster.js';

export function describeSharedValues(cluster: SharedCluster): void {
  async function connect(options: ConnectOptions = {}) {
    const cache = await Henge.connect({ seeds: cluster.seeds, deadlineMs: 20_000, ...options });
    onTestFinished(() => cache.close());
    return { cache, redis: cluster.ioredis('a') };
  }

  describe("Henge's client and a Redis client", () => {
    it('share strings, and their time to live', async () => {
      const { cache, redis } = await connect();
      await cache.setMany(
        KEYS.map((key) => [key, 'grüß']),
        { ttl: '1000s' },
      );
      await Promise.all(KEYS.map((key) => redis.append(key, ' dich 👋')));
      expect(await redis.mget(KEYS)).toEqual(KEYS.map(() => 'grüß dich 👋'));
      expect(await cache.getMany(KEYS)).toEqual(KEYS.map(() => 'grüß dich 👋'));
      expect(await redis.ttl('key:0')).toBeGreaterThan(900);
      await redis.set('key:0', 'tschüss', 'EX', 5_000);
      expect(await cache.get('key:0')).toBe('tschüss');
      expect(await cache.ttl('key:0')).toBeGreaterThan(4_900_000);
    });

    it('share bytes', async () => {
      const { cache, redis } = await connect();
      const bytes = Buffer.from([0xff, 0x00, 0xfe, 0x0d, 0x0a]);
      await Promise.all([cache.set('ours', bytes), redis.set('theirs', bytes)]);
      expect([await redis.getBuffer('ours'), await cache.get('theirs')]).toEqual([bytes, bytes]);
    });

    it('share counters', async () => {
      const { cache, redis } = await connect();
      await Promise.all(KEYS.flatMap(() => [cache.increment('visits'), redis.incrby('visits', 10)]));
      expect([await cache.get('visits'), await redis.get('visits')]).toEqual([660, '660']);
      await cache.set('large', -(2n ** 62n));
      expect(await redis.get('large')).toBe('-4611686018427387904');
    });

    it('treat digits from SET as a string until INCR makes them a number', async () => {
      const { cache, redis } = await connect();
      await redis.set('count', 41);
      expect(await cache.get('count')).toBe('41');
      await redis.incr('count');
      expect(await cache.increment('count')).toBe(43);
    });

    it("see each other's keys in database 0 only", async () => {
      const { cache, redis } = await connect();
      await Promise.all([cache.set('ours', 1), cluster.ioredis('b', { db: 1 }).set('theirs', 2)]);
      expect([await redis.keys('*'), await cache.get('theirs')]).toEqual([['ours'], undefined]);
    });
  });

  describe("of the values of Henge's client, a Redis client", () => {
    it('reads objects as MessagePack', async () => {
      const { cache, redis } = await connect({ messagePack: 'plain' });
      await cache.set('user', { name: 'Ada', years: [1815, 1852] });
      expect(decode((await redis.getBuffer('user')) as Buffer)).toEqual({ name: 'Ada', years: [1815, 1852] });
    });

    it("gets WRONGTYPE for a plain value that MessagePack cannot express, which Henge's client reads", async () => {
      const { cache, redis } = await connect({ messagePack: 'plain' });
      for (const [name, part] of Object.entries(BEYOND_MESSAGEPACK)) {
        await cache.set(name, { part });
        await cache.getOrSet(`loaded ${name}`, () => ({ part }), { ttl: '1h', staleIfError: '1h' });
        for (const key of [name, `loaded ${name}`]) {
          await expect(redis.getBuffer(key), key).rejects.toThrow(/^WRONGTYPE/);
          expect(await cache.get(key), key).toEqual({ part });
        }
      }
    });

    it('reads a strict value without its undefined properties', async () => {
      const { cache, redis } = await connect({ messagePack: 'strict' });
      await cache.getOrSet('user', () => ({ id: 7, nick: undefined }), { ttl: '1h', staleIfError: '1h' });
      expect(decode((await redis.getBuffer('user')) as Buffer)).toStrictEqual({ id: 7 });
    });

    it('reads those of getOrSet while they are fresh', async () => {
      const { cache, redis } = await connect();
      await cache.getOrSet('fresh', () => 'page', { ttl: '1h', staleIfError: '1h' });
      await cache.getOrSet('stale', () => 'page', { ttl: 1, staleIfError: '1h' });
      await expect.poll(() => redis.mget('fresh', 'stale'), { timeout: 20_000 }).toEqual(['page', null]);
    });

    it.each([
      ['tagged', {}, 'page', { tags: ['pages'] }],
      ['compressed', { compression: 'deflate' }, 'page'.repeat(10_000), {}],
      ['marked', {}, new Map([[1, 2]]), {}],
      ['large', { largeValues: true }, randomBytes(1_500_000), {}],
    ] as const)('cannot read %s ones, but can list and delete them', async (_, clientOptions, value, options) => {
      const { cache, redis } = await connect(clientOptions);
      await cache.set('page', value, options);
      await expect(redis.get('page')).rejects.toThrow(/^WRONGTYPE/);
      await expect(redis.append('page', 'more')).rejects.toThrow(/^WRONGTYPE/);
      expect([await redis.mget('page'), await redis.type('page')]).toEqual([[null], 'henge']);
      expect([await redis.keys('*'), await redis.dbsize()]).toEqual([['page'], 1]);
      expect([await redis.del('page'), await cache.has('page')]).toEqual([1, false]);
    });
  });
}
