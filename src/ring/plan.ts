/**
 * What moves between two slot tables, and what that costs.
 *
 * Members are matched by name, because the same index can mean another member in another table. A copy moves when a
 * member holds the slot in the second table and not in the first; a change of rank alone moves no data. The plan says
 * what moves. Which node sends it, how fast and in which order is decided in src/cluster/worker.
 *
 * Numbers of slots and copies are exact. Items and bytes are estimates: a member knows how much it holds, but not how
 * much of that is in which slot. Keys spread evenly, so all copies on a member are taken to be of equal size.
 */

import { SLOTS } from './slot.js';
import type { SlotTable } from './table.js';

/** What a member holds, all copies counted. */
export interface Amount {
  readonly items: number;
  readonly bytes: number;
}

/** What a change means for one member. */
export class MemberMovement {
  /** Slots led. */
  slotsBefore = 0;
  slotsAfter = 0;
  /** Copies held, at any rank. */
  copiesBefore = 0;
  copiesAfter = 0;
  copiesGained = 0;
  copiesLost = 0;
  /** Bytes that the member sends, because it leads slots that other members get a copy of. */
  sendsBytes = 0;
  receivesItems = 0;
  receivesBytes = 0;
  bytesBefore = 0;
  bytesAfter = 0;

  constructor(readonly name: string) {}
}

export interface MovementPlan {
  /** The members of either table, by name. */
  readonly members: readonly Readonly<MemberMovement>[];
  /** Copies that must be sent. */
  readonly copiesMoved: number;
  /** The fewest copies that must move so that each member has as many as in the second table. */
  readonly copiesMovedIdeal: number;
  /** Slots whose leader changes. */
  readonly primariesMoved: number;
}

/**
 * The movement from one table to another.
 * @param held what the members of the first table hold; for a member that is left out the mean of the others is assumed
 */
export function planMovement(
  from: SlotTable,
  to: SlotTable,
  held: ReadonlyMap<string, Amount> = new Map(),
): MovementPlan {
  const names = [...new Set([...from.members, ...to.members])].sort();
  const members = new Map(names.map((name) => [name, new MemberMovement(name)]));
  /** Leader first. There are fewer members than copies in a small cluster. */
  const replicaSetIn = (table: SlotTable, slot: number): MemberMovement[] =>
    Array.from(table.rows.subarray(slot * table.rf, (slot + 1) * table.rf)).flatMap(
      (member) => members.get(table.members[member] ?? '') ?? [],
    );
  const sent: { readonly by: MemberMovement; readonly to: MemberMovement }[] = [];
  let primariesMoved = 0;
  for (let slot = 0; slot < SLOTS; slot++) {
    const [before, after] = [replicaSetIn(from, slot), replicaSetIn(to, slot)];
    const [[leader], [nextLeader]] = [before, after];
    if (leader !== nextLeader) primariesMoved++;
    if (leader !== undefined) leader.slotsBefore++;
    if (nextLeader !== undefined) nextLeader.slotsAfter++;
    for (const member of before) {
      member.copiesBefore++;
      if (!after.includes(member)) member.copiesLost++;
    }
    for (const member of after) {
      member.copiesAfter++;
      if (before.includes(member)) continue;
      member.copiesGained++;
      if (leader !== undefined) sent.push({ by: leader, to: member });
    }
  }
  const all = [...members.values()];
  const sizeOf = copySizes(all, held);
  for (const { by, to: receiver } of sent) {
    const { items, bytes } = sizeOf(by);
    by.sendsBytes += bytes;
    receiver.receivesItems += items;
    receiver.receivesBytes += bytes;
  }
  for (const member of all) {
    const { bytes } = sizeOf(member);
    member.bytesBefore = Math.round(bytes * member.copiesBefore);
    member.bytesAfter = Math.round(bytes * (member.copiesBefore - member.copiesLost) + member.receivesBytes);
    for (const figure of ['sendsBytes', 'receivesItems', 'receivesBytes'] as const)
      member[figure] = Math.round(member[figure]);
  }
  return {
    members: all,
    copiesMoved: all.reduce((sum, { copiesGained }) => sum + copiesGained, 0),
    copiesMovedIdeal: all.reduce(
      (sum, { copiesBefore, copiesAfter }) => sum + Math.max(0, copiesAfter - copiesBefore),
      0,
    ),
    primariesMoved,
  };
}

/** The mean size of a member's copies. */
function copySizes(
  members: readonly MemberMovement[],
  held: ReadonlyMap<string, Amount>,
): (member: MemberMovement) => Amount {
  const known = members.flatMap(({ name, copiesBefore: copies }) => {
    const amount = copies > 0 ? held.get(name) : undefined;
    return amount === undefined ? [] : [{ name, copies, ...amount }];
  });
  const sumOf = (figure: 'copies' | 'items' | 'bytes'): number => known.reduce((sum, one) => sum + one[figure], 0);
  const copies = Math.max(1, sumOf('copies'));
  const mean = { items: sumOf('items') / copies, bytes: sumOf('bytes') / copies };
  const sizes = new Map(
    known.map((one) => [one.name, { items: one.items / one.copies, bytes: one.bytes / one.copies }]),
  );
  return ({ name }) => sizes.get(name) ?? mean;
}
