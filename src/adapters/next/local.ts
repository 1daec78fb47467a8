/**
 * The entries that this process used last. A read downloads a value only if the cluster has another version, and the
 * copies stand in for the cluster after an outage or a loss of data. The least recently used one makes room.
 */

import { LinkedMap } from '../../client/base/linked-map.js';
import type { Version } from '../../index.js';

/** The default of Next's own cache. */
const BYTES_MAX = 50 * 1_024 * 1_024;
/** Stands for the objects around a value, and for a number in it. */
const ENTRY_BYTES = 256;
const FIELD_BYTES = 16;

/** A value from outside the cluster, with what it takes to judge it. */
export interface Copy<T> {
  readonly value: T;
  readonly tags: readonly string[];
  /** No invalidation up to this time of the namespace's clock concerns the value. */
  readonly since: number;
  /** The cluster found the value valid after this time of that clock. */
  readonly checkedAt?: number;
  /** `since` by this process's clock, for its own invalidations. */
  readonly seenAt: number;
  readonly expiresAt: number;
  /** The version that the value had in the cluster, if it was read from there. */
  readonly version?: Version | undefined;
  /** A reader's tag has a marker that is younger than this version, so that reader needed the journal. */
  readonly needsJournal?: boolean | undefined;
  /** The last read did not find the value in the cluster, and took it from the build or from this cache. */
  readonly isLocal?: boolean | undefined;
}

interface Kept {
  /** Null: the cluster had no valid entry, so the build's copy is outdated too. */
  readonly copy: Copy<unknown> | null;
  readonly bytes: number;
}

export class LocalCache {
  readonly #kept = new LinkedMap<string, Kept>((kept) => kept.bytes);
  bytesMax: number = BYTES_MAX;

  get<T>(key: string): Copy<T> | null | undefined {
    const kept = this.#kept.get(key);
    if (kept === undefined) return undefined;
    this.#kept.set(key, kept);
    return kept.copy as Copy<T> | null;
  }

  /** A value is not measured again while its version stays. */
  set(key: string, copy: Copy<unknown> | null): void {
    const old = this.#kept.get(key);
    const isSame = copy?.version !== undefined && old?.copy?.version === copy.version;
    const bytes = isSame ? old.bytes : ENTRY_BYTES + bytesOf(copy);
    const kept = bytes <= this.bytesMax ? { copy, bytes } : { copy: null, bytes: ENTRY_BYTES };
    this.#kept.set(key, kept);
    this.#kept.trim({ bytesMax: this.bytesMax });
  }
}

function bytesOf(value: unknown): number {
  if (typeof value === 'string' || value instanceof Uint8Array) return FIELD_BYTES + value.length;
  if (typeof value !== 'object' || value === null) return FIELD_BYTES;
  let bytes = FIELD_BYTES;
  for (const part of value instanceof Map ? value.values() : Object.values(value)) bytes += bytesOf(part);
  return bytes;
}
