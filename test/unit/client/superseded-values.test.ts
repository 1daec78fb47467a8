/** What getOrSet does with an old value that is gone from its origin, or of no use. */
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { z } from 'zod';
import { Henge } from '../../../src/index.js';
import { Opcode, Status } from '../../../src/protocol/index.js';
import { PORT, ReferenceServer } from '../../support/client-server.js';
import { pass, useSteadyTime } from '../../support/steady-time.js';

let server: ReferenceServer;
let clients: Henge[];
let cache: Henge;

async function connect(options = {}) {
  const client = await Henge.connect({ seeds: server.address, ...options });
  clients.push(client);
  return client;
}
const after =
  <T>(ms: number, value: T) =>
  () =>
    pass(ms).then(() => value);
const fail = () => Promise.reject(new Error('down'));

useSteadyTime();
beforeEach(async () => {
  server = await ReferenceServer.start('a', PORT);
  clients = [];
  cache = await connect();
});
afterEach(async () => {
  await Promise.all(clients.map((client) => client.close()));
  await server.stop();
  vi.restoreAllMocks();
});

describe.each([{ staleWhileRevalidate: '1h' }, { staleIfError: '1h' }, { staleIfError: '1h', tags: ['t'] }])(
  'with %j, a load that is not stored',
  (stale) => {
    const options = { ttl: (value: unknown) => (value === null ? 0 : 50), ...stale };
    beforeEach(async () => {
      await cache.getOrSet('k', () => 'old', options);
      await pass(100);
    });

    it.each([undefined, null, 'refused'])('removes the old value: %s', async (result) => {
      server.intercept = ({ value }) => (value.includes('refused') ? { status: Status.TOO_LARGE } : 'serve');
      await cache.getOrSet('k', () => result, options);
      await vi.waitFor(() => expect(server.items.has('k')).toBe(false), 5_000);
      await expect(cache.getOrSet('k', fail, options)).rejects.toThrow('down');
    });

    it('leaves a newer write', async () => {
      const other = await connect();
      await cache.getOrSet('k', () => other.set('k', 'newer').then(() => undefined), options);
      await pass(100);
      expect(await cache.get('k')).toBe('newer');
    });
  },
);

it('a row that was found deleted is not the last value for an outage', async () => {
  const options = { ttl: 50, onCacheError: 'stale' } as const;
  await cache.getOrSet('k', () => 'old', options);
  await pass(100);
  await cache.getOrSet('k', () => undefined, options);
  expect(server.seen.map(({ opcode }) => opcode)).not.toContain(Opcode.DELETE);
  server.intercept = () => ({ status: Status.BUSY });
  expect(await cache.getOrSet('k', () => 'new', options)).toBe('new');
});

it.each([{}, { staleIfError: '1h' }, { tags: ['t'] }, { onCacheError: 'throw' } as const])(
  'a value that cannot be decoded is replaced by one loader, with %j',
  async (more) => {
    class Money {
      constructor(readonly cents: number) {}
    }
    const release = (encode: (money: Money) => unknown, decode: (stored: never) => Money) =>
      connect({ classes: { Money: { type: Money, encode, decode } } });
    const old = await release(
      ({ cents }) => cents,
      (cents) => new Money(cents),
    );
    const next = () =>
      release(
        ({ cents }) => [cents],
        ([cents]: [number]) => new Money(cents),
      );
    const options = { ttl: '1h', ...more };
    await old.getOrSet('k', () => new Money(1), options);
    const load = vi.fn(after(30, new Money(2)));
    const apps = [await next(), await next()];
    for (const _ of [1, 2]) {
      const results = await Promise.all([...apps, ...apps].map((app) => app.getOrSet('k', load, options)));
      expect(results.map(({ cents }) => cents)).toEqual([2, 2, 2, 2]);
    }
    expect(load).toHaveBeenCalledTimes(1);
  },
);

it('a client that the nodes refuse warns once', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  server.intercept = () => ({ status: Status.REFUSED });
  for (const key of 'abc') expect(await cache.getOrSet(key, () => 1)).toBe(1);
  expect(warn.mock.calls).toEqual([[expect.stringContaining('without the cache'), { code: 'HENGE_BAD_SETTINGS' }]]);
});

