/**
 * The members' standings in the next epoch, but for bypasses (bypasses.ts). Pure.
 *
 *   in ─▶ down, resting ─▶ catching-up ─▶ probation ─▶ in ◀─▶ clock-skew
 *               └─▶ given-up
 *
 * A member that announces its stop rests at once. Others take over its slots, and ask it for the items that they lack
 * while it still lives. A member that restarts empty catches up like one that was away.
 *
 * A member is given up after its grace period, or when an operator removes it: the next members in its replica sets
 * take its place. While acknowledged writes may be missing, the coordinator waits for as long as the rejoin window,
 * because that member may have the only copy. With one copy of everything the rules are the same.
 */
import { fitnessOf } from './admission.js';
import { isBlocked } from './blockers.js';
import { needsAllMembers } from './changes.js';
import {
  type ClusterState,
  hasNewArena,
  isAway,
  isReturning,
  type MemberState,
  type NextState,
  type PresentState,
  type Standing,
  unchanged,
} from './cluster-state.js';
import { hasPossibleLoss } from './conditions.js';
import type { Liveness } from './deaths.js';

export function advanceMembers(state: PresentState, liveness: Liveness, dead: readonly string[]): NextState {
  const stopping = stoppingMembers(state, dead);
  const standingOf = (member: MemberState): Standing => {
    if (isAway(member)) return isBack(member, state, liveness) ? 'catching-up' : member.standing;
    if (dead.includes(member.name)) return 'down';
    return stopping.includes(member) ? 'resting' : standingOfPresent(member, state);
  };
  const moved = state.members.map((member) => ({ ...member, standing: standingOf(member) }));
  // Somebody must be left to lead.
  const mayGiveUp = !moved.every(isAway);
  const members = moved.map(
    (member): MemberState =>
      mayGiveUp && isAway(member) && isGivenUp(member, state, liveness) ? { ...member, standing: 'given-up' } : member,
  );
  const isFilling = members.some((member) => isAway(member) && (state.isFilling || isOverdue(member, liveness)));
  return { ...unchanged(state), members, isFilling, isBypassEnding: false };
}

/** Members that begin to rest. If all are about to stop, one of them stays in its place. */
function stoppingMembers(state: ClusterState, dead: readonly string[]): readonly MemberState[] {
  // A death makes an epoch anyway.
  if (dead.length === 0 && isBlocked('rest', state)) return [];
  const present = state.members.filter((member) => !isAway(member) && !dead.includes(member.name));
  const stopping = present.filter(({ report }) => report?.isResting);
  return stopping.length < present.length ? stopping : stopping.slice(1);
}

const isBack = ({ name, report }: MemberState, state: ClusterState, { self }: Liveness): boolean =>
  report?.isResting === false && (name === self || fitnessOf(state, name) === 'fit');

function standingOfPresent(member: MemberState, state: ClusterState): Standing {
  if (member.report?.isClockOff && !needsAllMembers(state)) return 'clock-skew';
  if (isReturning(member)) return isBlocked('endReturn', state, { member }) ? member.standing : 'in';
  return hasNewArena(member) ? 'catching-up' : 'in';
}

function isGivenUp(member: MemberState, state: ClusterState, liveness: Liveness): boolean {
  // Replicas take a copy that leaves their set during a change for a planned one (rule 12), unless it was away.
  const wasAway = state.members.some((one) => one.name === member.name && isAway(one));
  if (state.change !== undefined && !member.isJoining && !wasAway) return false;
  if (member.desired === 'gone') return true;
  // A member that is still stopping responds to the nodes that take over from it, and may be this one.
  if (member.report?.isResting || !isOverdue(member, liveness)) return false;
  return !mayMissWrites(state) || awayMsOf(member, liveness) >= liveness.rejoinWindowMs;
}

function isOverdue(member: MemberState, liveness: Liveness): boolean {
  const hasKeptItems = member.standing === 'resting' && member.record?.hasArena;
  return awayMsOf(member, liveness) >= (hasKeptItems ? liveness.rejoinWindowMs : liveness.graceMs);
}

const awayMsOf = ({ name }: MemberState, { nowMs, awaySinceMs }: Liveness): number =>
  nowMs - (awaySinceMs.get(name) ?? nowMs);

/** A present member without a report for this epoch may be taking over slots, and cannot say so. */
const mayMissWrites = ({ epoch, members, alive }: ClusterState): boolean =>
  [...alive.values()].some(hasPossibleLoss) ||
  members.some((member) => !isAway(member) && (member.report?.epoch ?? 0) < epoch);
