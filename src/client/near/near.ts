/**
 * The near cache: keeps values that this process has read, for as long as the key's leader would return the same.
 *
 *   read ──▶ kept? ──yes──▶ value              event of the key, own write ──▶ forget the key
 *              └──no──▶ leader ──▶ kept         gap ─────────────────────────▶ forget all keys
 *
 * An event may overtake the response to an earlier read. So if a key changes while it is being read, the response is
 * not kept. While events may be missed, nothing is kept at all. Events may also be late, because this process was
 * paused or the network drops them. So values are served only while every node has confirmed the watch within
 * SILENCE_MS_MAX.
 *
 * A full cache does not keep every value (admission.ts). Keys that are not watched can be kept too, for a moment, if
 * they are hot (hot-keys.ts).
 */

import type { ReadOptions } from '../base/call-options.js';
import type { Key } from '../base/key.js';
import { LinkedMap } from '../base/linked-map.js';
import { type Moment, momentAt, msSince } from '../base/moment.js';
import type { Classes } from '../codec/classes.js';
import { decodeValueSoon, decodeWithFreshness, type Freshness, hasWrapper, isWrapped } from '../codec/codec.js';
import { HotKeys } from '../hot-keys/hot-keys.js';
import { type Cluster, type Kept, type Lease, SILENCE_MS_MAX, type Watcher } from '../requests/cluster.js';
import { Admission, type Admitted } from './admission.js';
import { decompressed, type Item, itemOf } from './item.js';
import { LargeReads } from './large-reads.js';
import type { NearSettings } from './options.js';

/** Hits and misses of a near cache since its client was made. */
export interface NearCounts {
  /** Reads that the near cache served. */
  readonly hits: number;
  /** Reads that went to a node. */
  readonly misses: number;
}

/** Reads the key from a node. The call has used up `waitedMs` of its deadline. */
type Ask = (waitedMs?: number) => Promise<Kept | Lease>;

interface WatchedItem extends Item {
  readonly expiresAt: number;
  /** Whether the item was read since #makeRoom last passed it. */
  isUsed: boolean;
  /** It was kept at its first miss, and #makeRoom has not passed it yet. */
  isTrial: boolean;
}

/** Decompressing more here would block the event loop. Such a value is not kept, or if it is hot, stays compressed. */
const VALUE_BYTES_MAX = 1_048_576;
/** A larger value may take only a share of `bytesMax`, since it takes the room of many others. */
const SMALL_VALUE_BYTES_MAX = 64 * 1_024;
const VALUE_SHARE_MAX = 1 / 4;
/** Roughly the memory of an item without its key and value. */
const OVERHEAD_BYTES = 384;
/** Most expired items that are dropped in one step, which then takes a few milliseconds. */
const EXPIRED_PER_STEP_MAX = 10_000;
/** A value that takes so long may be large. */
const OVERDUE_MS = 5;
/** Age of a fetch that readers may join while events may be missing. Well within SILENCE_MS_MAX. */
const UNWATCHED_SHARED_MS_MAX = 500;

/** A hot key that does not exist loads its node like any other. */
const MISSING: Item = { kept: undefined, value: undefined, bytes: 0 };

export class Near implements Watcher {
  readonly prefixes: readonly Buffer[];
  readonly counts = { hits: 0, misses: 0 };
  /** Items of watched keys, in the order in which they were added. */
  readonly #items = new LinkedMap<string, WatchedItem>((item) => item.bytes);
  readonly #admission = new Admission();
  readonly #hot: HotKeys<Item> | undefined;
  /**
   * For each key that is being read, when its oldest read began, unless the key has changed since. Only this read's
   * response is kept: the newest read of a busy key would be replaced before any response comes.
   */
  readonly #readings = new Map<string, Moment>();
  readonly #large = new LargeReads();
  /** Prefixes of further markers, and whether their watch has begun. */
  readonly #markerPrefixes = new Map<string, boolean>();
  #isWhole = false;
  /** Undefined if events cannot be late, as in a fake client. */
  #heardAt: Moment | undefined;

