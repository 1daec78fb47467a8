/** Large values and streams. The same tests run against a real node and the fake. */
import { Readable } from 'node:stream';
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { fakeHenge } from '../../src/client/testing/index.js';
import { type ConnectOptions, Henge } from '../../src/index.js';
import { NODE_KINDS, type ServedNode, startNode } from '../support/dev-node.js';
import { bytesOf, digestOf, MIB, noise, piecesOf } from '../support/large.js';

const BIG = noise(MIB + 1);
const OTHER = noise(MIB + 2, 1);
/** A head and five chunks. */
const ITEMS = 6;

const CLASSES = { URL: { type: URL, encode: String, decode: (href: string) => new URL(href) } };

describe.each([...NODE_KINDS, 'the fake'])('%s', (kind) => {
  const folder = scratch();
  let daemon: ServedNode | undefined;
  let cache: Henge;

  async function connect(own: ConnectOptions = {}): Promise<Henge> {
    const options = { connectDeadlineMs: 30_000, deadlineMs: 30_000, largeValues: true, ...own };
    return daemon === undefined ? fakeHenge(options) : new Henge({ ...options, seeds: daemon.address });
  }

  async function itemsOf(client: Henge): Promise<unknown> {
    const { members } = await client.topology();
    return (await client.stats(members[0]?.name ?? '')).items;
  }

  beforeAll(async () => {
    if (kind !== 'the fake') daemon = await startNode(kind, folder.path, '--memory=128mb');
    cache = await connect();
  });
  beforeEach(() => cache.clear());
  afterAll(async () => {
    await cache.close();
    await daemon?.[Symbol.asyncDispose]();
    folder[Symbol.dispose]();
  });

  test.for<ConnectOptions>([{}, { compression: 'deflate' }, { near: true }, { classes: CLASSES }])(
    'every call reads large bytes, text and objects with %o, from a client that has yet to connect',
    async (options) => {
      await using client = await connect(options);
      const text = `é${BIG.toString('base64')}`;

      await client.setMany({ bytes: BIG, text, object: { body: BIG, at: new Date(5) } });

      for (let reads = 0; reads < 2; reads++) expect(digestOf(await client.get('bytes'))).toBe(digestOf(BIG));
      expect(digestOf((await client.getEntry('text'))?.value)).toBe(digestOf(text));
      expect(digestOf(await bytesOf(await client.getStream('text')))).toBe(digestOf(text));
      expect(digestOf(await client.getOrSet('text', () => 'loaded'))).toBe(digestOf(text));
      const object = await client.take<{ body: Buffer; at: Date }>('object');
      expect([digestOf(object?.body), object?.at]).toEqual([digestOf(BIG), new Date(5)]);
      const pairs: unknown[] = [];
      for await (const [key, value] of client.scan({ values: true })) pairs.push(`${key} ${digestOf(value)}`);
      expect(pairs.sort()).toEqual([`bytes ${digestOf(BIG)}`, `text ${digestOf(text)}`]);
    },
  );

  test('getOrSet stores a large value that can be stale, with tags', async () => {
    const options = { ttl: '1h', staleWhileRevalidate: '1h', tags: ['pages'] };
    await cache.getOrSet('key', () => BIG, options);

    expect(digestOf(await cache.getOrSet('key', () => OTHER, options))).toBe(digestOf(BIG));
    await cache.invalidateTags('pages');
    expect(digestOf(await cache.getOrSet('key', () => OTHER, options))).toBe(digestOf(OTHER));
    expect(digestOf(await cache.get('key'))).toBe(digestOf(OTHER));
  });

  test('tags end large values and streams, also a stream that was being written', async () => {
    async function* invalidating(): AsyncGenerator<Buffer> {
      yield BIG;
      await cache.invalidateTags('early');
    }
    await cache.set('set', BIG, { tags: ['late'] });
    await cache.setStream('stream', piecesOf(BIG), { tags: ['late'] });
    await cache.setStream('overtaken', invalidating(), { tags: ['early'] });

    expect(await cache.getStream('overtaken')).toBeUndefined();
    expect(digestOf(await bytesOf(await cache.getStream('stream')))).toBe(digestOf(BIG));
    expect(digestOf(await cache.get('set'))).toBe(digestOf(BIG));
    await cache.invalidateTags('late');
    expect([await cache.getStream('stream'), digestOf(await cache.get('set'))]).toEqual([undefined, undefined]);
  });

  test('for ifAbsent an invalidated large value is absent', async () => {
    const options = { tags: ['tag'], ifAbsent: true } as const;
    await cache.setMany({ set: BIG, stream: BIG }, options);
    await cache.invalidateTags('tag');

    await cache.set('set', OTHER, options);
    await cache.setStream('stream', piecesOf(OTHER), options);

    expect((await cache.getMany(['set', 'stream'])).map(digestOf)).toEqual([digestOf(OTHER), digestOf(OTHER)]);
  });

  test('a value past the limit is refused, and leaves the old value and no chunks', async () => {
    await using client = await connect({ largeValues: { bytesMax: BIG.length } });
    await client.set('key', BIG);
    const error = { code: 'VALUE_TOO_LARGE', message: expect.stringContaining('largeValues.bytesMax') };

    await expect(client.set('key', OTHER)).rejects.toMatchObject(error);
    await expect(client.setStream('key', piecesOf(OTHER))).rejects.toMatchObject(error);

    expect([digestOf(await client.get('key')), await itemsOf(client)]).toEqual([digestOf(BIG), ITEMS]);
  });

  test('without the option, set names it, and streams work', async () => {
    await using client = await connect({ largeValues: false });
    await client.setStream('key', piecesOf(BIG));

    await expect(client.set('key', OTHER)).rejects.toThrow('largeValues');
    expect(digestOf(await client.get('key'))).toBe(digestOf(BIG));
  });

  test('a conditional write stores all or nothing', async () => {
    const version = await cache.set('key', BIG, { ifAbsent: true });
    if (version === undefined) throw new Error('not stored');

    expect(await cache.set('key', OTHER, { ifAbsent: true })).toBeUndefined();
    expect(await cache.setStream('key', piecesOf(OTHER), { ifVersion: version })).toBeDefined();
    expect(await cache.set('key', BIG, { ifVersion: version })).toBeUndefined();
    expect([digestOf(await cache.get('key')), await itemsOf(cache)]).toEqual([digestOf(OTHER), ITEMS]);
  });

  test.for<[string, (space: Pick<Henge, 'set' | 'delete' | 'take' | 'clear'>) => Promise<unknown>, number]>([
    ['a large value', (space) => space.set('key', OTHER), ITEMS],
    ['a small value', (space) => space.set('key', 1), 1],
    ['delete', (space) => space.delete('key'), 0],
    ['take', (space) => space.take('key'), 0],
    ['clear', (space) => space.clear(), 0],
  ])('%s leaves no old chunks', async ([, change, items]) => {
    const space = cache.namespace('{tenant}');
    await space.set('key', BIG);

    await change(space);

    expect(await itemsOf(cache)).toBe(items);
  });

  test('calls for a key take effect in their order, and the caller may reuse its bytes', async () => {
    const bytes = Buffer.from(BIG);
    const calls = [cache.set('key', bytes), cache.get('key'), cache.delete('key'), cache.has('key')];
    bytes.fill(0);

    const [, value, ...rest] = await Promise.all(calls);

    expect([digestOf(value), ...rest, await itemsOf(cache)]).toEqual([digestOf(BIG), true, false, 0]);
  });

  test.for([0, 1, 131_072, 131_073, 262_144, 524_288, MIB + 1])('a stream of %i bytes comes back', async (bytes) => {
    const value = BIG.subarray(0, bytes);
    await cache.setStream('node', Readable.from(piecesOf(value)));
    await cache.setStream('web', (await cache.getStream('node')) as ReadableStream<Uint8Array>);

    expect(digestOf(await cache.get('web'))).toBe(digestOf(value));
  });

  test('a source that fails, is aborted or yields no bytes leaves the old value and no chunks', async () => {
    await cache.set('key', 'old');
    const controller = new AbortController();
    async function* then(end: () => unknown): AsyncGenerator<Buffer> {
      yield BIG;
      yield (await end()) as Buffer;
    }
    const stalled = new Readable({ read: () => undefined });
    stalled.push(BIG);
    stalled.once('data', () => setImmediate(() => controller.abort()));

    const failing = then(() => Promise.reject(new Error('disk')));
    await expect(cache.setStream('key', failing)).rejects.toThrow('disk');
    const numbers = then(() => 7);
    await expect(cache.setStream('key', numbers)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
    await expect(cache.setStream('key', BIG as never)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
    const aborted = cache.setStream('key', stalled.pause(), { signal: controller.signal });
    await expect(aborted).rejects.toMatchObject({ code: 'ABORTED', maybeApplied: false });

    expect([await cache.get('key'), await itemsOf(cache), stalled.destroyed]).toEqual(['old', 1, true]);
  });

  test('a source is read at most a few chunks ahead of the node', async () => {
    const ahead: number[] = [];
    async function* source(): AsyncGenerator<Buffer> {
      for (let chunks = 0; chunks < 24; chunks++) {
        if (chunks % 8 === 7) ahead.push(chunks - Number(await itemsOf(cache)));
        yield BIG.subarray(0, MIB / 4);
      }
    }

    await cache.setStream('key', source());

    expect(Math.max(...ahead)).toBeLessThanOrEqual(4);
  });

  test('a stream is fetched as it is read, and fails if its value is replaced meanwhile', async () => {
    await cache.set('key', noise(3 * MIB));
    const stream = (await cache.getStream('key')) as ReadableStream<Uint8Array>;
    const reader = stream.getReader();
    await reader.read();
    reader.releaseLock();

    await cache.set('key', OTHER);

    await expect(bytesOf(stream)).rejects.toMatchObject({ code: 'VALUE_LOST', retryable: true });
    expect(digestOf(await cache.get('key'))).toBe(digestOf(OTHER));
  });

  test('getStream ends with its signal, and refuses what is neither bytes nor text', async () => {
    await cache.setMany({ big: BIG, object: {} });
    const controller = new AbortController();
    const stream = await cache.getStream('big', { signal: controller.signal });
    controller.abort();

    await expect(bytesOf(stream)).rejects.toMatchObject({ code: 'ABORTED' });
    await expect(cache.getStream('object')).rejects.toMatchObject({ code: 'NOT_TEXT' });
    expect(await cache.getStream('missing')).toBeUndefined();
  });
});

test.for([{ bytesMax: 0 }, { bytesMax: 2 ** 30 + 1 }, { bytesMax: '1mb' }, { max: 1 }, 'yes', null])(
  'largeValues: %o is refused',
  (largeValues) => {
    expect(() => fakeHenge({ largeValues } as ConnectOptions)).toThrow('largeValues');
  },
);

test('close waits for a large write', async () => {
  const cache = fakeHenge({ largeValues: true });
  const calls = [cache.set('key', BIG), cache.setStream('stream', piecesOf(BIG)), cache.has('key')];

  await cache.close();

  expect(await Promise.all(calls)).toEqual([undefined, undefined, true]);
});

describe('over time', () => {
  test.for<[string, (cache: Henge) => Promise<unknown>]>([
    ['touch', (cache) => cache.set('key', BIG, { ttl: '1m' }).then(() => cache.touch('key', '1h'))],
    ['keepTtl', (cache) => cache.set('key', 1, { ttl: '1h' }).then(() => cache.set('key', BIG, { keepTtl: true }))],
    ['a stream', (cache) => cache.setStream('key', piecesOf(BIG), { ttl: '1h' })],
  ])('chunks live as long as their head, and little longer: %s', async ([, write]) => {
    await using cache = fakeHenge({ largeValues: true });
    await write(cache);

    cache.advance('59m');
    expect(digestOf(await cache.get('key'))).toBe(digestOf(BIG));
    cache.advance('2m');
    expect(await cache.clear()).toBe(0);
  });

  test('a source may pause for longer than chunks without a head live', async () => {
    vi.useFakeTimers();
    try {
      await using cache = fakeHenge();
      async function* source(): AsyncGenerator<Buffer> {
        yield BIG.subarray(0, MIB);
        await vi.advanceTimersByTimeAsync(3_600_000);
        yield BIG.subarray(MIB);
      }

      await cache.setStream('key', source());

      expect([digestOf(await cache.get('key')), vi.getTimerCount()]).toEqual([digestOf(BIG), 0]);
    } finally {
      vi.useRealTimers();
    }
  });

  test('a large value of getOrSet becomes stale', async () => {
    await using cache = fakeHenge({ largeValues: true });
    await cache.getOrSet('key', () => BIG, { ttl: '1m', staleIfError: '1h' });

    cache.advance('2m');

    expect([digestOf(await cache.get('key')), await cache.getStream('key')]).toEqual([undefined, undefined]);
  });
});
