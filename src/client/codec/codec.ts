/**
 * Converts values to bytes and back (Encoding in src/protocol/spec.ts).
 *
 * Strings, bytes, safe integers and 64-bit bigints are stored raw, so that clients in other languages and the server's
 * increment can read them; everything else is MessagePack (msgpack/). Compression is opt-in (compressor.ts), applies to
 * all but integers, and is undone by every client.
 */

import { types } from 'node:util';
import { Encoding } from '../../protocol/index.js';
import { HengeError, wrongArgument } from '../base/errors.js';
import type { Classes } from './classes.js';
import { decompress, decompressSoon } from './compression.js';
import { envelopeBytesOf, type Tagging } from './envelope.js';
import { hasToJson } from './msgpack/built-ins.js';
import { unmark } from './msgpack/marks.js';
import { type MessagePackForm, pack } from './msgpack/pack.js';
import { unpack } from './msgpack/unpack.js';
import { decodeText } from './text.js';

export type { MessagePackForm };

/** A client's settings for values. */
export interface ValueSettings {
  readonly messagePack: MessagePackForm;
  readonly classes: Classes | undefined;
}

/** The bytes of a value, and how to read them. */
export interface Encoded {
  readonly encoding: number;
  readonly bytes: Uint8Array;
}

/** A value with the time until which it is fresh; Infinity if it was stored without one. */
export interface Freshness {
  readonly value: unknown;
  readonly freshUntil: number;
  /** Size of the encoded value without compression, if it was read from a node. */
  readonly plainBytes?: number;
  /** The bytes as they are stored. A value that was decoded in a connection's buffer has none. */
  readonly encoded?: Encoded | undefined;
  readonly tagging?: Tagging | undefined;
  /** One of its tags was invalidated with `staleFor`. */
  readonly isStale?: boolean;
}

/** Whether a value takes further requests before it can be decoded (value-resolver.ts). */
export const isWrapped = (encoding: number): boolean => encoding === Encoding.TAGGED || encoding === Encoding.CHUNKED;

/** Whether an item may be no value to callers although a node has it: its tags, chunks or time decide. */
export const hasWrapper = (encoding: number): boolean => isWrapped(encoding) || encoding === Encoding.FRESH_UNTIL;

const INTEGER_BYTES = 8;
/** The time and the inner encoding, before a value of Encoding.FRESH_UNTIL. */
export const FRESHNESS_BYTES = 9;
/** The default limit of nodes, less what getOrSet adds. */
const USUAL_VALUE_BYTES_MAX = 1_048_576 - FRESHNESS_BYTES;

/** The encoding of a value that is stored raw, or else MSGPACK. @throws HengeError INVALID_ARGUMENT for undefined */
export function kindOf(value: unknown, { classes }: ValueSettings): number {
  switch (typeof value) {
    case 'string':
      return Encoding.UTF8;
    case 'number':
      return Number.isSafeInteger(value) && !Object.is(value, -0) ? Encoding.INTEGER : Encoding.MSGPACK;
    case 'bigint':
      return BigInt.asIntN(64, value) === value ? Encoding.BIGINT : Encoding.MSGPACK;
    case 'undefined':
      throw wrongArgument('undefined cannot be stored: it stands for a missing key; use delete or null');
    default: {
      // Other typed arrays are MessagePack, and come back as what they were.
      const isBytes = ArrayBuffer.isView(value) && types.isUint8Array(value) && classes?.find(value) === undefined;
      return isBytes && !hasToJson(value, 'view') ? Encoding.BYTES : Encoding.MSGPACK;
    }
  }
}

/**
 * Encodes a value. The bytes may be reused for the next value, or be the caller's: copy them at once.
 * @throws HengeError INVALID_ARGUMENT for what cannot be stored
 */
export function encodeValue(value: unknown, settings: ValueSettings): Encoded {
  const encoding = kindOf(value, settings);
  if (encoding === Encoding.MSGPACK) return pack(value, settings.messagePack, settings.classes, USUAL_VALUE_BYTES_MAX);
  if (encoding === Encoding.BYTES) return { encoding, bytes: value as Uint8Array };
  if (encoding === Encoding.UTF8) return { encoding, bytes: Buffer.from(value as string) };
  const bytes = Buffer.allocUnsafe(INTEGER_BYTES);
  bytes.writeBigInt64LE(BigInt(value as number | bigint));
  return { encoding, bytes };
}

