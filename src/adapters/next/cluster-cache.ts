/** The app's entries in the cluster. A failure rejects, and the breaker in front of these methods judges it. */
import { AsyncResource } from 'node:async_hooks';
import { KEEPS_OLD, OF_ITEM, ON_UNUSABLE } from '../../client/base/write-marks.js';
import { type Keyspace, type MissCause, type Stamp, timeOfStamp } from '../../index.js';
import type { Journal } from '../../next-journal/journal.js';
import { now } from '../../next-journal/ledger.js';
import { isPageKey, sourceKeyOf } from '../../next-journal/pages.js';
import { tagsOf } from '../../next-journal/tags.js';
import { droppable } from '../base/failures.js';
import { LOCAL } from '../base/local.js';
import { isRefusal } from '../base/warnings.js';
import { Leases, WAIT_MS } from './leases.js';
import type { Load } from './loads.js';
import type { Copy } from './local.js';
import { Lookup, type Use } from './lookup.js';

/** Next's "never" is 136 years. The pages of old builds should end much sooner. */
export const LIFETIME_MS_MAX = 30 * 86_400_000;

const EVEN_INVALIDATED: object = { [OF_ITEM]: true };

/** What the adapter adds to a value. Entries of older adapters have none of it. */
export interface Marks {
  /** The fingerprint of the build that made it, unless all builds may use it. */
  readonly build?: string | undefined;
  /** The time of its stamp. */
  readonly since?: number | undefined;
  /** When the build rendered it. */
  readonly builtAt?: number | undefined;
}

/**
 * Replaces an entry whose update was refused. It is of no build, so every read misses. A deleted key would look lost,
 * and instances would bring back their local copy or the build's page.
 */
const REFUSED: Marks = { build: 'refused' };

export interface Reading<T> {
  /** Tags that end the value besides its own. Undefined for a value that has no tags. */
  readonly tags?: readonly string[] | undefined;
  /** The fingerprint of the reader's build, if the value must be of that. */
  readonly build?: string | undefined;
  /** The build's copy. Its `since` is the time of the build. */
  readonly built?: (() => Promise<Copy<T> | undefined>) | undefined;
  /** Without it a miss takes no lease, and waits for none. */
  readonly load?: Load | undefined;
  /** The key under which an older adapter stores the value. */
  readonly formerKey?: (() => string) | undefined;
  /** Without it the read counts as neither hit nor miss. */
  readonly use?: Use<T> | undefined;
}

export interface Found<T> {
  readonly copy: Copy<T>;
  readonly isStale: boolean;
}

const isBuilt = ({ value, expiresAt }: Copy<Marks>): boolean => value.builtAt !== undefined || expiresAt === Infinity;

export class ClusterCache {
  readonly #leases: Leases;
  /** The loads for which this process has a lease, while others may wait for it. */
  readonly #held = new Map<string, Load>();
  #builtAt: number | undefined;

  /** `decline` is called for a key whose load has ended without a write. */
  constructor(
    private readonly keys: Keyspace,
    private readonly journal: Journal,
    private readonly decline: (key: string) => void,
  ) {
    this.#leases = new Leases(keys.namespace('lease'));
  }

