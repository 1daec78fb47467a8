/** What the in-memory node of `henge dev` adds to the contract of fake.test.ts: several clients, bounds, bad input. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createConnection } from 'node:net';
import { beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { henge } from '../../rig/command.js';
import { scratch } from '../../rig/folders.js';
import { type ConnectOptions, Henge } from '../../src/index.js';
import {
  byteList,
  GAP_BYTES,
  helloExtras,
  Opcode,
  Role,
  readResponse,
  requestFrame,
  Status,
} from '../../src/protocol/index.js';
import { NODE_KINDS, type ServedNode, startDev, startNode } from '../support/dev-node.js';
import { framesOf } from '../support/frames.js';
import { until } from '../support/steady-time.js';

const MALFORMED = JSON.parse(readFileSync('test/vectors/malformed.json', 'utf8')) as {
  name: string;
  hex: string;
  id: number;
  status: number;
  closes: boolean;
}[];
const HELLO = requestFrame({ opcode: Opcode.HELLO, id: 1, extras: helloExtras(Role.CLIENT) });
const VALUE = Buffer.alloc(500_000);

const connect = ({ address }: ServedNode, options?: ConnectOptions): Promise<Henge> =>
  Henge.connect({ seeds: address, deadlineMs: 30_000, connectDeadlineMs: 30_000, ...options });

describe.each(NODE_KINDS)('clients of %s', (kind) => {
  let a: Henge;
  let b: Henge;

  beforeAll(async () => {
    const folder = scratch();
    const node = await startNode(kind, folder.path);
    [a, b] = [await connect(node), await connect(node, { near: true, forward: 'always' })];
    return async () => {
      for (const each of [a, b, node]) await each[Symbol.asyncDispose]();
      folder[Symbol.dispose]();
    };
  });

  test("drop near copies after each other's writes and clears", async () => {
    await a.set('near', 1);
    await until(async () => (await b.get('near')) === 1 && b.metrics().near.hits > 0);
    await a.set('near', 2);
    await until(async () => (await b.get('near')) === 2);
    await a.clear();
    await expect.poll(() => b.get('near'), { timeout: 30_000 }).toBeUndefined();
  });

  test('keep the order of pipelined writes that meet tags and marked values', async () => {
    const burst = (key: string) =>
      Promise.all([
        a.take(key),
        a.take(key),
        a.set(key, 1, { ifAbsent: true }).then(Boolean),
        a.increment(key),
        a.take(key),
      ]);
    await a.setMany({ plain: 'value', marked: new Map([[1, new Date(2)]]) });
    await a.set('tagged', 'value', { tags: ['kept'] });
    await a.set('invalidated', 'value', { tags: ['ended'] });
    await a.invalidateTags('ended');
    expect(await Promise.all(['plain', 'marked', 'tagged', 'invalidated'].map(burst))).toEqual(
      ['value', new Map([[1, new Date(2)]]), 'value', undefined].map((taken) => [taken, undefined, true, 2, 2]),
    );

    await a.set('counter', 'value', { tags: ['ended'] });
    await a.invalidateTags('ended');
    const calls = [a.increment('counter'), a.set('counter', 7), a.increment('counter'), a.get('counter')];
    expect(await Promise.all(calls)).toEqual([1, undefined, 8, 8]);
  });

  test('hand many locks over', async () => {
    const names = Array.from({ length: 80 }, (_, at) => `job${at}`);
    const held = await Promise.all(names.map((name) => a.lock(name)));
    const tokens = Promise.all(names.map((name) => b.withLock(name, ({ token }) => token, { wait: '30s' })));
    await until(async () => (await a.lockHolder('job79'))?.waiting === 1);
    await Promise.all(held.map((lock) => lock.release()));
    expect((await tokens).every((token, at) => token > String(held[at]?.token))).toBe(true);
  });

  test('get a message once for each subscription', async () => {
    await using byName = b.subscribe('room:1');
    await using byPrefix = b.subscribe({ prefix: 'room:' });
    await Promise.all([byName.ready, byPrefix.ready]);
    expect([await a.publish('room:1', 1), await a.publish('room:2', 2)]).toEqual([2, 1]);
    const events = byPrefix[Symbol.asyncIterator]();
    expect([(await events.next()).value, (await events.next()).value]).toMatchObject([{ value: 1 }, { value: 2 }]);
  });
});

describe('a small development node', () => {
  let node: Awaited<ReturnType<typeof startDev>>;
  let cache: Henge;

  beforeAll(async () => {
    node = await startDev(['--in-memory', '--memory=8mb']);
    cache = await connect(node);
    return () => cache.close().then(node[Symbol.asyncDispose]);
  });

  beforeEach(async () => void (await cache.clear()));

  function send(...frames: Buffer[]) {
    const socket = createConnection(node.port, '127.0.0.1');
    onTestFinished(() => void socket.destroy());
    const chunks: Buffer[] = [];
    socket.on('data', (chunk: Buffer) => chunks.push(chunk)).write(Buffer.concat(frames));
    return { socket, responses: () => framesOf(Buffer.concat(chunks)).map((frame) => readResponse(frame, 0)) };
  }

  test('evicts what is not used, but neither locks nor protected items', async () => {
    const lock = await cache.lock('job');
    await cache.set('session', 1, { ttl: '1h', protect: true });
    await cache.setMany({ hot: 2, cold: 3 });
    for (let at = 0; at < 40; at++) await Promise.all([cache.set(`flood${at}`, VALUE), cache.get('hot')]);
    expect(await cache.getMany(['session', 'hot', 'cold'])).toEqual([1, 2, undefined]);
    expect(await cache.explain('cold')).toMatchObject({ state: 'evicted' });
    expect((await cache.stats('node-1')).memoryUsed).toBeLessThanOrEqual(8 * 2 ** 20);
    expect(await lock.release()).toBe(true);
  });

  test('protects a quarter of its memory, and locks beside that', async () => {
    const protect = (key: string) => cache.set(key, VALUE, { ttl: '1h', protect: true });
    await Promise.all([...'abcd'].map(protect));
    await cache.set('f', 'plain');
    await expect(protect('e')).rejects.toMatchObject({ code: 'PROTECTED_FULL' });
    expect(await cache.withLock('job', () => cache.get('f'))).toBe('plain');
    await cache.touch('a', Infinity);
    await protect('e');
  });

  test('frees an expired item that nobody asks for', async () => {
    await cache.set('brief', VALUE, { ttl: 1 });
    await expect.poll(() => cache.stats('node-1'), { timeout: 30_000 }).toMatchObject({ items: 0, memoryUsed: 0 });
  });

  test('gives gaps to a client that does not read', async () => {
    const { socket, responses } = send(
      HELLO,
      requestFrame({ opcode: Opcode.LISTEN, id: 2, extras: Buffer.of(0), key: Buffer.from('news') }),
      requestFrame({ opcode: Opcode.WATCH, id: 3, value: byteList([Buffer.from('missed')]) }),
    );
    await until(() => responses().length === 3);
    socket.pause();
    for (let at = 0; at < 100; at++) await cache.publish('news', VALUE);
    await cache.set('missed', 1);
    socket.resume();
    await until(() => responses().at(-2)?.extras.length === GAP_BYTES);
    const last = responses().at(-1);
    expect([last?.extras.readBigUInt64LE(), last?.value.length]).toEqual([1n, 0]);
  });

  test.for(MALFORMED)('responds to the malformed frame $name like a real node', async ({ hex, id, status, closes }) => {
    const { socket, responses } = send(HELLO, Buffer.from(hex, 'hex'));
    await until(() => responses().length === 2 && socket.closed === closes);
    expect(responses()[1]).toMatchObject({ id, status });
  });

  test.for(['*1\r\n$4\r\nPING\r\n', '\x16\x03\x01\0'])('closes a connection that begins with %j', async (text) => {
    const { socket, responses } = send(Buffer.from(text));
    await once(socket, 'close');
    expect(responses()).toMatchObject([{ status: Status.PROTOCOL_ERROR }]);
  });

  test.for([
    ['--insecure', 2, '127.0.0.1 only'],
    ['--nodes=2', 2, 'one node'],
    ['--memory=1mb', 2, 'at least 8'],
    ['--memory=much', 2, '--memory'],
    ['--base-port=70000', 2, 'at most 65535'],
    ['--base-redis-cluster-port=70000', 2, 'at most 65535'],
    ['--nodes=1', 1, 'is in use'],
  ] as const)('is not replaced by a second one with %s', async ([word, status, text]) => {
    const finished = await henge(['dev', '--in-memory', `--base-port=${node.port}`, word]);
    expect(finished).toMatchObject({ status, stdout: '', stderr: expect.stringContaining(text) });
  });
});

test('a client goes on after a restart, and tokens of locks still grow', async () => {
  await using first = await startDev(['--in-memory']);
  await using cache = await connect(first, { near: true });
  await using news = cache.subscribe('news');
  await news.ready;
  await cache.getOrSet('key', () => 'old');
  const before = await cache.withLock('job', ({ token }) => token);

  await first[Symbol.asyncDispose]();
  await using _second = await startDev(['--in-memory'], { port: first.port });

  await until(async () => (await cache.get('key').catch(String)) === undefined);
  await until(async () => (await cache.publish('news', 1).catch(String)) === 1);
  expect((await cache.withLock('job', ({ token }) => token)) > before).toBe(true);
});
