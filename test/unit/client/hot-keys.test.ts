/** Which keys a client keeps with `hotKeys` and with `near.prefixes`, and what it asks of nodes for them. */
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { momentAt } from '../../../src/client/base/moment.js';
import { HotKeys } from '../../../src/client/hot-keys/hot-keys.js';
import { Sketch } from '../../../src/client/hot-keys/sketch.js';
import { type ConnectOptions, Henge } from '../../../src/client/index.js';
import { fakeHenge } from '../../../src/client/testing/index.js';
import { byteList, Opcode, Status } from '../../../src/protocol/index.js';
import { errorOf, PORT, ReferenceServer } from '../../support/client-server.js';
import { until, useSteadyTime } from '../../support/steady-time.js';

useSteadyTime();

const LONG = { hotKeys: { ttl: '1m' } } as const;
let server: ReferenceServer;
let clients: Henge[];

beforeEach(async () => {
  server = await ReferenceServer.start('a', PORT);
  server.intercept = ({ opcode }) =>
    opcode === Opcode.WATCH ? { status: Status.OK, extras: Buffer.alloc(8) } : 'serve';
  clients = [];
});

afterEach(async () => {
  await Promise.all(clients.map((client) => client.close()));
  await server.stop();
});

async function connect(options: ConnectOptions = {}): Promise<Henge> {
  const client = await Henge.connect({ seeds: server.address, ...options });
  clients.push(client);
  return client;
}

async function fake(options: ConnectOptions): Promise<Henge> {
  const client = fakeHenge(options);
  clients.push(client);
  return client;
}

async function isHit(client: Henge, key: string): Promise<boolean> {
  const { hits } = client.metrics().near;
  await client.get(key);
  return client.metrics().near.hits > hits;
}

async function heat(client: Henge, key: string): Promise<void> {
  await client.getMany(Array(64).fill(key));
  await until(() => isHit(client, key));
}

describe.for([
  { name: 'a client', make: connect },
  { name: 'a fake client', make: fake },
])('$name', ({ make }) => {
  it('keeps hot keys, and no others', async () => {
    const client = await make(LONG);
    await client.setMany({ hot: { list: [1] }, cold: 2 });
    await heat(client, 'hot');
    (await client.get<{ list: number[] }>('hot'))?.list.push(2);
    expect(await client.get('hot')).toEqual({ list: [1] });
    expect([await isHit(client, 'cold'), await isHit(client, 'cold')]).toEqual([false, false]);
  });

  it('sees its own writes to a hot key at once', async () => {
    const client = await make(LONG);
    const changes = [
      [() => client.set('n:\ufffd', 1), 1],
      [() => client.set(Buffer.from('n:\ufffd'), 2), 2],
      [() => client.set('n:\ud800', 3), 3],
      [() => client.namespace('n').increment('\ufffd'), 4],
      [() => client.delete('n:\ufffd'), undefined],
      [() => client.getOrSet('n:\ufffd', () => 5), 5],
      [() => client.clear(), undefined],
    ] as const;
    for (const [change, value] of changes) {
      await heat(client, 'n:\ufffd');
      await change();
      expect(await client.get('n:\ufffd')).toBe(value);
    }
  });

  it('serves no hot key that has expired, or after it was closed', async () => {
    const client = await make(LONG);
    await client.setMany([['short', 1, { ttl: '10s' }] as const, ['long', 2] as const]);
    await heat(client, 'short');
    vi.setSystemTime(Date.now() + 11_000);
    expect(await client.get('short')).toBeUndefined();
    await heat(client, 'long');
    await client.close();
    expect((await errorOf(client.get('long'))).code).toBe('CLOSED');
  });

  it('keeps only the keys with one of its prefixes', async () => {
    const client = await make({ near: { prefixes: ['user:', 'city:'] } });
    await client.setMany({ 'user:1': 1, 'city:1': 2, 'order:1': 3 });
    for (const key of ['user:1', 'city:1']) await until(() => isHit(client, key));
    expect([await isHit(client, 'order:1'), await isHit(client, 'order:1')]).toEqual([false, false]);
  });
});

describe('a hot key', () => {
  it('costs no request and no watch, also if it is large or missing, or read by getOrSet', async () => {
    const client = await connect(LONG);
    await client.setMany({ large: 'x'.repeat(200_000), loaded: 1 });
    for (const key of ['large', 'missing']) await heat(client, key);
    for (let i = 0; i < 64; i++) await client.getOrSet('loaded', () => 2);
    const requests = server.count(Opcode.GET);
    await client.getMany(['large', 'missing']);
    expect(await client.getOrSet('loaded', () => 2)).toBe(1);
    expect([server.count(Opcode.GET), server.count(Opcode.WATCH)]).toEqual([requests, 0]);
  });

  it("shows another client's write after 100 ms, and at once to a read with a level", async () => {
    const [client, other] = [await connect({ hotKeys: true }), await connect()];
    for (const pass of [() => vi.advanceTimersByTime(100), () => vi.setSystemTime(Date.now() + 100)]) {
      await other.set('key', 'old');
      await heat(client, 'key');
      await other.set('key', 'new');
      expect(await client.get('key', { read: 'primary' })).toBe('new');
      pass();
      expect(await client.get('key')).toBe('new');
    }
  });

  it('is kept beside the prefixes, which alone are watched', async () => {
    const client = await connect({ ...LONG, near: { prefixes: ['user:', 'city:'] } });
    await heat(client, 'order:1');
    const lists = server.seen.filter(({ opcode }) => opcode === Opcode.WATCH).map(({ value }) => value);
    expect(lists.at(-1)).toEqual(byteList([Buffer.from('city:'), Buffer.from('user:')]));
  });

  it('is not kept while the copies fill their memory', () => {
    const hot = new HotKeys<number>(100);
    const keep = (key: number, nowMs: number): void =>
      hot.keep(String(key), { item: key, bytes: 1_048_576, ttlMs: 1_000, askedAt: momentAt(nowMs) }, nowMs);
    for (let key = 0; key < 100; key++) keep(key, 0);
    expect(hot.size).toBe(31);
    keep(100, 100);
    expect([hot.size, hot.find('100', 100)]).toEqual([1, 100]);
  });
});

describe('the sketch', () => {
  it('finds a key with 1 % of the reads among 200,000 others, and forgets it', () => {
    const sketch = new Sketch();
    let falseHits = 0;
    for (let i = 0; i < 200_000; i++) {
      if (i % 100 === 0) sketch.count('{tag}hot', 0);
      if (sketch.count(`{tag}${i}`, 0)) falseHits++;
    }
    expect([sketch.isHot('{tag}hot'), falseHits]).toEqual([true, 0]);
    expect(sketch.count('{tag}hot', 5_000)).toBe(false);
  });

  it('takes no key for hot that is read five times a second', () => {
    const sketch = new Sketch();
    expect(Array.from({ length: 500 }, (_, i) => sketch.count('key', i * 200))).not.toContain(true);
  });
});

it.for([
  { hotKeys: 'yes' },
  { hotKeys: { ttl: 0 } },
  { hotKeys: { items: 5 } },
  { hotKeys: true, read: 'quorum' },
  { near: { prefixes: 'user:' } },
  { near: { prefixes: [] } },
  { near: { prefixes: [7] } },
  { near: { prefixes: Array.from({ length: 65 }, (_, i) => `${i}:`) } },
  { near: { prefixes: ['x'.repeat(5_000)] } },
])('refuses wrong options: %#', (options) => {
  expect(() => fakeHenge(options as never)).toThrow(/hotKeys|near\.prefixes/);
});
