/** Loaders that call getOrSet. */

import { executionAsyncId } from 'node:async_hooks';
import { setImmediate as tick } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Henge } from '../../../src/index.js';
import { Hint, META_BYTES, Opcode, RequestFlag, type RequestFrame, Status } from '../../../src/protocol/index.js';
import { PORT, ReferenceServer } from '../../support/client-server.js';
import { pass, useSteadyTime } from '../../support/steady-time.js';

const LOADS_MAX = 3;

let server: ReferenceServer;
let client: Henge;
let other: Henge;

useSteadyTime();

beforeEach(async () => {
  server = await ReferenceServer.start('a', PORT);
  const options = { seeds: server.address, loadsMax: LOADS_MAX, loadDeadlineMs: 4_000 };
  client = await Henge.connect(options);
  other = await Henge.connect(options);
});

afterEach(async () => {
  await Promise.all([client.close(), other.close()]);
  await server.stop();
});

class Database {
  openMost = 0;
  #open = 0;

  readonly query = async (): Promise<number> => {
    this.openMost = Math.max(this.openMost, ++this.#open);
    await pass(2);
    this.#open--;
    return 1;
  };
}

const times = <T>(count: number, call: (i: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length: count }, (_, i) => call(i)));
const sum = (numbers: number[]): number => numbers.reduce((a, b) => a + b, 0);

describe('nested loads', () => {
  it('end at any fan-out, and at most loadsMax of them query at once', async () => {
    const database = new Database();
    const tree = (key: string, depth: number): Promise<number> =>
      client.namespace(`level${depth}`).getOrSet(key, async () => {
        await database.query();
        const leaves = depth === 0 ? 1 : sum(await times(4, (i) => tree(`${key}.${i}`, depth - 1)));
        await database.query();
        return leaves;
      });
    expect(sum(await times(5, (i) => tree(`${i}`, 2)))).toBe(80);
    expect(database.openMost).toBe(LOADS_MAX);
  });

  it('end at any depth', async () => {
    const chain = (depth: number): Promise<number> =>
      client.getOrSet(`k${depth}`, async () => (depth === 0 ? 0 : 1 + (await chain(depth - 1))));
    expect(await chain(200)).toBe(200);
  });

  it('do not let more top-level loaders begin', async () => {
    const inner = () => client.getOrSet('inner', () => pass(100).then(() => 1));
    const outer = vi.fn(inner);
    const asked = times(20, (i) => client.getOrSet(`outer${i}`, outer));
    await pass(50);
    expect(outer).toHaveBeenCalledTimes(LOADS_MAX);
    expect(sum(await asked)).toBe(20);
  });

  it('end if a top-level caller began the inner load, and it waits for a permit', async () => {
    const load = vi.fn(() => 1);
    const outer = () => pass(20).then(() => client.getOrSet('inner', load));
    const outers = times(LOADS_MAX + 2, (i) => client.getOrSet(`outer${i}`, outer));
    expect(await client.getOrSet('inner', load)).toBe(1);
    expect(sum(await outers)).toBe(LOADS_MAX + 2);
    expect(load).toHaveBeenCalledTimes(1);
  });

  it('end if two clients load through each other, each within its own limit', async () => {
    const through = (outer: Henge, inner: Henge, name: string, database: Database) =>
      times(10, (i) =>
        outer.getOrSet(`${name}${i}`, async () => {
          await pass(10);
          return sum(await times(3, (j) => inner.getOrSet(`${name}${i}.${j}`, database.query)));
        }),
      );
    const [first, second] = [new Database(), new Database()];
    const results = await Promise.all([through(client, other, 'a', first), through(other, client, 'b', second)]);
    expect(results.map(sum)).toEqual([30, 30]);
    expect(Math.max(first.openMost, second.openMost)).toBeLessThanOrEqual(LOADS_MAX);
  });

  it('end if the lease of the inner key waits for a permit of another client', async () => {
    const ask = (cache: Henge, own: string, theirs: string) => [
      times(LOADS_MAX, (i) =>
        cache.getOrSet(`${own}${i}`, async () => {
          await pass(20);
          return cache.getOrSet(theirs, () => 1);
        }),
      ),
      cache.getOrSet(own, () => 1),
    ];
    await Promise.all([...ask(client, 'a', 'b'), ...ask(other, 'b', 'a')]);
    expect(await client.getMany(['a0', 'b0'])).toEqual([1, 1]);
  });

  it('let another process load a key whose permit cannot come', async () => {
    const theirs = Buffer.from('theirs');
    const loading = { status: Status.NOT_FOUND, hints: Hint.LOADING, extras: Buffer.alloc(META_BYTES, 1) };
    server.intercept = ({ key }) => (key.equals(theirs) ? loading : 'serve');
    const outers = times(LOADS_MAX, (i) => client.getOrSet(`outer${i}`, () => client.getOrSet(theirs, () => 1)));
    const queued = client.getOrSet('ours', () => 1);
    const isGivenBack = ({ opcode, flags }: RequestFrame) => opcode === Opcode.GET && flags >= RequestFlag.GIVE_BACK;
    await pass(1_000);
    expect(server.seen.filter(isGivenBack).map(({ key }) => key.toString())).toContain('ours');
    server.intercept = () => 'serve';
    expect(sum([...(await outers), await queued])).toBe(LOADS_MAX + 1);
  });

  it('end in background revalidation', async () => {
    const options = { ttl: 30, staleWhileRevalidate: '1m' } as const;
    await times(LOADS_MAX, (i) => client.getOrSet(`k${i}`, () => 0, options));
    await pass(50);
    const load = (i: number) => () => pass(10).then(() => client.getOrSet(`inner${i}`, () => 1));
    const lasting = { ...options, ttl: '1m' } as const;
    expect(sum(await times(LOADS_MAX, (i) => client.getOrSet(`k${i}`, load(i), lasting)))).toBe(0);
    await pass(200);
    expect(await times(LOADS_MAX, (i) => client.get(`k${i}`))).toEqual([1, 1, 1]);
  });

  it('leave promises untracked once no loader runs', async () => {
    const isTracked = async (): Promise<boolean> => {
      await tick();
      const before = executionAsyncId();
      await null;
      return executionAsyncId() !== before;
    };
    const before = await isTracked();
    await client.getOrSet('outer', () => client.getOrSet('inner', () => 1));
    expect(await isTracked()).toBe(before);
  });
});

