/**
 * Decides what the coordinator does next: a pure function of what it knows. The coordinator remembers no phase, so a
 * newly elected one derives everything from the records, and goes on where the former one was.
 *
 * Death. A member counts as dead when its lease has lapsed *and* probes of it fail. The first lapsed lease makes the
 * coordinator probe all members, and those that are dead by the end of that round leave in the same epoch. A member
 * with a lease is among them only if its port refuses connections: it may be slow, or the coordinator may be. One whose
 * lease lapsed while the registry was out of reach gets two rounds. If more than half of the members would leave at
 * once, the fault is more likely in the registry, or here. Then only members with a lapsed lease count; and if these
 * alone are more than half, the coordinator first waits until no lease has begun or lapsed for a lease's life. A
 * cluster that fences waits until a silent member's lease must be over, even if the registry ended it early.
 *
 * Rest. A member that announces its stop is away at once: others take over its slots, and ask it for the items that
 * they lack while it still lives. It is expected back. If its memory is in a file, its stand-ins get no old items
 * before the rejoin window is over.
 *
 * Death for good. A member that is away for longer than its grace is `gone`: the next members in its replica sets take
 * its place, and changes of the list of members go on without it. An operator can say so earlier (`henge remove`).
 * While any node reports that acknowledged writes may be missing, or a present one has not reported, the coordinator
 * waits for as long as the rejoin window, because the missing member may have the only copy.
 *
 * Return. A member that was away and lives again is `returning`. So is a member whose memory is not the known one: it
 * has restarted empty. Returning members are restored once they report, in this very epoch, that they are in sync. A
 * member that is `gone` is a stranger if it comes back, and joins like a new node.
 *
 * Clocks. A member whose clock is far off reports it, and is `returning` until the clock is right: it keeps its copies
 * and acknowledges writes, but others lead. Changes of the list of members go first, because they need every member in
 * its place.
 *
 * Slowness. A demoted member is `returning` too while it is bypassed (bypass.ts). A member that returns with slow links
 * is judged before it is restored, so that it need not take over slots only to hand them back.
 *
 * Membership. Every member that is wanted and lives gets into the base, with the weight and zone of its record
 * (planned.ts). Deaths and returns are handled as always while data moves for that.
 *
 * A registry that lost records may get an old topology back. If the nodes are in a newer epoch than the registry, they
 * get its lists under a newer number; otherwise they would stay in an epoch that nobody changes any more.
 *
 * With one copy of everything the rules are the same: others lead a lost node's slots, without its items.
 */
import { isCongested } from '../health/judgement.js';
import { aboutToLead } from '../health/obstacles.js';
import { hasSlowLink } from '../health/vitals.js';
import { type EpochRecord, listedIn, type MemberRecord, participantsOf } from '../records.js';
import { bypassOf, NO_BYPASS } from './bypass.js';
import { ROUND_FRESH_MS } from './failure.js';
import { type Candidates, fitnessOf, isChangeWanted, isDemotedByReturn, newcomers, planned } from './planned.js';

/** Rounds of silence before a member counts as dead whose lease may have lapsed for want of the registry. */
const SILENT_ROUNDS = 2;
/** A graceful stop waits so long for a demotion: ten round trips of 200 ms, and a fifth of RELIEF_MS_MAX. */
const DEMOTION_MS_MAX = 2_000;
/** A stop waits for so long until all members have the last epoch. */
const SPREAD_MS_MAX = 500;

/** When members count as dead. */
export interface FailureTimeouts {
  readonly isFencing: boolean;
  readonly ttlMs: number;
  readonly graceMs: number;
  /** The grace of a member that stopped in good order and kept its memory. */
  readonly rejoinWindowMs: number;
}

export interface Known extends FailureTimeouts, Candidates {
  readonly self: string;
  /** Members whose missing lease may count against them, and since when it has been missing. */
  readonly lapsedAtMs: ReadonlyMap<string, number>;
  /** The lease TTL that counts for a member whose record names none. Undefined: this node's own. */
  readonly longestTtlMs?: number | undefined;
  /** When a lease last began or lapsed. */
  readonly leasesChangedAtMs: number;
  /** A lease that was missing by then may have lapsed because the registry was out of reach. */
  readonly leasesResetAtMs: number;
  /** Since when each member has been away, as far as this node saw it. */
  readonly awaySinceMs: ReadonlyMap<string, number>;
  /** When this node adopted the current epoch. */
  readonly epochSinceMs?: number;
}

