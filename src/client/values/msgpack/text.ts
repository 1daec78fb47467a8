/** Decodes UTF-8, and keeps a leading BOM. */

import { isAscii } from 'node:buffer';
import { hashOf } from './shapes.js';

/** From this size on, checking for ASCII and copying is faster than Node's UTF-8 decoder. */
const CHECKED_BYTES_MIN = 1_024;
const RECENT_COUNT = 4_096;
const recent = new Array<string>(RECENT_COUNT).fill('');
/** Arguments for String.fromCharCode, by their number. */
const CODES = Array.from({ length: 32 }, (_, length) => Array.from({ length }, () => 0));

export function textOf(bytes: Buffer, from: number, to: number): string {
  const isCopy = to - from >= CHECKED_BYTES_MIN && isAscii(bytes.subarray(from, to));
  return bytes.toString(isCopy ? 'latin1' : 'utf8', from, to);
}

/** For text of up to 31 bytes. Keys recur, and finding a recent string is faster than a call into Node. */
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
