import { AsyncLocalStorage } from 'node:async_hooks';
import { runInNewContext } from 'node:vm';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { commandChannel } from '../../../src/client/keyspace/tracing.js';
import { fakeHenge } from '../../../src/client/testing/index.js';
import { Henge } from '../../../src/index.js';
import { Opcode, RequestFlag, Status } from '../../../src/protocol/index.js';
import { PORT, ReferenceServer } from '../../support/client-server.js';
import { pass, useSteadyTime } from '../../support/steady-time.js';

let server: ReferenceServer;
let cache: Henge;
let other: Henge;
let queries: string[];

/** The row of `x` does not exist. */
async function rows(keys: string[]) {
  queries.push(keys.join(''));
  await pass(50);
  return new Map(keys.filter((key) => key !== 'x').map((key) => [key, key.toUpperCase()]));
}
const list = async (client: Henge, keys: string, options = {}) =>
  (await client.getOrSetMany([...keys], rows, options)).map((value) => value ?? '-').join('');

useSteadyTime();
beforeEach(async () => {
  server = await ReferenceServer.start('a', PORT);
  cache = await Henge.connect({ seeds: server.address, loadsMax: 1 });
  other = await Henge.connect({ seeds: server.address, loadsMax: 1 });
  queries = [];
});
afterEach(async () => {
  await Promise.all([cache.close(), other.close()]);
  await server.stop();
});

it('loads each missing key once, and returns the values in the order of the keys', async () => {
  await cache.set('b', '2');
  expect([await list(cache, 'cbxac'), await list(cache, 'abc'), await list(cache, '')]).toEqual(['C2-AC', 'A2C', '']);
  expect(queries).toEqual(['cxa']);
});

it('bounds a batch by batchMax', async () => {
  expect([await list(cache, 'abcde', { batchMax: 2 }), queries]).toEqual(['ABCDE', ['ab', 'cd', 'e']]);
});

it("gives the loader the keys as they were written, in the caller's async context", async () => {
  await using fake = fakeHenge({ hashTags: false });
  const [keys, request] = [['{a}', Buffer.of(0xff)], new AsyncLocalStorage()];
  const load = vi.fn((missing: typeof keys) => new Map(missing.map((key) => [Buffer.from(key), request.getStore()])));
  expect(await request.run(7, () => fake.namespace('n').getOrSetMany(keys.values(), load))).toEqual([7, 7]);
  request.disable();
  expect([load.mock.calls[0]?.[0], await fake.namespace('n').getMany(keys)]).toEqual([keys, [7, 7]]);
});

it('shares keys with other lists, clients and single calls', async () => {
  const single = pass(10).then(() => cache.getOrSet('c', () => 'again'));
  const results = await Promise.all([list(cache, 'abc'), list(other, 'edcb'), list(cache, 'fea'), single]);
  expect([results, [...queries.join('')].sort().join('')]).toEqual([['ABC', 'EDCB', 'FEA', 'C'], 'abcdef']);
});

it('loads the keys that another process gives up in one batch', async () => {
  const failing = other.getOrSetMany([...'abcd'], () => pass(300).then(() => Promise.reject(new Error('down'))));
  const failed = expect(failing).rejects.toThrow('down');
  await pass(10);
  expect([await list(cache, 'abcde'), queries]).toEqual(['ABCDE', ['e', 'abcd']]);
  await failed;
});

it('makes one query after a clear, and while the cache fails', async () => {
  await cache.clear();
  await list(cache, 'abc');
  server.intercept = ({ key }) => (`${key}` === 'e' ? { status: Status.BUSY } : 'serve');
  expect([await list(cache, 'def'), queries]).toEqual(['DEF', ['abc', 'def']]);
});

it('stores no row beside a concurrent delete', async () => {
  await Promise.all([list(cache, 'ab'), pass(20).then(() => other.delete('a'))]);
  expect(await cache.getMany(['a', 'b'])).toEqual([undefined, 'B']);
});

it.each([{ staleWhileRevalidate: '1h' }, { staleIfError: '1h', staleIfSlow: 0 }])(
  'refreshes its stale keys together, and removes those that are left out, with %j',
  async (stale) => {
    const options = { ttl: 500, ...stale };
    for (const key of 'abx') await cache.getOrSet(key, () => '0', options);
    await pass(600);
    expect(await list(cache, 'abx', options)).toBe('000');
    await pass(100);
    expect([await list(cache, 'abx', options), queries]).toEqual(['AB-', ['abx', 'x']]);
  },
);

it('takes the ttl and the tags of each key from functions', async () => {
  const ttl = (_: string, key: string) => (key === 'c' ? 0 : '1h');
  const options = { ttl, tags: (value: string, key: string) => [value + key] };
  await list(cache, 'abcx', options);
  await cache.invalidateTags('Aa');
  expect([await list(cache, 'abc', options), queries]).toEqual(['ABC', ['abcx', 'ac']]);
});