/** Adds the time until which a value is fresh (milliseconds since 1970). From then on the value is stale. */
export function withFreshness(inner: Encoded, freshUntil: number): Encoded {
  const bytes = Buffer.allocUnsafe(FRESHNESS_BYTES + inner.bytes.length);
  bytes.writeBigUInt64LE(BigInt(Math.round(freshUntil)), 0);
  bytes[8] = inner.encoding;
  bytes.set(inner.bytes, FRESHNESS_BYTES);
  return { encoding: Encoding.FRESH_UNTIL, bytes };
}

/** A value without the tags and the time before it. Each of those ends with the encoding of what follows. */
export function innerOf(outer: Encoded): Encoded {
  const { encoding, bytes } = outer;
  if (encoding !== Encoding.FRESH_UNTIL && encoding !== Encoding.TAGGED) return outer;
  const at = encoding === Encoding.TAGGED ? envelopeBytesOf(bytes as Buffer) : FRESHNESS_BYTES;
  return innerOf({ encoding: bytes[at - 1] as number, bytes: bytes.subarray(at) });
}

/** Reads what `withFreshness` made, or any other value. */
export function decodeWithFreshness(encoding: number, bytes: Buffer, classes?: Classes): Freshness {
  if (encoding !== Encoding.FRESH_UNTIL) {
    return { value: decodeValue(encoding, bytes, 0, bytes.length, classes), freshUntil: Number.POSITIVE_INFINITY };
  }
  const value = decodeValue(innerEncodingOf(bytes), bytes, FRESHNESS_BYTES, bytes.length, classes);
  return { value, freshUntil: freshUntilOf(bytes) };
}

export const freshUntilOf = (bytes: Buffer): number => bytes.readUInt32LE(4) * 2 ** 32 + bytes.readUInt32LE(0);

export function innerEncodingOf(bytes: Buffer): number {
  const inner = bytes[8];
  if (inner === undefined) throw new HengeError('CORRUPT_VALUE', 'a value lacks the time until which it is fresh');
  // Otherwise a small value could be compressed again and again, and fill the memory of its readers.
  if ((inner & Encoding.KIND_MASK) === Encoding.FRESH_UNTIL) throw new HengeError('CORRUPT_VALUE', 'a nested value');
  return inner;
}

/** Like `decodeWithFreshness`, but returns a promise if the value is large, and is decompressed in the thread pool. */
export function decodeWithFreshnessSoon(
  encoding: number,
  bytes: Buffer,
  classes?: Classes,
): Freshness | Promise<Freshness> {
  const hasTime = encoding === Encoding.FRESH_UNTIL;
  const inner = hasTime ? innerEncodingOf(bytes) : encoding;
  const freshUntil = hasTime ? freshUntilOf(bytes) : Number.POSITIVE_INFINITY;
  if ((inner & Encoding.COMPRESSION_MASK) === 0) {
    const value = decodeValue(inner, bytes, hasTime ? FRESHNESS_BYTES : 0, bytes.length, classes);
    return { value, freshUntil, plainBytes: bytes.length };
  }
  const decode = (plain: Buffer): Freshness => ({
    value: decodeValue(inner & Encoding.KIND_MASK, plain, 0, plain.length, classes),
    freshUntil,
    plainBytes: plain.length,
  });
  try {
    const plain = decompressSoon(inner, hasTime ? bytes.subarray(FRESHNESS_BYTES) : bytes);
    return 'then' in plain ? plain.then(decode, (cause) => refuse(inner, cause)) : decode(plain);
  } catch (cause) {
    return refuse(inner, cause);
  }
}

/** Like `decodeValue`, but returns a promise if the value is large, and is decompressed in the thread pool. */
export function decodeValueSoon(encoding: number, bytes: Buffer, from: number, to: number, classes?: Classes): unknown {
  if (encoding < Encoding.FRESH_UNTIL) return decodeValue(encoding, bytes, from, to, classes);
  const found = decodeWithFreshnessSoon(encoding, bytes.subarray(from, to), classes);
  return 'then' in found ? found.then(valueIfFresh) : valueIfFresh(found);
}

export const valueIfFresh = ({ value, freshUntil }: Freshness): unknown =>
  freshUntil > Date.now() ? value : undefined;

