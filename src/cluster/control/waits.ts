/**
 * Tells an operator what a change waits for, from the rows of blockers.ts by which the coordinator decides. Conditions
 * that every change passes through are no news, and have no text. Pure.
 */
import { desiredMembers, newcomers } from './admission.js';
import { type Blocker, blockerOf } from './blockers.js';
import { isWithdrawn, type PendingChange, pendingChanges, stepTowardsDesired } from './changes.js';
import { type ClusterState, type Goal, isAmong, namesOf } from './cluster-state.js';
import { type ChangeAction, remedyOf } from './explanations.js';

export interface ChangeBlocker {
  /** The condition, such as `away` or `few-members`. Stable, for scripts. */
  readonly code: string;
  /** The nodes for which it holds. */
  readonly nodes: readonly string[];
  /** The reason, and what removes it. */
  readonly text: string;
}

/** The blocker of the change under way, or else of the first one that is desired. */
export function changeBlocker(state: ClusterState): ChangeBlocker | undefined {
  const rf = stepTowardsDesired(state);
  const explain = (subject: string, blocker: Blocker<ChangeAction> | undefined): ChangeBlocker | undefined => {
    const remedy = blocker && remedyOf(blocker, state, rf);
    return remedy ? { code: blocker.condition, nodes: blocker.nodes, text: `${subject}waits: ${remedy}` } : undefined;
  };
  const { change } = state;
  if (change) return explain(isWithdrawn(change, state) ? 'cancelled, and ' : '', blockerOf('endChange', state));
  const [pending] = pendingOf(state);
  if (pending !== undefined) return explain(`${queuedChanges(state).join(', ')}, and `, pending.blocker);
  return (
    explain('a drain ', blockerOf('planDrain', state)) ?? explain(`${factorText(state)}, and `, factorBlocker(state))
  );
}

/** The desired changes that have not begun, in words, and in the order in which they will. */
export function queuedChanges(state: ClusterState): readonly string[] {
  const begun = state.change && textsOf(state.change, state);
  return pendingOf(state)
    .flatMap(({ goal }) => textsOf(goal, state))
    .filter((text) => !begun?.includes(text));
}

/** Includes newcomers that are out of reach: `waiting` in the status says why they do not join. */
const pendingOf = (state: ClusterState): readonly PendingChange[] =>
  pendingChanges(state, desiredMembers(state, newcomers(state)));

/** The reason why the next step of the replication factor has to wait. */
export function whyFactorWaits(state: ClusterState): string | undefined {
  const blocker = factorBlocker(state);
  return blocker && remedyOf(blocker, state, stepTowardsDesired(state));
}

function factorBlocker(state: ClusterState): Blocker<ChangeAction> | undefined {
  if (state.desiredRf === state.rf) return undefined;
  if (state.change?.kind === 'factor') return blockerOf('endChange', state);
  return blockerOf('beginFactor', state, { rf: stepTowardsDesired(state) });
}

const factorText = ({ desiredRf }: ClusterState): string => `the replication factor is to be ${desiredRf}`;

function textsOf(goal: Goal, state: ClusterState): readonly string[] {
  const { base, demoted = [] } = state.placement;
  const are = (names: readonly string[], what: string): string[] => names.map((name) => `${name} is to ${what}`);
  if (goal.kind === 'members') {
    const joining = namesOf(goal.members).filter((name) => !isAmong(base, name));
    const leaving = namesOf(base).filter((name) => !isAmong(goal.members, name));
    const changes = goal.members.flatMap(({ name, weight, zone }) => {
      const before = base.find((member) => member.name === name) ?? { weight, zone };
      return [
        ...(weight === before.weight ? [] : are([name], `get the weight ${weight}`)),
        ...(zone === before.zone ? [] : are([name], zone === '' ? 'leave its zone' : `move to the zone ${zone}`)),
      ];
    });
    return [...are(joining, 'join'), ...are(leaving, 'leave'), ...changes];
  }
  if (goal.kind === 'demotion') {
    const falling = goal.demoted.filter((name) => !demoted.includes(name));
    const rising = demoted.filter((name) => !goal.demoted.includes(name));
    return [...are(falling, 'be demoted'), ...are(rising, 'lead again')];
  }
  return [state.desiredRf === state.rf ? 'hot slots are to get other leaders' : factorText(state)];
}
