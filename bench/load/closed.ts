/**
 * A closed loop in one Node process. Each lane awaits one call after the other, and there are as many lanes as calls in
 * flight. By default 90 % of the calls are gets and 10 % sets, over existing keys. CPU time is that of the whole
 * process. It includes the loop itself, which costs the same for every client.
 */
import { generate, inLanes, type Outcome } from '../../src/bench/load/index.js';
import { seededRandom } from '../../src/bench/workload/seeded-random.js';
import { type Driver, VALUE_BYTES } from './driver.js';

export interface ClosedLoad {
  readonly inFlight: number;
  readonly keys: number;
  readonly warmUpMs: number;
  readonly durationMs: number;
  readonly seed: number;
  /** Share of the calls that are sets; 0.1 by default. */
  readonly setShare?: number;
}

export interface ClosedResult {
  readonly operations: number;
  /** Operations including the warm-up, for figures that are measured outside this process. */
  readonly operationsAll: number;
  readonly seconds: number;
  readonly operationsPerSecond: number;
  readonly cpuMicrosecondsPerOperation: number;
  /** Latencies in microseconds. */
  readonly p50: number;
  readonly p99: number;
  readonly misses: number;
}

const SET_SHARE_DEFAULT = 0.1;
const FILL_IN_FLIGHT = 100;
const VALUE = 'v'.repeat(VALUE_BYTES);

export function keyOf(index: number): string {
  return `key:${index.toString().padStart(16, '0')}`;
}

export async function runClosed(driver: Driver, load: ClosedLoad, keys: readonly string[]): Promise<ClosedResult> {
  const { inFlight, setShare = SET_SHARE_DEFAULT } = load;
  const random = seededRandom(load.seed);
  const operation = (): Promise<Outcome> => {
    const key = keys[Math.floor(random() * keys.length)] ?? '';
    return random() < setShare ? driver.set(key, VALUE).then(written) : driver.get(key).then(read);
  };
  const run = (durationMs: number) => generate({ operation, inFlight, durationMs, isStrict: true });
  const warmUp = await run(load.warmUpMs);
  const { tally, elapsedMs, cpuMicroseconds } = await run(load.durationMs);
  const { operations, misses, latencies } = tally;
  const seconds = elapsedMs / 1000;
  return {
    operations,
    operationsAll: warmUp.tally.operations + operations,
    seconds,
    operationsPerSecond: operations / seconds,
    cpuMicrosecondsPerOperation: cpuMicroseconds / operations,
    p50: latencies.percentile(50),
    p99: latencies.percentile(99),
    misses,
  };
}

const written = (): Outcome => 'written';
const read = (value: unknown): Outcome => (value === undefined ? 'miss' : 'hit');

export function fillKeys(driver: Driver, keys: readonly string[]): Promise<void> {
  return inLanes(keys, FILL_IN_FLIGHT, (key) => driver.set(key, VALUE));
}
