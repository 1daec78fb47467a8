/**
 * The bytes before a value of Encoding.TAGGED (docs/internals/protocol.md, section 7):
 *
 *   u32 length of the envelope │ u16 length of the scope │ moment as text │ NUL and a tag, repeated │ u8 inner encoding
 *
 * The moments of outer scopes (tags/nesting.ts) stand before the tags, behind NUL and 0xFF. No UTF-8 has that byte, and
 * a client of 0.7.0 takes them for one more tag.
 */

import { Encoding } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';

/** What a value is judged by. `scope` is the prefix of the namespace that the tags belong to. */
export interface Tagging {
  readonly scope: string;
  readonly moments: string;
  readonly tags: readonly string[];
}

export interface Envelope {
  /** Length of the namespace's prefix, with which the value's key begins. The tags belong to that namespace. */
  readonly scopeBytes: number;
  /** The clocks of the namespace and of those around it, before the value was loaded. */
  readonly moments: string;
  readonly tags: readonly string[];
  /** Encoding of the bytes after the envelope. */
  readonly encoding: number;
}

/** A moment is a version of a namespace's clock. */
export const MOMENT_LENGTH = 28;
const SCOPE_AT = 4;
const MOMENT_AT = 6;
const TAGS_AT = MOMENT_AT + MOMENT_LENGTH;
const OUTER_MARK = 0xff;
const OUTER_AT = TAGS_AT + 2;

/** The envelope and a copy of the value. */
export function withEnvelope({ scopeBytes, moments, tags, encoding }: Envelope, value: Uint8Array): Buffer {
  const tagsAt = moments.length > MOMENT_LENGTH ? OUTER_AT + moments.length - MOMENT_LENGTH : TAGS_AT;
  let text = '';
  for (const tag of tags) text += `\0${tag}`;
  const length = tagsAt + Buffer.byteLength(text) + 1;
  const bytes = Buffer.allocUnsafe(length + value.length);
  bytes.writeUInt32LE(length, 0);
  bytes.writeUInt16LE(scopeBytes, SCOPE_AT);
  putMoments(bytes, moments);
  bytes.write(text, tagsAt);
  bytes[length - 1] = encoding;
  bytes.set(value, length);
  return bytes;
}

/** Replaces the moments in what `withEnvelope` made by as many others. */
export function putMoments(bytes: Buffer, moments: string): void {
  bytes.write(moments, MOMENT_AT, MOMENT_LENGTH, 'latin1');
  if (moments.length === MOMENT_LENGTH) return;
  bytes[TAGS_AT] = 0;
  bytes[TAGS_AT + 1] = OUTER_MARK;
  bytes.write(moments.slice(MOMENT_LENGTH), OUTER_AT, 'latin1');
}

/** Length of the envelope. Its last byte is the inner encoding. @throws HengeError CORRUPT_VALUE */
export function envelopeBytesOf(bytes: Buffer): number {
  const length = bytes.length > TAGS_AT ? bytes.readUInt32LE(0) : 0;
  if (length <= TAGS_AT || length > bytes.length) throw corrupt();
  return length;
}

/** `likely`: the tags that the caller expects. @throws HengeError CORRUPT_VALUE */
export function readEnvelope(bytes: Buffer, likely?: readonly string[]): Envelope {
  const end = envelopeBytesOf(bytes) - 1;
  const encoding = bytes[end] as number;
  if ((encoding & Encoding.KIND_MASK) === Encoding.TAGGED) throw corrupt();
  const hasOuter = end >= OUTER_AT && bytes[TAGS_AT] === 0 && bytes[TAGS_AT + 1] === OUTER_MARK;
  const from = hasOuter ? endOfHex(bytes, OUTER_AT, end) : TAGS_AT;
  const own = stampOf(bytes);
  const moments = hasOuter ? own + bytes.toString('latin1', OUTER_AT, from) : own;
  if (moments.length % MOMENT_LENGTH !== 0) throw corrupt();
  const tags = likely !== undefined && hasAsciiTags(bytes, from, end, likely) ? likely : tagsOf(bytes, from, end);
  return { scopeBytes: bytes.readUInt16LE(SCOPE_AT), moments, tags, encoding };
}

/** Values that were loaded between the same two invalidations have the same stamp. */
let lastStamp = '0'.repeat(MOMENT_LENGTH);

function stampOf(bytes: Buffer): string {
  let at = MOMENT_AT;
  while (at < TAGS_AT && bytes[at] === lastStamp.charCodeAt(at - MOMENT_AT)) at++;
  if (endOfHex(bytes, at, TAGS_AT) < TAGS_AT) throw corrupt();
  if (at < TAGS_AT) lastStamp = bytes.toString('latin1', MOMENT_AT, TAGS_AT);
  return lastStamp;
}

function endOfHex(bytes: Buffer, from: number, end: number): number {
  for (let at = from; at < end; at++) {
    const code = bytes[at] as number;
    if (!((code >= 0x30 && code <= 0x39) || (code >= 0x61 && code <= 0x66))) return at;
  }
  return end;
}

/** Whether the envelope has exactly these tags, and they are ASCII. Hot path: makes no string. */
function hasAsciiTags(bytes: Buffer, from: number, end: number, tags: readonly string[]): boolean {
  let at = from;
  for (const tag of tags) {
    if (bytes[at++] !== 0) return false;
    for (let index = 0; index < tag.length; index++) {
      const code = tag.charCodeAt(index);
      if (code > 0x7f || code !== bytes[at++]) return false;
    }
  }
  return at === end;
}

/** Values that are read in a row tend to have the same tags, and comparing bytes is cheaper than making strings. */
let last = { bytes: new Uint8Array(0), tags: [] as readonly string[] };

function tagsOf(bytes: Buffer, from: number, end: number): readonly string[] {
  const known = last.bytes;
  let at = known.length === end - from ? known.length - 1 : undefined;
  while (at !== undefined && at >= 0 && known[at] === bytes[from + at]) at--;
  if (at === -1) return last.tags;
  const tags = bytes.toString('utf8', from, end).split('\0');
  if (tags.shift() !== '') throw corrupt();
  const copy = Buffer.allocUnsafe(end - from);
  bytes.copy(copy, 0, from, end);
  last = { bytes: copy, tags };
  return tags;
}

const corrupt = (): HengeError => new HengeError('CORRUPT_VALUE', 'the stamp and tags of a value cannot be decoded');
