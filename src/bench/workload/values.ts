/**
 * Makes the value of a key when it is needed, so that memory does not grow with the number of keys. A key always gets
 * the same value, whatever the seed of the run: rounds differ in their calls, not in the size of their hot keys.
 *
 * Values by size are windows into one block of random data, each key at its own offset. Samples are dealt out to the
 * keys in turn, and marked with the key's number.
 */
import { seededRandom } from './seeded-random.js';
import type { Range, Values } from './workload.js';

/** Offsets in the block. Keys that are this far apart start at the same byte. */
const OFFSETS = 2 ** 22;
/** The field that holds the key's number in a sample object. */
const MARK = '_n';

export function valueMaker(values: Values): (key: number) => unknown {
  switch (values.kind) {
    case 'counters':
      return () => 1;
    case 'samples':
      return (key) => marked(values.samples[key % values.samples.length], key);
    case 'bytes':
      return windows(values.bytes.max, (key) => sizeOf(key, values.bytes));
    case 'traced':
      return windows(
        values.bytes.reduce((a, b) => Math.max(a, b), 0),
        (key) => values.bytes[key] as number,
      );
    case 'text': {
      const text = randomBlock(values.bytes.max).toString('base64url');
      return (key) => text.slice(key % OFFSETS, (key % OFFSETS) + sizeOf(key, values.bytes));
    }
  }
}

function windows(bytesMax: number, bytesOf: (key: number) => number): (key: number) => Buffer {
  const block = randomBlock(bytesMax);
  return (key) => block.subarray(key % OFFSETS, (key % OFFSETS) + bytesOf(key));
}

function randomBlock(bytesMax: number): Buffer {
  const random = seededRandom(1);
  const words = new Uint32Array(Math.ceil((OFFSETS + bytesMax) / 4));
  for (let at = 0; at < words.length; at++) words[at] = random() * 2 ** 32;
  return Buffer.from(words.buffer);
}

/** Steps of the golden ratio spread the sizes evenly, also over the few hottest keys. */
const sizeOf = (key: number, { min, max }: Range): number =>
  min + Math.floor(((0.5 + key * 0.618_033_988_75) % 1) * (max - min + 1));

/** A shallow copy. An array is marked in its first element; numbers and booleans have no room for a mark. */
function marked(sample: unknown, key: number): unknown {
  if (typeof sample === 'string') return `${sample} ${key}`;
  if (typeof sample !== 'object' || sample === null) return sample;
  if (!Array.isArray(sample)) return { ...sample, [MARK]: key };
  const first = marked(sample[0], key);
  return first === sample[0] ? [...sample, key] : sample.with(0, first);
}
