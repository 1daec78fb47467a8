/**
 * The bytes before a value of Encoding.TAGGED (docs/internals/protocol.md, section 7):
 *
 *   u32 length of the envelope │ u16 length of the scope │ moment as text │ NUL and a tag, repeated │ u8 inner encoding
 */

import { Encoding } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';

/** What a value is judged by. `scope` is the prefix of the namespace that the tags belong to. */
export interface Tagging {
  readonly scope: string;
  readonly moment: string;
  readonly tags: readonly string[];
}

export interface Envelope {
  /** Length of the namespace's prefix, with which the value's key begins. The tags belong to that namespace. */
  readonly scopeBytes: number;
  /** The clock before the value was loaded. */
  readonly moment: string;
  readonly tags: readonly string[];
  /** Encoding of the bytes after the envelope. */
  readonly encoding: number;
}

/** A moment is a version of a namespace's clock. */
export const MOMENT_LENGTH = 28;
const SCOPE_AT = 4;
const MOMENT_AT = 6;
const TAGS_AT = MOMENT_AT + MOMENT_LENGTH;

/** The envelope and a copy of the value. */
export function withEnvelope({ scopeBytes, moment, tags, encoding }: Envelope, value: Uint8Array): Buffer {
  let text = moment;
  for (const tag of tags) text += `\0${tag}`;
  const length = MOMENT_AT + Buffer.byteLength(text) + 1;
  const bytes = Buffer.allocUnsafe(length + value.length);
  bytes.writeUInt32LE(length, 0);
  bytes.writeUInt16LE(scopeBytes, SCOPE_AT);
  bytes.write(text, MOMENT_AT);
  bytes[length - 1] = encoding;
  bytes.set(value, length);
  return bytes;
}

/** Replaces the moment in what `withEnvelope` made. */
export function putMoment(bytes: Buffer, moment: string): void {
  bytes.write(moment, MOMENT_AT, 'latin1');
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
  const tags = likely !== undefined && hasAsciiTags(bytes, end, likely) ? likely : tagsOf(bytes, end);
  const moment = bytes.toString('latin1', MOMENT_AT, TAGS_AT);
  const encoding = bytes[end] as number;
  if (!hasMoment(bytes) || (encoding & Encoding.KIND_MASK) === Encoding.TAGGED) throw corrupt();
  return { scopeBytes: bytes.readUInt16LE(SCOPE_AT), moment, tags, encoding };
}

function hasMoment(bytes: Buffer): boolean {
  for (let at = MOMENT_AT; at < TAGS_AT; at++) {
    const code = bytes[at] as number;
    if (!((code >= 0x30 && code <= 0x39) || (code >= 0x61 && code <= 0x66))) return false;
  }
  return true;
}

/** Whether the envelope has exactly these tags, and they are ASCII. Hot path: makes no string. */
function hasAsciiTags(bytes: Buffer, end: number, tags: readonly string[]): boolean {
  let at = TAGS_AT;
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

function tagsOf(bytes: Buffer, end: number): readonly string[] {
  const known = last.bytes;
  let at = known.length === end - TAGS_AT ? known.length - 1 : undefined;
  while (at !== undefined && at >= 0 && known[at] === bytes[TAGS_AT + at]) at--;
  if (at === -1) return last.tags;
  const tags = bytes.toString('utf8', TAGS_AT, end).split('\0');
  if (tags.shift() !== '') throw corrupt();
  const copy = Buffer.allocUnsafe(end - TAGS_AT);
  bytes.copy(copy, 0, TAGS_AT, end);
  last = { bytes: copy, tags };
  return tags;
}

const corrupt = (): HengeError => new HengeError('CORRUPT_VALUE', 'the stamp and tags of a value cannot be decoded');
