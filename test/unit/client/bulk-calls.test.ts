/** Bulk calls to a node that moves 4 MB a second, so that each takes twice the client's deadline. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { BULK_QUEUE_MS, WindowSize } from '../../../src/client/connection/window/window-size.js';
import { Henge } from '../../../src/index.js';
import { Opcode } from '../../../src/protocol/index.js';
import { ReferenceCluster } from '../../support/client-cluster.js';
import { errorOf, PORT, ReferenceServer } from '../../support/client-server.js';
import { pass, useSteadyTime } from '../../support/steady-time.js';

const BYTES_PER_MS = 4_000;
const DEADLINE_MS = 400;
const PAGE = 'x'.repeat(20_000);
const KEYS = Array.from({ length: 160 }, (_, i) => `page:${i}`);
const PAIRS = KEYS.map((key) => [key, PAGE] as const);

let server: ReferenceServer;
let client: Henge;

useSteadyTime();

beforeEach(async () => {
  server = await ReferenceServer.start('a', PORT);
  client = await Henge.connect({ seeds: server.address, deadlineMs: DEADLINE_MS, largeValues: true });
  await Promise.all(KEYS.map((key) => client.set(key, PAGE)));
});

afterEach(async () => {
  await client.close();
  await server.stop();
});

const waiting = (): number => Henge.routerOf(client).linkNamed('a')?.pipeline.window.waiting.count as number;

function capLink(): void {
  let freeAt = 0;
  server.intercept = ({ opcode, key, value }) => {
    const bytes = opcode === Opcode.GET ? (server.items.get(key.toString('latin1'))?.value.length ?? 0) : value.length;
    freeAt = Math.max(freeAt, performance.now()) + bytes / BYTES_PER_MS;
    return { delayMs: freeAt - performance.now() };
  };
}

async function scan(): Promise<unknown[]> {
  const found = [];
  for await (const pair of client.scan({ prefix: 'page:', values: true })) found.push(pair);
  return found;
}

it.each<[string, () => Promise<unknown[]>, number]>([
  ['getMany', () => client.getMany(KEYS), 160],
  ['scan', scan, 160],
  ['setMany', () => Promise.all([client.setMany(PAIRS)]), 1],
  ['large values', () => Promise.all(['x', 'y', 'z'].map((key) => client.set(key, Buffer.alloc(1_100_000)))), 3],
])('small calls succeed beside %s', async (_, run, length) => {
  capLink();
  const small = Array.from({ length: 10 }, (_, i) => pass(50 * i).then(() => client.increment('count')));
  const [results] = await Promise.all([run(), ...small]);
  expect(results).toHaveLength(length);
});

it('values that are far larger than those before them still arrive', async () => {
  capLink();
  const missing = Array.from({ length: 500 }, (_, i) => `page:${i}:missing`);
  expect((await client.getMany([...missing, ...KEYS])).filter((value) => value === PAGE)).toHaveLength(160);
});

it("progress does not renew a call's own deadline", async () => {
  capLink();
  expect((await errorOf(client.getMany(KEYS, { deadlineMs: 200 }))).code).toBe('DEADLINE');
});

it('a silent node fails all requests at the first deadline', async () => {
  server.intercept = () => 'ignore';
  expect(await errorOf(client.setMany(PAIRS))).toMatchObject({ code: 'DEADLINE', maybeApplied: true });
  await pass(30);
  expect(waiting()).toBe(0);
});

it('a clear does not overtake bulk reads that have waited for writes', async () => {
  server.intercept = ({ opcode }) => (opcode === Opcode.GET ? { delayMs: 100 } : 'serve');
  const [, values] = await Promise.all([client.setMany(PAIRS), client.getMany(KEYS), client.clear()]);
  expect(values.filter((value) => value === PAGE)).toHaveLength(160);
});

it('waiting requests keep their values, and their order with later calls', async () => {
  const value = Buffer.alloc(20_000, 1);
  const written = client.setMany(KEYS.map((key) => [key, value] as const));
  value.fill(2);
  const [, , values, cleared] = await Promise.all([
    written,
    client.delete('page:159'),
    client.getMany<Buffer>(KEYS.toReversed()),
    client.clear(),
  ]);
  expect(values.map((bytes) => bytes?.[0])).toEqual([undefined, ...Array(159).fill(1)]);
  expect([cleared, server.items.size]).toEqual([159, 0]);
});

it('only small values let the next getMany begin with a wide window', async () => {
  const waits = async (keys: readonly string[]): Promise<boolean> => {
    const read = client.getMany(keys);
    const count = waiting();
    await read;
    return count > 0;
  };
  const missing = KEYS.slice(0, 100).map((key) => `missing:${key}`);
  expect([await waits(missing), await waits(missing), await waits(KEYS), await waits(KEYS)]).toEqual([
    true,
    false,
    true,
    true,
  ]);
});

it.each([
  { roundTripMs: 0, itemMs: 0, items: 4_096 },
  { roundTripMs: 10, itemMs: 0, items: 8_192 },
  { roundTripMs: 40, itemMs: 0.007, items: 8_192 },
  { roundTripMs: 40, itemMs: 0.02, items: 4_096 },
  { roundTripMs: 900, itemMs: 0.02, items: 4_096 },
])('with a round trip of $roundTripMs ms and $itemMs ms for each item, one tick encodes $items', async (row) => {
  let encoded = 0;
  await using own = await Henge.connect({ seeds: server.address, deadlineMs: 20_000 });
  const router = Henge.routerOf(own);
  router.linkNamed('a')?.roundTrip.assume(row.roundTripMs);
  const { now } = router;
  const clock = vi.spyOn(router, 'now', 'get').mockImplementation(() => now + encoded * row.itemMs);
  const value = { toJSON: () => encoded++ };
  const written = own.setMany(Array.from({ length: 9_000 }, (_, i) => [`item:${i}`, value] as const));
  const encodedAtOnce = encoded;
  clock.mockRestore();
  await written;
  expect([encodedAtOnce, server.items.size]).toEqual([row.items, KEYS.length + 9_000]);
});

it('close() lets waiting requests finish', async () => {
  server.items.clear();
  await Promise.all([client.setMany(PAIRS), client.close()]);
  expect(server.items.size).toBe(160);
});

it('calls that wait for the window count towards unsentBytesMax at once', async () => {
  await using narrow = await Henge.connect({ seeds: server.address, unsentBytesMax: 200_000 });
  const calls = Promise.allSettled(KEYS.map((key) => narrow.set(key, PAGE)));
  expect(Henge.routerOf(narrow).linkNamed('a')?.pipeline.window.waiting.count).toBeLessThanOrEqual(10);
  expect(await narrow.has('none')).toBe(false);
  expect((await calls).filter(({ status }) => status === 'fulfilled')).toHaveLength(10);
});

it('writes that wait for the window are written if the process exits, also behind a read', async () => {
  await using leaving = await Henge.connect({ seeds: server.address });
  const calls = Promise.all([...KEYS.slice(0, 20).map((key) => leaving.get(key)), leaving.set('page:19', PAGE)]);
  await Promise.resolve();
  const { pipeline } = Henge.routerOf(leaving).linkNamed('a') ?? {};
  expect(pipeline?.window.waiting.count).toBeGreaterThan(0);
  process.listeners('exit').find(({ name }) => name === 'flushAll')?.(0);
  expect([pipeline?.window.waiting.count, pipeline?.waiting(true).length]).toEqual([0, 21]);
  await calls;
});

it('the chunks of a large value do not make reads of tags or locks seem large', async () => {
  await client.set('report', Buffer.alloc(4_000_000));
  await client.get('report');
  await client.set('a', 1, { tags: ['t'] });
  server.intercept = () => ({ delayMs: DEADLINE_MS / 8 });
  const keys = Array.from({ length: 100 }, (_, at) => `small:${at}`);
  await Promise.all(keys.map((key) => client.set(key, 1, { tags: [key] })));
  expect(await Promise.all(keys.map((key) => client.get(key)))).toEqual(keys.map(() => 1));
});

function deliver(window: WindowSize, bytes: number, sentAt: number, latencyMs: number): void {
  const usual = { targetMs: BULK_QUEUE_MS, deadlineMs: Infinity, isUsedUp: true, isOverloaded: false, iterationMs: 0 };
  window.delivered({ ...usual, bytes, sentAt, receivedAt: sentAt + latencyMs, aheadBytes: window.bytes });
}

it('the window grows again after its node has moved further away', () => {
  const window = new WindowSize();
  deliver(window, 10_000, 0, 1);
  for (let sentAt = 0; sentAt < 2_000; sentAt += 10) deliver(window, 10_000, sentAt, 200);
  expect(window.bytes).toBeGreaterThan(1_000_000);
});

it('a call does not inherit the window of a link that was wide', async () => {
  for (let round = 0; round < 3; round++) await client.getMany(KEYS);
  capLink();
  const small = Array.from({ length: 10 }, (_, i) => pass(50 * i).then(() => client.increment('count')));
  const [values] = await Promise.all([client.getMany(KEYS), ...small]);
  expect(values).toHaveLength(160);
});

it('the window shrinks if every large value is slow, unless the node is as far away', () => {
  const bytesAfter = (roundTripMs: number): number => {
    const window = Object.assign(new WindowSize(), { roundTripMs });
    for (let sentAt = 0; sentAt < 5_000; sentAt += 500) deliver(window, 100_000, sentAt, 480);
    return window.bytes;
  };
  expect(bytesAfter(20)).toBeLessThan(100_000);
  expect(bytesAfter(400)).toBeGreaterThan(1_000_000);
});

it('a node whose connection starves on a full link keeps getting requests', async () => {
  const cluster = await ReferenceCluster.start(2, PORT + 1, {});
  const own = await Henge.connect({ seeds: cluster.seeds });
  try {
    const keys = new Set(KEYS);
    await own.getMany(keys);
    const endsAt = performance.now() + 850;
    const seen: number[] = [];
    let responses = 0;
    cluster.disturb('a', () => ({ delayMs: Math.min(20 * ++responses, endsAt - performance.now()) }));
    cluster.disturb('b', ({ opcode }) => {
      seen.push(opcode);
      return { delayMs: endsAt - performance.now() };
    });
    const read = own.getMany(keys);
    await pass(450);
    const writes = KEYS.slice(0, 20).map((key) => own.set(`small:${key}`, 1));
    await pass(100);
    const opcodes = [...seen];
    await Promise.all([read, ...writes]);
    expect(opcodes).toContain(Opcode.SET);
  } finally {
    await own.close();
    await cluster.stop();
  }
});
