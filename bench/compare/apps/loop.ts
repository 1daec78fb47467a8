/** One round of load on an app: as much as it takes, or a rate that is the same for every side. */
import { Latencies, type LoadResult, type Outcome, runOperation } from '../../../src/bench/load/index.js';

export interface Loop {
  readonly durationMs: number;
  /** Concurrent calls. With a `rate`, this is their limit. */
  readonly inFlight: number;
  /** Calls a second, whether or not earlier ones have ended. Without it, the loop is closed. */
  readonly rate?: number;
}

/** `cpuUsPerCall` is that of the app's process. */
export type Run = Pick<LoadResult, 'calls' | 'perSecond' | 'cpuUsPerCall' | 'histograms'>;

/** No two calls at once get the same lane. */
type Operation = (lane: number) => Promise<Outcome>;

/** Only a timer starts paced calls. If responses did too, a side with more packets would start them more evenly. */
const TICK_MS = 1;

/** A loop is repeated if the app used less of its core. Most loops of a side that can fill it are near 0.95. */
const FULL_SHARE = 0.9;
const FULL_TRIES_MAX = 5;

export const busyOf = ({ cpuUsPerCall, perSecond }: Run): number => (cpuUsPerCall * perSecond) / 1e6;

/**
 * Repeats a loop until the app's core was full, and resolves to the fullest try, whatever its rate.
 *
 * The servers, the network and the visitors share a core, and a loop that waits for it measures that core. This harms
 * clients unequally. Once its app has time to spare, node-redis writes to a cluster in small batches. Five times the
 * packets then keep the shared core full until the loop ends, while ioredis has only one batch in flight.
 */
export async function onFullCore(run: () => Promise<Run>): Promise<Run> {
  let fullest = await run();
  for (let tries = 1; tries < FULL_TRIES_MAX && busyOf(fullest) < FULL_SHARE; tries++) {
    const next = await run();
    if (busyOf(next) > busyOf(fullest)) fullest = next;
  }
  return fullest;
}

/** Rejects with the error of the first call that fails. `name` is for the error message. */
export async function runLoop(name: string, loop: Loop, operation: Operation): Promise<Run> {
  const result = await (loop.rate === undefined
    ? runOperation((_, lane) => operation(lane), { ...loop, isStrict: true })
    : runPaced(loop, operation));
  const { NOT_STARTED: unstarted = 0 } = result.failures;
  if (result.failed > unstarted) throw new Error(`${name}: ${result.failed - unstarted} calls got no response`);
  const { calls, perSecond, cpuUsPerCall, histograms } = result;
  return { calls: calls - unstarted, perSecond, cpuUsPerCall, histograms };
}

/** Latency counts from a call's start. The timer's lateness is as long as a round trip, and would hide differences. */
async function runPaced(loop: Loop, operation: Operation): Promise<LoadResult> {
  const free = Array.from({ length: loop.inFlight }, (_, lane) => lane);
  const latencies = new Latencies();
  const timed = async (): Promise<Outcome> => {
    const [lane, beganMs] = [free.pop() as number, performance.now()];
    const outcome = await operation(lane);
    latencies.record((performance.now() - beganMs) * 1_000);
    free.push(lane);
    return outcome;
  };
  const result = await runOperation(timed, { ...loop, batchMs: TICK_MS, isStrict: true });
  return { ...result, histograms: { ...result.histograms, reads: latencies.histogram(), writes: [] } };
}
