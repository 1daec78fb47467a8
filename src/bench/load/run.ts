/** Runs the operations of a plan through a driver, and gives the result as plain JSON. */
import type { Operation, Plan } from '../workload/index.js';
import type { Driver } from './driver.js';
import { generate, inLanes, type Load, type Run } from './generator.js';
import { type Histogram, Latencies, type LatencySummary, msOf } from './latencies.js';
import { isFound, readThrough } from './read-through.js';
import type { Slice } from './slices.js';
import type { Outcome, Sample, Tally } from './tally.js';

export interface LoadOptions extends Omit<Load, 'operation' | 'onProgress'> {
  /** The same load before the measurement. Only its failures are reported. */
  readonly warmupMs?: number | undefined;
  /** Called about four times a second. */
  readonly onProgress?: ((progress: LoadProgress) => void) | undefined;
}

export interface LoadProgress {
  readonly phase: 'warmup' | 'measure';
  /** These three count from the start of the phase. */
  readonly elapsedMs: number;
  readonly calls: number;
  readonly failed: number;
  /** The latest whole sample. */
  readonly sample: Sample | undefined;
  /** Latencies of the phase so far, in milliseconds. A call holds up the load for some tenths of a millisecond. */
  readonly summarize: () => LatencySummary;
}

export interface LoadResult {
  readonly seconds: number;
  /** Start of the measurement, by `Date.now()`. The times of samples count from here. */
  readonly beganAt: number;
  /** Calls that were due: successes and failures. */
  readonly calls: number;
  /** Successful calls a second. */
  readonly perSecond: number;
  readonly failed: number;
  /** By code. NOT_STARTED counts calls of an open loop that were due and found no room until the end. */
  readonly failures: Readonly<Record<string, number>>;
  /** The message of the first failure with each code. */
  readonly reasons?: Readonly<Record<string, string>>;
  readonly warmupCalls: number;
  readonly warmupFailed: number;
  /** Successful calls. */
  readonly reads: number;
  readonly writes: number;
  /** Keys that reads found, and did not find. */
  readonly hits: number;
  readonly misses: number;
  /** Of successful calls. An open loop counts from the intended start. */
  readonly latencyMs: LatencySummary;
  readonly readMs: LatencySummary;
  readonly writeMs: LatencySummary;
  /** Open loop: the part of the latency that passed before a call started. All 0 in a closed loop. */
  readonly startDelayMs: LatencySummary;
  /** Pairs of a percentile and its latency in milliseconds, for a chart. */
  readonly percentiles: [number, number][];
  /** Microseconds of the whole process. An open loop includes its wake-ups, so compare closed loops. */
  readonly cpuUsPerCall: number;
  readonly intervalMs: number;
  readonly samples: readonly Sample[];
  /** The intervals with their histograms. Empty for a load without a fixed end. */
  readonly slices: readonly Slice[];
  readonly histograms: Readonly<Record<'reads' | 'writes' | 'startDelays', Histogram>>;
  /** How busy the generator's event loop was, from 0 to 1, or the busiest of several. Near 1 it limited the load. */
  readonly busyShare: number;
  /** The longest time for which a generator itself stood still. */
  readonly pausedMs: number;
}

const PERCENTILES = [10, 25, 50, 75, 90, 95, 99, 99.5, 99.9, 99.99];
/** Writes under way at once while keys are filled in. */
const FILL_IN_FLIGHT = 128;

export function runLoad(driver: Driver, plan: Pick<Plan, 'next'>, options: LoadOptions): Promise<LoadResult> {
  return runOperation(() => perform(driver, plan.next()), options);
}

/** Like `runLoad`, for the caller's own operation: one that keeps a ledger of acknowledged writes, for example. */
export async function runOperation(operation: Load['operation'], options: LoadOptions): Promise<LoadResult> {
  const { warmupMs = 0, onProgress, ...load } = options;
  const reporter = (phase: LoadProgress['phase']) => (tally: Tally, elapsedMs: number) =>
    onProgress?.({
      phase,
      elapsedMs,
      calls: tally.operations,
      failed: tally.failed,
      sample: tally.samples.at(-1),
      summarize: () => inMs(tally.latencies),
    });
  const warmup = { durationMs: warmupMs, onSample: undefined, onProgress: reporter('warmup') };
  const { tally } = await generate({ ...load, operation, ...warmup });
  return resultOf(await generate({ ...load, operation, onProgress: reporter('measure') }), tally);
}

