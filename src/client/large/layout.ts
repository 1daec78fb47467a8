/** The parts of a stored value: its tags and its freshness stay with the head, and the rest goes into chunks. */

import { Encoding } from '../../protocol/index.js';
import { type Encoded, FRESHNESS_BYTES, freshUntilOf, innerEncodingOf } from '../codec/codec.js';
import { envelopeBytesOf } from '../codec/envelope.js';
import type { Head } from './head.js';

export interface Stored extends Encoded {
  readonly bytes: Buffer;
}

/** The value inside its tags, and a function that puts another value inside the same tags. */
export function peel(stored: Stored): { readonly inner: Stored; readonly wrap: (inner: Stored) => Stored } {
  if (stored.encoding !== Encoding.TAGGED) return { inner: stored, wrap: (inner) => inner };
  const innerAt = envelopeBytesOf(stored.bytes);
  const tags = stored.bytes.subarray(0, innerAt - 1);
  return {
    inner: { encoding: stored.bytes.readUInt8(innerAt - 1), bytes: stored.bytes.subarray(innerAt) },
    wrap: ({ encoding, bytes }) => ({
      encoding: Encoding.TAGGED,
      bytes: Buffer.concat([tags, Uint8Array.of(encoding), bytes]),
    }),
  };
}

/** A value without tags, apart from the time until which it is fresh. */
export function contentOf({ encoding, bytes }: Stored): Stored & { readonly freshUntil: number } {
  if (encoding !== Encoding.FRESH_UNTIL) return { encoding, bytes, freshUntil: Number.POSITIVE_INFINITY };
  return { encoding: innerEncodingOf(bytes), bytes: bytes.subarray(FRESHNESS_BYTES), freshUntil: freshUntilOf(bytes) };
}

/** Memory for the value of a head, and the part of it that the chunks fill. */
export function roomFor({ encoding, bytes, freshUntil }: Head): { readonly whole: Stored; readonly content: Buffer } {
  const contentAt = freshUntil === Number.POSITIVE_INFINITY ? 0 : FRESHNESS_BYTES;
  const whole = Buffer.allocUnsafe(contentAt + bytes);
  if (contentAt === 0) return { whole: { encoding, bytes: whole }, content: whole };
  whole.writeUInt8(encoding, whole.writeBigUInt64LE(BigInt(freshUntil)));
  return { whole: { encoding: Encoding.FRESH_UNTIL, bytes: whole }, content: whole.subarray(contentAt) };
}
