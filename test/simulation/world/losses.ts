/**
 * Keeps the usual faults from destroying a quorum: one node is lost at a time, and the next one only
 * after all copies are restored. outages.ts goes beyond that.
 */
import { hasSlot } from '../../../src/cluster/worker/slot-bits.js';
import { ReplicaRole } from '../../../src/ring/index.js';
import { SlotState } from '../../../src/store/index.js';
import type { SimNode } from './node.js';
import type { World } from './world.js';

export class Losses {
  /**
   * Isolated nodes, paused nodes and one-way cuts, which keep a node that takes over from asking all other copies. They
   * count only under `serve`, where such a node goes on after a second without a response and reports a possible loss.
   */
  readonly cutOff = new Set<symbol>();
  /** Nodes that were lost and whose copies are not all restored yet. */
  readonly #lost = new Set<SimNode>();

  constructor(private readonly world: World) {}

  /**
   * Allows one lost node at a time, and only while all copies are in place. More would exceed the promises that are
   * checked.
   */
  mayLose(node: SimNode): boolean {
    const { view } = this.world;
    if (view.members.some(({ state, isBypassed }) => state === 'away' || (state === 'returning' && !isBypassed)))
      return false;
    if (this.world.isLastToKnow(node)) return false;
    const parts = this.#parts();
    // The last member has the only copy.
    if (parts.length < 2) return false;
    // Right after a change is published, nodes are still in the epoch before it, and all copies are where they were.
    const isInEpoch = ({ arena }: SimNode): boolean => arena.epoch() >= view.epoch - Number(view.next !== undefined);
    const mayBe = parts.includes(node) && this.cutOff.size === 0 && this.isAllInPlace(parts) && parts.every(isInEpoch);
    if (mayBe) this.#lost.add(node);
    return mayBe;
  }

  /** Whether a lost node's copies are not restored yet. Until then the nodes that have them must stay reachable. */
  isOneLost(): boolean {
    for (const node of this.#lost) if (this.#isMadeGood(node)) this.#lost.delete(node);
    return this.#lost.size > 0;
  }

  /** Whether the lost copies exist again: on the node itself, or on others if it never returns. */
  #isMadeGood(node: SimNode): boolean {
    if (!node.hasLeft) return this.isAllInPlace([node]);
    return this.world.view.members.every(({ name }) => name !== node.name) && this.isAllInPlace(this.#parts());
  }

  /** Nodes that are members in the current epoch, dead ones included. */
  #parts(): SimNode[] {
    const { members } = this.world.view;
    return this.world.nodes.filter(({ name }) => members.some((member) => member.name === name));
  }

  /**
   * Whether all these nodes run, are not about to stop, and have all their copies. Receivers of a slot need not have it
   * yet.
   */
  isAllInPlace(nodes: readonly SimNode[]): boolean {
    return nodes.every((node) => {
      if (!node.isUp || node.isStopping || node.livingWorkers === 0) return false;
      const received = this.world.layout.slotsOf(node.member.number, ReplicaRole.RECEIVER);
      return node.states().every((state, slot) => {
        if (state === SlotState.FAILING_OVER) return false;
        return state !== SlotState.JOINING || hasSlot(received, slot);
      });
    });
  }

  /** Counts a cut until it is mended. Two faults may hit the same node at once, so each cut has its own symbol. */
  noteCut(): () => void {
    const cut = Symbol();
    this.cutOff.add(cut);
    return () => this.cutOff.delete(cut);
  }
}
