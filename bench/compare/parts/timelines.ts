/**
 * What the joins and the faults have in common: Henge beside Redis Cluster with replicas, under a paced load. Both have
 * three nodes or masters, two copies, and the same data, memory, cores and rate of calls. Each round has fresh
 * clusters.
 */

import type { Timeline } from '../../../src/bench/report/index.js';
import type { CallSummary } from '../../load/call-log.js';
import { LEASE_MS } from '../../load/phases.js';
import type { Cluster } from '../../measure/membership.js';
import { percentile } from '../../percentiles.js';
import { canRun, type Program, startServers } from '../contenders/index.js';
import { type CompareContext, within } from '../part.js';
import type { RoundLimits } from '../race.js';
import type { Figure, Results } from './contest.js';
import { MIB } from './footprint.js';

export const LOAD = { writeShare: 0.2, ack: 'one', writesInTurn: true, isOrdinary: true } as const;
export const SHAPE = { nodes: 3, copies: 2, memoryBytes: 256 * MIB };
export const TUNING = {
  henge: [`--lease-ttl=${LEASE_MS}ms`],
  // By default Redis waits 15 s for a dead master, and refuses all keys while some slots have none.
  redis: {
    'cluster-node-timeout': LEASE_MS,
    'cluster-require-full-coverage': 'no',
    'cluster-allow-reads-when-down': 'yes',
    'cluster-replica-validity-factor': 0,
  },
};

/**
 * The peers' failure timeout in a fault. Below a second, ordinary pauses such as a fork would cause failovers, and
 * a replica waits half a second to a second for its election anyway (Redis' cluster specification).
 */
export const QUICK_TIMEOUT_MS = 1_000;

export const DETECTION = {
  'Failure detection':
    `A fault has the times under "Faults". Henge: a lease of ${LEASE_MS} ms, with a folder as registry. ` +
    'In "silence" it has a member of etcd on each machine instead, and loses a follower. Redis Cluster: ' +
    Object.entries(TUNING.redis)
      .map((pair) => pair.join(' '))
      .join(', '),
};
export const WORST =
  "The timeline of a join or a fault is that of the contender's worst round, by lost writes and failed calls.";

export type Seen = Omit<Timeline, 'id' | 'event' | 'contender'> & Pick<CallSummary, 'histograms'>;

export function count<Round>(metric: string, words: string, of: (round: Round) => number): Figure<Round> {
  return { metric, words, unit: '', better: 'lower', of };
}

export const p99In = (span: keyof Seen['histograms']) => percentile(99, ({ histograms }: Seen) => histograms[span]);

export const P99: Figure<Seen> = {
  metric: 'p99',
  words: 'p99 latency',
  unit: 'ms',
  better: 'lower',
  ...p99In('change'),
};

/** Counts of failed calls vary severalfold, and three rounds give twice as wide an interval as four. */
export function roundsOf({ isTiny, isQuick }: CompareContext): RoundLimits {
  return isTiny ? { min: 1, max: 1 } : isQuick ? { min: 1, max: 3 } : { min: 4, max: 12 };
}

/** A quick run has time for one peer. A tiny one has none: a Redis Cluster takes seconds to form. */
export function programsOf({ programs, isQuick, isTiny }: CompareContext): readonly Program[] {
  return programs.filter((program) => canRun(program, SHAPE)).slice(0, isTiny ? 1 : isQuick ? 2 : undefined);
}

interface Stage {
  readonly program: Program;
  readonly memoryBytes?: number;
  /** Redis Cluster's `cluster-node-timeout`, in place of that of TUNING. */
  readonly nodeTimeoutMs?: number;
  readonly hasEtcd?: boolean;
  /** Gets a sentence for each round that was repeated. */
  readonly repeats: string[];
}

/** One cluster of a peer that does not form should not cost the whole part. A failure of Henge does. */
export function onFreshCluster<T>(
  context: CompareContext,
  { program, memoryBytes = SHAPE.memoryBytes, nodeTimeoutMs = LEASE_MS, hasEtcd = false, repeats }: Stage,
  watch: (scope: CompareContext, cluster: Cluster) => Promise<T>,
): Promise<T> {
  const tuning = { ...TUNING, hasEtcd, redis: { ...TUNING.redis, 'cluster-node-timeout': nodeTimeoutMs } };
  const play = () =>
    within(context, async (scope) => {
      const { henge, redis } = await startServers(scope, program, { ...SHAPE, memoryBytes }, tuning);
      const cluster = henge ?? redis;
      if (cluster === undefined) throw new Error(`${program.name} forms no cluster`);
      return watch(scope, cluster);
    });
  return play().catch((error: Error) => {
    if (program.product === 'henge') throw error;
    context.progress(`${program.name} once more, after: ${error.message.split('\n')[0]}`);
    repeats.push(`A round of ${program.name} Cluster was repeated, because it failed.`);
    return play();
  });
}

/** The worst round of each contender. */
export function timelinesOf(event: string, results: Results<Seen>): Timeline[] {
  return [...results].flatMap(([{ contender }, all]) =>
    all
      .toSorted(byHarm)
      .slice(0, 1)
      .map(({ marks, samples, failedReads, failedWrites, lostWrites, quietP99Ms, changeP99Ms }) => ({
        id: `${event}/${contender.id}`,
        event,
        contender: contender.id,
        ...{ marks, samples, failedReads, failedWrites, lostWrites, quietP99Ms, changeP99Ms },
      })),
  );
}

const failedIn = ({ failedReads, failedWrites }: Seen): number => failedReads + failedWrites;
const byHarm = (a: Seen, b: Seen): number => b.lostWrites - a.lostWrites || failedIn(b) - failedIn(a);
