/**
 * Which demoted members the next epoch bypasses, if nobody is absent (docs/internals/replication.md, rule 30). Pure.
 *
 * A bypass that is no longer wanted lasts until its member has the writes that the stand-ins acknowledged. If a
 * change waits for that, writers are slowed. They need not be for its own drain: its stand-ins are filled instead.
 * A slow member is drained in that way even if it has caught up: an ordinary change waits until nothing is in flight to
 * it, and could not be taken back once its link is full. If the link fills during such a change, the member is bypassed
 * as soon as it leads nothing.
 */
import { isCongested } from '../health/judgement.js';
import { lastingObstacle } from '../health/obstacles.js';
import { participantsOf } from '../records.js';
import { areAllIn, type Candidates, isChangeWanted, isDemotionDue } from './planned.js';

export interface Bypass {
  readonly members: readonly string[];
  readonly isFilling: boolean;
  /** A change waits for the members, so writers are slowed to their pace. */
  readonly isEnding?: boolean;
  /** Draining members whose stand-ins have all their items. */
  readonly replaced: readonly string[];
}

export const NO_BYPASS: Bypass = { members: [], isFilling: false, replaced: [] };

const isDraining = ({ members }: Candidates, name: string): boolean => members.get(name)?.wanted === 'drain';

function wantedBypasses(known: Candidates): readonly string[] {
  const { bypassed = [], slow = [] } = known.wish ?? {};
  if (known.topology.current.next !== undefined) return stalledLeavers(known);
  if (isDemotionDue(known)) return [];
  return isChangeWanted(known) ? slow.filter((name) => isDraining(known, name)) : bypassed;
}

/** Draining members that have handed over all their slots, and whose backlog keeps the change from ending. */
function stalledLeavers(known: Candidates): readonly string[] {
  const { alive, rf, topology } = known;
  const { current } = topology;
  const { base, gone, next = [], bypassed = [] } = current;
  if (current.isCancelled || lastingObstacle([], { current, alive, rf }) !== undefined) return [];
  const leaving = base.filter(({ name }) => gone.includes(name) || next.every((member) => member.name !== name));
  if (base.length - leaving.length < rf) return [];
  const isStalled = (name: string): boolean => alive.get(name)?.handOvers === 0 && isCongested(alive, name);
  return leaving
    .map(({ name }) => name)
    .filter((name) => !gone.includes(name) && isDraining(known, name) && (bypassed.includes(name) || isStalled(name)));
}

export function bypassOf(known: Candidates): Bypass {
  const { alive, topology } = known;
  const {
    epoch,
    next,
    demoted = [],
    bypassed = [],
    returning,
    away,
    isFilling,
    isBypassEnding = false,
  } = topology.current;
  if (away.length + returning.length > bypassed.length) return NO_BYPASS;
  if (!areAllIn(known))
    return bypassed.length === 0 ? NO_BYPASS : { members: bypassed, isFilling, isEnding: isBypassEnding, replaced: [] };

  const wanted = wantedBypasses(known);
  const isWhole = [...alive.values()].every(({ possibleLossSlots }) => possibleLossSlots === 0);
  const hasAll = (name: string): boolean => alive.get(name)?.syncedEpoch === epoch && !alive.get(name)?.isLagging;
  const leadNothing = new Set([...demoted, ...bypassed, ...(next === undefined ? [] : wanted)]);
  const members = [...leadNothing].filter((name) =>
    bypassed.includes(name) ? wanted.includes(name) || !hasAll(name) : wanted.includes(name) && isWhole,
  );
  const leaving = members.filter((name) => isDraining(known, name));
  const others = participantsOf(topology.current).filter(({ name }) => !members.includes(name));
  if (leaving.length > 0 && isFilling && others.every(({ name }) => hasAll(name))) {
    // The change that takes them off the list needs all others in their places.
    return { ...NO_BYPASS, replaced: leaving };
  }
  // A wish that comes and goes must not make an epoch each time.
  const isAwaited = isChangeWanted(known) || (isBypassEnding && !members.every(hasAll));
  const isEnding = members.length > 0 && leaving.length === 0 && isAwaited;
  return { members, isFilling: leaving.length > 0, isEnding, replaced: [] };
}
