/**
 * The head of a large value: what its key holds instead of the value (Encoding.CHUNKED).
 *
 *   0  16 bytes  id, random         24  u8  encoding of the chunks' bytes
 *  16  u32       bytes of the value  25  u8  1: chunk keys ignore the key's hash tag
 *  20  u32       bytes of a chunk    26  u64 fresh until, for a value of getOrSet that can be stale; else left out
 *
 * An id is used for one write only, and a chunk never changes. So the chunks of a head are its whole value, or missing.
 */

import { Encoding } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';
import { CHUNKS_MAX, LARGE_BYTES_MAX } from './settings.js';

export const ID_BYTES = 16;
const BYTES_AT = 16;
const CHUNK_BYTES_AT = 20;
const ENCODING_AT = 24;
const SPREAD_AT = 25;
const FRESH_UNTIL_AT = 26;
const TIME_BYTES = 8;
const WRAPPERS: ReadonlySet<number> = new Set([Encoding.FRESH_UNTIL, Encoding.TAGGED, Encoding.CHUNKED]);

export interface Head {
  /** In hex. */
  readonly id: string;
  readonly bytes: number;
  /** The size of every chunk but the last. */
  readonly chunkBytes: number;
  readonly encoding: number;
  readonly isSpread: boolean;
  /** Milliseconds since 1970; Infinity if the value is never stale. */
  readonly freshUntil: number;
}

export const chunkCountOf = ({ bytes, chunkBytes }: Head): number => Math.ceil(bytes / chunkBytes);

export function encodeHead(head: Head): Buffer {
  const canBeStale = head.freshUntil !== Number.POSITIVE_INFINITY;
  const bytes = Buffer.alloc(FRESH_UNTIL_AT + (canBeStale ? TIME_BYTES : 0));
  bytes.write(head.id, 'hex');
  bytes.writeUInt32LE(head.bytes, BYTES_AT);
  bytes.writeUInt32LE(head.chunkBytes, CHUNK_BYTES_AT);
  bytes[ENCODING_AT] = head.encoding;
  bytes[SPREAD_AT] = Number(head.isSpread);
  if (canBeStale) bytes.writeBigUInt64LE(BigInt(head.freshUntil), FRESH_UNTIL_AT);
  return bytes;
}

/** @throws HengeError CORRUPT_VALUE */
export function decodeHead(bytes: Buffer): Head {
  const canBeStale = bytes.length === FRESH_UNTIL_AT + TIME_BYTES;
  if (bytes.length !== FRESH_UNTIL_AT && !canBeStale) throw corrupt(`has ${bytes.length} bytes`);
  const head = {
    id: bytes.toString('hex', 0, ID_BYTES),
    bytes: bytes.readUInt32LE(BYTES_AT),
    chunkBytes: bytes.readUInt32LE(CHUNK_BYTES_AT),
    encoding: bytes.readUInt8(ENCODING_AT),
    isSpread: bytes[SPREAD_AT] === 1,
    freshUntil: canBeStale ? Number(bytes.readBigUInt64LE(FRESH_UNTIL_AT)) : Number.POSITIVE_INFINITY,
  };
  if (head.bytes > LARGE_BYTES_MAX || head.chunkBytes === 0 || chunkCountOf(head) > CHUNKS_MAX) {
    throw corrupt(`names ${head.bytes} bytes in chunks of ${head.chunkBytes}`);
  }
  if (WRAPPERS.has(head.encoding & Encoding.KIND_MASK)) throw corrupt('names a nested value');
  return head;
}

const corrupt = (what: string): HengeError => new HengeError('CORRUPT_VALUE', `the head of a large value ${what}`);
