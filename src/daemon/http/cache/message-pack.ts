/**
 * Writes an object as standard MessagePack, which libraries of all languages read. Its only extension is the timestamp.
 */
import { Packr } from 'msgpackr/pack';

export const MESSAGE_PACK_TYPE = 'application/msgpack';
/** About the longest JSON that V8 can make. */
const LENGTH_MAX = 2 ** 29;

const packr = new Packr({ useRecords: false, encodeUndefinedAsNil: true, largeBigIntToString: true });

/** @throws RangeError as soon as the result is known to be longer than `lengthMax` */
export function toMessagePack(value: unknown, lengthMax = LENGTH_MAX): Buffer {
  let length = 0;
  const standard = (part: unknown): unknown => {
    // A stored value names the keys of equal rows once, so it may grow a thousandfold.
    length += 1 + (typeof part === 'string' ? part.length : 0);
    if (length > lengthMax) throw new RangeError(`the MessagePack has more than ${lengthMax} bytes`);
    if (typeof part !== 'object' || part === null || part instanceof Uint8Array) return part;
    if (part instanceof Date) return Number.isNaN(part.getTime()) ? null : part;
    // Keys are text, as in JSON: many decoders refuse others.
    if (part instanceof Map) return new Map(Array.from(part, ([key, item]) => [standard(String(key)), standard(item)]));
    if (Symbol.iterator in part) return Array.from(part as Iterable<unknown>, standard);
    // As a Map, its keys cannot be taken for `constructor` or `toJSON`.
    return standard(new Map(Object.entries(part).filter(([, item]) => item !== undefined)));
  };
  // The result is a slice of the package's buffer.
  return Buffer.from(packr.pack(standard(value)));
}
