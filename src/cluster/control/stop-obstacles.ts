/**
 * Whether the cluster can spare a node: every other member serves and has all its copies. Pure; stop-permit.ts makes
 * sure that two nodes do not both act on the result.
 *
 * Slots are spread over all pairs of members, so one missing member is an obstacle to every other. That holds with
 * three copies too, where a second stop would leave no quorum. A member that never returns is an obstacle until the
 * coordinator has given it up and its copies are rebuilt.
 */
import type { AliveRecord, MemberRecord, TopologyMember, TopologyView } from '../records.js';

export interface StopObstacle {
  /** Stable, for scripts. */
  readonly code: 'member-down' | 'turn' | 'syncing' | 'rebalance' | 'paused' | 'only-copy' | 'no-registry';
  readonly reason: string;
}

export interface StopFacts {
  readonly view: TopologyView;
  /** Without the nodes that are still starting. */
  readonly alive: ReadonlyMap<string, AliveRecord>;
  readonly members: ReadonlyMap<string, MemberRecord>;
}

/** No wait would give an item a second copy. As in ring/redundancy.ts, a cluster is held to its largest size. */
export const isUnreplicated = ({ rf, members, gone = [], sizeMax = 0 }: TopologyView): boolean =>
  rf === 1 || Math.max(members.length + gone.length, sizeMax) === 1;

export function obstacleToStop(self: TopologyMember, facts: StopFacts): StopObstacle | undefined {
  const { view, alive } = facts;
  const others = view.members.filter(({ name }) => name !== self.name);
  if (others.length === 0) return { code: 'only-copy', reason: 'no other member is left, so it has the only copies' };
  const [absence] = others.flatMap((other) => absenceOf(other, facts) ?? []);
  if (absence !== undefined) return absence;

  // Stand-ins and rebalances wait for a node that is not in its place, so it must not wait for them.
  const isInPlace = self.state !== 'away' && self.state !== 'returning' && self.isJoining !== true;
  const isChanging = (view.next ?? view.gone) !== undefined || others.some(({ state }) => state === 'drain');
  if (isInPlace && isChanging) {
    return view.rebalance?.isPaused
      ? { code: 'paused', reason: 'a rebalance is paused (see: henge rebalance resume)' }
      : { code: 'rebalance', reason: 'a rebalance is under way' };
  }
  const behind = others.find(({ name }) => {
    const record = alive.get(name);
    if (record?.epoch !== view.epoch || (isInPlace && record.isLagging && !self.isDemoted)) return true;
    return record.syncedEpoch !== view.epoch && (isInPlace || record.possibleLossSlots > 0);
  });
  return behind && { code: 'syncing', reason: `${behind.name} does not have all its copies yet` };
}

function absenceOf(
  { name, state, isBypassed }: TopologyMember,
  { alive, members }: StopFacts,
): StopObstacle | undefined {
  const record = alive.get(name);
  if (record === undefined || record.isResting || state === 'away') {
    return { code: 'member-down', reason: `${name} is down` };
  }
  if (record.stopClaim !== undefined) return { code: 'turn', reason: `${name} is about to stop` };
  // A member with clock skew stays `returning` although it has all its copies.
  const isReturning =
    state === 'returning' && !isBypassed && !(record.isClockOff && record.syncedEpoch === record.epoch);
  const hasRestartedEmpty = record.incarnation !== members.get(name)?.incarnation;
  return isReturning || hasRestartedEmpty ? { code: 'syncing', reason: `${name} is catching up` } : undefined;
}
