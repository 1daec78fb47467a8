/** What the questions about keys have in common at both ends. */

/** Why a key is missing, by the numbers of native/store/usage/removals.h. */
export const MISS_CAUSES = ['absent', 'expired', 'evicted', 'deleted', 'invalidated'] as const;
/** Why a key is missing. `absent`: it is not known to have been stored. */
export type MissCause = (typeof MISS_CAUSES)[number];

/** Why a read misses. `unusable`: the key has a value, which getOrSet cannot decode or which fails `validate`. */
export const READ_MISS_CAUSES = [...MISS_CAUSES, 'unusable'] as const;
export type ReadMissCause = (typeof READ_MISS_CAUSES)[number];

/** A key as it travels in JSON: a character for each byte. */
export const byteText = (key: string | Uint8Array): string => Buffer.from(key).toString('latin1');

/** The prefixes of the keys that begin with one of `a` and with one of `b`. None of them begins with another. */
export function commonPrefixes(a: readonly string[], b: readonly string[]): string[] {
  const isIn = (list: readonly string[]) => (one: string) => list.some((other) => one.startsWith(other));
  const both = [...new Set([...a.filter(isIn(b)), ...b.filter(isIn(a))])];
  return both.filter((one) => !both.some((other) => other !== one && one.startsWith(other)));
}

/** The kinds of OPERATE that any worker serves for its own node, within the rights of the user. */
export const INSPECTIONS: readonly unknown[] = [
  'usage',
  'causes',
  'explain',
  'monitor',
  'slow',
  'refusals',
  'hash-tag',
];
/** Their responses may exceed a node's largest frame, which follows `--max-value`. */
export const REPORT_BYTES_MAX = 32 * 2 ** 20;