it('runs nested in loaders with one permit, and refuses a cycle', async () => {
  const nested = (keys: string[]) => list(cache, 'ab').then(() => rows(keys));
  expect(await cache.getOrSet('page', () => cache.getOrSetMany(['c', 'd'], nested))).toEqual(['C', 'D']);
  const cyclic = (keys: string[]): Promise<unknown> =>
    cache.getOrSetMany(keys, (missing) => cyclic(['f']).then(() => rows(missing)));
  await expect(cyclic(['e', 'f'])).rejects.toMatchObject({ code: 'LOAD_CYCLE', key: 'f' });
});

it.each([true, false])('aborts its loader only if no key has a caller; one has: %s', async (hasCaller) => {
  const request = new AbortController();
  const load = vi.fn((keys: string[], _: { signal: AbortSignal }) => rows(keys));
  const aborted = expect(cache.getOrSetMany(['a', 'b'], load, { signal: request.signal })).rejects.toThrow('aborted');
  const single = hasCaller && cache.getOrSet('b', () => 'again');
  await pass(20);
  request.abort();
  await Promise.all([aborted, pass(100)]);
  expect([await single, load.mock.calls[0]?.[1].signal.aborted]).toEqual([hasCaller && 'B', !hasCaller]);
});

it.each([
  [['A'], 'not an array'],
  [{ a: 'A' }, 'not an object'],
  [undefined, 'not undefined'],
  [
    new Map<unknown, string>([
      ['a', 'A'],
      [1, 'B'],
    ]),
    'type number',
  ],
  [new Map([['a', Promise.resolve('A')]]), 'not of promises'],
])('refuses the result %o, stores nothing and releases its leases', async (result, message) => {
  await expect(cache.getOrSetMany(['a', '1'], () => result as never)).rejects.toThrow(message);
  await pass(10);
  const ends = server.seen.filter(({ opcode, flags }) => opcode === Opcode.SET || flags >= RequestFlag.GIVE_BACK);
  expect(ends.map(({ opcode }) => opcode)).toEqual([Opcode.GET, Opcode.GET]);
});

it.each([
  { batchMax: 0 },
  { jitter: 10 },
  { jitter: '0.1' },
  { refresh: 'yes' },
  { validate: {} },
  { staleIfSlow: 200 },
  { staleIfSlow: 'soon' },
  { tags: 't' },
  { ack: 'most' },
])('refuses %j before it reads', async (options) => {
  await expect(list(cache, 'ab', options)).rejects.toThrow(Object.keys(options)[0]);
  expect(server.seen.map(({ opcode }) => opcode)).not.toContain(Opcode.GET);
});

it('uses the near cache, and is traced as one call', async () => {
  await using fake = fakeHenge({ near: true });
  await fake.setMany({ a: '1', b: '2', c: 3 });
  await fake.getMany(['a', 'c']);
  const calls: unknown[] = [];
  const listener = (call: unknown) => calls.push(call);
  commandChannel.asyncEnd.subscribe(listener);
  const values = await list(fake, 'abcd', { validate: (value: unknown) => typeof value === 'string' });
  commandChannel.asyncEnd.unsubscribe(listener);
  expect([values, queries]).toEqual(['12CD', ['cd']]);
  expect(calls).toMatchObject([{ command: 'getOrSetMany', keyCount: 4, outcomes: { nearHit: 1, hit: 1, loaded: 2 } }]);
});

it('returns no stale value of a batch that it has waited for anyway', async () => {
  const options = { ttl: 50, staleIfError: '1h', staleIfSlow: 5 };
  for (const key of 'ax') await cache.getOrSet(key, () => '0', options);
  await pass(100);
  expect([await list(cache, 'bax', options), queries]).toEqual(['BA-', ['bax']]);
});

it("takes an Error in the result for that key's failure, as a DataLoader means it", async () => {
  const result = new Map(Object.entries({ a: runInNewContext("new Error('down')"), b: 'B' }));
  await expect(cache.getOrSetMany(['a', 'b'], () => result)).rejects.toThrow('down');
  await pass(20);
  expect(await cache.getMany(['a', 'b'])).toEqual([undefined, 'B']);
});

it('holds a bounded number of leases, however long it is', async () => {
  await using fake = fakeHenge();
  const keys = Array.from({ length: 11_000 }, (_, at) => `${at}`);
  const load = vi.fn((missing: string[]) => new Map(missing.map((key) => [key, key])));
  expect(await fake.getOrSetMany(keys, load)).toEqual(keys);
  await fake.deleteMany(['0', '10999']);
  await fake.getOrSetMany(keys, load);
  expect(load.mock.calls.map(([missing]) => missing.length)).toEqual([5_000, 5_000, 1_000, 2]);
});
