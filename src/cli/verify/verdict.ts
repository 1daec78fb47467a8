/** The verdict of a run of `henge verify`: one word, and the figures behind it. */
import { FAULTS, type Fault, type Findings } from './findings.js';

/**
 * The worst fault that was found and not allowed. `unjudged`: there was no fault, but too little was checked: keys
 * could not be read at the end, or nodes evicted items and as many reads as there are keys found nothing.
 */
export type Verdict = Fault | 'unjudged' | 'passed';

/** Faults that an operator may accept. Wrong values are never acceptable. */
export const ALLOWABLE = ['failed', 'slow'] as const;
export type Allowable = (typeof ALLOWABLE)[number];

export interface RunFacts {
  readonly keys: number;
  readonly level: string;
  readonly rate: number;
  readonly slowMs: number;
  readonly allowed: readonly Allowable[];
  readonly elapsedMs: number;
  readonly epochs: readonly [first: number, last: number];
  /** The longest pause of this process itself. */
  readonly stalledMs: number;
}

export function verdictOf(findings: Findings, { keys, allowed }: Pick<RunFacts, 'keys' | 'allowed'>): Verdict {
  const { counts, unread } = findings;
  const isCounted = (fault: Fault) => counts[fault] > 0 && !(allowed as readonly Fault[]).includes(fault);
  const worst = FAULTS.find(isCounted);
  if (worst !== undefined) return worst;
  return unread > 0 || counts.evicted >= keys || findings.operations === 0 ? 'unjudged' : 'passed';
}

/** What `--json` prints. Scripts rely on `lost`, `stale`, `failed`, `slow`, `p99Ms` and `verdict`. */
export function resultOf(findings: Findings, facts: RunFacts) {
  const { counts, failures, examples, unread, reads, writes, waits } = findings;
  const { all, quiet, during } = waits.summary();
  return {
    ...counts,
    p99Ms: all.p99Ms,
    verdict: verdictOf(findings, facts),
    /** Keys that could not be read at the end. */
    unread,
    reads,
    writes,
    /** Failed calls by their error code. */
    failures: Object.fromEntries(failures),
    longestMs: all.longestMs,
    /** Latencies of the seconds in which the cluster did not change. */
    quiet,
    /** Latencies of the seconds in which it changed. */
    during,
    stalledMs: facts.stalledMs,
    epochs: facts.epochs,
    seconds: facts.elapsedMs / 1000,
    keys: facts.keys,
    level: facts.level,
    rate: facts.rate,
    slowMs: facts.slowMs,
    allowed: facts.allowed,
    /** The first wrong values. */
    examples,
  };
}