  /** `kept` is the local copy of the value. A string is the former key, if only that has an item: read it instead. */
  async read<T extends object>(
    key: string,
    reading: Reading<T>,
    kept?: Copy<T>,
  ): Promise<Found<T> | string | undefined> {
    // A read with tags would make the namespace's clock, and the journal could not tell that from an invalidation.
    if (!this.journal.isRead) await this.journal.sync();
    const lookup = new Lookup(this.keys, key, reading.use, kept);
    const stored = await this.#lookUp(key, reading, kept, lookup);
    const formerKey = lookup.hasItem ? undefined : reading.formerKey?.();
    if (formerKey !== undefined && formerKey !== key && !kept && (await this.#hasItem(formerKey))) return formerKey;
    const restored = kept && (await this.#restore(key, reading, kept, stored));
    const local = restored ?? (stored ? undefined : await this.#adopt(key, await reading.built?.(), reading.build));
    const first = local ? { ...local, copy: { ...local.copy, isLocal: true } } : stored;
    const found = first ?? (await this.#awaitLoad(key, reading, lookup));
    lookup.end(found);
    return found;
  }

  /** Takes the lease of a missing key, or waits for the value of its holder. */
  async #awaitLoad<T extends object>(
    key: string,
    reading: Reading<T>,
    lookup: Lookup<T>,
  ): Promise<Found<T> | undefined> {
    const { load } = reading;
    if (load === undefined) return undefined;
    const isMine = await this.#leases.takeOrAwait(key, () => {
      const holder = this.#held.get(key);
      return holder?.isAwaited === true && holder.request !== load.request;
    });
    if (isMine) this.#hold(key, load);
    // Even a free lease may have been released just now, by an instance that stored the value.
    const found = await this.#find(key, reading, undefined, lookup);
    if (found !== undefined && isMine) await this.release(key);
    return found;
  }

  /** `stamp` is from before the value was loaded. A value with tags and no stamp only ends the stored one. */
  async write(key: string, value: object, ttl: number, tags?: readonly string[], stamp?: Stamp): Promise<void> {
    this.#held.delete(key);
    this.#noteSource(key);
    // The stored page is due or invalidated anyway. Without it, the build's page could come back.
    const options = { ttl, ...LOCAL, [KEEPS_OLD]: isPageKey(key) };
    try {
      if (tags === undefined) await this.keys.set(key, value, options);
      else if (stamp === undefined) await this.keys.delete(key, LOCAL);
      else await this.keys.set(key, { ...value, since: timeOfStamp(stamp) }, { ...options, tags: tagsOf(tags), stamp });
    } catch (error) {
      if (isRefusal(error))
        await this.keys.set(key, REFUSED, { ttl, ...LOCAL }).catch(() => this.keys.delete(key, LOCAL));
      throw error;
    }
    await this.#leases.release(key);
  }

  /** Makes the readers that miss a key wait for the next write. */
  async announce(key: string): Promise<void> {
    this.#hold(key, { request: {}, isAwaited: true, onEnd: () => {} });
    await this.#leases.seize(key);
  }

  async release(key: string): Promise<void> {
    this.#held.delete(key);
    await this.#leases.release(key);
  }

  async abandon(key: string): Promise<void> {
    this.#held.delete(key);
    await this.#leases.abandon(key);
  }

  /** Also an item that is invalidated. */
  async #hasItem(key: string): Promise<boolean> {
    let isUnusable = false;
    const options = { stale: true, uncounted: true, [ON_UNUSABLE]: () => (isUnusable = true) };
    return (await this.keys.getEntry(key, options)) !== undefined || isUnusable;
  }

  /** The record travels with the write of a page. Only `henge explain` reads it, so its failure does not matter. */
  #noteSource(key: string): void {
    const record = sourceKeyOf(key);
    const options = { ttl: LIFETIME_MS_MAX, ...LOCAL, [KEEPS_OLD]: true };
    if (record !== undefined) void droppable(this.keys.set(record, Math.floor(now()), options));
  }

  #hold(key: string, load: Load): void {
    this.#held.set(key, load);
    const isHeld = () => this.#held.get(key) === load;
    setTimeout(() => isHeld() && this.#held.delete(key), WAIT_MS).unref();
    // The end of a response is announced outside its request's trace.
    load.onEnd(AsyncResource.bind(() => isHeld() && this.decline(key)));
  }

