/** The small items of the suites: keys of 20 bytes and values of 100, like those of the native load generator. */

export const VALUE_BYTES = 100;

export function keyOf(index: number): string {
  return `key:${index.toString().padStart(16, '0')}`;
}