export type Decision =
  | { readonly kind: 'nothing' }
  | { readonly kind: 'probe'; readonly names: readonly string[] }
  | { readonly kind: 'publish'; readonly epoch: EpochRecord }
  /** The member has another memory than its record says. The topology depends on the record, so it is updated. */
  | { readonly kind: 'renew'; readonly member: MemberRecord };

const NOTHING: Decision = { kind: 'nothing' };

export function decide(all: Known, nowMs: number): Decision {
  const isFresh = all.round !== undefined && nowMs - all.round.finishedAtMs < ROUND_FRESH_MS;
  const known = isFresh ? all : { ...all, round: undefined };
  const unknown = namesToProbe(known);
  if (unknown.length > 0) return { kind: 'probe', names: unknown };
  const dead = deadMembers(known, nowMs);
  if (dead === 'ask again') return { kind: 'probe', names: everybodyElse(known) };

  const epoch = nextEpoch(known, dead, nowMs);
  return epoch === undefined ? renewal(known) : { kind: 'publish', epoch };
}

/** Whether only news can change the decision. While a member is missing or returning, time can change it too. */
export function isInOrder(known: Known): boolean {
  const { current } = known.topology;
  const isAbsent = ({ name }: { readonly name: string }): boolean => known.alive.get(name)?.isResting ?? true;
  const waiting = [...current.away, ...current.returning, ...outsiders(known)];
  return waiting.length === 0 && !participantsOf(current).some(isAbsent);
}

/** The members to probe, if the decision depends on a member that the last round did not cover. */
function namesToProbe(known: Known): readonly string[] {
  const { round } = known;
  const isUnasked = (name: string, sinceMs: number): boolean => {
    const examined = round?.examined.get(name);
    if (round === undefined || examined === undefined) return true;
    return (examined.fitness === 'fit' ? round.startedAtMs : (examined.atMs ?? round.startedAtMs)) < sinceMs;
  };
  const judged = judgedMembers(known);
  if ([...known.lapsedAtMs].some(([name, sinceMs]) => judged.includes(name) && isUnasked(name, sinceMs))) {
    return everybodyElse(known);
  }
  // All or none, because the results of a round replace those of the round before.
  const others = outsiders(known);
  return others.some((name) => isUnasked(name, 0)) ? others : [];
}

/** The members that may turn out to be dead: all others that are not away. */
function judgedMembers({ self, topology: { current } }: Known): readonly string[] {
  const names = participantsOf(current).map(({ name }) => name);
  return names.filter((name) => name !== self && !current.away.includes(name));
}

const everybodyElse = (known: Known): readonly string[] => [...judgedMembers(known), ...outsiders(known)];

/**
 * Nodes that have a lease and come in if a probe reaches them: members that are away and not about to stop, and nodes
 * that want to join. This node knows without a probe that it lives.
 */
function outsiders(known: Known): readonly string[] {
  const { current } = known.topology;
  const isBack = (name: string): boolean => name !== known.self && known.alive.get(name)?.isResting === false;
  const joining = current.next === undefined ? newcomers(known).map(({ name }) => name) : [];
  return [...current.away.filter(isBack), ...joining];
}

/** A stop would suspend the demotion, and the slow member would take over every slot that it has just offered. */
function isDemoting({ topology: { current }, epochSinceMs = -Infinity }: Known, nowMs: number): boolean {
  return current.nextDemoted !== undefined && !current.isCancelled && nowMs - epochSinceMs < DEMOTION_MS_MAX;
}

/** A leader that skips an epoch fails over to itself (rule 11), and would fetch its slots from the slow member. */
function isSpreading({ alive, topology: { current }, epochSinceMs = -Infinity }: Known, nowMs: number): boolean {
  const isAnyBehind = [...alive.values()].some(({ epoch }) => epoch === current.epoch - 1);
  return isAnyBehind && (current.demoted?.length ?? 0) > 0 && nowMs - epochSinceMs < SPREAD_MS_MAX;
}

