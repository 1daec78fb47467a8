/** Warms up the sides of one case, and races them: for throughput, or for latency and CPU time at an equal rate. */

import type { Case, Contender } from '../../../src/bench/report/index.js';
import { ofLoad, percentile } from '../../percentiles.js';
import type { CompareContext } from '../part.js';
import { contest, type Figure } from '../parts/contest.js';
import { warmUp } from '../warm-up.js';
import { busyOf, type Loop, onFullCore, type Run } from './loop.js';
import type { Stage } from './stage.js';

export interface Runner {
  readonly contender: Contender;
  run(loop: Loop): Promise<Run>;
}

export interface Size {
  readonly warmUpCalls: number;
  readonly roundMs: number;
}

export interface Order {
  /** The beginning of the cases' ids. */
  readonly workload: string;
  readonly label: string;
  readonly noun: 'call' | 'request';
  /** Concurrent calls of the warm-up, and of a closed loop. */
  readonly inFlight: number;
  /** Offers each side this load, instead of as much as it takes. */
  readonly pace?: Required<Pick<Loop, 'rate' | 'inFlight'>>;
  /** Only rounds that fill the app's core count, and no single caller is measured beside them. */
  readonly isCapacity?: boolean;
  readonly size: Size;
  /** Henge first. */
  readonly runners: readonly Runner[];
}

interface Round {
  readonly loaded: Run;
  /** The calls whose latency counts. Beside a closed loop they are a single caller's, which show the round trips. */
  readonly timed: Run | undefined;
}

/** The sign test needs eight rounds, and ignores an outlier from twelve on. */
const ROUNDS = { full: { min: 12, max: 120 }, quick: { min: 12, max: 30 }, tiny: { min: 3, max: 3 } };
/** The single caller's time, as a share of a round. */
const ALONE_SHARE = 0.25;
const EMPTY_LOOPS_MAX = 10;

export function bySize<T>({ isTiny, isQuick }: CompareContext, sizes: Readonly<Record<keyof typeof ROUNDS, T>>): T {
  return sizes[isTiny ? 'tiny' : isQuick ? 'quick' : 'full'];
}

export async function raceApps(context: CompareContext, stage: Stage, order: Order): Promise<Case[]> {
  const { workload, noun, inFlight, pace, size, runners } = order;
  const isDeployed = stage.form === 'deployed';
  const hasLatency = isDeployed && !order.isCapacity;
  const label = isDeployed ? `${order.label}, deployed` : order.label;
  const closed = { durationMs: size.roundMs, inFlight };
  context.progress(`${label}: warm-up`);
  const warmUps = runners.map((runner) => () => runner.run(closed));
  // Deployed calls spend much of their time on the network, so the sides can share the cores meanwhile.
  if (isDeployed && noun === 'call') await Promise.all(warmUps.map((round) => warmUp(size.warmUpCalls, round)));
  else await warmUp(size.warmUpCalls, ...warmUps);
  const entrants = runners.map(({ contender, run }) => ({
    contender,
    async play(): Promise<Round> {
      const load = () => withCalls(run, { ...closed, ...pace });
      const loaded = await (order.isCapacity ? onFullCore(load) : load());
      if (pace !== undefined) return { loaded, timed: loaded };
      const single = { durationMs: size.roundMs * ALONE_SHARE, inFlight: 1 };
      return { loaded, timed: hasLatency ? await withCalls(run, single) : undefined };
    },
  }));
  const figures = [...(pace ? [] : [throughput(noun)]), appCpu(noun), ...(hasLatency ? [P50] : [])];
  const rounds = bySize(context, ROUNDS);
  const groupOf = ({ contender }: Pick<Runner, 'contender'>): string => contender.server;
  return (await contest(context, { workload, copies: stage.copies, label, entrants, figures, rounds, groupOf })).cases;
}

const throughput = (noun: Order['noun']): Figure<Round> => ({
  metric: 'rate',
  words: `${noun}s per second`,
  unit: `${noun}s/s`,
  better: 'higher',
  of: ({ loaded }) => loaded.perSecond,
  busyOf: ({ loaded }) => busyOf(loaded),
});

const appCpu = (noun: Order['noun']): Figure<Round> => ({
  metric: 'cpuPerCall',
  words: `app CPU per ${noun}`,
  unit: 'µs',
  better: 'lower',
  of: ({ loaded }) => loaded.cpuUsPerCall,
});

const P50: Figure<Round> = {
  metric: 'p50',
  words: 'p50 latency',
  unit: 'ms',
  better: 'lower',
  ...percentile(50, ({ timed }: Round) => (timed === undefined ? [] : ofLoad(timed))),
};

/** A pause of the machine may outlast a short loop before its first call. Such a loop has no figures. */
async function withCalls(run: Runner['run'], loop: Loop): Promise<Run> {
  for (let attempt = 0; attempt < EMPTY_LOOPS_MAX; attempt++) {
    const result = await run(loop);
    if (result.calls > 0) return result;
  }
  throw new Error(`${EMPTY_LOOPS_MAX} rounds in a row ended before their first call`);
}
