/**
 * `henge bench`: puts load on a cluster, and prints rates and latencies.
 *
 * By default the loop is closed, which shows the most that a cluster can do for one client process. With --rate it is
 * open, which shows what callers feel at that rate, pauses included (load/generator.ts explains both). Every figure
 * includes the cost of the client, the same that apps use. `npm run bench` compares Henge with other caches.
 */
import { styleText } from 'node:util';
import { type Command, InvalidArgumentError } from 'commander';
import type { LatencySummary } from '../bench/load/index.js';
import { generate, type Run, type Tally } from '../bench/load/index.js';
import type { Henge } from '../client/index.js';
import {
  type ClusterOptions,
  clusterCommand,
  Failure,
  Interruption,
  jsonOption,
  parseBytes,
  parseCount,
  parseDuration,
  parseNumber,
  printResult,
  valueOption,
} from './command.js';
import { Workload, type WorkloadOptions } from './load/workload.js';
import { withCluster } from './session.js';
import { bytes, count, duration, latency, numbers, ProgressLine, percent, table } from './terminal.js';

interface Options extends ClusterOptions, WorkloadOptions {
  readonly duration: number;
  readonly warmup: number;
  readonly inFlight?: number;
  readonly rate?: number;
  readonly fill: boolean;
  readonly keep?: boolean;
}

const IN_FLIGHT_CLOSED = 64;
/** Most operations under way in an open loop. It bounds memory, and is high because an open loop may fall behind. */
const IN_FLIGHT_OPEN = 10_000;

export function define(command: Command): void {
  command
    .addOption(valueOption('-d, --duration <duration>', 'how long to measure', parseDuration, '10s'))
    .addOption(valueOption('--warmup <duration>', 'load before measuring', parseDuration, '1s'))
    .addOption(
      valueOption(
        '--in-flight <count>',
        'operations under way: always this many in a closed loop, at most in an open one ' +
          `(default: ${IN_FLIGHT_CLOSED}, or ${count(IN_FLIGHT_OPEN)} with --rate)`,
        parseCount,
      ),
    )
    .addOption(
      valueOption(
        '--rate <per second>',
        'open loop: start this many operations per second, and measure each from its due time',
        parseCount,
      ),
    )
    .addOption(valueOption('-k, --keys <count>', 'number of different keys', parseCount, '100000'))
    .addOption(valueOption('--value-bytes <size>', 'size of each value', parseBytes, '100'))
    .addOption(valueOption('--read-ratio <0..1>', 'share of the operations that are reads', parseUpTo(1), '0.9'))
    .addOption(
      valueOption(
        '--skew <exponent>',
        "exponent of Zipf's law for drawing keys; 0: all equally often",
        parseUpTo(10),
        '0',
      ),
    )
    .addOption(valueOption('--seed <number>', 'seed of the random keys, operations and value', parseNumber, '1'))
    .option('--no-fill', 'do not write every key before measuring')
    .option('--keep', 'keep the keys after the run')
    .addOption(jsonOption());
  clusterCommand(command, bench, [
    'henge bench # as fast as it goes, 64 in flight, 90 % reads',
    'henge bench --rate 20000 --duration 30s # latencies at 20,000 operations a second',
    'henge bench --skew 1 --keys 1_000_000 --value-bytes 1k --json > result.json',
  ]);
}

const parseUpTo = (most: number) => (text: string) => {
  const value = parseNumber(text);
  if (value < 0 || value > most) throw new InvalidArgumentError(`Give a number from 0 to ${most}.`);
  return value;
};

async function bench(options: Options): Promise<void> {
  using interruption = new Interruption();
  const run = await withCluster(options, (cluster) => measure(cluster, options, interruption.signal));
  printResult(options, result(run, options), draw(run, options).join('\n'));
  const failed = failures(run.tally);
  if (failed > 0) throw new Failure(`${count(failed)} of ${count(run.tally.operations)} operations failed.`);
}

