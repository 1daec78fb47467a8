/** A call of getOrSet gets no value from before a change that ended before the call began. */
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Henge } from '../../../src/index.js';
import { Encoding, META_BYTES, Opcode, Status } from '../../../src/protocol/index.js';
import { PORT, ReferenceServer } from '../../support/client-server.js';
import { pass, until, useSteadyTime } from '../../support/steady-time.js';

let server: ReferenceServer;
let client: Henge;
let other: Henge;
let row: string;

/** Reads the row at once, and takes long to deliver it. */
const load = vi.fn(() => {
  const value = row;
  return pass(200).then(() => value);
});

useSteadyTime();

beforeEach(async () => {
  server = await ReferenceServer.start('a', PORT);
  client = await Henge.connect({ seeds: server.address });
  other = await Henge.connect({ seeds: server.address });
  row = 'old';
  load.mockClear();
});

afterEach(async () => {
  await Promise.all([client.close(), other.close()]);
  await server.stop();
});

/** Callers that come one by one. */
const stream = (call: () => Promise<string>): Promise<string[]> =>
  Promise.all(Array.from({ length: 20 }, (_, i) => pass(i).then(call)));

const KEYS = {
  missing: async () => undefined,
  stale: () => client.getOrSet('n:k', () => 'stale', { ttl: 1, staleIfError: '1m' }).then(() => pass(10)),
};
const CHANGES = {
  'clear()': () => client.clear(),
  "a namespace's clear()": () => client.namespace('n').clear(),
  "another client's clear()": () => other.clear(),
  "another client's delete": () => other.delete('n:k'),
  "another client's set": () => other.set('n:k', 'new'),
};

describe.each(Object.entries(KEYS))('while a %s key is loaded', (_, prepare) => {
  it.each(Object.entries(CHANGES))('callers after %s get the new value from one load', async (name, change) => {
    await prepare();
    const before = client.getOrSet('n:k', load);
    await until(() => load.mock.calls.length === 1);
    row = 'new';
    await change();
    expect(new Set(await stream(() => client.getOrSet('n:k', load)))).toEqual(new Set(['new']));
    expect(await before).toBe('old');
    expect(await client.get('n:k')).toBe('new');
    expect(load).toHaveBeenCalledTimes(name.endsWith('set') ? 1 : 2);
  });

  it('later callers share the load, also after a clear() of other keys', async () => {
    await prepare();
    const first = client.getOrSet('n:k', load);
    await until(() => load.mock.calls.length === 1);
    await client.namespace('other').clear();
    await Promise.all([first, stream(() => client.getOrSet('n:k', load))]);
    expect(load).toHaveBeenCalledTimes(1);
  });
});

it('callers share a load although the node gives void tokens for a moment after a clear', async () => {
  const before = client.getOrSet('k', load);
  await until(() => load.mock.calls.length === 1);
  row = 'new';
  await client.clear();
  let tokens = 0;
  const voidToken = () => ({ status: Status.NOT_FOUND, extras: Buffer.alloc(META_BYTES, ++tokens) });
  server.intercept = () => (tokens < 10 ? voidToken() : 'serve');
  expect(new Set(await stream(() => client.getOrSet('k', load)))).toEqual(new Set(['new']));
  expect(await before).toBe('old');
  expect(load).toHaveBeenCalledTimes(2);
});

it('a call does not share a read that was sent before it began', async () => {
  await client.set('k', 'old');
  server.intercept = () => 'ignore';
  const before = client.getOrSet('k', load, { onCacheError: 'throw' }).catch(() => undefined);
  await until(() => server.seen.some(({ opcode, key }) => opcode === Opcode.GET && key.toString() === 'k'));
  server.intercept = () => 'serve';
  await other.set('k', 'new');
  expect(await client.getOrSet('k', load, { onCacheError: 'throw' })).toBe('new');
  await before;
});

describe.each([
  ['fails', { status: Status.REFUSED }],
  ['gives no lease', { status: Status.NOT_FOUND }],
  ['cannot record a lease', { status: Status.NOT_FOUND, extras: Buffer.alloc(META_BYTES).fill(1, 16, 17) }],
])('if the cache %s', (_, reply) => {
  it('callers that come during a load share the next one', async () => {
    server.intercept = () => reply;
    const before = client.getOrSet('k', load);
    await until(() => load.mock.calls.length === 1);
    row = 'new';
    expect(new Set(await stream(() => client.getOrSet('k', load)))).toEqual(new Set(['new']));
    expect(await before).toBe('old');
    expect(load).toHaveBeenCalledTimes(2);
  });
});

it.each([
  ['clear', () => client.clear()],
  ['delete', () => client.delete(Buffer.from('k'))],
])("onCacheError: 'stale' returns no value from before this client's %s", async (_, change) => {
  await client.getOrSet('k', load, { onCacheError: 'stale' });
  await change();
  server.intercept = () => ({ status: Status.REFUSED });
  expect(await client.getOrSet('k', () => 'new', { onCacheError: 'stale' })).toBe('new');
});

describe('a value that this client cannot decode', () => {
  const item = (encoding: number, bytes: number[]) => ({
    encoding,
    value: Buffer.from(bytes),
    expiresAt: Number.POSITIVE_INFINITY,
    time: 1n,
  });

  it.each([
    ['an unknown kind', item(0x0f, [1])],
    ['an unknown compression', item(0x70 | Encoding.UTF8, [1])],
    ['an unknown kind with a freshness', item(Encoding.FRESH_UNTIL, [0, 0, 0, 0, 0, 0, 0, 0, 0x0f, 1])],
    ['an unknown extension of MessagePack', item(Encoding.MSGPACK, [0xd4, 0x21, 1])],
  ])('is replaced: %s', async (_, stored) => {
    server.items.set('k', stored);
    expect(await client.getOrSet('k', () => 'loaded')).toBe('loaded');
    expect(await client.get('k')).toBe('loaded');
  });

  it('is replaced if it comes just before a stale value is refreshed', async () => {
    const options = { ttl: 1, staleWhileRevalidate: '1m' } as const;
    await client.getOrSet('k', () => 'stale', options);
    await pass(10);
    let readsOfKey = 0;
    server.intercept = ({ opcode, key }) => {
      if (opcode === Opcode.GET && key.toString() === 'k' && ++readsOfKey === 2) server.items.set('k', item(0x0f, [1]));
      return 'serve';
    };
    expect(await client.getOrSet('k', () => 'loaded', options)).toBe('stale');
    await pass(100);
    expect(server.items.get('k')?.value.includes('loaded')).toBe(true);
  });
});
