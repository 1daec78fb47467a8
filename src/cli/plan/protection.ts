/**
 * Predicts the nodes' protected shares after a change of members, and after a death that follows it. Pure.
 *
 * A node that joins, or does not respond, is taken to have the smallest share of the others.
 */

import { planMovement, publishTable, type RingMember, type SlotTable } from '../../ring/index.js';
import { shareBytesOf, worstLosses } from '../../status/protected-share.js';
import type { NodeReport } from '../report.js';
import { bytes } from '../terminal.js';

/** Bytes that count against a node's share, and its limit. */
export interface ShareOutlook {
  readonly protectedBytesBefore: number;
  readonly protectedBytesAfter: number;
  readonly protectedBytesMax: number;
}

export const NO_SHARE: ShareOutlook = { protectedBytesBefore: 0, protectedBytesAfter: 0, protectedBytesMax: 0 };

interface Change {
  readonly from: SlotTable;
  readonly to: SlotTable;
  readonly after: readonly RingMember[];
  readonly held: ReadonlyMap<string, NodeReport>;
}

export function protectionAfter({ from, to, after, held }: Change) {
  const amounts = new Map([...held].map(([name, node]) => [name, { items: 0, bytes: shareBytesOf(node) }]));
  const limits = [...held.values()].map(({ protectedBytesMax }) => protectedBytesMax).filter((limit) => limit > 0);
  const assumedMax = limits.length === 0 ? 0 : Math.min(...limits);
  const moved = planMovement(from, to, amounts).members;
  const shares = new Map(
    moved.map(({ name, bytesBefore, bytesAfter }): [string, ShareOutlook] => {
      const protectedBytesMax = held.get(name)?.protectedBytesMax ?? assumedMax;
      return [name, { protectedBytesBefore: bytesBefore, protectedBytesAfter: bytesAfter, protectedBytesMax }];
    }),
  );
  const members = after.map((member, index) => ({ ...member, number: index + 1, state: 'in' }));
  const used = new Map(moved.map(({ name, bytesAfter }) => [name, bytesAfter]));
  const losses = worstLosses({ rf: to.rf, members, table: publishTable(members) }, used);
  const warnings = [...shares].flatMap(([name, { protectedBytesAfter, protectedBytesMax: limit }]) => {
    const overflow = `the protected share of ${name} would overflow`;
    const amount = (total: number): string => `${bytes(total)} of ${bytes(limit)}`;
    if (protectedBytesAfter > limit) {
      return [`${overflow} (${amount(protectedBytesAfter)}): raise --max-protected, or protected writes fail`];
    }
    const loss = losses.get(name);
    return loss && loss.bytes > limit ? [`${overflow} if ${loss.dead} died afterwards (${amount(loss.bytes)})`] : [];
  });
  return { shares, warnings };
}
