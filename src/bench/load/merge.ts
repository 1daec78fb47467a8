/** Merges the results of several generators, or of several rounds. Percentiles come from the merged histograms. */
import { Latencies, percentileMs } from './latencies.js';
import { type LoadResult, latencyFields } from './run.js';
import { type Arrangement, joinSlices, type Slice } from './slices.js';
import type { Sample } from './tally.js';

/**
 * Parallel results must have begun together, with the same `intervalMs`. Sequential ones are laid end to end, without
 * the pauses between them. No results give one without calls.
 */
export function mergeResults(results: readonly LoadResult[], arrangement: Arrangement): LoadResult {
  const isParallel = arrangement === 'parallel';
  const sum = (of: (result: LoadResult) => number) => results.reduce((total, result) => total + of(result), 0);
  const most = (of: (result: LoadResult) => number) => Math.max(0, ...results.map(of));
  const merged = (name: keyof LoadResult['histograms']) => Latencies.of(results.map((one) => one.histograms[name]));
  const ended = ({ calls, failures }: LoadResult) => calls - (failures.NOT_STARTED ?? 0);
  const seconds = (isParallel ? most : sum)((one) => one.seconds);
  const codes = new Set(results.flatMap(({ failures }) => Object.keys(failures)));
  const beside = (at: number) => results.flatMap((one) => one.slices[at] ?? []);
  const slices = isParallel
    ? Array.from({ length: most((one) => one.slices.length) }, (_, at) => joinSlices(beside(at), arrangement))
    : results.flatMap((one) => one.slices);
  return {
    seconds,
    beganAt: Math.min(Date.now(), ...results.map(({ beganAt }) => beganAt)),
    calls: sum((one) => one.calls),
    perSecond: sum((one) => one.reads + one.writes) / seconds || 0,
    failed: sum((one) => one.failed),
    failures: Object.fromEntries([...codes].map((code) => [code, sum((one) => one.failures[code] ?? 0)])),
    reasons: Object.fromEntries(results.toReversed().flatMap(({ reasons = {} }) => Object.entries(reasons))),
    warmupCalls: sum((one) => one.warmupCalls),
    warmupFailed: sum((one) => one.warmupFailed),
    hits: sum((one) => one.hits),
    misses: sum((one) => one.misses),
    ...latencyFields({ reads: merged('reads'), writes: merged('writes'), startDelays: merged('startDelays') }),
    cpuUsPerCall: sum((one) => one.cpuUsPerCall * ended(one)) / sum(ended) || 0,
    busyShare: isParallel ? most((one) => one.busyShare) : sum((one) => one.busyShare * one.seconds) / seconds || 0,
    pausedMs: most((one) => one.pausedMs),
    intervalMs: most((one) => one.intervalMs),
    samples: samplesOf(slices),
    slices,
  };
}

function samplesOf(slices: readonly Slice[]): Sample[] {
  let endMs = 0;
  return slices.map(({ lengthMs, succeeded, failed, histogram, cpuMicroseconds }) => {
    const atMs = endMs;
    endMs += lengthMs;
    const at = (percentile: number) => percentileMs([histogram], percentile);
    return { atMs, calls: succeeded + failed, failed, p50Ms: at(50), p99Ms: at(99), maxMs: at(100), cpuMicroseconds };
  });
}