it('a caller that leaves during its read starts no loader, and gives the lease back', async () => {
  const controller = new AbortController();
  const load = vi.fn(() => 1);
  const asked = client.getOrSet('k', load, { signal: controller.signal });
  controller.abort();
  await expect(asked).rejects.toMatchObject({ code: 'ABORTED' });
  await pass(100);
  expect(load).not.toHaveBeenCalled();
  expect(server.seen.filter(({ flags }) => (flags & RequestFlag.GIVE_BACK) !== 0)).toHaveLength(1);
});

describe('a key that loads itself', () => {
  const CYCLE = { code: 'LOAD_CYCLE' };

  it('gets an error that names the keys', async () => {
    const a = (): Promise<number> => client.getOrSet('a', () => client.namespace('n').getOrSet('b', a));
    await expect(a()).rejects.toMatchObject({ ...CYCLE, key: 'a', message: expect.stringContaining('length 2') });
    expect(await client.getOrSet('a', () => 1)).toBe(1);
  });

  it('gets the error if two callers begin at both ends', async () => {
    const a = (): Promise<number> => client.getOrSet('a', () => pass(10).then(b));
    const b = (): Promise<number> => client.getOrSet('b', () => pass(10).then(a));
    expect(await Promise.allSettled([a(), b()])).toMatchObject([{ reason: CYCLE }, { reason: CYCLE }]);
  });

  it('gets the error through another client', async () => {
    await expect(client.getOrSet('k', () => other.getOrSet('k', () => 1))).rejects.toMatchObject(CYCLE);
  });

  it('gets the error if its loader deletes it first', async () => {
    const k = (): Promise<number> => client.getOrSet('k', () => client.delete('k').then(k));
    await expect(k()).rejects.toMatchObject(CYCLE);
  });

  it('gets the error while the cache is down', async () => {
    await server.stop();
    const k = (): Promise<number> => client.getOrSet('k', k);
    await expect(k()).rejects.toMatchObject(CYCLE);
    server = await ReferenceServer.start('a', PORT);
  });

  it('is no cycle if the call comes after the loader has ended', async () => {
    let later: Promise<unknown> | undefined;
    const slow = client.getOrSet('slow', () => pass(100));
    await client.getOrSet('k', () => {
      later = pass(20).then(() => client.getOrSet('k', () => 2));
    });
    expect(await later).toBe(2);
    await slow;
  });
});
