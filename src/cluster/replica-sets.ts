/** Turns a topology into the replica sets of its epoch, in the form that a node's store installs. */
import {
  type EpochReplicaSets,
  epochReplicaSets,
  leaderFinder,
  REPLICAS_MAX,
  ReplicaMark,
  ReplicaRole,
  readTable,
  roleOf,
  settledRfOf,
  TABLE_RANKS,
} from '../ring/index.js';
import type { Installation } from '../store/index.js';
import type { TopologyMember, TopologyView } from './records.js';

/** What a node's store installs. `isFounding`: there was no epoch before, so this memory may lead at once. */
export function installationOf(view: TopologyView, isFounding = false, made = epochReplicaSets(view)): Installation {
  const { replicaSetOf, replicaSets, roles } = made;
  const { epoch, rf, nextRf } = view;
  return { epoch, rf, ...(nextRf && { settledRf: settledRfOf(view) }), replicaSetOf, replicaSets, roles, isFounding };
}

/**
 * For each replica set the node that leads its slots, by the old list while the list of members changes; 0 if none
 * does.
 */
export function leadersIn({ replicaSets, roles }: EpochReplicaSets): Uint16Array {
  const leaderIn = (at: number): number =>
    roleOf(roles[at] as number) === ReplicaRole.AWAY ? 0 : (replicaSets[at] as number);
  return Uint16Array.from({ length: replicaSets.length / REPLICAS_MAX }, (_, setIndex) =>
    leaderIn(setIndex * REPLICAS_MAX),
  );
}

const isStruck = ({ state }: TopologyMember): boolean => state === 'away' || state === 'returning';

/** Whether countLed() is sure to give the same in both views. */
export function haveSameLeaders(a: TopologyView, b: TopologyView): boolean {
  return a.table.id === b.table.id && ![...a.members, ...b.members].some(isStruck);
}

/** Number of slots that a node leads. While the list of members changes, the old list counts. */
export function countLed(view: TopologyView, number: number): number {
  const [leaderOf, table] = [leaderFinder(view), readTable(view.table)];
  const isAnyStruck = view.members.some(isStruck);
  let count = 0;
  // HOT when an epoch begins, and not compiled yet then: the usual case makes no call for a slot.
  for (let at = 0, end = table.length; at < end; at += TABLE_RANKS) {
    if ((isAnyStruck ? leaderOf(at / TABLE_RANKS) : table[at]) === number) count++;
  }
  return count;
}

function slotsPerReplicaSet({ replicaSetOf, replicaSets }: EpochReplicaSets): Uint16Array {
  const counts = new Uint16Array(replicaSets.length / REPLICAS_MAX);
  for (let slot = 0; slot < replicaSetOf.length; slot++) (counts[replicaSetOf[slot] as number] as number)++;
  return counts;
}

/**
 * The effect of a change of the list of members on the slots, for each replica set:
 *
 * - `goals`: where slots get another leader or other copies, the node that leads them afterwards; 0 elsewhere.
 * - `settling`: 1 where slots keep their leader and change other copies. 0 if the change is cancelled: the copies stay.
 */
export function changesIn(made: EpochReplicaSets, isCancelled: boolean) {
  const { replicaSets, roles } = made;
  const leaders = leadersIn(made);
  const [goals, settling] = [new Uint16Array(leaders.length), new Uint8Array(leaders.length)];
  for (let setIndex = 0; setIndex < leaders.length; setIndex++) {
    let hasOthers = false;
    for (let at = setIndex * REPLICAS_MAX; replicaSets[at] !== 0 && at < (setIndex + 1) * REPLICAS_MAX; at++) {
      const roleBits = roles[at] as number;
      if ((roleBits & ReplicaMark.GOAL) !== 0) goals[setIndex] = replicaSets[at] as number;
      if ((roleBits & ReplicaMark.NEXT) === 0 || roleOf(roleBits) === ReplicaRole.RECEIVER) hasOthers = true;
    }
    const leader = leaders[setIndex] as number;
    if (goals[setIndex] !== 0 || !hasOthers || isCancelled || leader === 0) continue;
    goals[setIndex] = leader;
    settling[setIndex] = 1;
  }
  return { goals, settling };
}

/**
 * Number of slots that get another leader or other copies, by node number. A slot counts for the node that leads it
 * when the change begins; in a cancelled change, for the node that hands it back. Each node counts the slots that it
 * has left by the same rule (worker/hand-over.ts).
 */
export function changingSlots(view: TopologyView): ReadonlyMap<number, number> {
  const made = epochReplicaSets(view);
  const { replicaSets, roles } = made;
  const { goals } = changesIn(made, view.isCancelled === true);
  const counts = new Map<number, number>();
  for (const [setIndex, slots] of slotsPerReplicaSet(made).entries()) {
    if (goals[setIndex] === 0) continue;
    const from = setIndex * REPLICAS_MAX;
    let at = from;
    while (at < from + REPLICAS_MAX && ((roles[at] as number) & ReplicaMark.FORMER) === 0) at++;
    const number = replicaSets[at < from + REPLICAS_MAX ? at : from] as number;
    counts.set(number, (counts.get(number) ?? 0) + slots);
  }
  return counts;
}
