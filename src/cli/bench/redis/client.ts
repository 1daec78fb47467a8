/** Puts the ioredis driver of `compare` on a user's server, where every key must expire and every call must end. */
import type { Cluster, Redis } from 'ioredis';
import { type Driver, driverOf, ioredisStore, type Store, type ValueFormat } from '../../../bench/load/index.js';
import type { Access, Address } from '../../import/address.js';
import { Deadlines } from './deadlines.js';
import { Link } from './link.js';

/** What the survey of a server has found. */
export interface RedisRoute {
  /** Applies only to a Redis Cluster. */
  readonly masters: readonly Address[] | undefined;
  readonly hasScripts: boolean;
}

const INCREMENT =
  "local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end return n";

/** @throws Failure */
export async function openRedis(
  access: Access,
  route: RedisRoute,
  { format, deadlineMs }: { readonly format: ValueFormat; readonly deadlineMs: number },
): Promise<Driver> {
  const { redis, explain } = await Link.open(access, route.masters);
  const store = ioredisStore(redis, format === 'bytes');
  const driver = driverOf({ ...store, increment: expiringCounter(redis, route) }, format);
  const calls = new Deadlines(deadlineMs, explain);
  return {
    get: (key) => calls.run(() => driver.get(key)),
    getMany: (keys) => calls.run(() => driver.getMany(keys)),
    set: (key, value, ttlMs) => calls.run(() => driver.set(key, value, ttlMs)),
    delete: (key) => calls.run(() => driver.delete(key)),
    touch: (key, ttlMs) => calls.run(() => driver.touch(key, ttlMs)),
    increment: (key, ttlMs) => calls.run(() => driver.increment(key, ttlMs)),
    close() {
      calls[Symbol.dispose]();
      return driver.close();
    },
  };
}

/** A PEXPIRE that waits for the reply to INCR would leave counters without a TTL if the run is killed. */
function expiringCounter(redis: Redis | Cluster, { hasScripts }: RedisRoute): Store['increment'] {
  if (!hasScripts) return (key, ttlMs) => Promise.all([redis.incr(key), redis.pexpire(key, ttlMs)]);
  redis.defineCommand('increment', { numberOfKeys: 1, lua: INCREMENT });
  return (key, ttlMs) => (redis as unknown as Store).increment(key, ttlMs);
}