/** Members that are about to stop. If all are, one of them stays in its place. */
function restingMembers({ alive, topology: { current } }: Known, dead: readonly string[]): readonly string[] {
  const isThere = (name: string): boolean => !current.away.includes(name) && !dead.includes(name);
  const present = participantsOf(current).flatMap(({ name }) => (isThere(name) ? [name] : []));
  const resting = present.filter((name) => alive.get(name)?.isResting === true);
  return resting.length < present.length ? resting : resting.slice(1);
}

/** Members that the next epoch must show as away. 'ask again': another round of probes has to decide. */
function deadMembers(known: Known, nowMs: number): readonly string[] | 'ask again' {
  const { current } = known.topology;
  const subjects = judgedMembers(known);
  const isFailing = (name: string) => (fitnessOf(known, name) ?? 'fit') !== 'fit';
  const isRefused = (name: string) => fitnessOf(known, name) === 'refused';
  const lapsed = subjects.filter((name) => known.lapsedAtMs.has(name) && isFailing(name));
  if (lapsed.length === 0) return [];

  const failing = [...lapsed, ...subjects.filter((name) => known.alive.has(name) && isRefused(name))];
  const present = participantsOf(current).length - current.away.length;
  if (lapsed.length * 2 > present && nowMs - known.leasesChangedAtMs < known.ttlMs) return [];
  const ttlOf = (name: string) => known.members.get(name)?.leaseTtl ?? known.longestTtlMs ?? known.ttlMs;
  // Whether it is certain that the member acknowledges no more writes.
  const isOver = (name: string) =>
    !known.isFencing || isRefused(name) || nowMs - (known.lapsedAtMs.get(name) ?? nowMs) >= ttlOf(name);
  if (known.isFencing || failing.length * 2 > present) return lapsed.filter(isOver);
  const isSettled = (name: string) =>
    isRefused(name) ||
    (known.lapsedAtMs.get(name) ?? 0) > known.leasesResetAtMs ||
    (known.round?.examined.get(name)?.rounds ?? SILENT_ROUNDS) >= SILENT_ROUNDS;
  return failing.every(isSettled) ? failing : 'ask again';
}

/** The epoch that follows from everything known; undefined if that is the current one. */
function nextEpoch(known: Known, dead: readonly string[], nowMs: number): EpochRecord | undefined {
  const { current } = known.topology;
  const names = participantsOf(current).map(({ name }) => name);
  const goesToRest =
    dead.length === 0 && (isDemoting(known, nowMs) || isSpreading(known, nowMs)) ? [] : restingMembers(known, dead);
  const isMissing = (name: string): boolean =>
    current.away.includes(name) ? !isBack(known, name) : dead.includes(name) || goesToRest.includes(name);
  const missing = names.filter(isMissing);
  const unready = names.filter((name) => !missing.includes(name) && isReturning(known, name));
  // An empty stand-in must not lead while the slow member has the data.
  const bypass = missing.length + unready.length > 0 ? NO_BYPASS : bypassOf(known);
  const returning = [...unready, ...bypass.members];
  const rested = missing.filter((name) => goesToRest.includes(name) || current.resting.includes(name));

  const awayMs = (name: string): number => nowMs - (known.awaySinceMs.get(name) ?? nowMs);
  const isOverdue = (name: string): boolean => {
    const hasKeptMemory = rested.includes(name) && known.members.get(name)?.hasArena === true;
    return awayMs(name) >= (hasKeptMemory ? known.rejoinWindowMs : known.graceMs);
  };
  const isGivenUp = (name: string): boolean => {
    // Replicas take a copy that leaves their set during a change for a planned one (rule 12), unless it was away.
    const isHolder = current.base.some((member) => member.name === name) && !current.away.includes(name);
    if (current.next !== undefined && isHolder) return false;
    if (known.members.get(name)?.wanted === 'gone') return true;
    // A member that is still stopping responds to the nodes that take over from it, and may be this one.
    if (known.alive.get(name)?.isResting === true || !isOverdue(name)) return false;
    return !mayMissWrites(known) || awayMs(name) >= known.rejoinWindowMs;
  };
  // If all members are missing, none of them is given up: somebody must be left to lead.
  const fallen = missing.length < names.length ? missing.filter(isGivenUp) : [];
  const away = missing.filter((name) => !fallen.includes(name));
  const resting = rested.filter((name) => away.includes(name));
  const isFilling = away.length > 0 ? current.isFilling || away.some(isOverdue) : bypass.isFilling;

  const gone = [...current.gone, ...fallen, ...bypass.replaced];
  const epoch: EpochRecord = {
    ...current,
    epoch: current.epoch + 1,
    away,
    resting,
    returning,
    bypassed: bypass.members.length > 0 ? bypass.members : undefined,
    isBypassEnding: bypass.isEnding || undefined,
    gone,
    isFilling,
  };
  const absent = [...away, ...returning, ...bypass.replaced];
  const isSteady = JSON.stringify([away, returning]) === JSON.stringify([current.away, current.returning]);
  const after = { ...epoch, ...planned(known, { missing, absent, isSteady }) };
  const isSame = JSON.stringify({ ...after, epoch: 0 }) === JSON.stringify({ ...current, epoch: 0 });
  const isOutdated = [...known.alive.values()].some((record) => record.epoch > current.epoch);
  return isSame && !isOutdated ? undefined : withoutStrangers(after);
}

