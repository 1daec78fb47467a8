/** The benchmark harness, which puts the same load on Henge and on other servers in one run. */

import { existsSync } from 'node:fs';
import { parseCommandLine, refuse, UsageError } from '../rig/command-line.js';
import { describeMachine, ReportError } from '../src/bench/report/index.js';
import { PRESETS, WorkloadError } from '../src/bench/workload/index.js';
import { listSuites, SUITE_NAMES, select } from './catalog.js';
import { putOnPath } from './compare/contenders/index.js';
import { ALL_PARTS, compare, LONG_PARTS, OPPONENTS, planComparison, USUAL_PARTS } from './compare/index.js';
import { diffFiles } from './diff.js';
import { mergeFiles } from './merge.js';
import { problemOf, writeReport } from './outputs.js';
import { publish } from './publish.js';
import { runParts, withContext } from './run.js';
import { hasFailed, runSoak } from './soak.js';
import { reportOf } from './suite-report.js';

const SOAK_MINUTES = { usual: 30, quick: 1 };

const USAGE = `npm run bench                                  lists the suites
npm run bench -- compare [--quick] [--html FILE] [--json FILE] [--workload PRESET|FILE]... [--against NAME,...]
                         [--only PART,...] [--offline] [--tiny]
npm run bench -- soak [--minutes N] [--quick] [--html FILE] [--json FILE]
npm run bench -- diff BASE.json HEAD.json
npm run bench -- merge BASE.json PARTS.json [--html FILE] [--json FILE]
npm run bench -- publish [RESULT.json]         generates docs/reference/performance.md and the README's figures
npm run bench -- SUITE [--quick] [--html FILE] [--json FILE] [--traces DIR] [--kill] [--only PART|CASE] [--offline]

compare runs the same workloads on Henge and its peers, in about 45 minutes.
  --quick     about 7 minutes: fewer calls and rounds, and none of the parts ${LONG_PARTS.join(', ')}
  --workload  ${PRESETS.join(', ')}, or a file (docs/reference/benchmarks.md);
              ${PRESETS[0]} by default, and all presets in a full run with --only
  --against   ${OPPONENTS.join(', ')}; all but henge by default, which compares Henge with itself
  --only      ${USUAL_PARTS.join(', ')} by default;
              also ${ALL_PARTS.flatMap(({ name }) => (USUAL_PARTS.includes(name) ? [] : name)).join(', ')}, or all
  --offline   installs nothing; otherwise missing or outdated peers are fetched into node_modules/.cache
  --tiny      only checks that everything runs, offline; its figures mean nothing
soak runs a mixed load through membership changes, and fails if a call does or a node is demoted.
  --minutes   ${SOAK_MINUTES.usual} by default, or ${SOAK_MINUTES.quick} with --quick
SUITE is a suite of the list, or one of the parts in its brackets.
  --only      one part of a suite, or one case of a part
  --traces    a folder of real traces, for hits and curve
  --kill      for client: kills workers under the load instead
  --memory    for large: the size of the node; 12gb by default, or 512mb with --quick
  --items     for rolling: the items of each large node; 20e6 by default, or 200e3 with --quick
  --minutes   for grants: the duration of each case; 2 by default, or 0.1 with --quick

The exit status is 1 when a part fails or misses a goal of correctness, such as that no write is lost, and 2 for
wrong usage. A missed goal of speed or size leaves it at 0.`;

const OPTIONS = {
  quick: { type: 'boolean' },
  json: { type: 'string' },
  html: { type: 'string' },
  workload: { type: 'string', multiple: true },
  against: { type: 'string' },
  minutes: { type: 'string' },
  traces: { type: 'string' },
  kill: { type: 'boolean' },
  memory: { type: 'string' },
  items: { type: 'string' },
  only: { type: 'string' },
  offline: { type: 'boolean' },
  tiny: { type: 'boolean' },
} as const;

interface Command {
  readonly flags: readonly (keyof typeof OPTIONS)[];
  /** The numbers of arguments that it takes; none by default. */
  readonly words?: readonly number[];
  /** Resolves to the exit status. */
  run(words: readonly string[]): Promise<number>;
}

const SUITE_FLAGS = ['quick', 'html', 'json', 'traces', 'kill', 'memory', 'items', 'only', 'offline'] as const;

