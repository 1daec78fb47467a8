/**
 * Counts the slots that have fewer copies than they should.
 *
 * A slot should have as many copies as the replication factor says. A cluster that never had so many members is held
 * to its largest size instead, so a single node with default settings is healthy.
 *
 * Copies on members that are away or returning do not count, nor do stand-ins, which begin empty. The topology does not
 * tell whether a copy that counts is complete: the nodes report that.
 */
import { epochRows, ROW_MAX, RowRole, type RowsSource, roleOf } from './rows.js';

export interface RedundancySource extends RowsSource {
  readonly members: readonly (RowsSource['members'][number] & { readonly isJoining?: boolean })[];
  readonly gone?: readonly string[];
  /** The most members that the cluster had before it shrank. */
  readonly sizeMax?: number;
}

export interface Redundancy {
  /** Copies of the slot that has the fewest. */
  readonly copiesMin: number;
  readonly underReplicatedSlots: number;
}

export function redundancyOf(topology: RedundancySource): Redundancy {
  const { rf, members, gone = [], sizeMax = 0 } = topology;
  const size = members.filter(({ isJoining }) => isJoining !== true).length + gone.length;
  const wanted = Math.min(rf, Math.max(size, sizeMax));
  const { rowOf, rows, roles } = epochRows(topology);
  const copiesOfRow = new Uint8Array(rows.length / ROW_MAX);
  for (const [at, number] of rows.entries()) {
    const row = Math.floor(at / ROW_MAX);
    if (number !== 0 && roleOf(roles[at] as number) === RowRole.MEMBER) copiesOfRow[row] = (copiesOfRow[row] ?? 0) + 1;
  }
  return {
    copiesMin: copiesOfRow.reduce((least, copies) => Math.min(least, copies), rf),
    underReplicatedSlots: rowOf.filter((row) => (copiesOfRow[row] as number) < wanted).length,
  };
}