describe('validate', () => {
  const Named = z.object({ name: z.string() });

  it('makes a cached value a miss, and no fallback', async () => {
    await cache.set('k', { title: 'old' });
    await expect(cache.getOrSet('k', fail, { validate: Named, ttl: 50, staleIfError: '1h' })).rejects.toThrow('down');
    await cache.getOrSet('k', () => ({ name: 'Ada' }), { validate: ({ name }) => name.length > 0 });
    expect(await cache.getOrSet('k', fail, { validate: Named })).toEqual({ name: 'Ada' });
  });

  it('makes a loaded value an error', async () => {
    const error = { code: 'INVALID_VALUE', key: 'k', message: expect.stringContaining('name: ') };
    await expect(cache.getOrSet('k', () => ({ name: 7 }), { validate: Named })).rejects.toMatchObject(error);
    expect(await cache.has('k')).toBe(false);
  });

  it('transforms once, for a miss, a hit and a stale value', async () => {
    const options = { validate: z.number().transform(async (n) => n + 1), ttl: 50, staleWhileRevalidate: '1h' };
    for (const ms of [0, 100, 20, 0]) {
      expect(await cache.getOrSet('k', () => 1, options)).toBe(2);
      await pass(ms);
    }
  });

  it('gives each of two releases its own shape, also within one client', async () => {
    const calls = [cache, await connect()].flatMap((client) => [
      client.getOrSet('k', after(20, 1), { validate: z.number() }),
      client.getOrSet('k', after(20, 'one'), { validate: z.string() }),
    ]);
    expect(await Promise.all(calls)).toEqual([1, 'one', 1, 'one']);
  });
});

describe('staleIfSlow', () => {
  const options = { ttl: 1_000, staleIfError: '1h', staleIfSlow: '200ms' };
  beforeEach(async () => {
    await cache.getOrSet('k', () => 'old', options);
    await pass(1_100);
  });

  it('waits for a quick loader, and for any loader of a missing key', async () => {
    expect(await cache.getOrSet('k', after(100, 'new'), options)).toBe('new');
    expect(await cache.getOrSet('other', after(900, 'new'), options)).toBe('new');
  });

  it('lets one slow load finish behind its callers, whatever their signals do then', async () => {
    const [request, load] = [new AbortController(), vi.fn(after(900, 'new'))];
    for (const client of [cache, await connect()])
      expect(await client.getOrSet('k', load, { ...options, signal: request.signal })).toBe('old');
    request.abort();
    await pass(800);
    expect([await cache.get('k'), load.mock.calls.length]).toEqual(['new', 1]);
  });

  it('reports a load that fails later', async () => {
    await cache.getOrSet('k', () => pass(300).then(fail), options);
    await pass(200);
    expect(cache.metrics().refreshFailed).toBe(1);
  });
});

describe('refresh', () => {
  const refresh = { refresh: true };

  it('loads once for its callers, while others get the old value', async () => {
    await cache.set('k', 'old');
    const load = vi.fn(after(100, 'new'));
    const calls = Promise.all([1, 2].map(() => cache.getOrSet('k', load, refresh)));
    await pass(50);
    expect(await cache.getOrSet('k', fail)).toBe('old');
    expect([await calls, await cache.get('k'), load.mock.calls.length]).toEqual([['new', 'new'], 'new', 1]);
  });

  it.each([true, false])('supersedes a load that began earlier; in the same client: %s', async (isSame) => {
    const earlier = (isSame ? cache : await connect()).getOrSet('k', after(100, 'earlier'));
    await pass(50);
    expect(await cache.getOrSet('k', after(100, 'later'), refresh)).toBe('later');
    expect([await earlier, await cache.get('k')]).toEqual(['earlier', 'later']);
  });

  it('keeps the old value if it fails, and loses against a delete', async () => {
    await cache.set('k', 'old');
    await expect(cache.getOrSet('k', fail, refresh)).rejects.toThrow('down');
    expect(await cache.getOrSet('k', () => cache.take('k'), refresh)).toBe('old');
    expect(await cache.has('k')).toBe(false);
  });
});

it('jitter spreads the ends of values over its share of their ttl', async () => {
  const keys = Array.from({ length: 300 }, (_, at) => `k${at}`);
  await Promise.all(keys.map((key) => cache.getOrSet(key, () => 1, { ttl: '50h', jitter: 0.1 })));
  const hours = await Promise.all(keys.map(async (key) => Math.round(Number(await cache.ttl(key)) / 3_600_000)));
  expect([...new Set(hours)].sort()).toEqual([45, 46, 47, 48, 49, 50]);
  await cache.getOrSet('lasting', () => 1, { jitter: 1 });
  expect(await cache.ttl('lasting')).toBe(Infinity);
});
