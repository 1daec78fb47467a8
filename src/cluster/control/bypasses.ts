/**
 * The transitions into and out of a bypass (docs/internals/replication.md, rule 30). Pure.
 *
 *   in ◀─▶ bypassed ─▶ given-up
 *
 * A bypass that is no longer desired lasts until its member has the writes that the stand-ins acknowledged. If a change
 * waits for that, writers are slowed. They need not be for its own drain: its stand-ins are filled, and replace it. A
 * slow member is drained in that way even if it has caught up, because an ordinary change waits until nothing is in
 * flight to it, and could not be rolled back once its link is full.
 */
import { isCongested } from '../health/judgement.js';
import { isBlocked } from './blockers.js';
import { isDemotionDue, needsAllMembers } from './changes.js';
import {
  type Change,
  isAmong,
  type MemberState,
  membersAfter,
  type NextState,
  type PresentState,
  unchanged,
} from './cluster-state.js';

/** `after` has the other transitions of the next epoch, and no bypass. */
export function advanceBypasses(state: PresentState, after: NextState): NextState {
  if (isBlocked('keepBypass', state) || isBlocked('keepBypass', after)) return after;
  if (isBlocked('changeBypass', state)) return unchanged(state);

  const desired = desiredBypasses(state);
  const bypassed = state.members.filter((member) =>
    member.standing === 'bypassed'
      ? desired.includes(member) || !hasAllWrites(member)
      : desired.includes(member) && !isBlocked('beginBypass', state),
  );
  const withStanding = (some: readonly MemberState[], standing: MemberState['standing']): NextState => ({
    ...after,
    members: after.members.map((member) => (isAmong(some, member.name) ? { ...member, standing } : member)),
  });
  const leaving = bypassed.filter(isLeaving);
  if (leaving.length > 0) {
    const areFilled = state.isFilling && state.members.every((one) => bypassed.includes(one) || hasAllWrites(one));
    // The change that takes them off the list needs all others in their places.
    return areFilled ? withStanding(leaving, 'given-up') : { ...withStanding(bypassed, 'bypassed'), isFilling: true };
  }
  // A change whose need comes and goes must not make an epoch each time.
  const isBypassEnding = bypassed.some((one) => needsAllMembers(state) || (state.isBypassEnding && !hasAllWrites(one)));
  return { ...withStanding(bypassed, 'bypassed'), isBypassEnding };
}

function desiredBypasses(state: PresentState): readonly MemberState[] {
  const { change, demotions, members } = state;
  if (change !== undefined) return stalledLeavers(change, state);
  if (isDemotionDue(state)) return [];
  const demoted = members.filter(({ isDemoted }) => isDemoted);
  return needsAllMembers(state)
    ? demoted.filter((member) => demotions.slow.includes(member.name) && isLeaving(member))
    : demoted.filter(({ name }) => demotions.bypassed.includes(name));
}

/** Draining members that have handed over all their slots, and whose backlog keeps the change from ending. */
function stalledLeavers(change: Change, state: PresentState): readonly MemberState[] {
  const next = membersAfter(change, state.placement);
  const staying = state.members.filter(({ name, isJoining }) => !isJoining && isAmong(next, name));
  if (change.phase !== 'running' || staying.length < state.rf) return [];
  return state.members.filter((member) => {
    const { name, standing, report } = member;
    if (isAmong(next, name) || !isLeaving(member) || isBlocked('demoteByHand', state, { demoted: [name] }))
      return false;
    return standing === 'bypassed' || (report?.handOvers === 0 && isCongested(state.alive, name));
  });
}

const isLeaving = ({ desired }: MemberState): boolean => desired === 'drain';

const hasAllWrites = ({ isInSync, report }: MemberState): boolean => isInSync && !report?.isLagging;
