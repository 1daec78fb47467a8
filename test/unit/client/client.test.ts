/** The client against the reference server: what every method promises. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Henge, HengeError, type Key } from '../../../src/index.js';
import { Opcode, RequestFlag, Status } from '../../../src/protocol/index.js';
import { PORT, ReferenceServer, topologyOf } from '../../support/client-server.js';
import { useSteadyTime } from '../../support/steady-time.js';

let server: ReferenceServer;
let client: Henge;

useSteadyTime();

beforeEach(async () => {
  server = await ReferenceServer.start('a', PORT);
  client = await Henge.connect({ seeds: server.address });
});

afterEach(async () => {
  await client.close();
  await server.stop();
});

const codeOf = (promise: Promise<unknown>): Promise<unknown> =>
  promise.then(
    () => 'none',
    (error: unknown) => (error instanceof HengeError ? error.code : error),
  );

async function collect<T>(keys: AsyncIterable<T>): Promise<T[]> {
  const collected: T[] = [];
  for await (const key of keys) collected.push(key);
  return collected;
}

describe('keys', () => {
  const keys: [string, Key][] = [
    ['__proto__', '__proto__'],
    ['constructor', 'constructor'],
    ['not UTF-8', Buffer.from([0xff, 0xfe, 0x00])],
    ['of one byte', new Uint8Array([0])],
    ['of 65,535 bytes', 'k'.repeat(65_535)],
    ['of 65,535 bytes in 21,845 characters', '世'.repeat(21_845)],
    ['with a hash tag', '{tag}:ключ'],
  ];

  it.each(keys)('%s: is found under its key', async (_, key) => {
    await client.set(key, { of: 'stone' });
    expect(await client.get(key)).toEqual({ of: 'stone' });
    const listed = await collect(client.scan());
    expect(listed.map((one) => Buffer.from(one as string).equals(Buffer.from(key as string)))).toEqual([true]);
    expect(await client.delete(key)).toBe(true);
    expect(await client.get(key)).toBeUndefined();
  });

  it.each([
    ['an empty one', ''],
    ['no bytes', new Uint8Array()],
    ['65,536 bytes', 'k'.repeat(65_536)],
    ['65,538 bytes in fewer characters', '世'.repeat(21_846)],
    ['a number', 5 as unknown as string],
    ['undefined', undefined as unknown as string],
  ])('%s: is refused with INVALID_KEY', async (_, key) => {
    const calls = [
      client.get(key),
      client.set(key, 1),
      client.delete(key),
      client.has(key),
      client.increment(key),
      client.append(key, 'x'),
      client.getOrSet(key, () => 1),
      client.getMany([key]),
    ];
    expect(new Set(await Promise.all(calls.map(codeOf)))).toEqual(new Set(['INVALID_KEY']));
    expect(await client.get('still works')).toBeUndefined();
  });
});

describe('get and set', () => {
  it('a missing key is undefined', async () => {
    expect(await client.get('k')).toBeUndefined();
    expect(await client.getEntry('k')).toBeUndefined();
    expect(await client.ttl('k')).toBeUndefined();
    expect(await client.has('k')).toBe(false);
    expect(await client.delete('k')).toBe(false);
    expect(await client.touch('k', '1m')).toBe(false);
  });

  it('undefined is refused as a value, and so is a value that is too large', async () => {
    expect(await codeOf(client.set('k', undefined))).toBe('INVALID_ARGUMENT');
    expect(await codeOf(client.set('k', () => 1))).toBe('INVALID_ARGUMENT');
    expect(await codeOf(client.set('k', Buffer.alloc(1_048_577)))).toBe('VALUE_TOO_LARGE');
    expect(await codeOf(client.set('k', 'é'.repeat(524_289)))).toBe('VALUE_TOO_LARGE');
    await client.set('k', Buffer.alloc(1_048_576, 7));
    const largest = await client.get<Buffer>('k');
    expect(largest?.equals(Buffer.alloc(1_048_576, 7))).toBe(true);
  });

  it('a promise is refused as a value, since an `await` is missing', async () => {
    expect(await codeOf(client.set('k', Promise.resolve(1)))).toBe('INVALID_ARGUMENT');
    expect(await codeOf(client.set('k', { user: Promise.resolve(1) }))).toBe('INVALID_ARGUMENT');
  });

  it('a value is stored as it was when set was called', async () => {
    const value = Buffer.from('before');
    const stored = client.set('k', value);
    value.fill(0);
    await stored;
    expect(await client.get('k')).toEqual(Buffer.from('before'));
  });

  it('values do not change when later responses arrive', async () => {
    await client.set('a', Buffer.alloc(100, 'a'));
    await client.set('b', Buffer.alloc(100, 'b'));
    const first = await client.get<Buffer>('a');
    await Promise.all(Array.from({ length: 100 }, () => client.get('b')));
    expect(first).toEqual(Buffer.alloc(100, 'a'));
  });

  it('many keys at once come back in the order of the keys', async () => {
    const keys = Array.from({ length: 10_000 }, (_, i) => `k${i}`);
    await client.setMany(keys.map((key, i) => [key, i] as const));
    expect(await client.getMany([...keys, 'missing'])).toEqual([...keys.map((_, i) => i), undefined]);
    expect(await client.deleteMany([...keys.slice(0, 10), 'missing'])).toBe(10);
    await client.setMany({ x: 1, y: 'two' }, { ttl: '1m' });
    expect(await client.getMany(['x', 'y'])).toEqual([1, 'two']);
  });

  it("setMany prefers an entry's options to those of the call", async () => {
    const entries = [
      ['short', 1],
      ['long', 2, { ttl: '1h' }],
    ] as const;
    await client.setMany(entries, { ttl: '1m' });
    expect(await client.ttl('short')).toBeLessThanOrEqual(60_000);
    expect(await client.ttl('long')).toBeGreaterThan(3_590_000);
  });

  it('setMany takes a record whose type is an interface', async () => {
    interface Limits {
      requests: number;
      bytes?: number;
    }
    const limits: Limits = { requests: 5 };
    await client.setMany(limits);
    expect(await client.get('requests')).toBe(5);
  });

  it('take gives a value to only one of its callers', async () => {
    await client.set('job', { number: 7 });
    const taken = await Promise.all(Array.from({ length: 10 }, () => client.take('job')));
    expect(taken.filter((value) => value !== undefined)).toEqual([{ number: 7 }]);
    expect(await client.has('job')).toBe(false);
  });

  it('take gives the newer value when the key is written meanwhile', async () => {
    await client.set('job', 'old');
    let isWritten = false;
    server.intercept = ({ opcode }) => {
      const item = server.items.get('job');
      if (opcode === Opcode.DELETE && item !== undefined && !isWritten) {
        server.items.set('job', { ...item, value: Buffer.from('new'), time: item.time + 1n });
        isWritten = true;
      }
      return 'serve';
    };
    expect(await client.take('job')).toBe('new');
  });

  it('take finds a key missing only with the copies of its level', async () => {
    const levels: number[] = [];
    server.intercept = ({ opcode, flags }) => {
      if (opcode === Opcode.GET) levels.push(flags & 3);
      return 'serve';
    };
    for (const ack of ['one', 'quorum', 'all'] as const) await client.take('missing', { ack });
    expect(levels).toEqual([0, 1, 1]);
  });

  it('all requests of a tick are sent together, and responses may come in any order', async () => {
    await Promise.all(Array.from({ length: 2_000 }, (_, i) => client.set(`k${i}`, `value ${i}`)));
    const values = await Promise.all(Array.from({ length: 2_000 }, (_, i) => client.get(`k${1_999 - i}`)));
    expect(values).toEqual(Array.from({ length: 2_000 }, (_, i) => `value ${1_999 - i}`));
  });

  it('a toJSON method may use the client', async () => {
    const pending: Promise<unknown>[] = [];
    const value = new (class {
      toJSON(): string {
        pending.push(client.set('inner', 1));
        return 'outer value';
      }
    })();
    await client.set('outer', { value });
    await Promise.all(pending);
    expect(await client.get('outer')).toEqual({ value: 'outer value' });
    expect(await client.get('inner')).toBe(1);
  });

  it('compresses large values when asked to, and every client reads them', async () => {
    const compressing = await Henge.connect({ seeds: server.address, compression: 'brotli' });
    const text = 'stone '.repeat(10_000);
    await compressing.set('k', text);
    expect(server.items.get('k')?.value.length).toBeLessThan(1_000);
    expect(await client.get('k')).toBe(text);
    await compressing.close();
  });
});

describe('counters and appends', () => {
  it('increment creates and adds, and returns a number or a bigint, like its argument', async () => {
    expect(await client.increment('n')).toBe(1);
    expect(await client.increment('n', 41)).toBe(42);
    expect(await client.decrement('n', 2)).toBe(40);
    expect(await client.increment('n', 2n)).toBe(42n);
    expect(await client.get('n')).toBe(42);
    expect(await client.increment('m', 5, { initial: 100, ttl: '1h' })).toBe(105);
    expect(await client.ttl('m')).toBeGreaterThan(3_590_000);
    expect(await client.increment('absent', 1, { create: false })).toBeUndefined();
    expect(await client.increment('big', 2n ** 62n)).toBe(2n ** 62n);
    expect(await client.get('big')).toBe(2n ** 62n);
  });

  it('increment is exact for negative numbers, beyond 32 bits, and at the ends of the safe range', async () => {
    const max = Number.MAX_SAFE_INTEGER;
    for (const by of [-1, 2 ** 31, -(2 ** 31) - 1, 2 ** 32, -(2 ** 32), max, -max]) {
      expect(await client.increment(`by ${by}`, by)).toBe(by);
      expect(await client.increment(`by ${by}`, -by)).toBe(0);
    }
    await expect(client.increment('sum', 2, { initial: max })).rejects.toMatchObject({ code: 'UNSAFE_INTEGER' });
    expect(await client.get('sum')).toBe(BigInt(max) + 2n);
  });

  it('incrementEntry also returns the time left', async () => {
    expect(await client.incrementEntry('n')).toEqual({
      value: 1,
      version: expect.any(String),
      ttlMs: Number.POSITIVE_INFINITY,
    });
    await client.incrementEntry('rate', 1, { ttl: '1m' });
    const { value, ttlMs } = await client.incrementEntry('rate', 2n, { ttl: '1h' });
    expect(value).toBe(3n);
    expect(ttlMs).toBeLessThanOrEqual(60_000);
  });

  it('errors have codes, and tell whether the counter has changed', async () => {
    await client.set('text', 'stone');
    expect(await codeOf(client.increment('text'))).toBe('NOT_A_NUMBER');
    await client.set('n', Number.MAX_SAFE_INTEGER);
    await expect(client.increment('n')).rejects.toMatchObject({ code: 'UNSAFE_INTEGER', maybeApplied: true });
    expect(await client.get('n')).toBe(2n ** 53n);
    await client.set('max', 2n ** 63n - 1n);
    expect(await codeOf(client.increment('max', 1n))).toBe('OVERFLOW');
    expect(await codeOf(client.increment('n', 0.5))).toBe('INVALID_ARGUMENT');
    expect(await codeOf(client.increment('n', 2n ** 63n))).toBe('INVALID_ARGUMENT');
  });

  it('append adds to text and bytes, and gives the length in bytes', async () => {
    expect(await client.append('k', 'Stone')).toBe(5);
    expect(await client.append('k', 'hengé')).toBe(11);
    expect(await client.get('k')).toBe('Stonehengé');
    expect(await client.append('b', new Uint8Array([1, 2]))).toBe(2);
    expect(await client.get('b')).toEqual(Buffer.from([1, 2]));
    expect(await client.append('absent', 'x', { create: false })).toBeUndefined();
  });
});

describe('calls with many keys', () => {
  it('refuse a string, which would be a list of its characters', async () => {
    await client.setMany({ a: 1, b: 2 });
    for (const call of [client.deleteMany('ab'), client.getMany('ab'), client.setMany('ab' as never)]) {
      expect(await codeOf(call)).toBe('INVALID_ARGUMENT');
    }
    expect(await client.getMany(['a', 'b'])).toEqual([1, 2]);
  });

  it('say that setMany needs pairs', async () => {
    // @ts-expect-error: the compiler refuses it too
    expect(await codeOf(client.setMany(['a', 1]))).toBe('INVALID_ARGUMENT');
  });

  it('refuse to compile if setMany gets no values, such as a promise of them', () => {
    const wrong: Parameters<typeof client.setMany>[0][] = [
      // @ts-expect-error
      Promise.resolve({ a: 1 }),
      // @ts-expect-error
      () => ({ a: 1 }),
      // @ts-expect-error
      new Date(),
    ];
    expect(wrong).toHaveLength(3);
  });

  it('reject when the list itself fails, and handle the failures of requests that it began', async () => {
    const unhandled: unknown[] = [];
    const note = (error: unknown) => unhandled.push(error);
    process.on('unhandledRejection', note);
    const broken = (function* () {
      yield '';
      throw new Error('the list broke');
    })();
    await expect(client.getMany(broken)).rejects.toThrow('the list broke');
    // Node reports unhandled rejections before it goes on to the next iteration of the event loop.
    await new Promise((resolve) => setImmediate(resolve));
    process.off('unhandledRejection', note);
    expect(unhandled).toEqual([]);
  });
});

describe('options of a call', () => {
  it('that are no object are refused, instead of ignored', async () => {
    await client.set('k', 1);
    const calls = [
      client.set('k', 2, '5m' as never),
      client.get('k', 60 as never),
      client.getOrSet('k', () => 2, '5m' as never),
      client.clear('prefix' as never),
      collect(client.scan('prefix' as never)),
    ];
    expect(new Set(await Promise.all(calls.map(codeOf)))).toEqual(new Set(['INVALID_ARGUMENT']));
    expect(await client.get('k')).toBe(1);
  });

  it('are shown in the error of a call that got a time to live alone, as other caches take it', async () => {
    await expect(client.set('k', 2, 60 as never)).rejects.toThrow("options like { ttl: '5m' }, not 60");
    await expect(client.get('k', 60 as never)).rejects.toThrow('options like { deadlineMs: 500 }, not 60');
  });

  it('with a wrong choice are refused', async () => {
    expect(await codeOf(client.getOrSet('k', () => 1, { onCacheError: 'ignore' } as never))).toBe('INVALID_ARGUMENT');
    expect(await client.has('k')).toBe(false);
  });

  it('may not have a controller in place of its signal', async () => {
    const signal = new AbortController() as never;
    const calls = [client.set('k', 1, { signal }), client.getOrSet('k', () => 1, { signal }), client.clear({ signal })];
    expect(new Set(await Promise.all(calls.map(codeOf)))).toEqual(new Set(['INVALID_ARGUMENT']));
    expect(() => client.watch('k', { signal })).toThrow('AbortSignal');
    expect(await client.has('k')).toBe(false);
  });

  it('of clear() have no prefix, which would otherwise be ignored, and every key deleted', async () => {
    await client.set('k', 1);
    expect(await codeOf(client.clear({ prefix: 'other:' } as never))).toBe('INVALID_ARGUMENT');
    expect(await client.get('k')).toBe(1);
  });
});

describe('namespaces, scan and clear', () => {
  it('a namespace sees and clears its own keys only', async () => {
    const users = client.namespace('users');
    const admins = users.namespace('admins');
    await client.set('x', 0);
    await users.set('x', 1);
    await admins.set('x', 2);
    await users.set(Buffer.from([0xff]), 3);
    expect(await client.getMany(['x', 'users:x', 'users:admins:x'])).toEqual([0, 1, 2]);
    expect(await collect(admins.scan())).toEqual(['x']);
    expect(await users.clear()).toBe(3);
    expect(await collect(client.scan())).toEqual(['x']);
  });

  it('scan takes many steps, and filters by prefix', async () => {
    await client.setMany(Array.from({ length: 1_700 }, (_, i) => [`k${i}`, i] as const));
    expect(new Set(await collect(client.scan())).size).toBe(1_700);
    expect((await collect(client.scan({ prefix: 'k16' }))).length).toBe(111);
    expect(server.count(Opcode.SCAN)).toBe(3);
  });

  it('scan also returns values, of keys that still exist', async () => {
    const numbers = client.namespace('numbers');
    await numbers.setMany({ one: 1, two: 2, three: 3 });
    const scanned = numbers.scan<number>({ prefix: 't', values: true });
    server.intercept = ({ opcode, key }) => {
      if (opcode === Opcode.GET && key.toString() === 'numbers:two') return { status: Status.NOT_FOUND };
      return 'serve';
    };
    expect(await collect(scanned)).toEqual([['three', 3]]);
    expect(server.seen.find(({ opcode }) => opcode === Opcode.SCAN)?.flags).toBe(RequestFlag.FOR_VALUES);
  });
});

describe('the client', () => {
  it("returns the topology, and a node's statistics", async () => {
    expect(await client.topology()).toEqual(topologyOf([server]));
    await client.set('k', 1);
    expect(await client.stats('a')).toEqual({ items: 1 });
    expect(await codeOf(client.stats('nobody'))).toBe('UNREACHABLE');
  });

  it('spreads keys over all nodes, and walks over all of them', async () => {
    const servers = [server, await ReferenceServer.start('b', PORT + 1), await ReferenceServer.start('c', PORT + 2)];
    for (const one of servers) one.topology = topologyOf(servers);
    const wide = await Henge.connect({ seeds: [server.address, '127.0.0.1:1'] });
    await wide.setMany(Array.from({ length: 3_000 }, (_, i) => [`k${i}`, i] as const));
    for (const one of servers) expect(one.items.size).toBeGreaterThan(700);
    expect((await collect(wide.scan())).length).toBe(3_000);
    expect(await wide.clear()).toBe(3_000);
    for (const one of servers) expect(one.connections).toBeLessThanOrEqual(2);
    await wide.close();
    await servers[1]?.stop();
    await servers[2]?.stop();
  });

  it('refuses calls after close, and nothing else', async () => {
    const inFlight = client.set('k', 1);
    const closed = client.close();
    expect(await codeOf(client.get('k'))).toBe('CLOSED');
    await Promise.all([inFlight, closed, client.close()]);
    expect(server.items.has('k')).toBe(true);
    expect(await codeOf(client.get('k'))).toBe('CLOSED');
    expect(await codeOf(client.topology())).toBe('CLOSED');
  });

  it('closes at the end of its block', async () => {
    {
      await using scoped = await Henge.connect({ seeds: server.address });
      await scoped.set('k', 1);
    }
    expect(await client.get('k')).toBe(1);
    expect(server.connections).toBe(1);
  });

  it('says UNREACHABLE when no seed responds, and INVALID_ARGUMENT for a malformed address', async () => {
    expect(await codeOf(Henge.connect({ seeds: 'non:sense' }))).toBe('INVALID_ARGUMENT');
    expect(await codeOf(Henge.connect({ seeds: '127.0.0.1:1', connectDeadlineMs: 100 }))).toBe('UNREACHABLE');
  });

  it('says in the error of a call which address failed, and why', async () => {
    await using lost = new Henge({ seeds: '127.0.0.1:1', deadlineMs: 100 });
    await expect(lost.get('k')).rejects.toThrow(/127\.0\.0\.1:1 failed: .*ECONNREFUSED/);
  });
});
