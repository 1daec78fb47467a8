/**
 * Planned changes of the list of members: which members the base should have, and how far a change has come. Pure, like
 * all of decide(): nothing is remembered except in the epoch.
 *
 *   base ─▶ base + next ─▶ base := next              when everybody is in sync and every slot was handed over
 *             │  ▲
 *             ▼  │ a joining member died: the change shrinks
 *           base + next, isCancelled ─▶ base         when every slot went back
 *
 * A change is cancelled when the members that take part in it are wanted exactly as they stand in the base.
 *
 * A change begins only when nobody is away or returning, and every member has adopted the current epoch: a node that
 * misses an epoch must take over the slots that it leads. For the same reason a change is cancelled only when every
 * member has adopted the epoch. Nodes that want to join during a change wait for the next one, so that several nodes
 * that come together make one change and not several. A node joins only if the coordinator can reach it: otherwise the
 * change would never end, and clients would ask the node in vain. It also needs room in the cluster (capacity.ts).
 *
 * A change is suspended while a member of the new list is absent, because new replica sets have no stand-ins (rule 32).
 * Nodes and clients see it as cancelled, so slots go back to their old replica sets. Receivers keep what they have.
 *
 * Dead members hold nothing up. A member that is `gone` in the epoch takes no part, so a change begins, goes on and
 * ends without it. The next change removes it from the list. A node that comes back under such a name waits until then,
 * and joins like a new one.
 *
 * A swap of leaders is a change too: `next` equals the base, and `nextLeaders` is set. Changes of members go first. A
 * swap begins only in the epoch for which it was planned, and is cancelled when its request is withdrawn.
 *
 * So is each step of the replication factor (factor.ts), which comes after changes of members and before swaps.
 *
 * A demotion (demotion.ts) is a swap with `nextDemoted`. It goes before all other changes, since it moves no data.
 * That of a member whose return is about to end begins suspended, and so ends without a hand-over.
 */
import { aboutToLead } from '../health/obstacles.js';
import { canSwap } from '../load/obstacles.js';
import {
  type AliveRecord,
  type BaseMember,
  type EpochRecord,
  type LeadershipRecord,
  type MemberRecord,
  participantsOf,
} from '../records.js';
import { refusalsOf } from './capacity.js';
import type { DemotionWish } from './demotion.js';
import { type Factors, isStepWanted, stepToBegin } from './factor.js';
import type { Fitness, ProbeRound } from './failure.js';

export interface Candidates extends Factors {
  readonly topology: { readonly current: EpochRecord };
  readonly members: ReadonlyMap<string, MemberRecord>;
  readonly alive: ReadonlyMap<string, AliveRecord>;
  readonly round: ProbeRound | undefined;
  /** Other nodes are starting. Newcomers wait for them, because every change costs every member two epochs. */
  readonly isGathering?: boolean;
  readonly swap?: LeadershipRecord['swap'];
  readonly wish?: DemotionWish;
}

export interface Situation {
  /** Members that are absent, whether they may return or have just been given up. */
  readonly missing: readonly string[];
  /** Members that are away or returning. */
  readonly absent: readonly string[];
  /** The same members are away and returning as in the current epoch. */
  readonly isSteady: boolean;
}

type Change = Pick<EpochRecord, 'base' | 'isCancelled'> & Partial<EpochRecord>;

/** The list of members in the next epoch, and how far its change is. */
export function planned(known: Candidates, situation: Situation): Change {
  const change = advanced(known, situation);
  const hasQuorums = Math.max(known.rf, known.topology.current.nextRf ?? 0) > 1;
  const isShort = hasQuorums && change.next?.some(({ name }) => situation.absent.includes(name)) === true;
  if (isShort && !change.isCancelled) return { ...change, isCancelled: true, isSuspended: true };
  return { ...change, isSuspended: undefined };
}

