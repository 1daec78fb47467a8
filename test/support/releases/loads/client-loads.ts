/** Loads on the client's own methods. They may use only what the last release has. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Keyspace } from '../../../../src/client/index.js';
import { type App, type Calls, type Load, Overwrites, STOCKED } from './load.js';

const BULK_KEYS = Array.from({ length: 500 }, (_, index) => `bulk:${index}`);
const LARGE = Buffer.alloc(1_200_000, 'more than one chunk');

export const CLIENT_LOADS: readonly Load[] = [
  { name: 'mix', prepare: stocked(mix) },
  { name: 'mix-at-quorum', options: { ack: 'quorum', read: 'quorum' }, prepare: stocked(mix) },
  { name: 'mix-forwarded', options: { forward: 'always' }, prepare: stocked(mix) },
  { name: 'mix-near', options: { near: true }, prepare: stocked(mix) },
  { name: 'own-writes', prepare: stocked(ownWrites) },
  { name: 'own-touches', prepare: stocked((cache) => ({ ...reads(cache), touch: (key) => cache.touch(key, '1h') })) },
  { name: 'clears', rare: ['clear'], prepare: stocked(clears) },
  { name: 'bulk', rare: ['setMany', 'getMany', 'touchMany', 'deleteMany'], prepare: stocked(bulk) },
  { name: 'large-values', options: { largeValues: true }, rare: ['upload'], prepare: stocked(largeValues) },
  { name: 'get-or-set', prepare: stocked(loaders) },
  { name: 'tags', rare: ['invalidateTags'], prepare: stocked(tags) },
  { name: 'locks', rare: ['withLock'], prepare: stocked(locks) },
];

function stocked(callsOn: (cache: Keyspace, app: App) => Calls): Load['prepare'] {
  return async (app) => {
    const cache = app.client.namespace(app.name);
    await Promise.all(app.keys.map((key) => cache.set(key, 1, STOCKED)));
    return callsOn(cache, app);
  };
}

/** The manual's deadline for a write that must outlast a failover. */
const patient = ({ client }: App) => ({ deadlineMs: client.failoverMs + 1_000 });

function mix(cache: Keyspace, app: App): Calls {
  return {
    get: (key) => cache.get(key),
    set: (key) => cache.set(key, 1, { ttl: '1h' }),
    keepTtl: (key) => cache.set(key, 2, { keepTtl: true }),
    ifAbsent: (key) => cache.set(key, 3, { ifAbsent: true }),
    ifVersion: async (key) => {
      // With a deadline for each call, a read that stalls would let the write outlast the failover.
      const endsAt = Date.now() + app.deadlineMs;
      const entry = await cache.getEntry(key);
      const deadlineMs = Math.max(1, endsAt - Date.now());
      // It writes after a miss too: a build that happens to find no value must not have fewer calls to fail.
      return cache.set(key, 4, entry ? { ifVersion: entry.version, deadlineMs } : { ifAbsent: true, deadlineMs });
    },
    increment: (key) => cache.increment(key),
    touch: (key) => cache.touch(key, '1h'),
    take: (key) => cache.take(key),
    delete: (key) => cache.delete(key),
  };
}

/** For keys that nothing deletes. */
function reads(cache: Keyspace, overwrites = new Overwrites()): Calls {
  return {
    get: (key) => overwrites.present(key, cache.get(key)),
    nearest: (key) => overwrites.present(key, cache.get(key, { read: 'nearest' })),
    has: (key) => overwrites.present(key, cache.has(key)),
  };
}

function ownWrites(cache: Keyspace, app: App): Calls {
  return {
    ...reads(cache),
    getMany: () => cache.getMany(app.keys),
    set: (key) => cache.set(key, 2, { ack: 'quorum', ...patient(app) }),
  };
}

function clears(cache: Keyspace, app: App): Calls {
  const other = app.client.namespace(`beside-${app.name}`);
  return {
    get: (key) => cache.get(key),
    set: (key) => cache.set(key, 2),
    'get elsewhere': (key) => other.get(key),
    clear: () => cache.clear(patient(app)),
  };
}

function bulk(cache: Keyspace): Calls {
  const overwrites = new Overwrites();
  return {
    ...reads(cache, overwrites),
    'get within': (key) => cache.get(`bulk:${key}`),
    set: (key) => overwrites.watch(key, cache.set(key, 2)),
    setMany: () => cache.setMany(BULK_KEYS.map((key) => [key, 1] as const)),
    getMany: () => cache.getMany(BULK_KEYS),
    touchMany: () => cache.touchMany(BULK_KEYS, '1h'),
    deleteMany: () => cache.deleteMany(BULK_KEYS),
  };
}

function largeValues(cache: Keyspace): Calls {
  return {
    ...reads(cache),
    'has large': (key) => cache.has(`large:${key}`),
    upload: (key) => cache.set(`large:${key}`, LARGE),
  };
}

const loader = () => sleep(20, 'loaded');

function loaders(cache: Keyspace): Calls {
  const strict = { ttl: '1s', onCacheError: 'throw' } as const;
  return {
    getOrSet: (key) => cache.getOrSet(key, loader, { ttl: '1s' }),
    onCacheError: (key) => cache.getOrSet(key, loader, strict),
    staleWhileRevalidate: (key) => cache.getOrSet(`stale:${key}`, loader, { ...strict, staleWhileRevalidate: '1h' }),
    delete: (key) => cache.delete(key),
  };
}

function tags(cache: Keyspace): Calls {
  return {
    get: (key) => cache.get(key),
    set: (key) => cache.set(key, 2, { tags: ['all', key] }),
    getOrSet: (key) => cache.getOrSet(key, loader, { tags: ['all', key], onCacheError: 'throw' }),
    invalidateTags: (key, draw) => cache.invalidateTags([draw < 0.5 ? 'all' : key]),
  };
}

function locks(cache: Keyspace): Calls {
  return { ...reads(cache), withLock: (key) => cache.withLock(key, () => cache.increment(key), { wait: '20s' }) };
}
