/** A node's response to OPERATE's question `explain`, which names keys in base64: what it knows of each of them. */
import type { MissCause } from './inspection.js';
import type { Version } from './version.js';

/** The most keys of one question. Each takes the engine's lock once. */
export const EXPLAINED_KEYS_MAX = 64;

/** Times are milliseconds since 1970, by the clock of the node's machine. */
export interface KeyFacts {
  readonly nowMs: number;
  /** How far the times in the node's versions are ahead of that clock, after it has jumped. */
  readonly storeAheadMs?: number;
  /** `filling`: the copy may lack items. `none`: the node has no copy, but may remember one. */
  readonly role: 'leader' | 'replica' | 'filling' | 'none';
  /** Of the item, or the last one that is remembered. */
  readonly write?: { readonly version: Version; readonly atMs: number } | undefined;
  readonly item?: ItemFacts | undefined;
  /** Of a missing key. A tag's marker has its last removal even if it is present. `atMs` 0: unknown. */
  readonly removal?: { readonly cause: MissCause; readonly atMs: number; readonly isClear?: boolean } | undefined;
  /** The node has an item, but does not serve it, because it may be outdated. */
  readonly isHidden?: boolean;
  /** One in 10,000 of these ghosts is another key's. */
  readonly hasEvictionGhost?: boolean;
}

export interface ItemFacts {
  readonly encoding: number;
  readonly valueBytes: number;
  readonly memoryBytes: number;
  /** 0: never. */
  readonly expiresAt: number;
  readonly isProtected: boolean;
  /** In base64: the value's tags, its head of chunks and its time of freshness; or a tag's marker. */
  readonly wrapping: string;
}