/** Writes the plan's keys, until the signal aborts. Throws if a write fails. Resolves to the number of writes. */
export async function fill(
  driver: Driver,
  plan: Pick<Plan, 'fill'>,
  { signal, onProgress }: { signal?: AbortSignal | undefined; onProgress?: (written: number) => void } = {},
): Promise<number> {
  let written = 0;
  function* untilAborted() {
    for (const operation of plan.fill()) {
      if (signal?.aborted) return;
      yield operation;
    }
  }
  await inLanes(untilAborted(), FILL_IN_FLIGHT, async (operation) => {
    await perform(driver, operation);
    written++;
    onProgress?.(written);
  });
  return written;
}

/** Hot path: one promise besides the client's. */
export function perform(driver: Driver, operation: Operation): Promise<Outcome> {
  switch (operation.kind) {
    case 'get':
      return driver.get(operation.key).then(readOutcome);
    case 'set':
      return driver.set(operation.key, operation.value, operation.ttlMs, operation.tags).then(written);
    case 'delete':
      return driver.delete(operation.key).then(written);
    case 'increment':
      return driver.increment(operation.key, operation.ttlMs).then(written);
    case 'touch':
      return driver.touch(operation.key, operation.ttlMs).then(written);
    case 'getMany':
      return driver.getMany(operation.keys).then(readsOutcome);
    case 'getOrSet':
      return readThrough(driver, operation);
  }
}

const written = (): Outcome => 'written';
const readOutcome = (value: unknown): Outcome => (isFound(value) ? 'hit' : 'miss');

function readsOutcome(values: readonly unknown[]): Outcome {
  let hits = 0;
  for (const value of values) if (isFound(value)) hits++;
  return { hits, misses: values.length - hits };
}

function resultOf(
  { tally, beganAtMs, elapsedMs, cpuMicroseconds, busyShare, pausedMs }: Run,
  warmup: Tally,
): LoadResult {
  const { latencies, unstarted } = tally;
  return {
    seconds: elapsedMs / 1000,
    beganAt: Date.now() - (performance.now() - beganAtMs),
    calls: tally.operations + unstarted,
    perSecond: (latencies.count * 1000) / elapsedMs || 0,
    failed: tally.failed + unstarted,
    failures: { ...Object.fromEntries(tally.failures), ...(unstarted > 0 && { NOT_STARTED: unstarted }) },
    reasons: Object.fromEntries(tally.reasons),
    warmupCalls: warmup.operations + warmup.unstarted,
    warmupFailed: warmup.failed + warmup.unstarted,
    hits: tally.hits,
    misses: tally.misses,
    ...latencyFields({ reads: tally.readLatencies, writes: tally.writeLatencies, startDelays: tally.startDelays }),
    cpuUsPerCall: tally.operations === 0 ? 0 : cpuMicroseconds / tally.operations,
    intervalMs: tally.intervalMs,
    samples: tally.samples,
    slices: tally.slices(),
    busyShare,
    pausedMs,
  };
}

/** The fields of a result that follow from its histograms. */
export function latencyFields({ reads, writes, startDelays }: Record<keyof LoadResult['histograms'], Latencies>) {
  const histograms = { reads: reads.histogram(), writes: writes.histogram(), startDelays: startDelays.histogram() };
  const all = Latencies.of([histograms.reads, histograms.writes]);
  return {
    reads: reads.count,
    writes: writes.count,
    latencyMs: inMs(all),
    readMs: inMs(reads),
    writeMs: inMs(writes),
    startDelayMs: inMs(startDelays),
    percentiles: PERCENTILES.map((percentile): [number, number] => [percentile, msOf(all.percentile(percentile))]),
    histograms,
  };
}

function inMs(latencies: Latencies): LatencySummary {
  const { p50, p90, p99, p999, max, mean } = latencies.summary();
  return { p50: msOf(p50), p90: msOf(p90), p99: msOf(p99), p999: msOf(p999), max: msOf(max), mean: msOf(mean) };
}
