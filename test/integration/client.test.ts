/** The client against a cluster of real nodes. fake.test.ts checks what every method promises, against one node. */
import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { takeTimeFrom } from '../../src/client/base/timers.js';
import { Henge, type Key } from '../../src/index.js';
import { block } from '../support/busy-loop.js';
import { TestCluster } from '../support/cluster.js';
import { TestDaemon } from '../support/daemon.js';

/** A connection whose hello gets no response for this long is given up. */
const GREETING_MS = 2_000;

describe('three nodes', () => {
  let cluster: TestCluster;
  let client: Henge;

  beforeAll(async () => {
    cluster = await TestCluster.start('abc', '--workers=1', '--rf=1');
    client = await Henge.connect({ seeds: cluster.seeds });
  });

  afterAll(async () => {
    await client?.close();
    await cluster?.[Symbol.asyncDispose]();
  });

  const keys: [string, Key][] = [
    ['__proto__', '__proto__'],
    ['constructor', 'constructor'],
    ['not UTF-8', Buffer.from([0xff, 0xfe, 0x00])],
    ['of 65,535 bytes', 'k'.repeat(65_535)],
  ];

  it.each(keys)('a key %s can be written, listed, read and deleted', async (_, key) => {
    await client.set(key, 'value');
    expect(await client.get(key)).toBe('value');
    const listed: Buffer[] = [];
    for await (const one of client.scan()) listed.push(Buffer.from(one as string));
    expect(listed.some((one) => one.equals(Buffer.from(key as string)))).toBe(true);
    expect(await client.delete(key)).toBe(true);
    expect(await client.has(key)).toBe(false);
  });

  it('counters are exact, however many callers there are', async () => {
    await Promise.all(Array.from({ length: 1_000 }, (_, i) => client.increment('counter', i)));
    expect(await client.get('counter')).toBe(499_500);
  });

  it('namespaces are scanned and cleared on all nodes, without touching other keys', async () => {
    const space = client.namespace('space');
    await space.setMany(Array.from({ length: 5_000 }, (_, i) => [`k${i}`, i] as const));
    await client.set('spaceship', 1);
    const listed = new Set<string | Buffer>();
    for await (const key of space.scan()) listed.add(key);
    expect(listed.size).toBe(5_000);
    expect(await space.clear()).toBe(5_000);
    expect(await space.get('k1')).toBeUndefined();
    expect(await client.get('spaceship')).toBe(1);
  });

  it('has no connection that keeps the process alive', async () => {
    await client.getMany(Array.from({ length: 100 }, (_, i) => `k${i}`));
    expect(client.metrics().connections).toBe(3);
    expect(process.getActiveResourcesInfo()).not.toContain('TCPSocketWrap');
  });

  it('finishes open calls that take several requests when it is closed', async () => {
    // close() waits for one second of the client's clock, which a busy machine would use up.
    const startMs = performance.now();
    const now = (): number => startMs + (performance.now() - startMs) / 100;
    takeTimeFrom({ setTimeout, setInterval, clearTimeout, performance: { now } });
    onTestFinished(() => takeTimeFrom());
    const closing = await Henge.connect({ seeds: cluster.seeds });
    const pairs = Array.from({ length: 10_000 }, (_, i) => [`closing:${i}`, i] as const);
    await closing.set('taken', 'value');
    const open = [closing.setMany(pairs), closing.take('taken'), closing.getMany(pairs.map(([key]) => key))];
    await closing.close();
    expect((await Promise.all(open))[1]).toBe('value');
    expect(await client.get('closing:9999')).toBe(9_999);
  });

  it('stores what was being loaded when it is closed, but accepts no new calls', async () => {
    const closing = await Henge.connect({ seeds: cluster.seeds });
    let finish: (value: string) => void = () => {};
    const loading = new Promise<string>((resolve) => {
      finish = resolve;
    });
    const hasBegun = new Promise<void>((resolve) => {
      const load = (): Promise<string> => {
        resolve();
        return loading;
      };
      void closing.getOrSet('late', load);
    });
    await hasBegun;
    const closed = closing.close();
    await expect(closing.get('late')).rejects.toMatchObject({ code: 'CLOSED' });
    await expect(closing.getOrSet('other', () => 1)).rejects.toMatchObject({ code: 'CLOSED' });
    finish('value');
    await closed;
    expect(await client.get('late')).toBe('value');
  });

  it('calls are served although their process stood still beyond their deadlines', async () => {
    await client.set('patient', 1);
    const reads = Array.from({ length: 100 }, () => client.get('patient', { deadlineMs: 300 }));
    await new Promise(setImmediate);
    block(500);
    expect(new Set(await Promise.all(reads))).toEqual(new Set([1]));
  });

  async function computeBetweenResponses(pageBytes: number): Promise<void> {
    const pages = Array.from({ length: 600 }, (_, index) => `page:${index}`);
    await client.setMany(pages.map((key) => [key, 'a'.repeat(pageBytes)] as const));
    const render = async (key: string): Promise<unknown> => {
      const page = await client.get(key, { deadlineMs: 500 });
      block(3);
      return page;
    };
    expect(new Set(await Promise.all(pages.map(render)))).toEqual(new Set(['a'.repeat(pageBytes)]));
  }

  it('calls are served although their process computes beyond their deadlines between responses', () =>
    computeBetweenResponses(400));

  // The nodes must send the rest as soon as the sockets have room, so they need a processor that is free.
  it('the same holds for more responses than the sockets can take', { tags: ['slow'] }, () =>
    computeBetweenResponses(10_000),
  );

  it('a new client connects although its process stands still beyond the deadlines', async () => {
    const lost: string[] = [];
    await using fresh = new Henge({ seeds: cluster.seeds, deadlineMs: 500 });
    fresh.on('down', (address) => lost.push(address));
    const first = fresh.get('missing');
    await new Promise(setImmediate);
    block(GREETING_MS);
    expect(await first).toBeUndefined();
    expect(lost).toEqual([]);
  });

  it('the topology names all nodes, and each node returns its statistics', async () => {
    const { members } = await client.topology();
    expect(members.map(({ address }) => address)).toEqual([...'abc'].map((name) => cluster.node(name).address));
    for (const { name } of members) expect(await client.stats(name)).toMatchObject({ items: expect.any(Number) });
  });
});

