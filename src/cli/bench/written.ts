/**
 * Remembers the keys that a generator tried to write, so that the clean-up can delete just those. A key ends with its
 * number, so it takes one bit.
 */
import type { Driver } from '../../bench/load/index.js';

/** For each start of a key, a bit for each number that may follow it. Plain data, which a process can send. */
export type Written = ReadonlyMap<string, Uint8Array>;

const DIGITS = 4;

/** A write that fails counts too, because the server may have applied it. */
export function recording(driver: Driver, written: Map<string, Uint8Array>): Driver {
  /** Hot path: two slices and a look-up. */
  const add = (key: string): string => {
    const [start, number] = [key.slice(0, -DIGITS), Number(key.slice(-DIGITS))];
    let bits = written.get(start);
    if (bits === undefined) {
      bits = new Uint8Array(10 ** DIGITS / 8);
      written.set(start, bits);
    }
    bits[number >> 3] = (bits[number >> 3] as number) | (1 << (number & 7));
    return key;
  };
  return {
    ...driver,
    set: (key, value, ttlMs, tags) => driver.set(add(key), value, ttlMs, tags),
    increment: (key, ttlMs) => driver.increment(add(key), ttlMs),
  };
}

export function mergeWritten(parts: readonly Written[]): Written {
  const all = new Map<string, Uint8Array>();
  for (const [start, bits] of parts.flatMap((part) => [...part]))
    all.set(start, all.get(start)?.map((byte, at) => byte | (bits[at] as number)) ?? bits);
  return all;
}

export function* keysIn(written: Written): Iterable<string> {
  for (const [start, bits] of written)
    for (let number = 0; number < 10 ** DIGITS; number++)
      if ((bits[number >> 3] as number) & (1 << (number & 7))) yield start + String(number).padStart(DIGITS, '0');
}
