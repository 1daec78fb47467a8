/** Names for keys that are equal for equal keys, whether those are strings or bytes. */

import { isUtf8 } from 'node:buffer';
import type { Key } from '../base/key.js';

/** Begins the id of a key that is not UTF-8, and of one that begins with this character itself. */
export const ID_MARK = '\uffff';

/** Hot path: most keys are their own id, so their hash is computed once. */
export function idOf(key: Key): string {
  if (typeof key === 'string') return key[0] === ID_MARK ? `${ID_MARK}s${key}` : key;
  return isUtf8(key) ? idOf(Buffer.from(key).toString()) : `${ID_MARK}b${Buffer.from(key).toString('latin1')}`;
}
