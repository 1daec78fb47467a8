/**
 * Keeps the Redis port's raised default limit at what every member can store, since any member may get any key.
 *
 * Each node announces its arena's limit as a feature. An absent member counts with the one that it last announced. A
 * member of an older release, or one that this process has never seen, allows nothing above the usual limit.
 */
import type { AliveRecord } from '../../cluster/index.js';

const FEATURE = 'value-bytes:';

export const valueFeatureOf = (bytes: number): string => `${FEATURE}${bytes}`;

type Announcement = Pick<AliveRecord, 'name' | 'features' | 'isStarting'>;

export class ValueGate {
  #limits = new Map<string, number>();

  /** The largest value that all of `members` can store; 0 if that is unknown. */
  limitFor(members: readonly { readonly name: string }[], alive: Iterable<Announcement>): number {
    const known = this.#limits;
    for (const record of alive) if (!record.isStarting) known.set(record.name, announcedIn(record));
    this.#limits = new Map(members.map(({ name }) => [name, known.get(name) ?? 0]));
    return Math.min(Number.MAX_SAFE_INTEGER, ...this.#limits.values());
  }
}

function announcedIn({ features }: Announcement): number {
  const bytes = Number(features?.find((feature) => feature.startsWith(FEATURE))?.slice(FEATURE.length));
  return Number.isSafeInteger(bytes) && bytes > 0 ? bytes : 0;
}
