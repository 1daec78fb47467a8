/**
 * Fixed-window counters. A node counts atomically, and the request that creates a counter gives it its expiry, so
 * counts are exact across processes and no app's clock is compared.
 */
import { LOCAL } from '../base/local.js';
import { finiteTtl } from '../base/settings.js';
import { keyOf, type Scope } from './scope.js';

export interface Hits {
  readonly current: number;
  /** Milliseconds until the window ends. */
  readonly ttl: number;
}

export class Counters {
  constructor(private readonly scope: Scope) {}

  /** Counts a hit. If `penaltyOf` returns milliseconds for the new count, the window ends that long from now. */
  add(given: string, windowMs: number, penaltyOf?: (current: number) => number | undefined): Promise<Hits> {
    const key = keyOf(given);
    return this.scope.runOn(key, (keys) => {
      const count = (protect: boolean) =>
        keys.incrementEntry(key, 1, { ttl: finiteTtl(windowMs), protect, local: true });
      return this.scope.protecting(count).then(({ value, ttlMs }) => {
        // A refund can take a counter below zero for a moment.
        const current = Math.max(value, 1);
        // A counter that somebody wrote without an expiry would lock its user out for good.
        const newMs = penaltyOf?.(current) ?? (Number.isFinite(ttlMs) ? undefined : windowMs);
        if (newMs === undefined) return { current, ttl: ttlMs };
        const ttl = finiteTtl(newMs);
        return keys.touch(key, ttl).then(() => ({ current, ttl }));
      });
    });
  }

  /** Takes a hit back. Creates no counter, and leaves none below zero. */
  refund(key: string): Promise<Hits | undefined> {
    return this.scope.runOn(keyOf(key), async (keys) => {
      const count = await keys.incrementEntry(keyOf(key), -1, { create: false, ...LOCAL });
      if (count === undefined) return undefined;
      if (count.value < 0) await keys.increment(keyOf(key), 1, { create: false, ...LOCAL });
      return { current: Math.max(count.value, 0), ttl: count.ttlMs };
    });
  }

  async read(key: string): Promise<Hits | undefined> {
    // A read with a level bypasses the near cache.
    const entry = await this.scope.runOn(keyOf(key), (keys) =>
      keys.getEntry<number>(keyOf(key), { read: 'primary', uncounted: true }),
    );
    return typeof entry?.value === 'number' ? { current: Math.max(entry.value, 0), ttl: entry.ttlMs } : undefined;
  }

  async reset(key: string): Promise<void> {
    await this.scope.run((keys) => keys.delete(keyOf(key), LOCAL));
  }

  async resetAll(): Promise<void> {
    await this.scope.run((keys) => keys.clear(LOCAL));
  }
}