  /**
   * The stored value, if the markers or the journal show that the reader's tags have not ended it. The marker of a path
   * that is visited for the first time ends all older values that the page reads, and only the journal knows better.
   */
  async #lookUp<T extends object>(
    key: string,
    reading: Reading<T>,
    kept: Copy<T> | undefined,
    lookup: Lookup<T>,
  ): Promise<Found<T> | undefined> {
    const { tags = [] } = reading;
    if (tags.length === 0) return this.#find(key, reading, kept, lookup);
    // If the journal was needed before, both reads share a round trip.
    const vouched = kept?.needsJournal ? droppable(this.#vouched(key, reading, kept)) : undefined;
    return (await this.#find(key, reading, kept, lookup)) ?? vouched ?? this.#vouched(key, reading, kept);
  }

  /** One round trip without the value, if `kept` is current. */
  async #find<T extends object>(
    key: string,
    { tags, build }: Reading<T>,
    kept?: Copy<T>,
    lookup?: Lookup<T>,
  ): Promise<Found<T> | undefined> {
    const seenAt = now();
    const clockMs = this.journal.clockBefore(seenAt);
    const uncounted = !lookup?.beginRead();
    const miss = (cause: MissCause) => void lookup?.noteItem(cause);
    const options = {
      tags: tags && tagsOf(tags),
      stale: tags !== undefined,
      known: kept,
      uncounted,
      [ON_UNUSABLE]: miss,
    };
    const entry = await this.keys.getEntry<T & Marks>(key, options);
    if (entry === undefined) return undefined;
    lookup?.noteItem();
    if ((entry.value.build ?? build) !== build) return miss('absent');
    const { value, version, ttlMs, isStale = false } = entry;
    const { since = 0, builtAt } = value;
    // An instance that started after the cluster lost its data may know less than this one.
    if (builtAt !== undefined && this.journal.ledger.judge(entry.tags ?? [], builtAt, seenAt) === 'dead')
      return miss('invalidated');
    const [checkedAt, expiresAt] = [isStale ? 0 : clockMs, seenAt + ttlMs];
    const needsJournal = version === kept?.version && kept.needsJournal;
    const copy = { value, tags: entry.tags ?? [], since, checkedAt, seenAt, expiresAt, version, needsJournal };
    return { copy, isStale };
  }

  /** The local copy of a value that the cluster has lost. Another instance may have put the build's page there. */
  async #restore<T extends object>(
    key: string,
    { tags }: Reading<T>,
    kept: Copy<T>,
    stored: Found<T> | undefined,
  ): Promise<Found<T> | undefined> {
    if (isBuilt(kept) || (stored !== undefined && !isBuilt(stored.copy))) return undefined;
    const stamp = await this.journal.sync();
    const verdict = tags ? this.journal.judge(tagsOf([...kept.tags, ...tags]), kept.since, kept.checkedAt) : 'fresh';
    const ttl = Math.floor(kept.expiresAt - now());
    if (verdict === 'dead' || ttl <= 0) return undefined;
    // An invalidated entry is still there. It may be newer than the copy, and have other tags.
    if (stored === undefined && (await this.keys.touch(key, ttl, EVEN_INVALIDATED))) return undefined;
    // Only pages are stored again. A new stamp would hide the invalidations of other paths that read a value.
    if (verdict === 'fresh' && tags?.length === 0) {
      const ifVersion = stored?.copy.version;
      const condition = ifVersion === undefined ? { ifAbsent: true as const } : { ifVersion };
      const value = { ...kept.value, since: timeOfStamp(stamp) };
      await this.keys.set(key, value, { ttl, tags: kept.tags, stamp, ...condition, ...LOCAL }).catch(() => {});
    }
    return { copy: kept, isStale: verdict === 'stale' };
  }

  /** The value as its own markers judge it, if the journal vouches for it under the reader's tags. */
  async #vouched<T extends object>(
    key: string,
    { tags = [], build }: Reading<T>,
    kept: Copy<T> | undefined,
  ): Promise<Found<T> | undefined> {
    // A sync may wait for an invalidation that is under way, and a miss must not.
    const synced = kept?.needsJournal ? droppable(this.journal.sync()) : undefined;
    const found = await this.#find<T>(key, { tags: [], build }, kept);
    if (found === undefined || found.copy.since === 0) return undefined;
    await (synced ?? this.journal.sync());
    const verdict = this.journal.judge(tagsOf([...found.copy.tags, ...tags]), found.copy.since);
    if (verdict === 'dead') return undefined;
    return { copy: { ...found.copy, needsJournal: true }, isStale: found.isStale || verdict === 'stale' };
  }

  /** Stores the build's copy of a page, unless it was invalidated. From then on the markers judge it. */
  async #adopt<T extends object>(
    key: string,
    built: Copy<T> | undefined,
    build?: string,
  ): Promise<Found<T> | undefined> {
    // An invalidated entry is still there. It may be newer than the build's copy, and have other tags.
    if (built === undefined || (await this.keys.touch(key, LIFETIME_MS_MAX, EVEN_INVALIDATED))) return undefined;
    this.#builtAt ??= await this.#earliest(`built:${build}`, built.since);
    const stamp = await this.journal.sync();
    const verdict = this.journal.judge(built.tags, this.#builtAt);
    if (verdict === 'dead') return undefined;
    if (verdict === 'stale') return { copy: { ...built, since: this.#builtAt }, isStale: true };
    const since = timeOfStamp(stamp);
    const value = { ...built.value, build, since, builtAt: this.#builtAt };
    const options = { ttl: LIFETIME_MS_MAX, tags: built.tags, stamp, ifAbsent: true, ...LOCAL } as const;
    this.#noteSource(key);
    // If the page cannot be stored, it is read from the build again.
    await this.keys.set(key, value, options).catch(() => {});
    return { copy: { ...built, since }, isStale: false };
  }

  /** The copy of a build may have later file times than the build, so instances agree on the earliest. */
  async #earliest(key: string, time: number): Promise<number> {
    const entry = await this.keys.getEntry<number>(key, { uncounted: true });
    const earliest = Math.min(time, entry?.value ?? time);
    const condition = entry === undefined ? { ifAbsent: true as const } : { ifVersion: entry.version };
    await this.keys.set(key, earliest, { ttl: LIFETIME_MS_MAX, ...condition, ...LOCAL }).catch(() => {});
    return earliest;
  }
}