it('workers killed ten times fail only their calls in flight, and lose no acknowledged write', {
  tags: ['slow'],
}, async () => {
  using folder = scratch();
  await using daemon = await TestDaemon.start(folder.path, '--workers=2');
  await using client = await Henge.connect({ seeds: daemon.address, deadlineMs: 10_000 });
  const acknowledged = new Map<string, number>();
  const failures: unknown[] = [];
  let isOver = false;
  const write = async (lane: number): Promise<void> => {
    for (let i = 0; !isOver; i++) {
      const key = `${lane}:${i % 500}`;
      try {
        await client.set(key, i);
        acknowledged.set(key, i);
      } catch (error) {
        failures.push(error);
        // The write may have run or not, so the key's value is unknown.
        acknowledged.delete(key);
      }
    }
  };
  const reads: Promise<unknown>[] = [];
  const lanes = Array.from({ length: 32 }, (_, lane) => write(lane));
  for (let round = 0; round < 5; round++) {
    await pause(50);
    reads.push(...Array.from({ length: 10 }, (_, i) => client.get(`${i}:0`)));
    const isBack = new Promise((resolve) => client.on('up', resolve));
    const both = daemon.workerPids.slice(-2);
    const readyCount = daemon.workerPids.length + both.length;
    for (const pid of both) process.kill(pid, 'SIGKILL');
    await expect.poll(() => daemon.workerPids.length, { timeout: 10_000 }).toBe(readyCount);
    await isBack;
  }
  isOver = true;
  expect((await Promise.allSettled([...lanes, ...reads])).filter(({ status }) => status === 'rejected')).toEqual([]);
  for (const error of failures) expect(error).toMatchObject({ code: 'CONNECTION_LOST', maybeApplied: true });
  expect(failures.length).toBeLessThanOrEqual(5 * 32);
  const values = await client.getMany([...acknowledged.keys()]);
  expect(values).toEqual([...acknowledged.values()]);
});
