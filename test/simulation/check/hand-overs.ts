/**
 * Without faults a change ends only when every slot is with its next leader (docs/internals/replication.md, rule 32).
 * A failover would mend an early end, so callers notice it only if a node dies at that very moment.
 */
import type { Layout } from '../../../src/cluster/worker/layout.js';
import { SlotState } from '../../../src/store/index.js';
import type { Complaint } from './history.js';

interface Holder {
  readonly name: string;
  readonly member: { readonly number: number };
  states(): Iterable<number>;
}

/** `layout` is that of the epoch which ends the change, and which no node has installed yet. */
export function checkHandedOver(layout: Layout, nodes: readonly Holder[]): Complaint[] {
  return nodes.flatMap((node) => {
    const isLacking = (state: number, slot: number): boolean =>
      layout.leaderOf(slot) === node.member.number && state !== SlotState.PRIMARY;
    const slot = [...node.states()].findIndex(isLacking);
    return slot < 0 ? [] : [`a change ended before slot ${slot} was handed over to ${node.name}`];
  });
}