/**
 * Decodes the bytes [from, to). The result shares no memory with them. A value that is no longer fresh is undefined.
 *
 * Hot path: for the raw kinds it allocates one string, Buffer or number and nothing else.
 * @throws HengeError CORRUPT_VALUE, VALUE_TOO_LARGE, WRONG_TYPE
 */
export function decodeValue(encoding: number, bytes: Buffer, from: number, to: number, classes?: Classes): unknown {
  switch (encoding) {
    case Encoding.UTF8:
      return decodeText(bytes, from, to);
    case Encoding.BYTES:
      return copyOf(bytes, from, to);
    case Encoding.INTEGER:
      return decodeInteger(bytes, from, to);
    default:
      return decodeOther(encoding, bytes, from, to, classes);
  }
}

function decodeOther(encoding: number, bytes: Buffer, from: number, to: number, classes?: Classes): unknown {
  try {
    if ((encoding & Encoding.COMPRESSION_MASK) !== 0) {
      const plain = decompress(encoding, bytes.subarray(from, to));
      return decodeValue(encoding & Encoding.KIND_MASK, plain, 0, plain.length, classes);
    }
    switch (encoding) {
      case Encoding.MSGPACK:
        return unpack(bytes, from, to);
      case Encoding.MARKED:
        return unmark(unpack(bytes, from, to), classes);
      case Encoding.BIGINT:
        return decodeBigint(bytes, from, to);
      case Encoding.FRESH_UNTIL:
        return valueIfFresh(decodeWithFreshness(encoding, bytes.subarray(from, to), classes));
      case Encoding.HASH:
        throw new HengeError('WRONG_TYPE', 'the key holds a Redis hash: read it with a Redis client (HGETALL)');
      case Encoding.SORTED_SET:
        throw new HengeError('WRONG_TYPE', 'the key holds a Redis sorted set: read it with a Redis client (ZRANGE)');
      case Encoding.SET:
        throw new HengeError('WRONG_TYPE', 'the key holds a Redis set: read it with a Redis client (SMEMBERS)');
      case Encoding.ROOT:
      case Encoding.PAGE:
        throw new HengeError('WRONG_TYPE', 'the key holds a large Redis collection: read it with a Redis client');
    }
  } catch (cause) {
    refuse(encoding, cause);
  }
  throw new HengeError('CORRUPT_VALUE', `a value has encoding ${encoding}, which this client does not know`);
}

/** Only Redis clients can read such a value. */
export const isRedisCollection = (encoding: number): boolean => encoding >= Encoding.HASH && encoding <= Encoding.PAGE;

function refuse(encoding: number, cause: unknown): never {
  if (cause instanceof HengeError) throw cause;
  throw new HengeError('CORRUPT_VALUE', `a value of encoding ${encoding} cannot be decoded`, { cause });
}

/** The 8 bytes of an INTEGER or BIGINT. @throws HengeError CORRUPT_VALUE */
export function decodeBigint(bytes: Buffer, from: number, to: number): bigint {
  if (to - from !== INTEGER_BYTES) {
    throw new HengeError('CORRUPT_VALUE', `an integer has ${INTEGER_BYTES} bytes, not ${to - from}`);
  }
  return bytes.readBigInt64LE(from);
}

/**
 * A number if that is exact. Increments by bigints may have taken an INTEGER beyond the safe range; then it is a
 * bigint.
 */
export function decodeInteger(bytes: Buffer, from: number, to: number): number | bigint {
  if (to - from !== INTEGER_BYTES) return decodeBigint(bytes, from, to);
  const number = int32At(bytes, from + 4) * 2 ** 32 + (int32At(bytes, from) >>> 0);
  return Number.isSafeInteger(number) ? number : decodeBigint(bytes, from, to);
}

/** Hot path: without the checks of `readInt32LE`. */
const int32At = (bytes: Buffer, at: number): number =>
  (bytes[at] as number) |
  ((bytes[at + 1] as number) << 8) |
  ((bytes[at + 2] as number) << 16) |
  ((bytes[at + 3] as number) << 24);

function copyOf(bytes: Buffer, from: number, to: number): Buffer {
  const copy = Buffer.allocUnsafe(to - from);
  bytes.copy(copy, 0, from, to);
  return copy;
}
