/** Uneven data, as applications have it: keys that crowd into few slots, and values of very different sizes. */

/** Keys share `tags` hash tags, and so at most that many slots. 0: plain keys. */
export const unevenKey = (prefix: string, at: number, tags: number): string =>
  tags === 0 ? `${prefix}:${at}` : `${prefix}:{tenant${at % tags}}:${at}`;

/**
 * Most values are tiny, one in 13 has a few hundred bytes, and one in 251 has up to `bytesMax`. The numbers are primes,
 * so every hash tag gets all sizes.
 */
export function unevenBytes(at: number, bytesMax: number): number {
  if (at % 251 === 0) return Math.ceil(bytesMax / (1 + (at % 3)));
  return Math.min(bytesMax, at % 13 === 0 ? 100 + (at % 400) : at % 17);
}