/** The same, as if no change were ever suspended. */
function advanced(known: Candidates, { missing, absent, isSteady }: Situation): Change {
  const { current } = known.topology;
  const { base, next, gone, leaders, nextLeaders, nextRf, demoted = [], nextDemoted } = current;
  const isCancelled = current.isCancelled && current.isSuspended !== true;
  const isSettled = absent.length === 0;
  const stays = { base, next, isCancelled };
  const none = {
    base,
    next: undefined,
    nextLeaders: undefined,
    nextRf: undefined,
    nextDemoted: undefined,
    isCancelled: false,
  };
  const wanted = wantedBase(known);
  const mayBegin = isSettled || (isSteady && isReturnerDue(known));
  if (next === undefined) return { ...stays, ...(mayBegin && areAllIn(known) && changeToBegin(known)) };
  // Members that were away or returning in the current epoch have had no part in the change yet.
  const wereAllPart = current.away.length + current.returning.length === 0;
  if (nextRf !== undefined) {
    // Nodes take a copy that leaves at the end of a change for a planned one (rule 12), so nothing else may change.
    if (!isStepWanted(known)) return isSteady ? none : stays;
    return isSettled && wereAllPart && isDone(known) ? { ...none, rf: nextRf } : stays;
  }
  const shrunk = next.length < base.length && { sizeMax: Math.max(base.length, current.sizeMax ?? 0) };
  const last = (nextDemoted ?? demoted).filter((name) => next.some((member) => member.name === name));
  const places = { leaders: nextLeaders ?? leaders, demoted: last.length > 0 ? last : undefined };
  const done = { ...none, base: next, ...places, ...shrunk };
  if (isSettled && wereAllPart && isDone(known)) return isCancelled ? none : done;
  if (isCancelled) return stays;
  if (nextDemoted !== undefined) {
    if (isSteady && isDemotedByReturn(known)) return done;
    // A step of the factor lets it end first: a slow node needs longer to take slots back than to be handed them.
    const isWanted = isDemotionDue(known) || nextDemoted.join() === known.wish?.demoted.join();
    return { ...stays, isCancelled: !isWanted && areAllIn(known) };
  }
  const isWithdrawn = known.swap === undefined && stepToBegin(known) === undefined;
  if (nextLeaders !== undefined) return { ...stays, isCancelled: isWithdrawn && areAllIn(known) };
  const left = next.filter(({ name }) => !missing.includes(name) || base.some((member) => member.name === name));
  if (left.length < next.length) return isSameList(left, base) ? none : { base, next: left, isCancelled: false };
  const takesPart = ({ name }: BaseMember): boolean => participantsOf(current).some((member) => member.name === name);
  const living = base.filter(({ name }) => !gone.includes(name));
  const isUnwanted = isSameList(wanted.filter(takesPart), living) && !onlyLeavesOutDead(current);
  return isUnwanted && areAllIn(known) ? { ...stays, isCancelled: true } : stays;
}

function changeToBegin(known: Candidates): Partial<EpochRecord> | undefined {
  const { base, epoch, leaders, gone } = known.topology.current;
  if (gone.length === 0 && isDemotionDue(known)) return { next: base, nextDemoted: wantedDemoted(known) };
  if (known.isGathering === true && newcomers(known).length > 0) return undefined;
  const wanted = wantedBase(known);
  if (!isSameList(wanted, base)) return { next: [...wanted] };
  const step = stepToBegin(known);
  // A preferred leader may be a copy that the other factor lacks. So leaders first go back to their places.
  if (step !== undefined && leaders?.length) return { next: base, nextLeaders: [] };
  if (step !== undefined) return { next: base, rf: known.rf, nextRf: step };
  const isSwapDue = known.swap?.epoch === epoch && base.every(({ name }) => canSwap(known.alive.get(name)));
  return isSwapDue ? { next: base, nextLeaders: known.swap?.leaders } : undefined;
}

/** Whether the only change among the demoted members is the one that is about to end its return. */
function isReturnerDue(known: Candidates): boolean {
  const { current } = known.topology;
  const returner = aboutToLead({ current, alive: known.alive });
  if (returner === undefined || current.gone.length > 0) return false;
  return wantedDemoted(known).join() === [...(current.demoted ?? []), returner].sort().join();
}

/** The last position among the copies depends on the factor, so nobody is demoted during a step of it. */
const wantedDemoted = (known: Candidates): readonly string[] =>
  stepToBegin(known) === undefined ? (known.wish?.demoted ?? []) : [];

/** Whether other members should be demoted than are. Both lists are sorted. */
export const isDemotionDue = (known: Candidates): boolean =>
  wantedDemoted(known).join() !== (known.topology.current.demoted ?? []).join();

/** What the last round of probes found; undefined if it did not cover the node. */
export const fitnessOf = ({ round }: Pick<Candidates, 'round'>, name: string): Fitness | undefined =>
  round?.examined.get(name)?.fitness;

/** Whether the list of members has to change, or is changing. */
export function isChangeWanted(known: Candidates): boolean {
  const { base, next } = known.topology.current;
  return next !== undefined || !isSameList(wantedBase(known), base) || stepToBegin(known) !== undefined;
}

/** Nodes that want to join, live, and fit into the cluster. */
export function newcomers(known: Candidates): readonly MemberRecord[] {
  const refusals = refused(known);
  return applicants(known).filter(({ name }) => !refusals.has(name));
}

