/** The app's entries in the cluster, for both handlers. No method rejects: a failure is a miss. */
import type { Keyspace } from '../../index.js';
import { Breaker } from './breaker.js';
import { Leases } from './leases.js';
import type { Log } from './log.js';
import { now, Stamps } from './stamps.js';
import { ANY_TAG, hashOf, tagOf, tagsOf } from './tags.js';

/** Next's "never" is 136 years. The pages of old builds should end much sooner. */
const LIFETIME_MS_MAX = 30 * 86_400_000;

/** Next's keys contain the arguments of functions, and may be longer than Henge allows. */
export const keyOf = (kind: string, cacheKey: string): string => `${kind}:${hashOf(cacheKey)}`;

export const lifetimeMsOf = (seconds = Number.POSITIVE_INFINITY): number =>
  Math.max(0, Math.min(Math.ceil(seconds * 1_000), LIFETIME_MS_MAX));

interface Found<T> {
  readonly value: T;
  readonly isStale: boolean;
}

type Writing = { readonly ttlMs: number } & (
  | { readonly tags: readonly string[]; readonly startedAt: number }
  | { readonly tags?: undefined }
);

export class Store {
  readonly #keys: Keyspace;
  readonly #leases: Leases;
  readonly #breaker: Breaker;
  readonly #outside: <T>(work: () => T) => T;
  readonly stamps: Stamps = new Stamps();

  /**
   * `outside` runs a function outside any request. Within a prerender, Next takes the client's use of the clock or of
   * random numbers for dynamic data, and fails the page.
   */
  constructor(keys: Keyspace, log: Log, outside: <T>(work: () => T) => T) {
    this.#keys = keys;
    this.#leases = new Leases(keys.namespace('lease'));
    this.#breaker = new Breaker(keys, log);
    this.#outside = outside;
  }

  /** `dueAt` tells when Next will load a value again. An entry without tags is read without `tags` and `dueAt`. */
  read<T>(key: string, tags?: readonly string[], dueAt?: (value: T) => number): Promise<Found<T> | undefined> {
    const find = async (): Promise<Found<T> | undefined> => {
      const entry = await this.#keys.getEntry<T>(key, tags && { tags: tagsOf(tags), stale: true });
      return entry && { value: entry.value, isStale: entry.isStale === true };
    };
    return this.#attempt(async () => {
      let found = await find();
      if (found === undefined) {
        const isMine = await this.#leases.takeOrAwait(key);
        // Even a free lease may have been released just now, by an instance that stored the value.
        found = await find();
        if (found !== undefined && isMine) await this.#leases.release(key);
      }
      const willLoad = dueAt && (found === undefined || found.isStale || dueAt(found.value) <= now());
      if (willLoad) this.stamps.add(await this.#keys.stamp());
      return found;
    });
  }

  async write(key: string, value: object, writing: Writing): Promise<void> {
    const isStored = await this.#attempt(async () => {
      if (writing.tags === undefined) await this.#keys.set(key, value, { ttl: writing.ttlMs });
      else {
        const stamp = this.stamps.before(writing.startedAt);
        // The value cannot be stored safely, but it outdates the one that is there.
        if (stamp === undefined) await this.#keys.delete(key);
        else await this.#keys.set(key, value, { ttl: writing.ttlMs, tags: tagsOf(writing.tags), stamp });
      }
      await this.#leases.release(key);
      return true;
    });
    if (!isStored) await this.decline(key);
  }

  /** The load of a key has ended without a value to store. */
  async decline(key: string): Promise<void> {
    await this.#attempt(() => this.#leases.abandon(key));
  }

  /** A read has missed, but leaves the load to a later request. */
  async release(key: string): Promise<void> {
    await this.#attempt(() => this.#leases.release(key));
  }

  /** With a `staleMs` of 0 the entries end at once. */
  async invalidate(tags: readonly string[], staleMs: number): Promise<void> {
    if (tags.length > 0) await this.#outside(() => this.#breaker.invalidate([...tags.map(tagOf), ANY_TAG], staleMs));
  }

  #attempt<T>(work: () => Promise<T>): Promise<T | undefined> {
    return this.#outside(() => this.#breaker.attempt(work));
  }
}
