/**
 * `henge bench`: puts load on a cluster, and prints rates and latencies.
 *
 * By default the loop is closed, which shows the most that a cluster can do for one client process. With --rate it is
 * open, which shows what callers feel at that rate, pauses included (bench/load/generator.ts explains both). Every
 * figure includes the cost of the client, the same that apps use. `npm run bench` compares Henge with other caches.
 */

import { accessSync, constants, existsSync, statSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { renderHtml } from '../bench/html/index.js';
import { printable, type Report } from '../bench/report/index.js';
import { PRESET_NAMES, PRESETS, presetText } from '../bench/workload/index.js';
import { printableLine } from '../formats/printable.js';
import { parseDuration as parseTime } from '../formats/units.js';
import { reportOf } from './bench/cluster-report.js';
import { IN_FLIGHT_CLOSED, IN_FLIGHT_OPEN, jobOf, KEYS, NAMESPACE, type Options } from './bench/job.js';
import { Measurement } from './bench/measure.js';
import { drawSummary, summaryOf } from './bench/summary.js';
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
    .addOption(valueOption('-d, --duration <duration>', 'how long to measure', parseDuration, '10s'))
    .addOption(valueOption('--warmup <duration>', 'load before measuring', parseWarmup, '1s'))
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
    .option('--html <file>', 'also measure under rising load, and write a report with charts')
    .option('--report <file>', 'the same report as JSON, for comparing two runs')
    .addOption(jsonOption());
  clusterCommand(command, bench, [
    'henge bench # as fast as it goes, 64 in flight, 90 % reads',
    'henge bench --rate 20000 --duration 30s # latencies at 20,000 operations a second',
    'henge bench --workload objects --html report.html # a preset, and a report for the browser',
    'henge bench --print-workload rows > mine.yaml # change it, then run it with --workload mine.yaml',
    'henge bench --skew 1 --keys 1_000_000 --value-bytes 1k --json > result.json',
  ]);
}

const parseWarmup = (text: string): number => (parseTime(text) === 0 ? 0 : parseDuration(text));

const parseUpTo = (most: number) => (text: string) => {
  const value = parseNumber(text);
  if (value < 0 || value > most) throw new InvalidArgumentError(`Give a number from 0 to ${most}.`);
  return value;
};

async function bench(options: Options): Promise<void> {
  if (options.printWorkload !== undefined) {
    process.stdout.write(presetText(options.printWorkload));
    return;
  }
  const files = filesOf(options);
  const job = await jobOf(options);
  for (const note of job.workload.traceNotes ?? []) process.stderr.write(`${printable(note)}.\n`);
  using interruption = new Interruption();
  const { isClean, ...measured } = await withCluster(options, (cluster) =>
    new Measurement(cluster, job, options, interruption.signal).run(),
  );
  const summary = summaryOf(measured, job, options);
  printResult(options, summary, drawSummary(measured.result, job).join('\n'));
  for (const note of unstoredNotes(measured.unstored)) process.stderr.write(`Warning: ${printable(note)}\n`);
  if (files.length > 0 && measured.rounds.length === 0)
    throw new Failure('No report was written, because the run ended before its first round did.');
  for (const { path, render } of files) {
    await writeFile(path, render(reportOf(measured, job, options))).catch(({ message }: Error) => {
      throw new Failure(`${path} cannot be written: ${message}`);
    });
  }
  const failed = measured.result.failed - summary.unstarted;
  const problems = [
    ...(failed > 0 ? [`${count(failed)} of ${count(summary.operations)} operations failed.`] : []),
    ...(isClean
      ? []
      : [printableLine(`The keys that begin with ${job.prefix} could not be deleted. They expire by themselves.`)]),
  ];
  if (problems.length > 0) throw new Failure(problems.join(' '));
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
