/**
 * Sliding windows that all processes share. A window is one item, changed by compare-and-set. A process has one change
 * of a key under way, and the hits that arrive meanwhile go into the next one together.
 *
 * No app's clock is compared. An item stores the time at which it expires, on a clock that began with the item, so its
 * remaining time to live tells the time. Most writes keep the expiry, since each new one loses a round trip of time.
 */

import { sleep } from '../../client/base/real-time.js';
import { HengeError, type HengeErrorCode, type Keyspace } from '../../index.js';
import { backoffMs } from '../../protocol/backoff.js';
import { LOCAL } from '../base/local.js';
import { finiteTtl } from '../base/settings.js';
import { keyOf, type Scope } from './scope.js';
import { addHit, EMPTY, endOf, type Rule, type SlidingWindow, type ThrottlerRecord } from './window.js';

interface Stored extends SlidingWindow {
  readonly expiresAt: number;
}

/** The hits of one key that go into one change. */
interface Batch {
  readonly rules: Rule[];
  readonly records: Promise<ThrottlerRecord[]>;
  /** Resolves to the records, or to the error. */
  readonly ended: Promise<unknown>;
  /** It still takes hits. */
  isOpen: boolean;
}

/** An attempt fails only because another process has succeeded. */
const ATTEMPTS_MAX = 200;
/** The random pause after a conflict grows to this. Without it, all processes but one would fail in every round. */
const PAUSE_MS_MAX = 64;
/** As many as a client has in flight to one node. */
const BATCH_HITS_MAX = 65_536;
const TIMEOUTS: readonly HengeErrorCode[] = ['DEADLINE', 'UNREACHABLE', 'NOT_READY', 'NOT_ENOUGH_REPLICAS'];

export class SharedWindows {
  /** For each key, its last batch. */
  readonly #last = new Map<string, Batch>();

  constructor(private readonly scope: Scope) {}

  async add(given: string, rule: Rule): Promise<ThrottlerRecord> {
    const key = keyOf(given);
    const last = this.#last.get(key);
    const { rules, records } = last?.isOpen ? last : this.#begin(key, last?.ended);
    if (rules.length >= BATCH_HITS_MAX) throw new HengeError('QUEUE_FULL', 'too many hits of one key are waiting');
    const at = rules.push(rule) - 1;
    return (await records)[at] as ThrottlerRecord;
  }

  #begin(key: string, previous: Promise<unknown> | undefined): Batch {
    const rules: Rule[] = [];
    const change = async (keys: Keyspace): Promise<ThrottlerRecord[]> => {
      const outcome = await previous;
      batch.isOpen = false;
      // These hits have waited with the batch before them, and must not wait for a second deadline.
      if (outcome instanceof HengeError && TIMEOUTS.includes(outcome.code)) throw outcome;
      return this.scope.protecting((protect, wasRefused) => this.#apply(keys, key, rules, protect, wasRefused));
    };
    const records = this.scope.runOn(key, change);
    const forget = (outcome: unknown) => {
      if (this.#last.get(key) === batch) this.#last.delete(key);
      return outcome;
    };
    const batch: Batch = { rules, records, ended: records.then(forget, forget), isOpen: true };
    this.#last.set(key, batch);
    return batch;
  }

  async #apply(
    keys: Keyspace,
    key: string,
    rules: readonly Rule[],
    protect: boolean,
    wasRefused: boolean,
  ): Promise<ThrottlerRecord[]> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      // A read with a level bypasses the near cache.
      const entry = await keys.getEntry<Partial<Stored> | null>(key, { read: 'primary', uncounted: true });
      // An item that somebody else wrote, or left without an expiry, is replaced.
      const isSound = Array.isArray(entry?.value?.hits) && Number.isFinite(entry.ttlMs);
      const stored = isSound ? (entry.value as Stored) : { ...EMPTY, expiresAt: 0 };
      const now = isSound ? stored.expiresAt - entry.ttlMs : 0;
      let window: SlidingWindow = stored;
      const records = rules.map((rule) => {
        const [next, record] = addHit(window, rule, now);
        window = next;
        return record;
      });
      if (window === stored) return records;

      // A write that keeps the expiry keeps the protection too.
      const keepTtl = isSound && !wasRefused && endOf(window) <= stored.expiresAt;
      // Twice the time that is needed, so that the writes of a whole window can keep it.
      const ttl = finiteTtl(2 * (endOf(window) - now));
      const value: Stored = { ...window, expiresAt: keepTtl ? stored.expiresAt : now + ttl };
      const life = keepTtl ? { keepTtl } : { ttl, protect };
      const condition = entry === undefined ? { ifAbsent: true as const } : { ifVersion: entry.version };
      if ((await keys.set(key, value, { ...life, ...condition, ...LOCAL })) !== undefined) return records;
      if (attempt > 0) await sleep(Math.random() * backoffMs(attempt, { firstMs: 1, msMax: PAUSE_MS_MAX }));
    }
    throw new HengeError('BUSY', `other processes changed the key's hits ${ATTEMPTS_MAX} times in a row`);
  }
}
