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
