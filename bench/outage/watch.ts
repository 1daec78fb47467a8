/**
 * Makes calls at a steady rate during an outage, and measures how long those of each second took. Every call begins on
 * time, whether or not earlier ones have ended. A call that has not ended at the end counts with the time it has
 * waited.
 */
import { Latencies } from '../../src/bench/load/latencies.js';
import { CALLS, type CallName, type Running } from './sides.js';

/** Calls per second of each kind. */
const RATE = 200;
const PORTION_MS = 5;
const KEYS = 1_000;
/** Time for the last calls to end: twice the client's default deadline. */
const PATIENCE_MS = 2_000;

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
  const endAtMs = killedAtMs + Math.max(...seconds) * 1_000;
  for (let issued = 0; performance.now() < endAtMs; ) {
    const due = Math.floor(((performance.now() - killedAtMs) / 1_000) * RATE);
    for (; issued < due; issued++) for (const name of CALLS) timed[name].push(time(running, name, issued));
    await pause(PORTION_MS);
  }
  await pause(PATIENCE_MS);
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
function time(running: Running, name: CallName, number: number): Timed {
  const call: Timed = { begunAtMs: performance.now(), endedAtMs: undefined };
  const end = (): void => {
    call.endedAtMs = performance.now();
  };
  running.call(name, name === 'getOrSet' ? `new:${number}` : keyOf(number % KEYS)).then(end, end);
  return call;
}

const keyOf = (number: number): string => `outage:${number}`;

const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
