/**
 * Keys that the client writes for itself: markers of tags, and chunks of large values (docs/internals/protocol.md,
 * section 7).
 *
 * Such a key begins with its owner, which is a namespace's prefix or a whole key. So a user who may write the owner may
 * write the reserved key, no other user may, and clearing a namespace deletes its reserved keys too.
 */

import { crc16 } from '../../ring/index.js';
import { joinKeys, type Key } from './key.js';

const MARK = '\0henge:';
const MARK_BYTES = Buffer.from(MARK);
const DATABASE_MARK = 0xff;
const DATABASE_BASE = 'a'.charCodeAt(0);
const DATABASE_PREFIX_BYTES = 4;
const DATABASES = 16;

/** `name` begins with its kind, such as `tag:` or `chunk:`. */
export function reservedKey(owner: string, name: string): string;
export function reservedKey(owner: Key, name: string): Key;
export function reservedKey(owner: Key, name: string): Key {
  return joinKeys(owner, MARK + name);
}

/** Every key of a lock contains this, and no other key does. */
export const LOCK_MARK = reservedKey('', 'lock{');

/** A copy of the key, or of its owner if it is reserved. Chunks may have a first mark in their hash tag. */
export function ownerOf(key: Key): Buffer {
  const text = Buffer.from(key).toString('latin1');
  const markAt = text.lastIndexOf(MARK);
  return Buffer.from(markAt === -1 ? text : text.slice(0, markAt).replace(`{}${MARK}`, '{'), 'latin1');
}

export const isReserved = (key: Buffer): boolean => key.includes(0) && key.includes(MARK_BYTES);

/** Whether `scan` and `watch` hide the key. A prefix that begins like a Redis database's asks for its keys. */
export const isHidden = (key: Buffer, prefix: Key): boolean =>
  isReserved(key) || (prefix.length === 0 && isOfRedisDatabase(key));

/** The Redis port begins the keys of databases 1 to 15 with 0xFF, 'a' + n, and the big-endian CRC16 of these two. */
export function isOfRedisDatabase(key: Buffer): boolean {
  if (key[0] !== DATABASE_MARK || key.length < DATABASE_PREFIX_BYTES) return false;
  const database = key.readUInt8(1) - DATABASE_BASE;
  return database >= 1 && database < DATABASES && key.readUInt16BE(2) === crc16(key.subarray(0, 2));
}

export const withoutDatabase = (key: Buffer): Buffer =>
  isOfRedisDatabase(key) ? key.subarray(DATABASE_PREFIX_BYTES) : key;

/** The beginnings of the keys of the Redis databases from 1 on. */
export const databasePrefixes = (): Buffer[] =>
  Array.from({ length: DATABASES - 1 }, (_, at) => {
    const prefix = Buffer.from([DATABASE_MARK, DATABASE_BASE + at + 1, 0, 0]);
    prefix.writeUInt16BE(crc16(prefix.subarray(0, 2)), 2);
    return prefix;
  });
