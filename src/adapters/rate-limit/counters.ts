/**
 * Fixed-window counters. A node counts atomically, and the request that creates a counter gives it its expiry, so
 * counts are exact across processes and no app's clock is compared.
 */
import { createHash } from 'node:crypto';
import type { Keyspace } from '../../index.js';
import type { Connection } from '../base/connection.js';
import { finiteTtl } from '../base/settings.js';
import { endOfTurn } from '../base/turn.js';

export interface Hits {
  readonly current: number;
  /** Milliseconds until the window ends. */
  readonly ttl: number;
}

/** Keys often come from a request, such as its token. Longer ones are shortened with a hash. */
const KEY_LENGTH_MAX = 256;

export class Counters {
  readonly #connection: Connection;
  readonly #namespace: string;
  readonly #protect: boolean;
  #client: Keyspace | undefined;
  #keys: Keyspace | undefined;

  /** Counters with equal `scope` are the same in every process. */
  constructor(connection: Connection, scope: readonly string[], protect: boolean) {
    this.#connection = connection;
    // Escaped, so that no scope begins another, and braces do not put all counters on one node.
    this.#namespace = ['rate-limit', ...scope].map((part) => encodeURIComponent(part)).join('/');
    this.#protect = protect;
  }

  /** Counts a hit. If `penaltyOf` returns milliseconds for the new count, the window ends that long from now. */
  add(key: string, windowMs: number, penaltyOf?: (current: number) => number | undefined): Promise<Hits> {
    return this.#run(async (keys) => {
      const options = { ttl: finiteTtl(windowMs), protect: this.#protect };
      const { value, ttlMs } = await keys.incrementEntry(keyOf(key), 1, options);
      // A refund can take a counter below zero for a moment.
      const current = Math.max(value, 1);
      // A counter that somebody wrote without an expiry would lock its user out for good.
      const newMs = penaltyOf?.(current) ?? (Number.isFinite(ttlMs) ? undefined : windowMs);
      if (newMs === undefined) return { current, ttl: ttlMs };
      const ttl = finiteTtl(newMs);
      await keys.touch(keyOf(key), ttl);
      return { current, ttl };
    });
  }

  /** Takes a hit back. Creates no counter, and leaves none below zero. */
  refund(key: string): Promise<Hits | undefined> {
    return this.#run(async (keys) => {
      const count = await keys.incrementEntry(keyOf(key), -1, { create: false });
      if (count === undefined) return undefined;
      if (count.value < 0) await keys.increment(keyOf(key), 1, { create: false });
      return { current: Math.max(count.value, 0), ttl: count.ttlMs };
    });
  }

  async read(key: string): Promise<Hits | undefined> {
    // A read with a level bypasses the near cache.
    const entry = await this.#run((keys) => keys.getEntry<number>(keyOf(key), { read: 'primary' }));
    return entry && { current: Math.max(entry.value, 0), ttl: entry.ttlMs };
  }

  async reset(key: string): Promise<void> {
    await this.#run((keys) => keys.delete(keyOf(key)));
  }

  async resetAll(): Promise<void> {
    await this.#run((keys) => keys.clear());
  }

  #run<T>(work: (keys: Keyspace) => Promise<T>): Promise<T> {
    return this.#connection.run(async (client) => {
      await endOfTurn();
      if (this.#keys === undefined || client !== this.#client) this.#keys = client.namespace(this.#namespace);
      this.#client = client;
      return work(this.#keys);
    });
  }
}

/** A key generator may return anything, also an empty text, which is no key. */
function keyOf(given: unknown): string {
  const key = `=${given}`;
  return key.length <= KEY_LENGTH_MAX ? key : `#${createHash('sha256').update(key).digest('base64url')}`;
}
