/**
 * A trace: the items that were requested, in order, and the size of each item. Traces are read from files or generated
 * from a seed.
 *
 * Files may be gzip-compressed. Their names tell the format: `.u32be` has big-endian 32-bit ids, `.csv` has lines of
 * `size,id` (csv.ts). Each id keeps the largest size that it was seen with. If a trace has no sizes, they are derived
 * and lie between half and one and a half times VALUE_BYTES_MEAN, so that the caches get items of different sizes.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { decodeText } from '../../src/daemon/system/text.js';
import { csvRequests } from './csv.js';

export interface Trace {
  readonly name: string;
  /** The requested items, as numbers from 0 to `valueBytes.length` - 1. */
  readonly items: Uint32Array;
  /** Size of each item's value. */
  readonly valueBytes: Uint32Array;
}

/**
 * Mean size of a value for traces without sizes: large enough that a thousandth of a trace still makes a useful cache.
 */
const VALUE_BYTES_MEAN = 8_192;

/** Reads the traces of a folder, up to `requestsMax` requests of each. */
export function readTraces(folder: string, requestsMax: number): Trace[] {
  return readdirSync(folder)
    .filter((name) => /\.(u32be|csv)(\.gz)?$/i.test(name))
    .sort()
    .map((name) => readTrace(join(folder, name), requestsMax));
}

function readTrace(file: string, requestsMax: number): Trace {
  const isCompressed = /\.gz$/i.test(file);
  const bytes = isCompressed ? gunzipSync(readFileSync(file)) : readFileSync(file);
  const [name = '', kind] = basename(isCompressed ? file.slice(0, -3) : file).split(/\.(?=[^.]+$)/);
  if (kind?.toLowerCase() !== 'csv') return parseIds(name, bytes, requestsMax);
  try {
    return parseCsv(name, decodeText(bytes), requestsMax);
  } catch (cause) {
    throw new Error(`${file}: ${(cause as Error).message}`, { cause });
  }
}

function parseIds(name: string, bytes: Buffer, requestsMax: number): Trace {
  const ids = Array.from({ length: Math.min(bytes.length >> 2, requestsMax) }, (_, index) =>
    bytes.readUInt32BE(index * 4),
  );
  return traceOf(name, ids);
}

function parseCsv(name: string, text: string, requestsMax: number): Trace {
  const numbers = new Map<string, number>();
  const largest: number[] = [];
  const items = Uint32Array.from(csvRequests(text, requestsMax), ({ id, size }) => {
    const item = numbers.get(id) ?? numbers.size;
    numbers.set(id, item);
    largest[item] = Math.max(size ?? sizeFromId(item), largest[item] ?? 1);
    return item;
  });
  return { name, items, valueBytes: Uint32Array.from(largest) };
}

/** Numbers the ids in the order of their first request. */
function traceOf(name: string, ids: readonly number[]): Trace {
  const numbers = new Map<number, number>();
  const items = Uint32Array.from(ids, (id) => {
    const known = numbers.get(id) ?? numbers.size;
    numbers.set(id, known);
    return known;
  });
  return { name, items, valueBytes: Uint32Array.from(numbers.keys(), sizeFromId) };
}

function sizeFromId(id: number): number {
  const mixed = Math.imul(id ^ (id >>> 16), 0x45d9f3b) >>> 0;
  return Math.round(VALUE_BYTES_MEAN * (0.5 + mixed / 2 ** 32));
}

/**
 * Generated traces with known properties: popularity by Zipf's law, the same with long scans in between, and popularity
 * that shifts over time. They need no files, but no figure relies on them alone.
 */
export function syntheticTraces(requests: number): Trace[] {
  const items = Math.floor(requests / 8);
  const zipf = zipfDraw(items, 0.9, 1);
  const scanning = zipfDraw(items >> 1, 0.9, 2);
  const drifting = zipfDraw(items >> 1, 1, 3);
  return [
    traceOf('zipf', indices(requests).map(zipf)),
    traceOf('zipf-scans', indices(requests).map(withScans(items, scanning))),
    traceOf(
      'drift',
      indices(requests).map((at) => drifting() + Math.floor((at * items) / requests / 2)),
    ),
  ];
}

function indices(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index);
}

/** Alternates between popular items and scans, which read each item only once. */
function withScans(items: number, draw: () => number): (at: number) => number {
  return (at) => (at % items < items >> 1 ? draw() : items + at);
}

/**
 * Draws ranks from 0 to `count` - 1 with probability proportional to 1 / (rank + 1)^exponent, by binary search in the
 * cumulative sums.
 */
function zipfDraw(count: number, exponent: number, seed: number): () => number {
  const cumulative = new Float64Array(count);
  let total = 0;
  for (let rank = 0; rank < count; rank++) {
    total += (rank + 1) ** -exponent;
    cumulative[rank] = total;
  }
  const random = uniform(seed);
  return () => {
    const wanted = random() * total;
    let low = 0;
    let high = count - 1;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((cumulative[middle] ?? 0) < wanted) low = middle + 1;
      else high = middle;
    }
    return low;
  };
}

/** Uniform random numbers from 0 up to, but not including, 1 (Mulberry32). */
function uniform(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}
