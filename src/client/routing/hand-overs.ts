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
/** A write, or a read at `quorum`, needs the slow leader's round trip to the client, and that to its replicas. */
const CALL_ROUND_TRIPS = 2;

export const isFromSlowNode = (former: NodeLink, goal: NodeLink): boolean =>
  former.isUp && !goal.isDoubtful && isMuchSlower(former.roundTrip.lastingMs, goal.latencyMs);

export class SlowHandOvers {
  readonly #refusedAt = new Map<Slot, number>();

  constructor(private readonly clock: () => number) {}

  /** The slow leader has refused the slot. */
  begin(slot: Slot, former: NodeLink): void {
    if (!this.isUnderWay(slot, former)) this.#refusedAt.set(slot, this.clock());
  }

  /** False: the slow leader may have opened the slot again. A call goes back sooner if later it would be too late. */
  isUnderWay(
    slot: Slot,
    former: NodeLink,
    call?: { readonly awaitsReplicas: boolean; readonly msLeft: number },
  ): boolean {
    const { lastingMs } = former.roundTrip;
    const spareMs = call?.awaitsReplicas ? call.msLeft - CALL_ROUND_TRIPS * lastingMs : Infinity;
    const roundTrips = spareMs > 0 && spareMs < 2 * SLACK_MS ? 1 : ROUND_TRIPS;
    return this.clock() - (this.#refusedAt.get(slot) ?? -Infinity) < roundTrips * lastingMs + SLACK_MS;
  }
}
