/** When a member's copies slow down the writers that outrun them (docs/internals/replication.md, rule 46). Pure. */
import { Throttling } from '../../store/index.js';
import type { TopologyMember, TopologyView } from '../records.js';

export interface ThrottlingFacts {
  /** False: only changes and returns slow writers. */
  readonly isAlwaysOn: boolean;
  /** The members that no demotion can relieve (../control/demotion.ts). */
  readonly irreplaceable: readonly string[];
}

/** Returns bits of `Throttling`. */
export function throttlingFor(member: TopologyMember, view: TopologyView, facts: ThrottlingFacts): number {
  const { members, next, isDemotion, isBypassEnding } = view;
  if (member.isBypassed) return isBypassEnding ? Throttling.AWAITED : 0;
  const isAbsent = ({ state, isBypassed }: TopologyMember): boolean =>
    state === 'away' || (state === 'returning' && !isBypassed);
  const replaceable = facts.irreplaceable.includes(member.name) || members.some(isAbsent) ? 0 : Throttling.REPLACEABLE;
  // A slow member that leaves is bypassed too (../control/bypasses.ts).
  if (next?.every(({ number }) => number !== member.number)) return Throttling.AWAITED | replaceable;
  const isChanging = next !== undefined && !(isDemotion && member.isDemoted);
  // A bypass ends with the first absence. Until that is over, a slow member is best left to its stand-ins.
  const mayLag = member.isDemoted && members.some(({ state }) => state === 'away');
  if (isChanging || (member.state === 'returning' && !mayLag)) return Throttling.AWAITED;
  return facts.isAlwaysOn ? Throttling.NEEDED | replaceable : 0;
}
