/** Decodes short strings. Keys recur, and finding a recent string is faster than a call into Node. */

import { hashOf } from './shapes.js';

const RECENT_COUNT = 4_096;
const recent = new Array<string>(RECENT_COUNT).fill('');
/** Arguments for String.fromCharCode, by their number. */
const CODES = Array.from({ length: 32 }, (_, length) => Array.from({ length }, () => 0));

/** For UTF-8 of up to 31 bytes. */
export function shortTextOf(bytes: Buffer, from: number, to: number): string {
  const index = hashOf(bytes, from, to) & (RECENT_COUNT - 1);
  const known = recent[index] as string;
  let at = from;
  if (known.length === to - from) while (at < to && bytes[at] === known.charCodeAt(at - from)) at++;
  if (at === to && known.length === to - from) return known;
  const codes = CODES[to - from] as number[];
  for (at = from; at < to; at++) {
    if ((bytes[at] as number) > 0x7f) return bytes.toString('utf8', from, to);
    codes[at - from] = bytes[at] as number;
  }
  recent[index] = String.fromCharCode(...codes);
  return recent[index];
}
