/** Which values a client keeps in its near cache, and for how long. */

import { beforeEach, describe, expect, it } from 'vitest';
import { momentAt } from '../../../src/client/base/moment.js';
import type { Kept } from '../../../src/client/calls/response.js';
import { itemOf } from '../../../src/client/near/item.js';
import { Near } from '../../../src/client/near/near.js';
import { fakeHenge } from '../../../src/client/testing/index.js';
import { EventKind } from '../../../src/protocol/index.js';
import { encodeAtOnce } from '../../support/encoded.js';

const ITEMS = 3;
const TTL_MS = 1_000;

let nowMs = 0;
let near: Near;

beforeEach(() => {
  nowMs = 0;
  near = new Near({ items: ITEMS, bytesMax: 100_000, ttlMs: TTL_MS, prefixes: [''], hotTtlMs: undefined }, () => nowMs);
  near.gap(true);
});

const keptOf = (value: unknown, more: Partial<Kept> = {}): Kept => {
  const { encoding, bytes } = encodeAtOnce(value);
  return { encoding, bytes: Buffer.from(bytes), ttlMs: Number.POSITIVE_INFINITY, isFromLeader: true, ...more };
};

const read = (key: string, value: unknown, more?: Partial<Kept>): Promise<unknown> =>
  near.get(key, async () => keptOf(value, more));

/** Whether a read is served without asking a node. */
async function isKept(key: string): Promise<boolean> {
  let isAsked = false;
  await near.get(key, async () => {
    isAsked = true;
    return { isTaken: false, condition: undefined };
  });
  return !isAsked;
}

describe('a value that was read', () => {
  it('is kept until its key changes, it expires, or events may be missing', async () => {
    for (const change of [
      () => near.happened(EventKind.WRITTEN, Buffer.from('grüße')),
      () => near.forget('grüße'),
      () => near.forget(Buffer.from('grüße')),
      () => near.gap(true),
      () => {
        nowMs += TTL_MS;
      },
    ]) {
      await read('grüße', 'value');
      near.happened(EventKind.WRITTEN, Buffer.from('other'));
      expect(await isKept('grüße')).toBe(true);
      change();
      expect(await isKept('grüße')).toBe(false);
    }
    await read('short', 'value', { ttlMs: 5 });
    nowMs += 5;
    expect(await isKept('short')).toBe(false);
  });

  it('is not kept if its key changed while the response was in flight', async () => {
    for (const change of [() => near.happened(EventKind.WRITTEN, Buffer.from('key')), () => near.gap(true)]) {
      await near.get('key', async () => {
        change();
        return keptOf('old');
      });
      expect(await isKept('key')).toBe(false);
    }
  });

  it('is kept although later reads of its key are still in flight', async () => {
    const first = read('key', 'value');
    void near.get('key', () => new Promise(() => undefined));
    await first;
    expect(await isKept('key')).toBe(true);
  });

  it('is not kept while events may be missing, or if a replica served it', async () => {
    await read('copy', 'value', { isFromLeader: false });
    expect(await isKept('copy')).toBe(false);
    near.gap(false);
    await read('key', 'value');
    expect(await isKept('key')).toBe(false);
  });

  it('is an object of its own for each caller', async () => {
    const first = (await read('key', { list: [1] })) as { list: number[] };
    first.list.push(2);
    const second = (await read('key', 'unused')) as { list: number[] };
    second.list.push(3);
    expect(await read('key', 'unused')).toEqual({ list: [1] });
  });

  it('is evicted for others, but stays while it is used', async () => {
    for (const key of ['a', 'b', 'c']) await read(key, key);
    expect(await isKept('a')).toBe(true);
    await read('d', 'd');
    expect(await Promise.all(['a', 'b', 'c', 'd'].map(isKept))).toEqual([true, false, true, true]);
  });
});

describe('a full near cache', () => {
  const SIZE = 1_000;
  const range = (name: string, length: number) => Array.from({ length }, (_, index) => `${name}:${index}`);

  /** Reads the keys in turn, and returns the share of hits. */
  async function hitRatio(keys: readonly string[]): Promise<number> {
    const before = near.counts.hits;
    for (const key of keys) await read(key, key);
    return (near.counts.hits - before) / keys.length;
  }

  describe.each([
    ['items', { items: SIZE, bytesMax: 1e9 }],
    ['bytes', { items: 1e9, bytesMax: SIZE * 420 }],
  ])('that is limited by %s, after a scan', (_, limits) => {
    beforeEach(async () => {
      near = new Near({ ...limits, ttlMs: TTL_MS, prefixes: [''], hotTtlMs: undefined }, () => nowMs);
      near.gap(true);
      await hitRatio(range('scan', 2 * SIZE));
    });

    it('keeps a key at its second miss, and does not give it up for keys that are read once', async () => {
      const wanted = range('wanted', SIZE / 10);
      for (let round = 0; round < 3; round++) await hitRatio(wanted);
      await hitRatio(range('once', 5 * SIZE));
      expect(await hitRatio(wanted)).toBe(1);
    });

    it('keeps new keys at once again when they turn out to be read twice', async () => {
      const twice = (name: string, length: number) => range(name, length).flatMap((key) => [key, key]);
      expect(await hitRatio(twice('early', SIZE))).toBeLessThan(0.1);
      await hitRatio(twice('later', 8 * SIZE));
      expect(await hitRatio(twice('last', SIZE))).toBe(0.5);
    });
  });
});

