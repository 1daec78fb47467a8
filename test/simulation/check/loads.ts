/**
 * The rules of `getOrSet` and `getOrSetMany` at `quorum`, for each key of a call (world/load-workload.ts):
 *
 * - The result is of that key, passes the call's `validate`, and is undefined only if a loader found nothing.
 * - Its load began after every delete that had ended before the call. With `refresh` it began after the call.
 * - Its load began after every refresh that had ended before the call, unless the event `unstored` named the key.
 * - Without faults, no call fails, and overlapping lists load a key once.
 * - A result that is not stored removes the old value, but never a write that came while it was loaded.
 * - A touch or an expiry during a load does not keep its result from being stored.
 */
import { type Facts, mayBeEvicted, mayBeLost } from './facts.js';
import { mayFail } from './failures.js';
import type { Call, Span } from './history.js';

/** What a loader has read. Two releases of an app write different shapes. */
export interface Row {
  readonly key: string;
  readonly loadedMs: number;
  readonly shape: number;
}

export interface KeySpan extends Span {
  readonly key: string;
}

export interface LoadResult extends KeySpan {
  readonly row: Row | undefined;
  readonly isRefresh: boolean;
  /** The shape that the call's `validate` demands. */
  readonly shape: number | undefined;
}

/** A load whose result was not stored, over an old value. It spans the load and a later read. */
export interface UnstoredLoad extends Call {
  readonly way: string;
  /** Another client's write was acknowledged while the loader ran. */
  readonly isOverwritten: boolean;
  readonly found: unknown;
}

/** A load over an old value that was touched or expired meanwhile. It spans the load and a later read. */
export interface DisturbedLoad extends KeySpan {
  readonly way: string;
  readonly found: unknown;
  readonly hasNewEpoch: boolean;
}

export interface LoadHistory {
  readonly results: LoadResult[];
  readonly failures: KeySpan[];
  readonly deletes: KeySpan[];
  /** The loads that found no row. */
  readonly absences: Row[];
  readonly unstored: UnstoredLoad[];
  readonly disturbed: DisturbedLoad[];
  /** The events `unstored`. */
  readonly reports: { readonly key: string; readonly atMs: number }[];
  /** How often each key was loaded that nobody deletes, refreshes or refuses. */
  readonly loadCounts: Map<string, number>;
}

export const [OLD, NEWER] = ['old', 'newer'];

const REMOVAL = { kind: 'delete', value: undefined, level: 'quorum', outcome: 'unknown' } as const;

export function checkLoads(history: LoadHistory, isFaultless: boolean, facts: Facts): string[] {
  const repeated = isFaultless ? [...history.loadCounts].filter(([, count]) => count > 1) : [];
  const complaint = ({ key, beganMs }: KeySpan, flaw: string | undefined): string[] =>
    flaw === undefined ? [] : [`the load of ${key} at ${beganMs.toFixed(3)} ${flaw}`];
  return [
    ...history.results.flatMap((result) => complaint(result, flawOfResult(result, history, facts))),
    ...history.unstored.flatMap((load) => complaint(load, flawOfUnstored(load, facts))),
    ...history.disturbed.flatMap((load) =>
      complaint(load, flawOfDisturbed(load, history, isFaultless && !load.hasNewEpoch, facts)),
    ),
    ...(isFaultless ? history.failures : []).flatMap((call) => complaint(call, 'failed without a fault')),
    ...repeated.map(([key, count]) => `${key} was loaded ${count} times`),
  ];
}

function flawOfResult(result: LoadResult, history: LoadHistory, facts: Facts): string | undefined {
  const { deletes, absences, results } = history;
  const { key, beganMs, endedMs, shape } = result;
  const row = result.row ?? absences.findLast((one) => one.key === key && one.loadedMs <= endedMs);
  if (row === undefined) return 'returned undefined, which no loader did';
  if (row.key !== key) return `returned the value of ${row.key}`;
  if (result.row && shape !== undefined && row.shape !== shape) return 'returned a value that fails its validate';
  if (result.isRefresh && row.loadedMs < beganMs) return `was a refresh, but returned a value of ${row.loadedMs}`;
  const isMissed = (one: KeySpan): boolean => one.key === key && row.loadedMs < one.beganMs && one.endedMs < beganMs;
  const deleted = deletes.findLast(isMissed);
  if (deleted !== undefined && !mayBeLost(facts, key, { beganMs: deleted.beganMs, endedMs }))
    return `returned a value of ${row.loadedMs}, from before the delete at ${deleted.beganMs}`;
  const refreshed = results.findLast((one) => one.isRefresh && isMissed(one) && !wasReported(one, history));
  if (refreshed === undefined || mayBeUndone(facts, key, { beganMs: refreshed.beganMs, endedMs })) return undefined;
  return `returned a value of ${row.loadedMs}, from before the refresh at ${refreshed.beganMs}`;
}

const wasReported = ({ key, beganMs, endedMs }: KeySpan, { reports }: LoadHistory): boolean =>
  reports.some((one) => one.key === key && beganMs <= one.atMs && one.atMs <= endedMs);

/** A value that is loaded while its key is in doubt loses against the absent copies. */
const mayBeUndone = (facts: Facts, key: string, span: Span): boolean =>
  mayBeLost(facts, key, span) || facts.excuses.allow('absentQuorum', facts.conditionOf(key, span).isQuorumAbsent);

/** Another leader may refuse the result. It must then say so, unless the key is missing. */
function flawOfDisturbed(load: DisturbedLoad, history: LoadHistory, isCalm: boolean, facts: Facts) {
  const { key, way, found } = load;
  if (found === NEWER || (found === undefined && (!isCalm || mayBeEvicted(facts)))) return undefined;
  if (!isCalm && (wasReported(load, history) || mayBeUndone(facts, key, load))) return undefined;
  return `(${way}) was not stored: the cache has ${found}`;
}

function flawOfUnstored(load: UnstoredLoad, facts: Facts): string | undefined {
  const { key, way, found, isOverwritten } = load;
  if (found === (isOverwritten ? NEWER : undefined) || mayBeLost(facts, key, load)) return undefined;
  if (isOverwritten) return `(${way}) removed a newer write`;
  // The removal reads the version and deletes it. The call succeeds even if a fault makes one of them fail.
  if (
    mayFail({ ...load, kind: 'get', level: 'quorum', outcome: 'failed' }, facts) ||
    mayFail({ ...load, ...REMOVAL }, facts)
  )
    return undefined;
  return `(${way}) left the superseded value to be served`;
}
