/** The benchmark harness, which puts the same load on Henge and on other servers in one run. */
import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { abuseSuite } from './abuse.js';
import { clientSuite } from './client.js';
import { parseCommandLine, refuse } from './command-line.js';
import { evictionSuite } from './eviction.js';
import { expressSuite } from './express.js';
import { failoverSuite } from './failover.js';
import { hitsSuite } from './hits.js';
import { hotKeysSuite } from './hot-keys.js';
import { httpSuite } from './http.js';
import { loadsSuite } from './loads.js';
import { membersSuite } from './members.js';
import { memorySuite } from './memory.js';
import { nearSuite } from './near.js';
import { nodeSuite } from './node.js';
import { outageSuite } from './outage.js';
import { rebalanceSuite } from './rebalance.js';
import { replicationSuite } from './replication.js';
import { toFigure } from './report/figure.js';
import { describeMachine, hengeVersion, type Report } from './report/report.js';
import { renderTable } from './report/table.js';
import { ringSuite } from './ring.js';
import { scaleSuite } from './scale.js';
import { stampedeSuite } from './stampede.js';
import type { Context, Suite } from './suite.js';
import { tagsSuite } from './tags.js';
import { tlsSuite } from './tls.js';
import { valuesSuite } from './values.js';

const SUITES: readonly Suite[] = [
  clientSuite,
  valuesSuite,
  nodeSuite,
  tlsSuite,
  abuseSuite,
  memorySuite,
  ringSuite,
  membersSuite,
  hitsSuite,
  evictionSuite,
  httpSuite,
  expressSuite,
  failoverSuite,
  outageSuite,
  stampedeSuite,
  loadsSuite,
  nearSuite,
  tagsSuite,
  hotKeysSuite,
  replicationSuite,
  rebalanceSuite,
  scaleSuite,
];

const USAGE = `npm run bench                                  lists the suites
npm run bench -- SUITE [--quick] [--json FILE] [--traces DIR] [--kill] [--only CASE]

The exit status is 0 when the suite ran, whether or not the goals were held; 1 when it failed; 2 for wrong usage.`;

const OPTIONS = {
  quick: { type: 'boolean', default: false },
  json: { type: 'string' },
  traces: { type: 'string' },
  kill: { type: 'boolean', default: false },
  only: { type: 'string' },
} as const;

const { values, positionals } = parseCommandLine(USAGE, OPTIONS);
process.exitCode = await main();

async function main(): Promise<number> {
  if (positionals.length === 0) return list();
  const suite = SUITES.find(({ name }) => name === positionals[0]);
  if (suite === undefined || positionals.length > 1) refuse(`There is no suite ${positionals.join(' ')}.`, USAGE);
  if (values.traces !== undefined && !existsSync(values.traces)) refuse(`There is no folder ${values.traces}.`, USAGE);

  const report = await runSuite(suite, ['npm run bench --', ...process.argv.slice(2)].join(' '));
  console.log(renderTable(report.figures));
  if (values.json !== undefined) await writeFile(values.json, `${JSON.stringify(report, null, 2)}\n`);
  return 0;
}

async function runSuite(suite: Suite, command: string): Promise<Report> {
  const at = new Date().toISOString();
  const versions: Record<string, string> = { henge: hengeVersion(), node: process.version };
  const cleanUps: (() => Promise<void> | void)[] = [];
  const context: Context = {
    isQuick: values.quick,
    tracesFolder: values.traces,
    isKilling: values.kill,
    only: values.only,
    note: (line) => console.error(`# ${line}`),
    version: (name, version) => {
      versions[name] = version;
    },
    defer: (cleanUp) => cleanUps.push(cleanUp),
  };
  const undo = async () => {
    for (let cleanUp = cleanUps.pop(); cleanUp !== undefined; cleanUp = cleanUps.pop()) await cleanUp();
  };
  // An interrupted run must not leave servers behind.
  process.once('SIGINT', () => void undo().then(() => process.exit(130)));
  try {
    const measurements = await suite.run(context);
    const figures = measurements.map((measurement) => toFigure(measurement, command));
    return { suite: suite.name, at, machine: describeMachine(), versions, figures };
  } finally {
    await undo();
  }
}

function list(): number {
  const width = Math.max(...SUITES.map(({ name }) => name.length));
  for (const { name, summary } of SUITES) console.log(`${name.padEnd(width)}  ${summary}`);
  console.log(`\n${USAGE}`);
  return 0;
}
