/**
 * The limits of the promise of tags, as docs/client/get-or-set.md#tags states them. An invalidated value may return in
 * three cases only:
 *
 * - **A node that is cut off responds.** The read is not at `quorum`. When it began, a node had missed the epoch that
 *   took the tag's markers from it. This is the same under `serve` and `fence`, since a fenced node serves reads.
 * - **Too many copies are lost.** The world has destroyed a quorum of the copies of the tag's marker, of its group's
 *   marker, or of the clock since the invalidation. Copies that are only away may cost a miss, and no more.
 * - **The invalidation is unconfirmed.** Too few copies were there for a quorum, and the client has emitted the event.
 */
import { checkEntries, type SeenEntry } from './entries.js';
import { type Facts, mayBeLost } from './facts.js';
import type { ReadLevel } from './history.js';
import { describeRevival, type Hit, type Invalidation, revivalsOf } from './tags.js';

export interface TagHit extends Hit {
  readonly level: ReadLevel;
  readonly endedMs: number;
  /** Tags that a node that was cut off still served when the read began. Empty for a read at `quorum`. */
  readonly inDoubt: readonly string[];
}

export interface TagInvalidation extends Invalidation {
  isConfirmed: boolean;
}

export interface TagHistory {
  readonly hits: readonly TagHit[];
  readonly invalidations: readonly TagInvalidation[];
  readonly entries: readonly SeenEntry[];
}

/** The simulator adds these up and prints them by their names. */
export type TagCounts = Readonly<Record<string, number>>;

/** Nodes convert an expiry between their clocks, which they compare over a network with delays. */
const EXPIRY_SLACK_MS = 20;

export function checkTags(
  { hits, invalidations, entries }: TagHistory,
  keysOf: (tag: string) => readonly string[],
  facts: Facts,
): { readonly problems: readonly string[]; readonly counts: TagCounts } {
  const { excuses } = facts;
  const isExcused = (hit: TagHit, { tag, beganMs, isConfirmed }: TagInvalidation): boolean =>
    excuses.allow('unconfirmedInvalidation', !isConfirmed) ||
    excuses.allow('isolatedRead', hit.inDoubt.includes(tag)) ||
    keysOf(tag).some((key) => mayBeLost(facts, key, { beganMs, endedMs: hit.endedMs }));
  const broken = revivalsOf(hits, invalidations, EXPIRY_SLACK_MS).filter(
    ({ hit, invalidation }) => !isExcused(hit, invalidation),
  );
  return {
    problems: [...broken.map((revival) => describeRevival(revival, (ms) => ms.toFixed(3))), ...checkEntries(entries)],
    counts: {
      'tagged hits judged': hits.length,
      'of them at quorum': hits.filter(({ level }) => level === 'quorum').length,
      'of them with a known entry': hits.filter(({ call }) => call.includes('known')).length,
      'invalidations acknowledged': invalidations.length,
      'of them with staleFor': invalidations.filter(({ staleForMs }) => staleForMs > 0).length,
      'of them unconfirmed': invalidations.filter(({ isConfirmed }) => !isConfirmed).length,
    },
  };
}
