/**
 * Invalidates tags, and repeats what failed.
 *
 *   write the clock ──▶ delete the groups' markers ──▶ delete the tags' markers, or make them stale
 *
 * Each step is acknowledged before the next begins. In any other order a refill could store an old moment for good.
 */

import { msLeft } from '../base/deadlines.js';
import { HengeError } from '../base/errors.js';
import { setTimeout } from '../base/timers.js';
import type { Near } from '../near/near.js';
import { type Cluster, ResultKind } from '../requests/cluster.js';
import type { Clock } from './clock.js';
import { ALWAYS, CLOCK_TTL_MS, explained, groupKey, groupOf, type Marker, markerOf, tagKey } from './markers.js';
import { NEVER } from './options.js';
import { refillGroup } from './refill.js';

/** Most tags of one call, and most that wait to be repeated. */
export const INVALIDATED_MAX = 10_000;
/** Longest wait for one step, so that a call has time for several tries. */
const STEP_MS = 2_000;
const RETRY_MS = 50;
const REPEAT_MS = 1_000;

const DEAD: Marker = { dead: ALWAYS, stale: NEVER };
const STALE: Marker = { dead: NEVER, stale: ALWAYS };

export interface Job {
  readonly scope: string;
  readonly tags: readonly string[];
  /** 0: the values end at once. */
  readonly staleMs: number;
  /** Other regions do not hear of it. */
  readonly isLocal: boolean;
}

/** A tag whose invalidation has failed, and must be repeated. */
interface Debt {
  readonly scope: string;
  readonly tag: string;
  readonly isLocal: boolean;
}

export class Invalidations {
  /** Calls that have not ended. */
  count = 0;
  /** By marker key: how many open calls end the tag's values, and how many make them stale. */
  readonly #open = new Map<string, { dead: number; stale: number }>();
  /** By marker key. */
  readonly #debts = new Map<string, Debt>();
  #endTimer: (() => void) | undefined;
  #isClosed = false;

  constructor(
    private readonly cluster: Cluster,
    private readonly clock: Clock,
    private readonly near: Near | undefined,
  ) {}

  /** The verdict of this process' own open or owed invalidations, which holds whatever the tag's marker says. */
  verdictOf(scope: string, tag: string): Marker | undefined {
    if (this.#open.size + this.#debts.size === 0) return undefined;
    const key = tagKey(scope, tag);
    const open = this.#open.get(key);
    if (this.#debts.has(key) || (open?.dead ?? 0) > 0) return DEAD;
    return open && STALE;
  }

  /** `before`: requests that must have ended before the clock moves. */
  async run(job: Job, before: Promise<unknown> | undefined, deadlineAt: () => number): Promise<void> {
    const debts = this.#debtsOf(job);
    this.#note(job, 1);
    try {
      if (before !== undefined) await before;
      await this.#persist(job, deadlineAt);
      // Making values stale does not end those that an earlier call failed to end.
      if (job.staleMs === 0) this.#settle(debts);
    } catch (cause) {
      if (!isPassing(cause)) throw explained(cause);
      const next = this.#owe(job) ? 'so the client keeps trying' : `and over ${INVALIDATED_MAX} wait, so call again`;
      const message = `the tags may not be invalidated yet, ${next}: ${cause.message}`;
      throw new HengeError(cause.code, message, { maybeApplied: true, cause });
    } finally {
      this.#note(job, -1);
    }
  }

  /** Whether the invalidation of one of the tags will be repeated. */
  isOwed(scope: string, tags: readonly string[]): boolean {
    return !this.#isClosed && tags.some((tag) => this.#debts.has(tagKey(scope, tag)));
  }

  close(): void {
    this.#isClosed = true;
    this.#endTimer?.();
  }

  #note({ scope, tags, staleMs }: Job, step: number): void {
    this.count += step;
    for (const tag of tags) {
      const key = tagKey(scope, tag);
      const open = this.#open.get(key) ?? { dead: 0, stale: 0 };
      open[staleMs > 0 ? 'stale' : 'dead'] += step;
      if (open.dead + open.stale > 0) this.#open.set(key, open);
      else this.#open.delete(key);
      this.near?.forget(key);
    }
  }

  /** Tries until the deadline. */
  async #persist(job: Job, deadlineAt: () => number): Promise<void> {
    const { view, clock: time } = this.cluster;
    for (let mayLog = true; ; mayLog = false) {
      try {
        if (view.topology === undefined) await this.cluster.refresh(msLeft(time, deadlineAt()));
        return await this.#write(job, deadlineAt(), mayLog && !view.is('short'));
      } catch (error) {
        if (!isPassing(error) || view.is('cutOff') || deadlineAt() - time.now <= 2 * RETRY_MS) throw error;
        await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
      }
    }
  }

