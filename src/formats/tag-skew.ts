/** The words for hash tags that fill some nodes (ring/tag-skew.ts), which `status`, `doctor` and `usage` share. */
import type { TagSkew } from '../ring/index.js';
import { keyText } from './keys.js';
import { bytes, count } from './wording.js';

const REMEDY =
  'If the braces are not meant as a tag, as in JSON, give the client hashTags: false, or add ?hashTags=false to its ' +
  'URL; with a Redis client, hash that part of the key. Otherwise use more tags.';

/** `nodes` begins with the worst. */
export function skewFinding(skews: readonly TagSkew[]) {
  if (skews[0] === undefined) return undefined;
  const [{ name, slots, bytes: size }, nodes] = [skews[0], skews.map((skew) => skew.name)];
  const place = slots.length === 1 ? `slot ${slots[0]?.slot}` : `${count(slots.length)} slots`;
  const effect = `fill ${nodes.toSorted().join(', ')} and cannot spread to other nodes`;
  const keys = 'keys that share a hash tag, the text in their first braces,';
  const text = `${keys} ${effect} (${name} has ${bytes(size)} in ${place})`;
  return { code: 'hash-tag', nodes, text, remedy: REMEDY } as const;
}

/** Takes a character for each byte. */
export const largestTagText = (tag: string): string => `the largest tag is ${keyText(tag)}`;