/** For operators: why nodes that want to join do not, because they are refused or out of the coordinator's reach. */
export function whyNotJoining(known: Candidates, whySilent: (name: string) => string | undefined): readonly string[] {
  const silent = newcomers(known).flatMap(({ name, address }) => {
    const fitness = fitnessOf(known, name) ?? 'fit';
    const why = fitness === 'refused' ? 'connection refused' : (whySilent(name) ?? 'no answer');
    return fitness === 'fit' ? [] : [`cannot reach ${name} at ${address}: ${why}`];
  });
  return [...[...refused(known)].map(([name, why]) => `${name} cannot join: ${why}`), ...silent];
}

/** Why nodes that want to join do not fit into the cluster, by their names. */
export const refused = (known: Omit<Candidates, 'round'>): ReadonlyMap<string, string> =>
  refusalsOf(applicants(known), known.topology.current, known.alive);

/**
 * Nodes that want to join and live. A node that is already joining counts even without a lease, because probes decide
 * whether it is lost. A node whose memory differs from its record waits until the record is updated. Otherwise it would
 * be taken for a member that has lost its copies.
 */
function applicants({ topology: { current }, members, alive }: Omit<Candidates, 'round'>): readonly MemberRecord[] {
  const isHere = ({ name, incarnation }: MemberRecord): boolean =>
    alive.get(name)?.incarnation === incarnation || current.next?.some((one) => one.name === name) === true;
  return [...members.values()]
    .filter((member) => member.wanted === 'in' && member.incarnation !== '' && isHere(member))
    .filter(({ name }) => !current.base.some((member) => member.name === name));
}

/** The members that the base should have: base members that were not told to leave, and newcomers. */
function wantedBase(known: Candidates): readonly BaseMember[] {
  const { members, topology } = known;
  const { current } = topology;
  const isStaying = ({ name }: BaseMember): boolean =>
    !current.gone.includes(name) && (members.get(name)?.wanted ?? 'in') === 'in';
  const staying = current.base.filter(isStaying).map((member): BaseMember => {
    const { zone, weight } = members.get(member.name) ?? member;
    return { ...member, zone, weight };
  });
  const joining = newcomers(known)
    .filter(({ name }) => current.next !== undefined || fitnessOf(known, name) === 'fit')
    .map(({ name, number, zone, weight }): BaseMember => ({ name, number, zone, weight }));
  const wanted = [...staying, ...joining];
  // If all members are told to leave, they stay: they have the only copies.
  return wanted.length > 0 ? wanted : current.base.filter(({ name }) => !current.gone.includes(name));
}

export function areAllIn({ topology: { current }, alive }: Candidates): boolean {
  return participantsOf(current).every(({ name }) => alive.get(name)?.epoch === current.epoch);
}

/** Whether every node reports, in this epoch, that it lacks nothing and has no slot left to hand over. */
function isDone({ topology: { current }, alive }: Candidates): boolean {
  return participantsOf(current).every(({ name }) => {
    const record = alive.get(name);
    // A member that is being demoted gets no new copy, and may be unable to catch up with its old ones.
    const mayLag = !current.isCancelled && current.nextDemoted?.includes(name) && record?.possibleLossSlots === 0;
    return (
      record?.epoch === current.epoch && (mayLag || record.syncedEpoch === current.epoch) && record.handOvers === 0
    );
  });
}

/**
 * Whether a demotion has nothing left to move, because its members are returning and so come last in their replica sets
 * anyway. It must not wait for them: on a full link their return does not end, and afterwards they would lead again.
 */
export function isDemotedByReturn({ topology: { current }, alive }: Candidates): boolean {
  const { epoch, away, returning, isSuspended, demoted = [], nextDemoted = [] } = current;
  if (!isSuspended || away.length > 0 || returning.length === 0) return false;
  return participantsOf(current).every(({ name }) => {
    const record = alive.get(name);
    if (record?.epoch !== epoch || record.handOvers !== 0 || record.possibleLossSlots !== 0) return false;
    return nextDemoted.includes(name) === (returning.includes(name) || demoted.includes(name));
  });
}

/** Whether the change only removes dead members from the list. Nobody can want that undone. */
export function onlyLeavesOutDead({ base, next = [], gone }: Pick<EpochRecord, 'base' | 'next' | 'gone'>): boolean {
  const isLiving = ({ name }: BaseMember): boolean => !gone.includes(name);
  return gone.length > 0 && isSameList(next.filter(isLiving), base.filter(isLiving));
}

const listOf = (members: readonly BaseMember[]): string =>
  JSON.stringify(members.map(({ name, zone, weight }) => [name, zone, weight]).sort());

const isSameList = (a: readonly BaseMember[], b: readonly BaseMember[]): boolean => listOf(a) === listOf(b);