  async #write({ scope, tags, staleMs, isLocal }: Job, deadlineAt: number, mayLog: boolean): Promise<void> {
    const { cluster, clock } = this;
    const soon = (): number => Math.min(deadlineAt, cluster.clock.now + STEP_MS);
    const remove = (key: string): Promise<unknown> =>
      cluster.write(key, { kind: 'delete' }, { deadlineAt: soon(), bulk: 'crowd', mustLast: true, isLocal });
    const moment = await clock.advance(scope, new Set(tags.map(groupOf)), mayLog, soon);
    const groups = new Set(tags.map((tag) => groupKey(scope, tag)));
    await Promise.all(Array.from(groups, remove));
    const end = async (tag: string): Promise<unknown> => {
      const key = tagKey(scope, tag);
      const isStale = staleMs > 0 && (await this.#makeStale(key, moment, staleMs, isLocal, soon()));
      if (!isStale) return remove(key);
      // The marker is refilled when it expires. By then the clock may be past the values that were loaded meanwhile.
      return refillGroup({ cluster, clock, scope, tag, deadlineAt: soon() });
    };
    await Promise.all(tags.map(end));
  }

  /** The marker's expiry ends the stale values. False: the marker is missing, or keeps changing. */
  async #makeStale(key: string, moment: string, staleMs: number, isLocal: boolean, deadlineAt: number) {
    for (let tries = 0; tries < 3; tries++) {
      const entry = await this.cluster.read(key, { as: ResultKind.ENTRY, deadlineAt, bulk: 'crowd' });
      const marker = markerOf(entry?.value);
      if (entry === undefined || marker === undefined) return false;
      const value = marker.dead + (marker.stale > moment ? marker.stale : moment);
      // An earlier call's time is never prolonged.
      const keepsTtl = marker.stale !== NEVER && entry.ttlMs <= staleMs;
      const change = { kind: 'set', value, ttlMs: Math.min(staleMs, CLOCK_TTL_MS), keepsTtl } as const;
      const how = { deadlineAt, bulk: 'crowd', if: { version: entry.version }, mustLast: true, isLocal } as const;
      if ((await this.cluster.write(key, change, how)) !== undefined) return true;
    }
    return false;
  }

  /** The debts that the job pays. A local one does not pay what other regions are owed. */
  #debtsOf({ scope, tags, isLocal }: Job): Debt[] {
    return tags.flatMap((tag) => this.#debts.get(tagKey(scope, tag)) ?? []).filter((debt) => debt.isLocal || !isLocal);
  }

  /** Forgets debts, but not newer ones of the same tags. */
  #settle(debts: readonly Debt[]): void {
    for (const debt of debts) {
      const key = tagKey(debt.scope, debt.tag);
      if (this.#debts.get(key) === debt) this.#debts.delete(key);
    }
  }

  /** False: there was no room for some of the tags. */
  #owe({ scope, tags, isLocal }: Job): boolean {
    let isWhole = true;
    for (const tag of tags) {
      const key = tagKey(scope, tag);
      const known = this.#debts.get(key);
      if (known === undefined && this.#debts.size >= INVALIDATED_MAX) isWhole = false;
      else this.#debts.set(key, { scope, tag, isLocal: isLocal && known?.isLocal !== false });
    }
    this.#repeatSoon();
    return isWhole;
  }

  #repeatSoon(): void {
    if (this.#endTimer !== undefined || this.#isClosed || this.#debts.size === 0) return;
    this.#endTimer = this.cluster.clock.every(REPEAT_MS, async () => {
      this.#endTimer?.();
      await this.#repeat();
      this.#endTimer = undefined;
      this.#repeatSoon();
    });
  }

  /** A repeated invalidation ends the values at once, even if the call only made them stale. */
  async #repeat(): Promise<void> {
    const byScope = Map.groupBy(this.#debts.values(), ({ isLocal, scope }) => `${isLocal} ${scope}`);
    const repeats = Array.from(byScope.values(), async (debts) => {
      const { scope, isLocal } = debts[0] as Debt;
      const job = { scope, tags: debts.map((debt) => debt.tag), staleMs: 0, isLocal };
      const deadlineAt = this.cluster.clock.now + 2 * STEP_MS;
      await this.#persist(job, () => deadlineAt);
      for (const tag of job.tags) this.near?.forget(tagKey(scope, tag));
      this.#settle(debts);
    });
    await Promise.allSettled(repeats);
  }
}

const isPassing = (error: unknown): error is HengeError => error instanceof HengeError && error.retryable;
