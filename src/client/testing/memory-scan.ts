/**
 * SCAN on the in-memory node. The cursor has the low 32 bits of two `order`s: of the next key, and of the newest key
 * when the walk began. So deletes make it skip nothing, and new keys cannot keep it from ending.
 */

import { byteList, Limit, RequestFlag, type RequestFrame } from '../../protocol/index.js';
import { isWrapped } from '../codec/codec.js';
import { type Item, idOf } from './memory-items.js';

/** A step ends after so many bytes of keys, so that its response fits into a frame. */
const KEYS_BYTES_MAX = 256 * 1_024;

export function scanStep(
  items: ReadonlyMap<string, Item>,
  { key, flags, extras }: RequestFrame,
  { hasEnded, keysCreated }: { hasEnded: (id: string, item: Item) => boolean; keysCreated: number },
): { extras: Buffer; value: Buffer } {
  const orderAt = (at: number): number => keysCreated - ((keysCreated - extras.readUInt32LE(at)) >>> 0);
  const [first, last] = extras.readBigUInt64LE(0) === 0n ? [0, Number.POSITIVE_INFINITY] : [orderAt(0), orderAt(4)];
  const [prefix, cursor] = [idOf(key), Buffer.alloc(8)];
  const left = { keys: extras.readUInt16LE(8), keyBytes: KEYS_BYTES_MAX, valueBytes: Number(Limit.SCAN_VALUE_BYTES) };
  const listed: Buffer[] = [];
  for (const [id, item] of items) {
    const { order = 0 } = item;
    if (order < first || order > last || !id.startsWith(prefix) || hasEnded(id, item)) continue;
    if (Math.min(left.keys, left.keyBytes, left.valueBytes) <= 0) {
      cursor.writeUInt32LE(order >>> 0, 0);
      cursor.writeUInt32LE(Math.min(last, keysCreated) >>> 0, 4);
      break;
    }
    if ((flags & RequestFlag.WANT_WRAPPER) !== 0 && isWrapped(item.encoding)) listed.push(Buffer.alloc(0));
    listed.push(Buffer.from(id, 'latin1'));
    left.keys--;
    left.keyBytes -= id.length;
    if ((flags & RequestFlag.FOR_VALUES) !== 0) left.valueBytes -= item.value.length;
  }
  return { extras: cursor, value: byteList(listed) };
}
