/**
 * What the world has done to each slot's copies, by its own books: processes that are dead or stand still, and cuts.
 * Checkers take their excuses from here. Henge's report of a possible loss excuses nothing; it is a duty that comes on
 * top.
 */

import type { Layout } from '../../../src/cluster/worker/layout.js';
import { type NativeWorker, SlotFlag } from '../../../src/store/index.js';
import { flagsOf } from '../../support/slot-words.js';
import { type SimNode, SLOTS } from './node.js';
import type { SimWorld } from './parts.js';

type Damaged = SimWorld & { readonly nodes: readonly SimNode[]; readonly layout: Layout };

/** Shorter faults lead to no failover. */
const LOOK_MS = 20;
/** After its fault has ended, a node needs this long to get a lease, be admitted and catch up. */
const RETURN_MS = 2_000;

export class Damage {
  /** Slots of which a quorum of copies was out of action at the same time. */
  readonly #struck = new Set<number>();
  readonly #reported = new Set<number>();
  /** By slot: when each node that held it was last out of action. */
  readonly #outAtMs = Array.from({ length: SLOTS }, () => new Map<SimNode, number>());
  #lastOutAtMs = Number.NEGATIVE_INFINITY;
  /** A node that is still starting for the first time has lost nothing. */
  readonly #started = new Set<SimNode>();

  constructor(private readonly world: Damaged) {
    world.schedule.every(LOOK_MS, () => this.#look());
  }

  /** Whether acknowledged writes of the slot may be missing. They must not be unless Henge has said so too. */
  excuses(slot: number): boolean {
    return this.#struck.has(slot) && this.#reported.has(slot);
  }

  /** Whether some node has been out of action, or still returning, since that moment. */
  isAnySince(ms: number): boolean {
    return this.#lastOutAtMs + RETURN_MS >= ms;
  }

  /** A worker has logged a possible loss. */
  noteReport(native: NativeWorker): void {
    flagsOf(native).forEach((flags, slot) => {
      if ((flags & SlotFlag.POSSIBLE_LOSS) !== 0) this.#reported.add(slot);
    });
  }

  #look(): void {
    const out = this.#outOfAction();
    if (out.length === 0) return;
    const { layout, schedule } = this.world;
    this.#lastOutAtMs = schedule.nowMs;
    for (const [slot, outAtMs] of this.#outAtMs.entries()) {
      if (this.#struck.has(slot)) continue;
      const holders = [...layout.baseRow(slot), ...layout.presentIn(slot)];
      for (const node of out) if (holders.includes(node.member.number)) outAtMs.set(node, schedule.nowMs);
      for (const [node, atMs] of outAtMs) if (atMs + RETURN_MS < schedule.nowMs) outAtMs.delete(node);
      if (outAtMs.size >= layout.quorum) this.#struck.add(slot);
    }
  }

  #outOfAction(): SimNode[] {
    const { nodes, network, registry, options, layout } = this.world;
    const { view } = layout;
    for (const node of nodes) if (node.livingWorkers > 0) this.#started.add(node);
    const members = [...this.#started].filter(({ name }) => view.members.some((member) => member.name === name));
    // An isolated node is at one end of all its cuts, and the nodes at the other ends are well.
    const isolated = members.filter(({ name }) => registry.faults.unreachable.has(name));
    const isCutOff = (node: SimNode): boolean =>
      members.some(
        (other) => network.isCut(node.name, other.name) && (isolated.includes(node) || !isolated.includes(other)),
      );
    const isFenced = (node: SimNode): boolean =>
      options.onPartition === 'fence' && (!node.hasControl || isolated.includes(node));
    const isStill = ({ workers }: SimNode): boolean => workers.some(({ isPaused, isDead }) => isPaused && !isDead);
    return members.filter(
      (node) => node.livingWorkers === 0 || node.isStopping || isStill(node) || isCutOff(node) || isFenced(node),
    );
  }
}
