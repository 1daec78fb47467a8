/** One client with its share of the workload. It runs in the command's process, or in one of --processes. */
import {
  type Driver,
  fill,
  formatOf,
  hengeDriver,
  type LoadProgress,
  type LoadResult,
  perform,
  runLoad,
  runOperation,
} from '../../bench/load/index.js';
import { planOf } from '../../bench/workload/index.js';
import { Henge } from '../../client/index.js';
import { withCluster } from '../session.js';
import { FirstPass, type PassCounts } from './first-pass.js';
import { type Job, type Options, TAGGED, WARM_UP, WARM_UP_KEYS } from './job.js';
import { redisAccessOf } from './redis/access.js';
import type { RedisRoute } from './redis/client.js';
import { Schedule } from './schedule.js';
import { type Unstored, UnstoredCount } from './unstored.js';
import { recording, type Written } from './written.js';

export interface Setup {
  readonly job: Job;
  readonly options: Options;
  /** Undefined for Henge. */
  readonly route: RedisRoute | undefined;
  /** A larger value is not written. Undefined if no value is too large. */
  readonly valueBytesMax: number | undefined;
  /** The generator's index, from 0. */
  readonly index: number;
}

export interface Loop {
  readonly durationMs: number;
  readonly inFlight: number;
  readonly rate: number | undefined;
  readonly intervalMs?: number;
  readonly isWarmUp?: boolean;
  /** This one included. An open loop then takes its times from the generator's schedule. */
  readonly turnsLeft?: number;
}

export interface Round {
  readonly result: LoadResult;
  readonly unstored: Unstored;
  /** Since the start of the trace. */
  readonly firstPass: PassCounts;
  /** The schedule has no time left for another turn. */
  readonly isLast: boolean;
}

export interface Generator {
  /** Calls in its share of a trace; 0 for other workloads. */
  readonly requests: number;
  fill(onProgress?: (written: number) => void): Promise<Unstored>;
  run(loop: Loop, onProgress?: (progress: LoadProgress) => void): Promise<Round>;
  /** Undefined unless it keeps a record. */
  written(): Promise<Written | undefined>;
}

/** Connects, runs `work`, and disconnects. The signal ends a fill or a loop early. */
export async function withGenerator<T>(
  setup: Setup,
  signal: AbortSignal,
  work: (generator: Generator) => Promise<T>,
): Promise<T> {
  const { job, options, route } = setup;
  if (route === undefined)
    return withCluster(
      { ...options, quiet: true },
      (cluster) => work(generatorOf(setup, hengeClient(cluster, setup), signal)),
      job.workload.levels,
    );
  const { openRedis } = await import('./redis/client.js');
  const driver = await openRedis(redisAccessOf(options), route, {
    format: formatOf(job.workload),
    deadlineMs: options.deadline,
  });
  // --keep has no clean-up, and that of --no-fill is also for the keys of an earlier run.
  const written = options.fill && !options.keep ? new Map<string, Uint8Array>() : undefined;
  try {
    const client = { driver: written ? recording(driver, written) : driver, prefix: job.prefix, written };
    return await work(generatorOf(setup, client, signal));
  } finally {
    await driver.close();
  }
}

interface Client {
  readonly driver: Driver;
  /** Starts the keys that the driver gets. */
  readonly prefix: string;
  readonly cluster?: Henge;
  readonly written?: Written | undefined;
}

function hengeClient(cluster: Henge, { job, options }: Setup): Client {
  // Tags have markers in their namespace, which must go with the run's keys.
  const { tags } = job.workload;
  const driver = hengeDriver(cluster, tags ? Henge.apart(cluster, job.prefix + TAGGED) : cluster);
  return {
    // Henge's own getOrSet merges concurrent reads of a key, which would spare it calls that a Redis gets.
    driver: options.against === undefined ? driver : { ...driver, getOrSet: undefined },
    prefix: tags ? 'k:' : job.prefix,
    cluster,
  };
}

function generatorOf({ job, index, options, valueBytesMax }: Setup, client: Client, signal: AbortSignal): Generator {
  const { prefix, cluster, written } = client;
  const unstored = new UnstoredCount(cluster);
  const driver = valueBytesMax === undefined ? client.driver : unstored.limiting(client.driver, valueBytesMax);
  const { workload, isTrace, seed, keys, ttlMsMax } = job;
  const plan = planOf(workload, { seed, prefix, keys, ttlMsMax, shard: { index, count: job.processes } });
  const warmUp = isTrace ? planOf(workload, { seed, prefix: prefix + WARM_UP, keys: WARM_UP_KEYS, ttlMsMax }) : plan;
  const firstPass = new FirstPass(driver, isTrace ? workload.keys : 0);
  const next = () => {
    const operation = plan.next();
    return isTrace && !operation.isRepeat ? firstPass.perform(operation) : perform(driver, operation);
  };
  const phase = index / job.processes;
  let schedule: Schedule | undefined;
  return {
    requests: plan.pass?.requests ?? 0,
    fill: (onProgress) => fill(driver, plan, { signal, ...(onProgress && { onProgress }) }).then(() => unstored.take()),
    written: async () => written,
    async run({ isWarmUp, turnsLeft, ...loop }, onProgress) {
      if (turnsLeft && loop.rate) schedule ??= new Schedule(loop.rate, phase, options);
      const turn = turnsLeft ? schedule?.next(turnsLeft) : undefined;
      const load = { ...loop, firstDueMs: loop.rate && (phase * 1000) / loop.rate, ...turn, signal, onProgress };
      const result = await (isWarmUp ? runLoad(driver, warmUp, load) : runOperation(next, load));
      if (turn) schedule?.advance(turn.durationMs, result.calls);
      const isLast = schedule?.isOver === true;
      return { result, unstored: await unstored.take(), firstPass: { ...firstPass.counts }, isLast };
    },
  };
}