const COMMANDS = new Map<string, Command>([
  ['compare', { flags: ['quick', 'html', 'json', 'workload', 'against', 'only', 'offline', 'tiny'], run: runCompare }],
  ['soak', { flags: ['minutes', 'quick', 'html', 'json'], run: soak }],
  ['diff', { flags: [], words: [2], run: ([base = '', head = '']) => print(diffFiles(base, head)) }],
  ['merge', { flags: ['html', 'json'], words: [2], run: merge }],
  ['publish', { flags: [], words: [0, 1], run: ([result]) => print(publish(result)) }],
  ...SUITE_NAMES.map((name): [string, Command] => [
    name,
    {
      flags: name === 'grants' ? [...SUITE_FLAGS, 'minutes'] : SUITE_FLAGS,
      run: () => runSuite(name),
    },
  ]),
]);

const { values, positionals } = parseCommandLine(USAGE, OPTIONS);
const command = ['npm run bench --', ...process.argv.slice(2)].join(' ');
const isOffline = Boolean(values.offline || values.tiny);
const choices = {
  isQuick: Boolean(values.quick || values.tiny),
  tracesFolder: values.traces,
  isKilling: Boolean(values.kill),
  memory: values.memory,
  items: values.items,
  only: values.only,
};
process.exitCode = await main();

async function main(): Promise<number> {
  const [name, ...words] = positionals;
  if (name === undefined) return list();
  const { flags, words: counts = [0], run } = COMMANDS.get(name) ?? refuse(`There is no suite ${name}.`, USAGE);
  if (!counts.includes(words.length))
    refuse(`${name} takes ${counts.join(' or ')} arguments, not ${words.length}.`, USAGE);
  const stray = Object.keys(values).find((flag) => !flags.some((known) => known === flag));
  if (stray !== undefined) refuse(`${name} does not take --${stray}.`, USAGE);
  try {
    return await run(words);
  } catch (error) {
    if (![UsageError, WorkloadError, ReportError].some((kind) => error instanceof kind)) throw error;
    console.error((error as Error).message);
    return 2;
  }
}

async function runCompare(): Promise<number> {
  const comparison = await planComparison(values);
  checkOutputs(comparison.workloads.map(({ source }) => source));
  const manner = { command, isTiny: Boolean(values.tiny), isOffline };
  const { report, failures } = await withContext(choices, async (context, versions) => {
    const compared = await compare(context, comparison, manner);
    return { ...compared, report: { ...compared.report, versions } };
  });
  await writeReport(report, values);
  return statusOf(failures);
}

async function merge([base = '', parts = '']: readonly string[]): Promise<number> {
  checkOutputs();
  await writeReport(await mergeFiles(base, parts), values);
  return 0;
}

async function soak(): Promise<number> {
  const minutes = givenMinutes() ?? SOAK_MINUTES[values.quick ? 'quick' : 'usual'];
  checkOutputs();
  const report = await withContext(choices, (context) => runSoak(context, { minutes }));
  await writeReport(report, values);
  return hasFailed(report) ? 1 : 0;
}

async function runSuite(suite: string): Promise<number> {
  if (values.traces !== undefined && !existsSync(values.traces)) refuse(`There is no folder ${values.traces}.`, USAGE);
  const { parts, only, peers } = select(suite, choices);
  const minutes = givenMinutes();
  checkOutputs();
  putOnPath(peers, { isOffline });
  const run = { suite, at: new Date().toISOString(), command, isQuick: choices.isQuick, machine: describeMachine() };
  const { report, failures } = await withContext({ ...choices, only, minutes }, async (context, versions) => {
    const { measurements, failures } = await runParts(context, parts);
    return { report: reportOf({ ...run, versions, notes: failures }, measurements), failures };
  });
  await writeReport(report, values);
  return statusOf(failures);
}

function givenMinutes(): number | undefined {
  if (values.minutes === undefined) return undefined;
  const minutes = Number(values.minutes);
  if (minutes > 0 && Number.isFinite(minutes)) return minutes;
  throw new UsageError(`--minutes takes a number above 0, not "${values.minutes}".`);
}

function statusOf(failures: readonly string[]): number {
  for (const failure of failures) console.error(`FAILED: ${failure}`);
  return failures.length === 0 ? 0 : 1;
}

function checkOutputs(inputs?: readonly string[]): void {
  const problem = problemOf(values, inputs);
  if (problem !== undefined) throw new UsageError(problem);
}

async function print(text: Promise<string>): Promise<number> {
  console.log(await text);
  return 0;
}

function list(): number {
  console.log(`${listSuites()}\n\n${USAGE}`);
  return 0;
}
