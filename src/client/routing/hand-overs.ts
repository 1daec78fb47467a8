/**
 * Follows slots that a slow leader hands over to a quick one. Each try at the slow node costs a round trip, and its
 * news come late. So after its first refusal the client asks only the next leader, for as long as a hand-over takes.
 *
 *   slow leader   sealed ─────────────▶ given
 *   client           refused ─▶ asks the next leader until that leads
 */

import type { Slot } from '../../ring/index.js';
import type { NodeLink } from '../connection/link.js';
import { isMuchSlower } from '../connection/round-trip.js';

/** A seal takes one round trip of the slow node, or two behind a queue, and both nodes need a moment. */
const ROUND_TRIPS = 2;
const SLACK_MS = 50;

export interface HandOver {
  readonly former: NodeLink;
  readonly goal: NodeLink;
}

export const isFromSlowNode = ({ former, goal }: HandOver): boolean =>
  former.isUp && !goal.isDoubtful && isMuchSlower(former.roundTrip.lastingMs, goal.latencyMs);

export class SlowHandOvers {
  readonly #refusedAt = new Map<Slot, number>();

  constructor(private readonly clock: () => number) {}

  /** The slow leader has refused the slot. */
  begin(slot: Slot, former: NodeLink): void {
    if (!this.isUnderWay(slot, former)) this.#refusedAt.set(slot, this.clock());
  }

  /** False: the slow leader may have opened the slot again. */
  isUnderWay(slot: Slot, former: NodeLink): boolean {
    const refusedAt = this.#refusedAt.get(slot);
    return refusedAt !== undefined && this.clock() - refusedAt < ROUND_TRIPS * former.roundTrip.lastingMs + SLACK_MS;
  }
}
