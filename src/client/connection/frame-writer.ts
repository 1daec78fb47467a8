/** Writes a drafted request into a frame buffer, and tells beforehand how much room it may need. */

import { FOLLOWS, FOLLOWS_BYTES, Limit, REQUEST_HEADER_BYTES } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';
import { refuseKey } from '../base/key.js';
import type { Call, FrameBuffer } from '../calls/call.js';
import type { Draft } from '../calls/request.js';

/** Up to this length, a loop over an ASCII string is faster than a call of Node's own writer. */
const LOOP_CHARACTERS_MAX = 40;
/** Shorter strings are given three bytes per character; longer ones are measured exactly. */
const GUESSED_CHARACTERS_MAX = 4_096;
const UTF8_BYTES_MAX = 3;
const INTEGER_BYTES = 8;
const ASCII_MAX = 0x7f;
const TWO_TO_32 = 2 ** 32;

/** Largest possible size of the frame. Hot path: arithmetic only. */
export function roomFor(draft: Draft): number {
  return REQUEST_HEADER_BYTES + draft.extrasBytes + roomForPart(draft.key) + roomForPart(draft.value) + FOLLOWS_BYTES;
}

function roomForPart(part: Draft['value']): number {
  if (typeof part === 'string') {
    return part.length <= GUESSED_CHARACTERS_MAX ? part.length * UTF8_BYTES_MAX : Buffer.byteLength(part);
  }
  if (part === undefined) return 0;
  return typeof part === 'object' ? part.length : INTEGER_BYTES;
}

/**
 * Writes the frame at the frame buffer's end, which has room for it, and returns its length. `buffer.end` is not moved.
 *
 * Hot path: no allocation, at most one copy of the value.
 * @throws HengeError INVALID_KEY, VALUE_TOO_LARGE
 */
export function writeFrame(buffer: FrameBuffer, draft: Draft, id: number, valueBytesMax: number): number {
  const { bytes, view, end: start } = buffer;
  const extrasBytes = draft.extrasBytes;
  let at = start + REQUEST_HEADER_BYTES;
  if (extrasBytes > 0) writeExtras(view, at, draft);
  at += extrasBytes;

  const key = draft.key;
  const keyBytes = typeof key === 'string' ? writeText(buffer, at, key) : writeBytes(bytes, at, key);
  if (keyBytes > Limit.KEY_BYTES_MAX) refuseKey(keyBytes);
  at += keyBytes;

  const value = draft.value;
  if (value !== undefined) {
    const valueAt = at;
    if (typeof value === 'string') at += writeText(buffer, at, value);
    else if (typeof value === 'object') at += writeBytes(bytes, at, value);
    else at += writeInteger(view, at, value);
    checkValue(at - valueAt, valueBytesMax);
  }

  const length = at - start;
  view.setUint32(start, length - 4, true);
  bytes[start + 4] = draft.opcode;
  bytes[start + 5] = draft.flags;
  writeDeadline(view, start, draft.deadlineMs);
  view.setInt32(start + 8, id, true);
  view.setUint16(start + 12, keyBytes, true);
  bytes[start + 14] = extrasBytes;
  bytes[start + 15] = draft.encoding;
  return length;
}

/** Makes the call's frame, which is the last in its buffer, name the request that it follows; 0: none. */
export function writeFollows(call: Call, id: number): void {
  const { buffer, start, plainBytes, opcode, tracker } = call;
  call.bytes = plainBytes + FOLLOWS_BYTES;
  buffer.view.setUint32(start, call.bytes - 4, true);
  buffer.bytes[start + 4] = opcode | FOLLOWS;
  buffer.view.setInt32(start + plainBytes, tracker?.validWrapper ?? 0, true);
  buffer.view.setInt32(start + plainBytes + 4, id, true);
}

/** Writes the remaining milliseconds into the frame's 16 bits for them. */
export function writeDeadline(view: DataView, start: number, deadlineMs: number): void {
  view.setUint16(start + 6, Math.min(deadlineMs, 0xffff), true);
}

/** @throws HengeError VALUE_TOO_LARGE */
export function checkValue(valueBytes: number, valueBytesMax: number): void {
  if (valueBytes <= valueBytesMax) return;
  const message = `a value has at most ${valueBytesMax} bytes here, not ${valueBytes}`;
  throw new HengeError('VALUE_TOO_LARGE', `${message}; with the client's option largeValues, set stores it in chunks`);
}

function writeExtras(view: DataView, at: number, { extrasView, extrasBytes }: Draft): void {
  let i = 0;
  for (; i + 4 <= extrasBytes; i += 4) view.setInt32(at + i, extrasView.getInt32(i, true), true);
  for (; i < extrasBytes; i++) view.setUint8(at + i, extrasView.getUint8(i));
}

function writeText({ bytes, view }: FrameBuffer, at: number, text: string): number {
  const length = text.length;
  if (length > LOOP_CHARACTERS_MAX) return bytes.write(text, at, 'utf8');
  let i = 0;
  for (; i + 4 <= length; i += 4) {
    const a = text.charCodeAt(i);
    const b = text.charCodeAt(i + 1);
    const c = text.charCodeAt(i + 2);
    const d = text.charCodeAt(i + 3);
    if ((a | b | c | d) > ASCII_MAX) return bytes.write(text, at, 'utf8');
    view.setInt32(at + i, a | (b << 8) | (c << 16) | (d << 24), true);
  }
  for (; i < length; i++) {
    const code = text.charCodeAt(i);
    if (code > ASCII_MAX) return bytes.write(text, at, 'utf8');
    bytes[at + i] = code;
  }
  return length;
}

function writeBytes(bytes: Buffer, at: number, part: Uint8Array): number {
  bytes.set(part, at);
  return part.length;
}

function writeInteger(view: DataView, at: number, value: number | bigint): number {
  if (typeof value === 'bigint') {
    view.setBigInt64(at, value, true);
  } else {
    view.setUint32(at, value >>> 0, true);
    view.setInt32(at + 4, Math.floor(value / TWO_TO_32), true);
  }
  return INTEGER_BYTES;
}