/** A member that was away serves again, and this node reaches it. */
const isBack = (known: Known, name: string): boolean =>
  known.alive.get(name)?.isResting === false && (name === known.self || fitnessOf(known, name) === 'fit');

/** A present member must be restored, or its clock set right, before it leads again. */
function isReturning(known: Known, name: string): boolean {
  const { away, returning, bypassed } = known.topology.current;
  if (away.includes(name) || (known.alive.get(name)?.isClockOff === true && !isChangeWanted(known))) return true;
  return returning.includes(name) && !bypassed?.includes(name) ? !isRestored(known, name) : hasOtherMemory(known, name);
}

/**
 * Whether acknowledged writes may be missing. A member that is away may have the only copy of them. A present member
 * without a lease, or without a report for the current epoch, may be taking over slots and cannot say so.
 */
function mayMissWrites({ alive, topology: { current } }: Known): boolean {
  const isUnreported = ({ name }: { readonly name: string }): boolean =>
    !current.away.includes(name) && (alive.get(name)?.epoch ?? 0) < current.epoch;
  const isReported = [...alive.values()].some(({ possibleLossSlots }) => possibleLossSlots > 0);
  return isReported || participantsOf(current).some(isUnreported);
}

/** Removes members that the lists no longer name from `away`, `resting`, `returning` and `gone`. */
function withoutStrangers(epoch: EpochRecord): EpochRecord {
  const isPart = (name: string): boolean => listedIn(epoch).some((member) => member.name === name);
  const { away, resting, returning, gone } = epoch;
  return {
    ...epoch,
    away: away.filter(isPart),
    resting: resting.filter(isPart),
    returning: returning.filter(isPart),
    gone: gone.filter(isPart),
  };
}

function hasOtherMemory({ alive, members }: Known, name: string): boolean {
  const [told, recorded] = [alive.get(name)?.incarnation, members.get(name)?.incarnation];
  return told !== undefined && recorded !== undefined && recorded !== '' && told !== recorded;
}

function isRestored(known: Known, name: string): boolean {
  const { alive, topology, wish } = known;
  const { current } = topology;
  const { epoch } = current;
  const record = alive.get(name);
  // A sound member has slow links too, but only to the slow ones.
  const isLate = hasSlowLink(record?.vitals) && record?.vitals?.delays.length === participantsOf(current).length - 1;
  const isSuspect = isLate && aboutToLead({ current, alive }) === name;
  if ((isSuspect && wish?.clearedEpoch !== epoch) || isDemotedByReturn(known)) return false;
  const isInSync = record?.epoch === epoch && record.syncedEpoch === epoch;
  // A congested member would take its slots over behind its backlog.
  return isInSync && !hasOtherMemory(known, name) && !isCongested(alive, name);
}

/** Updates the record of a member with another memory. One that takes no part yet has no copies to lose. */
function renewal(known: Known): Decision {
  const { current } = known.topology;
  const parts = participantsOf(current);
  const isStranger = (name: string): boolean => parts.every((member) => member.name !== name);
  for (const [name, record] of known.members) {
    const incarnation = known.alive.get(name)?.incarnation;
    if (incarnation === undefined || !(isStranger(name) || current.returning.includes(name))) continue;
    if (hasOtherMemory(known, name)) return { kind: 'renew', member: { ...record, incarnation } };
  }
  return NOTHING;
}
