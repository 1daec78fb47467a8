/**
 * The stamps that this process has received, by time.
 *
 * An entry needs a stamp from before its load, or it would survive an invalidation during that load. Next calls the
 * handlers only before and after a load. So a read that may lead to a load takes a stamp, and a write looks up the one
 * that held when its load began.
 */

import type { Stamp } from '../../index.js';
import { now } from '../../next-journal/ledger.js';

/** A load that outlasts this many changes of the stamp is not stored. */
const STAMPS_MAX = 4_096;

interface Seen {
  readonly stamp: Stamp;
  readonly seenAt: number;
  /** The end of the last shared load that began under this stamp. */
  sharedUntil: number;
}

export class Stamps {
  /** Oldest first. */
  readonly #seen: Seen[] = [];

  add(stamp: Stamp): void {
    if (stamp === this.#seen.at(-1)?.stamp) return;
    if (this.#seen.push({ stamp, seenAt: now(), sharedUntil: 0 }) > STAMPS_MAX) this.#seen.shift();
  }

  /**
   * Notes the end of a `use cache` function. Next lets other requests join such a load without asking the handler, so
   * everything that began meanwhile may contain its data, and needs its stamp.
   */
  endShared(startedAt: number): void {
    const seen = this.#seen.findLast(({ seenAt }) => seenAt <= startedAt);
    if (seen !== undefined) seen.sharedUntil = now();
  }

  before(startedAt: number): Stamp | undefined {
    const earlier = this.#seen.filter(({ seenAt }) => seenAt <= startedAt);
    return (earlier.find(({ sharedUntil }) => sharedUntil >= startedAt) ?? earlier.at(-1))?.stamp;
  }
}
