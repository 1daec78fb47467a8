/**
 * Makes calls at a steady rate during an outage, and measures how long those of each second took. Every call begins on
 * time, whether or not earlier ones have ended. A call that has not ended at the end counts with the time it has
 * waited.
 */
import { generate, Latencies } from '../../src/bench/load/index.js';
import { CALLS, type CallName, type Running } from './sides.js';

/** Calls per second of each kind. */
const RATE = 200;
const PORTION_MS = 5;
const KEYS = 1_000;
/** Time for the last calls to end: twice the client's default deadline. */
const TIMEOUT_MS = 2_000;

interface Timed {
  readonly begunAtMs: number;
  endedAtMs: number | undefined;
}

export interface Times {
  readonly p50: number;
  readonly p99: number;
}

/** Writes the keys that are read later, which also warms up both sides. */
export async function fill(running: Running): Promise<void> {
  for (let key = 0; key < KEYS; key++)
    await Promise.all([running.call('set', keyOf(key)), running.call('get', 'warm')]);
}

/**
 * Kills nodes, and returns the times of the calls that began in each of the given `seconds` after that, counted from 1.
 */
export async function watch(
  running: Running,
  killed: number,
  seconds: readonly number[],
): Promise<ReadonlyMap<number, Readonly<Record<CallName, Times>>>> {
  const timed: Record<CallName, Timed[]> = { get: [], set: [], getOrSet: [] };
  await running.kill(killed);
  const killedAtMs = performance.now();
  let issued = 0;
  await generate({
    operation: async () => {
      const number = issued++;
      await Promise.all(CALLS.map((name) => time(running, name, number, timed[name])));
      return 'hit';
    },
    rate: RATE,
    batchMs: PORTION_MS,
    inFlight: Number.POSITIVE_INFINITY,
    durationMs: Math.max(...seconds) * 1_000,
    drainMs: TIMEOUT_MS,
  });
  const nowMs = performance.now();
  const timesOf = (name: CallName, second: number): Times => {
    const latencies = new Latencies();
    for (const { begunAtMs, endedAtMs = nowMs } of timed[name]) {
      if (Math.ceil((begunAtMs - killedAtMs) / 1_000) === second) latencies.record((endedAtMs - begunAtMs) * 1_000);
    }
    const { p50, p99 } = latencies.summary();
    return { p50: p50 / 1_000, p99: p99 / 1_000 };
  };
  return new Map(
    seconds.map((second) => [
      second,
      { get: timesOf('get', second), set: timesOf('set', second), getOrSet: timesOf('getOrSet', second) },
    ]),
  );
}

/** Times one call. getOrSet always gets a new key, so that it reads, loads and stores. */
function time(running: Running, name: CallName, number: number, timed: Timed[]): Promise<void> {
  const call: Timed = { begunAtMs: performance.now(), endedAtMs: undefined };
  const end = (): void => {
    call.endedAtMs = performance.now();
  };
  timed.push(call);
  return running.call(name, name === 'getOrSet' ? `new:${number}` : keyOf(number % KEYS)).then(end, end);
}

const keyOf = (number: number): string => `outage:${number}`;
