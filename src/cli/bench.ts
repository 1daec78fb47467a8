/**
 * `henge bench`: puts load on a cluster, and prints rates and latencies.
 *
 * By default the loop is closed, which shows the most that a cluster can do for one client process. With --rate it is
 * open, which shows what callers feel at that rate, pauses included (bench/load/generator.ts explains both). Every
 * figure includes the cost of the client, the same that apps use. --against sends the same load to a Redis.
 */

import { accessSync, constants, existsSync, statSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { renderHtml } from '../bench/html/index.js';
import { printable, type Report } from '../bench/report/index.js';
import { PRESET_NAMES, PRESETS, presetText } from '../bench/workload/index.js';
import { parseDuration as parseTime } from '../formats/units.js';
import { caveatsOf } from './bench/caveats.js';
import { differencesOf, reportOf } from './bench/cluster-report.js';
import { hengeTarget } from './bench/henge-target.js';
import { IN_FLIGHT_CLOSED, IN_FLIGHT_OPEN, type Job, jobOf, KEYS, NAMESPACE, type Options } from './bench/job.js';
import { type Measured, Measurement } from './bench/measure.js';
import { drawSummary, drawVerdict, summaryOf } from './bench/summary.js';
import type { Target } from './bench/target.js';
import { parseFailures, parseLatency, problemsOf } from './bench/thresholds.js';
import { unstoredNotes } from './bench/unstored.js';
import {
  clusterCommand,
  Failure,
  Interruption,
  jsonOption,
  parseBytes,
  parseCount,
  parseDuration,
  parseNumber,
  printNote,
  printResult,
  UsageError,
  valueOption,
} from './command.js';
import { parsePrefix } from './prefixes.js';
import { withCluster } from './session.js';
import { count } from './terminal.js';

export function define(command: Command): void {
  command
    .addOption(
      new Option('-w, --workload <preset|file>', `${PRESETS.join(', ')}, or a file of your own`).conflicts([
        'valueBytes',
        'readRatio',
        'skew',
      ]),
    )
    .addOption(
      new Option('--print-workload <preset>', 'print a preset as a file to start from, and exit').choices(PRESET_NAMES),
    )
    .addOption(valueOption('-d, --duration <duration>', 'how long to measure each side', parseDuration, '10s'))
    .addOption(valueOption('--warmup <duration>', 'load before measuring', parseWarmup, '1s'))
    .addOption(
      valueOption(
        '--in-flight <count>',
        'operations under way in each process: always this many in a closed loop, at most in an open one ' +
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
    .addOption(
      valueOption('-k, --keys <count>', `number of different keys (default: the workload's, or ${KEYS})`, parseCount),
    )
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
    .addOption(valueOption('--seed <number>', 'seed of the random keys and operations', parseNumber, '1'))
    .option(
      '--prefix <text>',
      `put this before ${NAMESPACE} in every key, for a user who is limited to prefixes`,
      parsePrefix,
    )
    .option('--no-fill', 'do not write every key before measuring; use the keys that --keep left')
    .option('--keep', 'keep the keys after the run, until they expire')
    .addOption(valueOption('--processes <count>', 'client processes, which share --rate', parseProcesses, '1'))
    .addOption(valueOption('--max-p99 <latency>', "exit with 1 if Henge's p99 is higher, as in 2.5ms", parseLatency))
    .addOption(
      valueOption(
        '--max-failures <count|percent>',
        'exit with 1 only if more operations fail or never start',
        parseFailures,
      ),
    )
    .option(
      '--against <url>',
      'also measure redis://user@host:port or rediss://...; the password may be in HENGE_AGAINST_PASSWORD',
    )
    .option('--against-tls-ca <file>', "use TLS; authority that signed that server's certificates")
    .option('--against-tls-cert <file>', 'client certificate, for a server that requires one')
    .option('--against-tls-key <file>', 'private key of --against-tls-cert')
    .option('--against-tls-name <name>', "name in that server's certificates, if it is not the URL's host")
    .option('--no-henge', 'measure only the server of --against')
    .option('--html <file>', 'also measure under rising load, and write a report with charts')
    .option('--report <file>', 'the same report as JSON, for comparing two runs')
    .addOption(jsonOption());
  clusterCommand(command, bench, [
    'henge bench # as fast as it goes, 64 in flight, 90 % reads',
    'henge bench --rate 20000 --duration 30s # latencies at 20,000 operations a second',
    'henge bench --workload objects --html report.html # a preset, and a report for the browser',
    'henge bench --against redis://10.0.0.9:6379 --workload monitor.log # your traffic, beside your Redis',
    'henge bench --print-workload rows > mine.yaml # change it, then run it with --workload mine.yaml',
    'henge bench --skew 1 --keys 1_000_000 --value-bytes 1k --json > result.json',
  ]);
}

const parseWarmup = (text: string): number => (parseTime(text) === 0 ? 0 : parseDuration(text));

/** Each takes about 70 MB and a copy of the trace, so a typing error must not start thousands. */
const PROCESSES_MAX = 128;

function parseProcesses(text: string): number {
  const processes = parseCount(text);
  if (processes > PROCESSES_MAX) throw new InvalidArgumentError(`Give at most ${PROCESSES_MAX}.`);
  return processes;
}

const parseUpTo = (most: number) => (text: string) => {
  const value = parseNumber(text);
  if (value < 0 || value > most) throw new InvalidArgumentError(`Give a number from 0 to ${most}.`);
  return value;
};

async function bench(options: Options, command: Command): Promise<void> {
  if (options.printWorkload !== undefined) {
    process.stdout.write(presetText(options.printWorkload));
    return;
  }
  const { against, againstTlsCa, againstTlsCert, againstTlsKey, againstTlsName } = options;
  if (against === undefined && (!options.henge || againstTlsCa || againstTlsCert || againstTlsKey || againstTlsName))
    throw new UsageError('--no-henge and --against-tls-* need --against.');
  const files = filesOf(options);
  const job = await jobOf(options);
  for (const note of job.workload.traceNotes ?? []) process.stderr.write(`${printable(note)}.\n`);
  const measured = await measure(job, options, command.getOptionValueSource('seeds') !== 'default');
  const isCompared = measured.sides.length > 1;
  const report = isCompared || files.length > 0 ? reportOf(measured, job, options) : undefined;
  const verdict = isCompared && report ? [...differencesOf(measured), ...drawVerdict(report)] : undefined;
  // A verdict has the caveats among its warnings.
  const closing = verdict ?? caveatsOf(measured, job, options).map(printable);
  const lines = [...drawSummary(measured, job, options), ...(closing.length > 0 ? ['', ...closing] : [])];
  printResult(options, { ...summaryOf(measured, job, options), verdict }, lines.join('\n'));
  for (const note of unstoredNotes(measured.sides[0].unstored)) process.stderr.write(`Warning: ${printable(note)}\n`);
  for (const { path, render } of files) {
    if (report === undefined)
      throw new Failure('No report was written, because the run ended before its first round did.');
    await writeFile(path, render(report)).catch(({ message }: Error) => {
      throw new Failure(`${path} cannot be written: ${message}`);
    });
  }
  const problems = problemsOf(measured, options);
  if (problems.length > 0 || !measured.isClean) throw new Failure(problems.join(' '));
}

/** The server of --against runs alone if no cluster was named, and none is at the default address. */
async function measure(job: Job, options: Options, isClusterNamed: boolean): Promise<Measured> {
  const others =
    options.against === undefined ? [] : [await (await import('./bench/redis/target.js')).redisTarget(job, options)];
  using interruption = new Interruption();
  const run = (targets: readonly Target[]) => new Measurement(targets, job, options, interruption.signal).run();
  if (!options.henge) return await run(others);
  let isNeeded = isClusterNamed || others.length === 0;
  try {
    return await withCluster(options, async (cluster) => {
      isNeeded = true;
      return run([await hengeTarget(cluster, job, options), ...others]);
    });
  } catch (error) {
    if (isNeeded || !(error as Error).message.startsWith('No node answered')) throw error;
    printNote(`Note: no Henge is at ${options.seeds}, so the server of --against runs alone. --seeds names a cluster.`);
    return await run(others);
  }
}

/** Checks the files before the run, so that a typing error does not cost its result. */
function filesOf({ html, report, workload }: Options): { path: string; render: (report: Report) => string }[] {
  const files = [
    ...(report === undefined ? [] : [{ path: report, render: (all: Report) => `${JSON.stringify(all)}\n` }]),
    ...(html === undefined ? [] : [{ path: html, render: renderHtml }]),
  ];
  const taken = new Set(workload !== undefined && existsSync(workload) ? [resolve(workload)] : []);
  for (const { path } of files) {
    const file = resolve(path);
    if (taken.has(file)) throw new UsageError(`${path} is named twice. Give each report a file of its own.`);
    taken.add(file);
    try {
      if (statSync(file, { throwIfNoEntry: false })?.isDirectory()) throw new Error('it is a directory');
      accessSync(existsSync(file) ? file : dirname(file), constants.W_OK);
    } catch (error) {
      throw new UsageError(`${path} cannot be written: ${(error as Error).message}`);
    }
  }
  return files;
}
