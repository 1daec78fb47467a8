/**
 * What preferred leaders may do to the slot tables. A swap moves no copy. And a table's leader stays until a planned
 * change ends or the leader is gone, also when the table is rebuilt.
 */
import type { TopologyRecord } from '../../../src/cluster/index.js';
import { type PublishedTable, readTable, TABLE_RANKS } from '../../../src/ring/index.js';
import type { Complaint } from './history.js';

/** The node numbers of each slot's copies, the leader first. */
function copiesIn(table: PublishedTable, rf: number): number[][] {
  const numbers = readTable(table);
  const replicaSetAt = (first: number): number[] =>
    [...numbers.subarray(first, first + rf)].filter((number) => number !== 0);
  return Array.from({ length: numbers.length / TABLE_RANKS }, (_, slot) => replicaSetAt(slot * TABLE_RANKS));
}

export function checkSwap({ current, table, nextTable }: TopologyRecord, rf: number): Complaint[] {
  if ((current.nextLeaders ?? current.nextDemoted) === undefined || nextTable === undefined) return [];
  const [from = [], to = []] = [table, nextTable].map((one) =>
    copiesIn(one, rf).map((replicaSet) => replicaSet.sort().join()),
  );
  const slot = from.findIndex((copies, at) => copies !== to[at]);
  return slot < 0 ? [] : [`a swap moves slot ${slot} from the nodes ${from[slot]} to ${to[slot]}`];
}

export function checkLeadersStay(before: TopologyRecord, { current, table }: TopologyRecord, rf: number): Complaint[] {
  const hasEnded = before.current.next !== undefined && current.next === undefined;
  if (hasEnded) return [];
  const gone = current.base.filter(({ name }) => current.gone.includes(name)).map(({ number }) => number);
  const heirs = copiesIn(before.table, rf).map((replicaSet) => replicaSet.find((number) => !gone.includes(number)));
  const leaders = copiesIn(table, rf).map(([leader]) => leader);
  const slot = heirs.findIndex((heir, at) => heir !== undefined && heir !== leaders[at]);
  return slot < 0 ? [] : [`node ${leaders[slot]} replaces ${heirs[slot]} as leader of slot ${slot} without a change`];
}
