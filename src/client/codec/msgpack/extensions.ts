/** Makes the values of MessagePack's extensions. */

import { ARRAY_BUFFER_CODE, DATA_VIEW_CODE, Extension, TYPED_ARRAYS } from './format.js';

const ERRORS = [Error, EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError];

/** An extension whose content is in bytes [from, to). @throws if it is unknown or malformed */
export function extensionOf(type: number, bytes: Buffer, from: number, to: number): unknown {
  switch (type) {
    case Extension.TIMESTAMP:
      return new Date(millisecondsOf(bytes, from, to - from));
    case Extension.UNDEFINED:
      return undefined;
    case Extension.BIGINT:
      return BigInt.asIntN(8 * (to - from), BigInt(`0x${bytes.toString('hex', from, to)}`));
    case Extension.TYPED_ARRAY:
      return typedArrayOf(bytes.subarray(from, to));
    default:
      throw new TypeError(`unknown extension ${type}`);
  }
}

/** A Set, RegExp or error, from the array that follows its extension. */
export function taggedOf(type: number, parts: unknown): unknown {
  if (!Array.isArray(parts)) throw new TypeError(`extension ${type} is not followed by an array`);
  if (type === Extension.SET) return new Set(parts);
  if (type === Extension.REGEXP) return new RegExp(parts[0], parts[1]);
  const [name, message, cause] = parts;
  const error = new (ERRORS.find((known) => known.name === name) ?? Error)(message, { cause });
  if (error.name !== name) error.name = name;
  return error;
}

function millisecondsOf(bytes: Buffer, at: number, length: number): number {
  if (length === 4) return bytes.readUInt32BE(at) * 1_000;
  if (length === 12) return Math.floor(bytes.readUInt32BE(at) / 1e6) + bytes.readIntBE(at + 6, 6) * 1_000;
  if (length !== 8) return Number.NaN;
  const high = bytes.readUInt32BE(at);
  return Math.floor((high >>> 2) / 1e6) + ((high & 3) * 2 ** 32 + bytes.readUInt32BE(at + 4)) * 1_000;
}

function typedArrayOf(content: Buffer): unknown {
  const code = content.readUInt8(0);
  const { buffer } = new Uint8Array(content.subarray(1));
  if (code === ARRAY_BUFFER_CODE) return buffer;
  if (code === DATA_VIEW_CODE) return new DataView(buffer);
  const type = TYPED_ARRAYS[code];
  if (type === undefined) throw new TypeError(`unknown typed array ${code}`);
  return new type(buffer);
}
