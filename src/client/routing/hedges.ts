/**
 * Hedged reads: a second copy is asked when the first one is late, and the first response counts.
 *
 * A slow node raises its own percentiles, so a threshold made of them fails when it is needed. Cassandra's speculative
 * retry caps it by a fixed time (CASSANDRA-14293); here the other copy's latency caps it. Hedges are paid from a
 * budget, which could never cover all reads of a slow leader. So those go to the other copy alone, which adds no
 * request.
 */

import { Hint, type ResponseFrame } from '../../protocol/index.js';
import type { Slot } from '../../ring/index.js';
import { SWEEP_MS } from '../base/deadlines.js';
import { setTimeout } from '../base/timers.js';
import { type Call, ReadFlag } from '../calls/call.js';
import { copyResponseOf, respondWith } from '../calls/response.js';
import { Budget } from '../calls/retry.js';
import type { NodeLink } from '../connection/link.js';
import { SLOW_MARGIN_MS } from '../connection/round-trip.js';
import type { ClusterMap } from './cluster-map.js';

/** Most reads with a timer at once. Further reads are not hedged. */
const WATCHED_MAX = 4_096;
/** Looks at a read that the budget did not cover. After so many, a silent node is suspect. */
const LOOKS_MAX = 6;
/** Most hedges that a client saves up, so that clients with few reads can hedge too. */
const STOCK_MAX = 10;
/** Hedges for each read. With the stock and the probes, a client stays below 5 % more requests. */
const RATIO = 0.04;
/** The same for a percentile that asks for at least so many. */
const EAGER = { percentile: 90, ratio: 0.1 };
/** A leader in another zone is later than a local replica by up to this, and must not use up the budget. */
const ZONE_MS = 4;

export class Hedges {
  readonly #budget: Budget;
  /** The percentile, in variations above the mean, if latencies have an exponential tail. */
  readonly #variations: number;
  #watched = 0;

  /** `toLeader` takes back a call that its replica did not serve. */
  constructor(
    private readonly map: ClusterMap,
    percentile: number,
    private readonly toLeader: (call: Call) => void,
  ) {
    this.#budget = new Budget(STOCK_MAX, percentile <= EAGER.percentile ? EAGER.ratio : RATIO);
    this.#variations = -Math.log(1 - percentile / 100);
  }

  /** The copy that is asked instead of this link, if one is much quicker. */
  substituteFor(link: NodeLink, slot: Slot): NodeLink | undefined {
    const copy = link.latencyMs > SLOW_MARGIN_MS ? this.map.copyOf(slot, link) : undefined;
    if (copy === undefined || !link.isMuchSlowerThan(copy)) return undefined;
    link.probe(true);
    return copy;
  }

  /** Lets the copy serve a call that no pipeline has. */
  divert(call: Call, copy: NodeLink): void {
    const failed = (): void => this.toLeader(call);
    copy.pipeline.adopt(call.partFor(ReadFlag.NEAREST, (frame) => respond(call, frame), failed, true));
  }

  /** Watches a call that was just handed to the link. */
  watch(call: Call, slot: Slot, link: NodeLink): void {
    this.#budget.earn(1);
    const copy = this.#watched < WATCHED_MAX ? this.map.copyOf(slot, link) : undefined;
    if (copy === undefined) return;
    const otherMs = copy.roundTrip.boundMs(this.#variations);
    const ownMs = link.roundTrip.boundMs(this.#variations);
    const look = (looks: number): void => {
      if (call.isSettled || this.#hedge(call, slot, link) || looks === LOOKS_MAX) this.#watched--;
      // By then a node that has just turned slow is known to be.
      else setTimeout(() => look(looks + 1), 2 * (copy.latencyMsMax + SWEEP_MS) + SLOW_MARGIN_MS);
    };
    this.#watched++;
    // Latencies are differences of whole milliseconds, so the real one may be up to a millisecond longer.
    setTimeout(() => look(1), Math.ceil(Math.max(otherMs, Math.min(ownMs, 2 * otherMs + ZONE_MS))) + 1);
  }

  /** A hedge to a much quicker copy is free. If all nodes are slow, there is none. */
  #hedge(call: Call, slot: Slot, link: NodeLink): boolean {
    const copy = this.map.copyOf(slot, link);
    if (copy === undefined) return false;
    if (!link.isMuchSlowerThan(copy) && (call.pacing?.isWaiting || !this.#budget.spend())) return false;
    // A failed hedge changes nothing: the first copy still has the call.
    const failed = (): void => undefined;
    copy.pipeline.adopt(call.partFor(ReadFlag.NEAREST, (frame) => respond(call, frame), failed));
    return true;
  }
}

function respond(call: Call, frame: ResponseFrame): void {
  if (call.isSettled || (call.wantsLease && copyResponseOf(frame).isMiss)) return;
  respondWith(call, { ...frame, hints: frame.hints | Hint.LACKING });
}
