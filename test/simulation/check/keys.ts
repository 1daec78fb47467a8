/**
 * Runs the checkers of registers and counters on each key. A loss excuses only the writes before it: it cuts the key's
 * history into periods, and each of them must be right by itself. In a period, earlier writes count as writes of
 * unknown outcome.
 */
import { checkCounters } from './counters.js';
import { type Facts, mayBeEvicted } from './facts.js';
import { byKey, type Complaint, type Operation, type Span } from './history.js';
import { checkLag } from './lag.js';
import { checkMisses } from './misses.js';
import { checkRefusals } from './refusals.js';
import { checkVersions } from './versions.js';
import { checkZones } from './zones.js';

/** For keys that are written at `quorum` or `all`, and read at `quorum`. */
export function checkLinearizable(operations: readonly Operation[], facts: Facts): Complaint[] {
  return [...byKey(operations)].flatMap(([key, list]) => {
    const losses = lossesOf(key, facts);
    if (checkKey(list, facts).length === 0) return [];
    if (facts.excuses.allow('destroyedQuorum', checkBetween(losses, list, facts).length === 0)) return [];
    const left = checkBetween([...losses, ...facts.lapsesOf(key)], list, facts);
    return facts.excuses.allow('onlyCopy', left.length === 0) ? [] : left;
  });
}

/** Keys at `one` are linearizable at their leaders between failovers, and their replicas lag within a bound. */
export function checkLevelOne(operations: readonly Operation[], facts: Facts): Complaint[] {
  const atLeaders = byKey(operations.filter(({ level }) => level !== 'nearest'));
  return [...checkLag(operations, facts), ...[...atLeaders].flatMap(([key, list]) => checkAtLeader(key, list, facts))];
}

function checkAtLeader(key: string, list: readonly Operation[], facts: Facts): Complaint[] {
  if (checkKey(list, facts).length === 0) return [];
  const responded = list.filter((one) => !isDegraded(one, facts));
  if (facts.excuses.allow('degradedRead', checkKey(responded, facts).length === 0)) return [];
  const left = checkBetween([...facts.failoversOf(key), ...lossesOf(key, facts)], responded, facts);
  return facts.excuses.allow('writeAtOne', left.length === 0) ? [] : left;
}

/** A client gives up a leader that is out of its reach or misses its deadlines. A miss does not say who responded. */
function isDegraded(read: Operation, facts: Facts): boolean {
  if (read.kind !== 'get' || (read.isDegraded !== true && read.value !== undefined)) return false;
  const { lacksLeader, lacksForwarder, hasSlowCopy } = facts.conditionOf(read.key, read);
  if (lacksLeader || lacksForwarder || read.wasCutOff) return true;
  return read.isDegraded === true && (hasSlowCopy === true || read.wasPaused === true);
}

const lossesOf = (key: string, facts: Facts): Span[] =>
  facts.lossesOf(key).map((atMs) => ({ beganMs: atMs, endedMs: atMs }));

const checkKey = (list: readonly Operation[], facts: Facts): Complaint[] => [
  ...checkVersions(list),
  ...checkZones(list),
  ...checkRefusals(list, facts),
  ...[...checkMisses(list, facts), ...checkCounters(list)].filter(() => !mayBeEvicted(facts)),
];

function checkBetween(breaks: readonly Span[], list: readonly Operation[], facts: Facts): Complaint[] {
  return [-Infinity, ...breaks.map(({ endedMs }) => endedMs)].flatMap((beganMs) => {
    const later = breaks.filter(({ endedMs }) => endedMs > beganMs);
    const period = { beganMs, endedMs: Math.min(...later.map((next) => next.beganMs)) };
    const seen = list.flatMap((operation) => seenFrom(period, operation) ?? []);
    return checkKey(seen, facts);
  });
}

function seenFrom(period: Span, operation: Operation): Operation | undefined {
  const { beganMs, endedMs, outcome } = operation;
  if (beganMs > period.beganMs && endedMs < period.endedMs) return operation;
  if (operation.kind === 'get' || beganMs > period.endedMs) return undefined;
  if (outcome === 'failed' || outcome === 'unknown') return operation;
  // A delete that has ended cannot explain the miss of a later value.
  if (operation.kind === 'delete') return endedMs < period.beganMs ? undefined : { ...operation, outcome: 'unknown' };
  return { ...operation, outcome: outcome === 'ok' ? 'unknown' : 'failed' };
}