  constructor(
    private readonly settings: NearSettings,
    private readonly clock: () => number,
    private readonly classes?: Classes,
    /** A key that is being written is read from its node, behind the write. */
    private readonly isBeingWritten?: (key: Key) => boolean,
  ) {
    this.prefixes = settings.prefixes.map((prefix) => Buffer.from(prefix));
    this.#hot = settings.hotTtlMs === undefined ? undefined : new HotKeys(settings.hotTtlMs);
  }

  /** Counts a read of the key, and returns whether the key may be kept. Other keys are read without this cache. */
  admits(key: Key): boolean {
    if (typeof key !== 'string') return false;
    return this.watches(key) || this.#hot?.sketch.count(key, this.clock()) === true;
  }

  watches(key: string): boolean {
    const { prefixes } = this.settings;
    for (let i = 0; i < prefixes.length; i++) if (key.startsWith(prefixes[i] as string)) return true;
    return false;
  }

  /** Whether an event reports every change of the key. */
  mayKeep(key: string): boolean {
    if (this.watches(key)) return true;
    for (const [prefix, hasBegun] of this.#markerPrefixes) if (hasBegun && key.startsWith(prefix)) return true;
    return false;
  }

  /** Also keeps the markers of an outer namespace. Their watch clears nothing at a gap, since `gap` is called too. */
  watchMarkers(prefix: string, cluster: Pick<Cluster, 'watch'>): void {
    if (this.#markerPrefixes.has(prefix)) return;
    this.#markerPrefixes.set(prefix, false);
    cluster.watch({
      prefixes: [Buffer.from(prefix)],
      happened: (_, key) => this.forget(key),
      gap: (isWhole) => this.#markerPrefixes.set(prefix, isWhole),
      ended: () => undefined,
    });
  }

  /** The value, decoded for this caller alone. If it is not here, `ask` reads it from a node; else `hit` is told. */
  get(
    key: Key,
    ask: Ask,
    open?: (kept: Kept, isKept: boolean) => unknown,
    hit?: () => void,
    mayWait = false,
  ): Promise<unknown> {
    const item = this.#counted(this.#find(key));
    if (item !== undefined) return this.#valueOf(item, open, hit);
    const isLarge = mayWait && typeof key === 'string' && this.#mayBeLarge(key);
    return (isLarge ? this.#readLarge(key, ask, hit) : this.read(key, ask)).then((response) => {
      if (!('bytes' in response)) return undefined;
      return open && hasWrapper(response.encoding) ? open(response, false) : this.#decode(response);
    });
  }

  /** A refill serves the reads that its value would have served, had it come at once. */
  async #readLarge(key: string, ask: Ask, hit?: () => void): Promise<Kept | Lease> {
    if (this.isBeingWritten?.(key)) return this.read(key, ask);
    const nowMs = this.clock();
    const joined = this.#large.join(key, this.#sharedMsMax(key, nowMs), nowMs);
    if (joined === undefined) {
      const response = this.read(key, ask);
      this.#large.begin(key, { askedAt: nowMs, response });
      return response;
    }
    const kept = await joined;
    if (kept !== undefined) hit?.();
    return kept ?? ask(this.clock() - nowMs);
  }

