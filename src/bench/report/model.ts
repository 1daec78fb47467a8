/**
 * The report of a benchmark, as plain JSON. Every command of `npm run bench` and `henge bench` write it.
 *
 * A report holds what was measured, round by round, and no conclusion: readers derive the verdict from the rounds.
 * Every string may come from a user's file, so each renderer escapes it for its own medium.
 */
import type { Machine } from './machine.js';

export const FORMAT = 1;

export interface Report {
  readonly format: typeof FORMAT;
  /** `cluster` is the report of `henge bench`. */
  readonly kind: 'compare' | 'cluster' | 'soak' | 'suite';
  /** The name of a suite, as it was asked for. */
  readonly suite?: string;
  /** ISO 8601, UTC. */
  readonly at: string;
  readonly command: string;
  readonly isQuick: boolean;
  readonly machine: Machine;
  readonly versions: Readonly<Record<string, string>>;
  /** Settings of all contenders, in words: `{ 'Calls in flight': '64' }`. A diff warns when they differ. */
  readonly settings: Readonly<Record<string, string>>;
  readonly contenders: readonly Contender[];
  readonly skipped: readonly Skipped[];
  readonly cases: readonly Case[];
  readonly curves: readonly Curve[];
  readonly timelines: readonly Timeline[];
  /** Whole sentences that a reader needs to judge the figures, such as a choice that favours one side. */
  readonly notes?: readonly string[];
  /** Whole sentences that limit what the figures prove. They stand beside the verdict. */
  readonly caveats?: readonly string[];
}

export type ContenderId = string;

/** A server with one of its clients. */
export interface Contender {
  /** The same in every run, because a diff matches by it. */
  readonly id: ContenderId;
  /** Short, and different for each contender of a case: `Redis 8.8 with ioredis`. */
  readonly name: string;
  readonly isHenge: boolean;
  /** A yardstick and no rival, such as the same node without TLS. It has no part in the verdict. */
  readonly isBaseline?: boolean;
  readonly server: string;
  /** In a suite these vary from case to case: the client is empty, and nodes and copies are 0. */
  readonly client: string;
  readonly nodes: number;
  /** The copies of the items that have the fewest; 0 if the server does not tell. */
  readonly copies: number;
  readonly settings: Readonly<Record<string, string>>;
}

/** A peer that did not run. */
export interface Skipped {
  readonly name: string;
  readonly reason: string;
  /** The command that installs it; empty if none would help. */
  readonly install: string;
}

/** Suites may add metrics of their own. */
export type Metric = 'rate' | 'p50' | 'p99' | 'cpuPerCall' | 'bytesPerItem' | (string & {});

/** One metric of one workload. */
export interface Case {
  /** Unique in the report and the same in every run, because a diff matches by it. */
  readonly id: string;
  readonly workload: string;
  /** Stands alone in a list: `sessions, 2 copies: calls per second`. */
  readonly title: string;
  readonly metric: Metric;
  /** Follows the number: `calls/s`, `ms`, `µs`, `bytes`. */
  readonly unit: string;
  /** `neither` is for a figure that only informs, such as a number of attempts. */
  readonly better: 'higher' | 'lower' | 'neither';
  readonly copies: number;
  /** Finite values, one per round. Round i of all contenders ran back to back. */
  readonly rounds: Readonly<Record<ContenderId, readonly number[]>>;
  /** A percentile or the rate of all calls. It replaces the median of the rounds, which would hide a stall. */
  readonly overall?: Readonly<Record<ContenderId, number>>;
  /** The value hardly depends on timing (memory per item), so one round is enough for a verdict. */
  readonly isExact?: boolean;
  /** Failed calls in all rounds. Only one of the cases that share their rounds has them. */
  readonly failures?: Readonly<Record<ContenderId, number>>;
  /** The longest pause of the load's generator. Only latency cases have it. */
  readonly pausedMs?: Readonly<Record<ContenderId, number>>;
  /** For a throughput: the share of a core that the app or the servers used, whichever is more, from 0 to 1. */
  readonly busy?: Readonly<Record<ContenderId, number>>;
  /** The two sides of a suite's ratio. `rounds` has the ratios of a converted file, which lacks one side's rounds. */
  readonly ratio?: { readonly of: ContenderId; readonly to: ContenderId; readonly rounds?: readonly number[] };
  /** A bound on the figure of the first contender in `rounds`, or on the ratio: `at most 20`, `at least 1.5 x`. */
  readonly goal?: string;
}

export interface Axis {
  readonly label: string;
  readonly unit: string;
  readonly scale?: 'linear' | 'log';
}

export interface Series {
  readonly contender: ContenderId;
  /** Tells apart several series of one contender. */
  readonly label?: string;
  readonly points: readonly (readonly [x: number, y: number])[];
}

export interface Curve {
  readonly id: string;
  readonly kind: 'percentiles' | 'load' | 'hitRatio' | 'drift';
  /** The metric of a curve that follows a load. Its kind is `drift`, since released readers refuse a new kind. */
  readonly overTime?: Metric;
  readonly title: string;
  readonly x: Axis;
  readonly y: Axis;
  readonly series: readonly Series[];
}

export interface Sample {
  readonly atMs: number;
  readonly calls: number;
  readonly failed: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** What one contender's client saw during a membership change. */
export interface Timeline {
  /** Unique in the report and the same in every run. */
  readonly id: string;
  readonly event: 'join' | 'kill' | (string & {});
  readonly contender: ContenderId;
  /** Tells apart several timelines of one event and contender: `real-time client`. */
  readonly label?: string;
  readonly marks: readonly { readonly atMs: number; readonly label: string }[];
  readonly samples: readonly Sample[];
  readonly failedReads: number;
  readonly failedWrites: number;
  /** Acknowledged writes that were gone afterwards. */
  readonly lostWrites: number;
  readonly quietP99Ms: number;
  readonly changeP99Ms: number;
}
