/**
 * Chooses the copy for a `nearest` read or a hedge. Like Cassandra's dynamic snitch, it keeps to the client's zone
 * until that copy is much slower than another. A copy that loses by its latency is probed, so no call has to find out
 * that it has recovered.
 */

import type { Slot } from '../../ring/index.js';
import type { NodeLink } from '../connection/link.js';
import { isMuchSlower } from '../connection/round-trip.js';
import type { Routes } from './routes.js';

/** Added to a copy's latency in milliseconds and its requests in flight. Each outweighs all smaller ones together. */
const SLOW_COST = 4_000_000;
const DEMOTED_COST = 2_000_000;
const OTHER_ZONE_COST = 1_000_000;
/** How long a replica that has responded with NOT_IN_SYNC gets no reads for the slots of that leader. */
const LAGGING_MS = 1_000;
const ROTATION_MASK = 0xffff;

/** Serves one topology. Here a member is its index in the topology's list. */
export class CopyChoice {
  readonly #fixedCosts: readonly number[];
  /** By pair of replica and leader. */
  readonly #laggingUntil = new Map<number, number>();
  #rotation = 0;

  constructor(
    private readonly routes: Routes,
    private readonly links: readonly (NodeLink | undefined)[],
    zone: string | undefined,
    private readonly clock: () => number,
  ) {
    this.#fixedCosts = routes.topology.members.map(
      (member) =>
        (member.isDemoted ? DEMOTED_COST : 0) + (zone !== undefined && member.zone !== zone ? OTHER_ZONE_COST : 0),
    );
  }

  /** The best copy other than `except`; undefined if all are doubtful or lag. Equal copies take turns. */
  best(slot: Slot, except?: NodeLink): NodeLink | undefined {
    const copies = this.routes.copiesOf(slot);
    let quickestMs = Number.POSITIVE_INFINITY;
    let count = 0;
    for (const member of copies) {
      const link = this.links[member];
      if (link === undefined || link === except || link.isDoubtful || this.#lags(member, slot)) continue;
      copies[count++] = member;
      quickestMs = Math.min(quickestMs, link.latencyMsMax);
    }
    this.#rotation = (this.#rotation + 1) & ROTATION_MASK;
    let best: NodeLink | undefined;
    let bestCost = Number.POSITIVE_INFINITY;
    for (let i = 0; i < count; i++) {
      const member = copies[(i + this.#rotation) % count] as number;
      const cost = this.#weigh(member, quickestMs);
      if (cost >= bestCost) continue;
      best = this.links[member];
      bestCost = cost;
    }
    return best;
  }

  noteLagging(link: NodeLink, slot: Slot): void {
    const member = this.links.indexOf(link);
    if (member < 0 || member === this.routes.leaderOf(slot)) return;
    this.#laggingUntil.set(this.#pairOf(member, slot), this.clock() + LAGGING_MS);
  }

  #weigh(member: number, quickestMs: number): number {
    const link = this.links[member] as NodeLink;
    const { latencyMs } = link;
    const isSlow = isMuchSlower(latencyMs, quickestMs);
    if (latencyMs > quickestMs) link.probe(isSlow);
    return (
      (isSlow ? SLOW_COST : 0) +
      (this.#fixedCosts[member] as number) +
      latencyMs +
      link.pipeline.inFlight +
      link.pipeline.window.waiting.count
    );
  }

  #lags(member: number, slot: Slot): boolean {
    if (this.#laggingUntil.size === 0) return false;
    const pair = this.#pairOf(member, slot);
    const until = this.#laggingUntil.get(pair);
    if (until !== undefined && this.clock() < until) return true;
    this.#laggingUntil.delete(pair);
    return false;
  }

  #pairOf(member: number, slot: Slot): number {
    return this.routes.leaderOf(slot) * this.links.length + member;
  }
}
