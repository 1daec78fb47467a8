/** The result of a run on standard output: as text, and as the JSON of --json. */
import { styleText } from 'node:util';
import type { LatencySummary, LoadResult } from '../../bench/load/index.js';
import { formatNumber, printable } from '../../bench/report/index.js';
import { count, duration, latency, numbers, percent, table } from '../terminal.js';
import { type Job, keyCount, type Options } from './job.js';
import type { Measured } from './measure.js';

export function summaryOf({ result, unstored }: Measured, job: Job, options: Options) {
  const { NOT_STARTED: unstarted = 0, ...failures } = result.failures;
  const operations = result.calls - unstarted;
  const { inFlight = job.workload.inFlight ?? null, workload = null, seed } = options;
  const ofFlags = (value: number) => (workload === null ? value : null);
  return {
    mode: job.rate === undefined ? 'closed' : 'open',
    seconds: result.seconds,
    operations,
    perSecond: Math.round(operations / result.seconds) || 0,
    hits: result.hits,
    misses: result.misses,
    writes: result.writes,
    failures,
    unstored: Object.fromEntries([...unstored].map(([code, { values }]) => [code, values])),
    unstarted,
    latencyMs: { all: result.latencyMs, reads: result.readMs, writes: result.writeMs },
    cpuUsPerCall: result.cpuUsPerCall,
    prefix: job.prefix,
    options: {
      durationMs: options.duration,
      inFlight,
      rate: job.rate ?? null,
      keys: job.keys,
      valueBytes: ofFlags(options.valueBytes),
      readRatio: ofFlags(options.readRatio),
      skew: ofFlags(options.skew),
      seed,
      workload,
    },
  };
}

const COLUMNS = [{ title: '' }, ...numbers('operations', 'per second', 'p50', 'p90', 'p99', 'p99.9', 'max')];

export function drawSummary(result: LoadResult, { workload, keys, rate }: Job): string[] {
  const shown = (ms: number) => latency(Math.round(ms * 1e3));
  const row = (title: string, operations: number, { p50, p90, p99, p999, max }: LatencySummary) => [
    title,
    count(operations),
    count(operations / result.seconds || 0),
    ...[p50, p90, p99, p999, max].map(shown),
  ];
  const { NOT_STARTED: unstarted = 0, ...failures } = result.failures;
  const failed = Object.entries(failures).map(([code, times]) => `${count(times)} ${code}`);
  const loop = rate === undefined ? 'closed loop' : `open loop at ${count(rate)}/s`;
  const load = workload.source === '' ? workload.description : `workload ${printable(workload.name)}`;
  const { p50, p99 } = result.startDelayMs;
  return [
    `${loop}, ${keyCount(keys)}, ${load}, ${duration(result.seconds * 1000)}`,
    '',
    ...table(COLUMNS, [
      ...(result.reads > 0 ? [row('reads', result.reads, result.readMs)] : []),
      ...(result.writes > 0 ? [row('writes', result.writes, result.writeMs)] : []),
      row('all', result.reads + result.writes, result.latencyMs),
    ]),
    '',
    ...(workload.mix.getOrSet ? ['a getOrSet counts as one read, which includes the write after a miss'] : []),
    `hit ratio ${percent(result.hits, result.hits + result.misses)}, ` +
      `failures ${failed.length === 0 ? styleText('green', '0') : styleText('red', failed.join(', '))}` +
      (unstarted > 0 ? `, ${styleText('red', `${count(unstarted)} due but never started`)}: the rate is too high` : ''),
    rate === undefined
      ? `client CPU ${formatNumber(result.cpuUsPerCall)} µs per operation`
      : `latencies include the delay until an operation started: p50 ${shown(p50)}, p99 ${shown(p99)}`,
  ];
}
