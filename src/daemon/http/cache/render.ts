/**
 * Turns stored bytes into the body of a response: bytes as they are, strings and numbers as text, objects as JSON or
 * MessagePack.
 */
import { isUtf8 } from 'node:buffer';
import Negotiator from 'negotiator';
import { HengeError } from '../../../client/base/errors.js';
import { decodeValue } from '../../../client/codec/codec.js';
import { decompressUpTo } from '../../../client/codec/compression.js';
import { toJson } from '../../../formats/json.js';
import { Encoding } from '../../../protocol/index.js';
import { JSON_TYPE, TEXT_TYPE } from '../respond.js';
import { MESSAGE_PACK_TYPE, toMessagePack } from './message-pack.js';

const BYTES_TYPE = 'application/octet-stream';
/** The most that the HTTP thread decodes, and the most JSON that it makes of that: some 10 ms of work. */
const AT_ONCE = { bytesMax: 256 * 1_024, jsonLengthMax: 1_024 * 1_024 };

export interface Rendered {
  readonly type: string;
  readonly body: Uint8Array;
}

export type ObjectFormat = 'json' | 'msgpack';

/** JSON, unless the header `Accept` prefers MessagePack. */
export function formatFor(accept: string | undefined): ObjectFormat {
  if (accept === undefined || !/msgpack/i.test(accept)) return 'json';
  const offered = ['application/json', MESSAGE_PACK_TYPE, 'application/x-msgpack', 'application/vnd.msgpack'];
  return new Negotiator({ headers: { accept } }).mediaType(offered)?.endsWith('msgpack') ? 'msgpack' : 'json';
}

export const isCompressed = (encoding: number): boolean => (encoding & Encoding.COMPRESSION_MASK) !== 0;

/** The content type, if the stored bytes need only be inflated. Undefined: they need render(). */
export function verbatimType(encoding: number, bytes: Buffer | undefined): string | undefined {
  // `append` can add any bytes to a text, unless it is large or compressed.
  if (encoding === Encoding.UTF8 && bytes !== undefined && !isUtf8(bytes)) return undefined;
  const kind = encoding & Encoding.KIND_MASK;
  return kind === Encoding.BYTES ? BYTES_TYPE : kind === Encoding.UTF8 ? TEXT_TYPE : undefined;
}

/** @throws HengeError; RangeError if the result would be longer */
export function render(
  encoding: number,
  bytes: Buffer,
  { format, lengthMax }: { readonly format: ObjectFormat; readonly lengthMax?: number },
): Rendered {
  const type = isCompressed(encoding) ? undefined : verbatimType(encoding, bytes);
  if (type !== undefined) return { type, body: bytes };
  const value = decodeValue(encoding, bytes, 0, bytes.length);
  if (value instanceof Uint8Array) return { type: BYTES_TYPE, body: value };
  const isText = ['string', 'number', 'bigint'].includes(typeof value);
  if (!isText && format === 'msgpack') return { type: MESSAGE_PACK_TYPE, body: toMessagePack(value, lengthMax) };
  const text = isText ? String(value) : (toJson(value, lengthMax) ?? '');
  return { type: isText ? TEXT_TYPE : JSON_TYPE, body: Buffer.from(text) };
}

/** Undefined if that is more than a little work. Only the attempt tells: a few bytes can stand for megabytes. */
export function renderAtOnce(encoding: number, bytes: Buffer, format: ObjectFormat): Rendered | undefined {
  if (bytes.length > AT_ONCE.bytesMax) return undefined;
  try {
    const plain = isCompressed(encoding) ? decompressUpTo(AT_ONCE.bytesMax, encoding, bytes) : bytes;
    return plain && render(encoding & Encoding.KIND_MASK, plain, { format, lengthMax: AT_ONCE.jsonLengthMax });
  } catch (error) {
    if (error instanceof HengeError) throw error;
    // The JSON is too long, or zlib has failed. The way of large values serves the first and reports the second.
    return undefined;
  }
}