  #sharedMsMax(key: string, nowMs: number): number {
    const { ttlMs, hotTtlMs = 0 } = this.settings;
    if (!this.watches(key)) return hotTtlMs;
    return this.#isWhole && !this.#isOutOfTouch(nowMs) ? ttlMs : Math.min(ttlMs, UNWATCHED_SHARED_MS_MAX);
  }

  #mayBeLarge(key: string): boolean {
    const askedAt = this.#readings.get(key);
    if (askedAt !== undefined && msSince(askedAt, this.clock()) >= OVERDUE_MS) this.#large.suspect(key);
    return this.#large.has(key);
  }

  async #valueOf(item: Item, open?: (kept: Kept, isKept: boolean) => unknown, hit?: () => void): Promise<unknown> {
    const { kept } = item;
    if (kept !== undefined && open && isWrapped(kept.encoding)) return open(kept, true);
    const value = kept === undefined ? item.value : this.#decode(kept);
    if (value !== undefined) hit?.();
    return value;
  }

  #decode({ encoding, bytes }: Kept): unknown {
    return decodeValueSoon(encoding, bytes, 0, bytes.length, this.classes);
  }

  /** A marker's text or lease, which counts as neither hit nor miss. The key must be watched: none is kept as hot. */
  async marker(key: string, ask: () => Promise<Kept | Lease>): Promise<unknown> {
    const item = this.#find(key);
    if (item !== undefined) return item.value;
    const response = await this.read(key, ask);
    return 'bytes' in response ? response.bytes.toString() : response;
  }

  /** A kept value that must be opened at each hit, because its tags may have been invalidated. */
  wrapped(key: Key, isCounted: boolean): Kept | undefined {
    const item = this.#find(key);
    const kept = item?.kept !== undefined && isWrapped(item.kept.encoding) ? item.kept : undefined;
    if (isCounted) this.#counted(kept && item);
    return kept;
  }

  /** The value for getOrSet; undefined if it is not here, stale or wrapped. */
  fresh(key: Key): Pick<Freshness, 'value' | 'encoded'> | undefined {
    if (!this.admits(key)) return undefined;
    const near = this.#find(key);
    const item = this.#counted(near === MISSING ? undefined : near);
    if (item?.kept === undefined) return item;
    if (isWrapped(item.kept.encoding)) return undefined;
    try {
      const found = decodeWithFreshness(item.kept.encoding, item.kept.bytes, this.classes);
      return found.freshUntil > Date.now() ? { value: found.value, encoded: item.kept } : undefined;
    } catch {
      // The read from a node fails too, and getOrSet replaces the value.
      return undefined;
    }
  }

  /** Hot path: one lookup, and the clocks. */
  #find(key: Key): Item | undefined {
    if (typeof key !== 'string' || this.isBeingWritten?.(key)) return undefined;
    const nowMs = this.clock();
    const item = this.#items.get(key);
    if (item === undefined) return this.#hot?.find(key, nowMs);
    if (item.expiresAt <= nowMs || this.#isOutOfTouch(nowMs)) return undefined;
    item.isUsed = true;
    return item;
  }

  #counted(item: Item | undefined): Item | undefined {
    if (item === undefined) this.counts.misses++;
    else this.counts.hits++;
    return item;
  }

  #isOutOfTouch(nowMs: number): boolean {
    return this.#heardAt !== undefined && msSince(this.#heardAt, nowMs) >= SILENCE_MS_MAX;
  }

  /** Asks a node, and keeps the response if it may. Hot path: no promise for a key that is not kept. */
  read(key: Key, ask: () => Promise<Kept | Lease>): Promise<Kept | Lease> {
    if (typeof key !== 'string' || this.#readings.has(key)) return ask();
    const admitted = this.mayKeep(key) ? this.#admit(key) : this.#hot?.sketch.isHot(key) && 'hot';
    // Events name keys as UTF-8. A key that is not valid Unicode would not be recognised in them.
    return admitted && key.isWellFormed() ? this.#readAndKeep(key, ask, admitted) : ask();
  }

  #admit(key: string): Admitted | undefined {
    const { size, bytes } = this.#items;
    const isFull = size >= this.settings.items || bytes + bytes / size > this.settings.bytesMax;
    // An expired item of the key gives up its own room.
    return isFull && !this.#items.has(key) ? this.#admission.admit(key, size) : 'trial';
  }

  async #readAndKeep(key: string, ask: () => Promise<Kept | Lease>, admitted: Admitted | 'hot'): Promise<Kept | Lease> {
    const askedAt = momentAt(this.clock());
    this.#readings.set(key, askedAt);
    try {
      const response = await ask();
      this.#large.noteSize(key, 'bytes' in response ? response.bytes.length : 0);
      if (this.#readings.get(key) !== askedAt) return response;
      if (admitted === 'hot') this.#keepHot(key, response, askedAt);
      else if (this.#isWhole && 'bytes' in response) return this.#keep(key, response, admitted === 'trial');
      return response;
    } finally {
      if (this.#readings.get(key) === askedAt) this.#readings.delete(key);
    }
  }

  /** Forgets a key, because it is being written, or was. */
  forget(key: Key): void {
    if (this.#items.size + this.#readings.size + this.#large.size + (this.#hot?.size ?? 0) === 0) return;
    const text = textOf(key);
    this.#items.delete(text);
    this.#readings.delete(text);
    this.#large.forget(text);
    this.#hot?.delete(text);
  }

  clear(): void {
    this.#items.clear();
    this.#readings.clear();
    this.#large.clear();
    this.#hot?.clear();
  }

  happened(_kind: number, key: Buffer): void {
    this.forget(key);
  }

  heard(at: Moment): void {
    // A node drops events that a paused client does not read, and may report that only after this confirmation.
    if (this.#isOutOfTouch(this.clock())) this.clear();
    this.#heardAt = at;
    this.#dropExpired();
  }

  gap(isWhole: boolean): void {
    this.#isWhole = isWhole;
    this.clear();
  }

  ended(): void {
    this.gap(false);
  }

  /** Returns the response, decompressed if it was kept. */
  #keep(key: string, response: Kept, isTrial: boolean): Kept {
    const room = Math.max(SMALL_VALUE_BYTES_MAX, Math.floor(VALUE_SHARE_MAX * this.settings.bytesMax));
    const plain = response.isFromLeader ? decompressed(response, Math.min(room, VALUE_BYTES_MAX)) : undefined;
    if (plain === undefined) return response;
    const item = itemOf(plain);
    const bytes = item.bytes + 2 * key.length + OVERHEAD_BYTES;
    if (bytes > this.settings.bytesMax) return plain;
    const expiresAt = this.clock() + Math.min(response.ttlMs, this.settings.ttlMs);
    this.#items.set(key, { kept: item.kept, value: item.value, bytes, expiresAt, isUsed: false, isTrial });
    this.#makeRoom();
    return plain;
  }

  #keepHot(key: string, response: Kept | Lease, askedAt: Moment): void {
    const isFound = 'bytes' in response;
    // A miss without a condition came from replicas.
    if (isFound ? !response.isFromLeader : response.condition === undefined) return;
    const item = isFound ? itemOf(decompressed(response, VALUE_BYTES_MAX) ?? response) : MISSING;
    const ttlMs = isFound ? response.ttlMs : Number.POSITIVE_INFINITY;
    this.#hot?.keep(key, { item, bytes: item.bytes, ttlMs, askedAt }, this.clock());
  }

  /** Removes the oldest items that were not read since their last check. Items that were read get another chance. */
  #makeRoom(): void {
    const items = this.#items;
    while (items.size > this.settings.items || items.bytes > this.settings.bytesMax) {
      const key = items.oldestKey as string;
      const item = items.get(key) as WatchedItem;
      if (item.isUsed) items.set(key, item);
      else items.delete(key);
      if (item.isTrial) this.#admission.endTrial(item.isUsed);
      item.isUsed = false;
      item.isTrial = false;
    }
  }

  /** Frees memory. An expired item behind a valid one waits for it, which takes one `ttl` at most. */
  #dropExpired(): void {
    const nowMs = this.clock();
    this.#hot?.dropExpired(nowMs);
    for (let count = 0; count < EXPIRED_PER_STEP_MAX; count++) {
      const key = this.#items.oldestKey;
      if (key === undefined || (this.#items.get(key) as WatchedItem).expiresAt > nowMs) return;
      this.#items.delete(key);
    }
  }
}

/**
 * Whether the near cache may serve a read. It may not if the caller chose a read level: that asks for a response from
 * nodes.
 */
export const isForNear = (options: ReadOptions | undefined): boolean =>
  options === undefined || (options.read === undefined && !options.signal?.aborted);

/** The key as a node sees it. */
const textOf = (key: Key): string =>
  typeof key === 'string' ? key.toWellFormed() : Buffer.from(key.buffer, key.byteOffset, key.length).toString();
