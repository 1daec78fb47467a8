/**
 * Uneven data that one build stores and another must find whole: plain keys, hash tags of very different sizes, values
 * of every encoding and of up to 900 KB, times to live, overwritten keys and deleted ones.
 */
import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { expect } from 'vitest';
import type { Henge } from '../../../src/client/index.js';

/** Keys by hash tag. The largest tag makes the index of its segment grow several times. */
const TAGS = { '': 12_000, '{giant}': 15_000, '{tenant}': 2_000, '{tiny}': 3 };
const LARGE_BYTES = [5_000, 20_000, 70_000, 300_000, 900_000];
const HOUR_MS = 3_600_000;
/** Calls at a time, below the client's limit. */
const BATCH = 1_000;
/** A sample has some 30 keys. The pause after it leaves processor time to the nodes. */
const SAMPLE_STRIDE = 997;
const SAMPLE_PAUSE_MS = 5;
const SHOWN_MAX = 10;

interface Item {
  readonly key: string;
  /** Undefined: the key was deleted. */
  value: unknown;
  readonly ttl: number | undefined;
  version?: string | undefined;
}

/** Bytes that do not compress. */
export const noise = (seed: string, bytes: number): Buffer =>
  createHash('shake128', { outputLength: bytes }).update(seed).digest();

function smallValue(key: string, index: number): unknown {
  const values = [index, key, { key, at: new Date(index), list: [1.5, null] }, BigInt(index) << 40n, ''];
  return index % 7 < values.length ? values[index % 7] : noise(key, index % 400);
}

export async function inBatches<T, R>(all: readonly T[], call: (one: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  for (let at = 0; at < all.length; at += BATCH)
    results.push(...(await Promise.all(all.slice(at, at + BATCH).map(call))));
  return results;
}

export class Stock {
  readonly #items: readonly Item[];
  #samples = 0;

  /** All keys begin with `prefix`. */
  private constructor(private readonly prefix: string) {
    const small = Object.entries(TAGS).flatMap(([tag, count]) =>
      Array.from({ length: count }, (_, index) => {
        const key = `${prefix}${tag}:${index}`;
        return { key, value: smallValue(key, index), ttl: index % 3 === 0 ? HOUR_MS : undefined };
      }),
    );
    const large = ['', '{giant}'].flatMap((tag) =>
      LARGE_BYTES.map((bytes) => ({ key: `${prefix}${tag}:large:${bytes}`, value: noise(tag, bytes), ttl: HOUR_MS })),
    );
    this.#items = [...small, ...large, { key: `${prefix}:${'long-ключ'.repeat(500)}`, value: 1, ttl: undefined }];
  }

  static async write(client: Henge, prefix = 'stock'): Promise<Stock> {
    const stock = new Stock(prefix);
    await stock.#store(client, stock.#items, 'all');
    return stock;
  }

  /** Deletes a tenth of the keys and overwrites another tenth. Each `round` from 0 to 4 takes other keys. */
  async change(client: Henge, round: number): Promise<void> {
    const tenth = (digit: number) => this.#items.filter((_, index) => index % 10 === digit);
    const [deleted, overwritten] = [tenth(2 * round), tenth(2 * round + 1)];
    for (const item of deleted) item.value = undefined;
    for (const item of overwritten) item.value = `${item.key} in round ${round}`;
    await this.#store(client, [...deleted, ...overwritten], 'one');
  }

  /** Reads a few keys, and others at the next call. */
  async expectSample(client: Henge): Promise<void> {
    const first = this.#samples++ % SAMPLE_STRIDE;
    await this.#expectRead(
      client,
      this.#items.filter((_, index) => index % SAMPLE_STRIDE === first),
    );
    await sleep(SAMPLE_PAUSE_MS);
  }

  /** Expects each key with its value, version and time to live, and no deleted key. */
  async #expectRead(client: Henge, items: readonly Item[]): Promise<void> {
    const faults = await inBatches(items, async ({ key, value, version, ttl }) => {
      const entry = await client.getEntry(key);
      if (value === undefined) return entry === undefined ? [] : [`${key} is back`];
      if (entry === undefined) return [`${key} is missing`];
      if (!isDeepStrictEqual(entry.value, value)) return [`${key} has another value`];
      if (entry.version !== version) return [`${key} has another version`];
      const isTtlKept = ttl === undefined ? entry.ttlMs === Infinity : entry.ttlMs > ttl / 2 && entry.ttlMs <= ttl;
      return isTtlKept ? [] : [`${key} expires in ${entry.ttlMs} ms`];
    });
    expectNone(faults.flat());
  }

  /** Reads all keys, and expects a scan to find exactly them. */
  async expectWhole(client: Henge): Promise<void> {
    await this.#expectRead(client, this.#items);
    const scanned = new Set<unknown>();
    for await (const key of client.scan({ prefix: this.prefix })) scanned.add(key);
    const wrong = this.#items.filter(({ key, value }) => scanned.delete(key) !== (value !== undefined));
    expectNone([...wrong.map(({ key }) => key), ...scanned].map((key) => `the scan is wrong about ${key}`));
  }

  async #store(client: Henge, items: readonly Item[], ack: 'one' | 'all'): Promise<void> {
    await inBatches(items, async (item) => {
      const { key, value, ttl } = item;
      await (value === undefined ? client.delete(key, { ack }) : client.set(key, value, { ack, ttl }));
      item.version = (await client.getEntry(key))?.version;
    });
  }
}

export function expectNone(faults: readonly string[]): void {
  expect(faults.slice(0, SHOWN_MAX), `${faults.length} in all`).toEqual([]);
}
