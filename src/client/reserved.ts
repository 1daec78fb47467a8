/**
 * Keys that the client writes for itself: markers of tags, and chunks of large values (docs/protocol.md, section 7).
 *
 * Such a key begins with its owner, which is a namespace's prefix or a whole key. So a user who may write the owner may
 * write the reserved key, no other user may, and clearing a namespace deletes its reserved keys too.
 */

import { joinKeys } from './node/frame-writer.js';
import type { Key } from './options.js';

const MARK = '\0henge:';
const MARK_BYTES = Buffer.from(MARK);

/** `name` begins with its kind, such as `tag:` or `chunk:`. */
export function reservedKey(owner: string, name: string): string;
export function reservedKey(owner: Key, name: string): Key;
export function reservedKey(owner: Key, name: string): Key {
  return joinKeys(owner, MARK + name);
}

/** Whether `scan` and `watch` hide the key. */
export const isReserved = (key: Buffer): boolean => key.includes(0) && key.includes(MARK_BYTES);
