/** The values that getOrSet saw last, for `onCacheError: 'stale'`. The least recently seen one makes room. */

import { LinkedMap } from '../base/linked-map.js';
import { encodeValue, type ValueSettings } from '../codec/codec.js';
import type { Filled } from './flight-cache.js';

/** A value counts with its encoded size, before compression. */
const LIMITS = { sizeMax: 1_000, bytesMax: 64 * 1_048_576 };

export class LastValues extends LinkedMap<string, { readonly value: unknown; readonly bytes: number }> {
  constructor(private readonly settings: ValueSettings) {
    super(({ bytes }) => bytes);
  }

  /** A value with tags is not kept: while the cache fails, nobody can tell whether it was invalidated. */
  remember(id: string, filled: Filled): void {
    const mayBeKept = filled.value !== undefined && filled.tagging === undefined;
    const bytes = mayBeKept ? this.#bytesOf(id, filled) : Number.POSITIVE_INFINITY;
    if (bytes > LIMITS.bytesMax) this.delete(id);
    else this.set(id, { value: filled.value, bytes });
    this.trim(LIMITS);
  }

  #bytesOf(id: string, { value, plainBytes }: Filled): number {
    if (plainBytes !== undefined) return plainBytes;
    // All callers of one load bring the same value.
    const known = this.get(id);
    if (known !== undefined && known.value === value) return known.bytes;
    try {
      return encodeValue(value, this.settings).bytes.length;
    } catch {
      // The cache would refuse the value too.
      return Number.POSITIVE_INFINITY;
    }
  }
}