describe('the memory of the near cache', () => {
  it("holds no slice of Node's pool", () => {
    const { kept, bytes } = itemOf(keptOf({ name: 'Ada Lovelace' }));
    expect(kept?.bytes.buffer.byteLength).toBe(bytes);
  });

  it.each([
    ['text', 'x'.repeat(40_000)],
    ['text with two bytes a character', `${'x'.repeat(20_000)}€`],
    ['objects', { text: 'x'.repeat(40_000) }],
  ])('is limited by the decompressed size of %s', async (_, value) => {
    const compressed = encodeAtOnce(value, { method: 'brotli', bytesMin: 1 });
    for (const key of ['a', 'b', 'c']) expect(await read(key, value, compressed)).toEqual(value);
    expect(await Promise.all(['a', 'b', 'c'].map(isKept))).toEqual([false, true, true]);
    expect(await read('c', 'unused')).toEqual(value);
  });

  it.each([{}, { staleIfError: '1h' }, { staleIfError: '1h', tags: ['t'] }])(
    'holds no value that is large when decompressed, with %j',
    async (options) => {
      await using cache = fakeHenge({ near: true, compression: true });
      for (const [key, value, hits] of [
        ['large', 'x'.repeat(2e6), 0],
        ['small', 'x'.repeat(9_000), 1],
      ] as const) {
        await cache.getOrSet(key, () => value, { ttl: '1h', ...options });
        for (let i = 0; i < 2; i++) expect(await cache.get(key)).toBe(value);
        expect(cache.metrics().near.hits).toBe(hits);
      }
    },
  );

  it.each([
    [{ near: true }, 1],
    [{ near: true, compression: true, hotKeys: true }, 1],
    [{ near: { bytesMax: 1_000_000 } }, 0],
  ])('holds a value of 500 kB if that leaves room for others, with %j', async (options, hits) => {
    await using cache = fakeHenge(options);
    await cache.set('large', 'x'.repeat(500_000));
    for (let i = 0; i < 2; i++) expect(await cache.get('large')).toHaveLength(500_000);
    expect(cache.metrics().near.hits).toBe(hits);
  });

  it('is freed of expired values without a read', async () => {
    await read('old', 1);
    nowMs = TTL_MS;
    await read('new', 2);
    near.heard(momentAt(nowMs));
    // A value that is still there would be valid again.
    nowMs = 0;
    expect(await Promise.all(['old', 'new'].map(isKept))).toEqual([false, true]);
  });
});

describe('the readers of a value that is slow to come', () => {
  const LARGE = 'x'.repeat(40_000);
  const MISS = { isTaken: false, condition: undefined };
  let asked: ((response: Kept | typeof MISS) => void)[];
  beforeEach(() => {
    asked = [];
  });
  const readEvery = (ms: number, length: number) =>
    Array.from({ length }, () => {
      nowMs += ms;
      return near.get('key', () => new Promise((resolve) => asked.push(resolve)), undefined, undefined, true);
    });

  it.each([
    ['before its size is known', true],
    ['in a failover', false],
  ])('share a fetch %s', async (_, isWhole) => {
    near.gap(isWhole);
    const reads = readEvery(10, 20);
    expect(asked).toHaveLength(2);
    for (const respond of asked) respond(keptOf(LARGE, { isFromLeader: isWhole }));
    expect(new Set(await Promise.all(reads))).toEqual(new Set([LARGE]));
    expect(await isKept('key')).toBe(isWhole);
  });

  it('share only a recent fetch while events may be missing', () => {
    near.gap(false);
    readEvery(100, 8);
    expect(asked).toHaveLength(3);
  });

  it('read again after a miss', async () => {
    const reads = readEvery(10, 3);
    for (const respond of asked.splice(0)) respond(MISS);
    await new Promise(setImmediate);
    for (const respond of asked.splice(0)) respond(keptOf('later'));
    expect(await reads[2]).toBe('later');
  });
});