async function measure(cluster: Henge, options: Options, signal: AbortSignal): Promise<Run> {
  const workload = new Workload(cluster, options);
  const progress = new Progress();
  const load = {
    operation: workload.operation,
    inFlight: options.inFlight ?? (options.rate === undefined ? IN_FLIGHT_CLOSED : IN_FLIGHT_OPEN),
    ...(options.rate === undefined ? {} : { rate: options.rate }),
    signal,
  };
  try {
    if (options.fill) await workload.fill((written) => progress.fill(written, options.keys));
    await generate({ ...load, durationMs: options.warmup, onProgress: () => progress.show('warming up') });
    return await generate({
      ...load,
      durationMs: options.duration,
      onProgress: (tally, elapsedMs) => progress.run(tally, elapsedMs, options.duration),
    });
  } finally {
    progress.show('cleaning up');
    if (!options.keep) await workload.clear();
    progress.close();
  }
}

class Progress extends ProgressLine {
  private operationsBefore = 0;
  private elapsedBefore = 0;
  private drawnAt = 0;

  fill(written: number, keys: number): void {
    const now = performance.now();
    if (now - this.drawnAt < 100) return;
    this.drawnAt = now;
    this.show(`writing ${count(keys)} keys: ${percent(written, keys)}`);
  }

  run(tally: Tally, elapsedMs: number, durationMs: number): void {
    const rate = ((tally.operations - this.operationsBefore) * 1000) / Math.max(1, elapsedMs - this.elapsedBefore);
    this.operationsBefore = tally.operations;
    this.elapsedBefore = elapsedMs;
    const { p50, p99 } = tally.latencies.summary();
    const failed = failures(tally);
    this.show(
      `${duration(elapsedMs)} of ${duration(durationMs)}  ${count(rate)}/s  p50 ${latency(p50)}  p99 ${latency(p99)}` +
        (failed > 0 ? `  ${count(failed)} failed` : ''),
    );
  }
}

function failures(tally: Tally): number {
  return [...tally.failures.values()].reduce((sum, times) => sum + times, 0);
}

function result(run: Run, options: Options) {
  const { tally, elapsedMs } = run;
  const { inFlight = null, rate = null, keys, valueBytes, readRatio, skew, seed } = options;
  const inMs = (summary: LatencySummary) =>
    Object.fromEntries(Object.entries(summary).map(([name, microseconds]) => [name, microseconds / 1e3]));
  return {
    mode: rate === null ? 'closed' : 'open',
    seconds: elapsedMs / 1000,
    operations: tally.operations,
    perSecond: Math.round((tally.operations * 1000) / elapsedMs),
    hits: tally.hits,
    misses: tally.misses,
    writes: tally.writeLatencies.count,
    failures: Object.fromEntries(tally.failures),
    unstarted: tally.unstarted,
    latencyMs: {
      all: inMs(tally.latencies.summary()),
      reads: inMs(tally.readLatencies.summary()),
      writes: inMs(tally.writeLatencies.summary()),
    },
    options: { durationMs: options.duration, inFlight, rate, keys, valueBytes, readRatio, skew, seed },
  };
}

const COLUMNS = [{ title: '' }, ...numbers('operations', 'per second', 'p50', 'p90', 'p99', 'p99.9', 'max')];

function draw(run: Run, options: Options): string[] {
  const { tally, elapsedMs } = run;
  const row = (title: string, operations: number, summary: LatencySummary) => [
    title,
    count(operations),
    count((operations * 1000) / elapsedMs),
    ...[summary.p50, summary.p90, summary.p99, summary.p999, summary.max].map(latency),
  ];
  const loop = options.rate === undefined ? 'closed loop' : `open loop at ${count(options.rate)}/s`;
  const failed = [...tally.failures].map(([code, times]) => `${count(times)} ${code}`).join(', ');
  const reads = percent(options.readRatio, 1);
  const load = `${count(options.keys)} keys, values of ${bytes(options.valueBytes)}, ${reads} reads`;
  const hitRatio = percent(tally.hits, tally.hits + tally.misses);
  return [
    `${loop}, ${load}, ${duration(elapsedMs)}`,
    '',
    ...table(COLUMNS, [
      row('reads', tally.readLatencies.count, tally.readLatencies.summary()),
      row('writes', tally.writeLatencies.count, tally.writeLatencies.summary()),
      row('all', tally.latencies.count, tally.latencies.summary()),
    ]),
    '',
    `hit ratio ${hitRatio}, failures ${failed === '' ? styleText('green', '0') : styleText('red', failed)}` +
      (tally.unstarted > 0
        ? `, ${styleText('red', `${count(tally.unstarted)} due but never started`)}: the rate is too high`
        : ''),
  ];
}
