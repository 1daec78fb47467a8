/** `henge status`: the nodes of the cluster, and what each holds. */
import { styleText } from 'node:util';
import { type Command, Option } from 'commander';
import type { LoadShares } from '../cluster/index.js';
import { printableLine } from '../formats/printable.js';
import { versionText } from '../formats/wording.js';
import type { ClusterFinding } from '../status/assessment.js';
import { liveBytesOf } from '../status/live-memory.js';
import type { RegionsStatus } from '../status/regions.js';
import { MEMORY_KINDS } from '../store/index.js';
import {
  type ClusterOptions,
  clusterCommand,
  Failure,
  jsonOption,
  printResult,
  quietOption,
  SLOW_NODE_DEADLINE,
} from './command.js';
import { conditionText, DELAY_COLUMNS, delayCells, findingLines } from './findings.js';
import { hotSlotLines, readLoad, shareText } from './load.js';
import { progressLine } from './progress.js';
import { regionTables } from './region/lines.js';
import {
  type AssessedCluster,
  type AssessedNode,
  assessCluster,
  CLOCK_ERROR_SHOWN_MS,
  type ClusterReport,
  type NodeReport,
} from './report.js';
import { withCluster } from './session.js';
import {
  bytes,
  type Column,
  copiesText,
  count,
  delayText,
  duration,
  itemCount,
  nodeColour,
  nodeCount,
  numbers,
  percent,
  table,
} from './terminal.js';
import { versionsOf } from './versions.js';

interface Options extends ClusterOptions {
  readonly memory?: boolean;
  readonly links?: boolean;
}

export function define(command: Command): void {
  command
    .option('--memory', "show where each node's memory is")
    .addOption(
      new Option('--links', 'show the round trip and the replication lag from each node to each peer').conflicts(
        'memory',
      ),
    )
    .addOption(jsonOption())
    .addOption(quietOption());
  clusterCommand(
    command,
    status,
    [
      'henge status',
      "henge status --json | jq '.nodes[] | {name, items, bytes}'",
      'henge status --memory',
      'henge status --links',
      'henge status -q && echo all nodes serve',
    ],
    SLOW_NODE_DEADLINE,
  );
}

async function status(options: Options): Promise<void> {
  const [report, load] = await withCluster(options, (cluster) =>
    Promise.all([assessCluster(cluster), readLoad(cluster)]),
  );
  const drawn = options.memory ? drawMemory(report) : options.links ? drawLinks(report) : draw(report, load);
  const moving = report.rebalance === undefined ? [] : [styleText('yellow', progressLine(report.rebalance))];
  printResult(options, { ...report, load }, [...drawn, ...moving].join('\n'));
  const complaints = complaintsOf(report);
  if (complaints.length > 0) throw new Failure(complaints.join(' '));
}

/** Stricter than `henge doctor`: a rolling restart waits for this, so a member that stops or returns counts too. */
function complaintsOf({ nodes, findings, underReplicatedSlots }: AssessedCluster): string[] {
  const keptOut = findings.flatMap((finding) => (finding.code === 'kept-out' ? finding.nodes : []));
  const silent = nodes.filter((node) => !node.isAnswering && !keptOut.includes(node.name)).map((node) => node.name);
  if (silent.length === nodes.length) {
    return [
      `No answer from ${silent.join(', ')}.`,
      `Start a member, or let new nodes take over without the items: henge remove ${silent.join(' ')}`,
    ];
  }
  const idle = nodes
    .filter(({ isAnswering, reasons }) => isAnswering && reasons.length > 0)
    .filter(({ condition }) => !['joining', 'in', 'demoted', 'orphaned'].includes(condition))
    .map((node) => node.name);
  const isNamed = ({ code, nodes: [name = ''] }: ClusterFinding): boolean =>
    code === 'no-answer' || (code === 'not-serving' && idle.includes(name));
  const problems = findings.filter((finding) => finding.level === 'problem' && !isNamed(finding));
  return [
    ...(silent.length > 0 ? [`No answer from ${silent.join(', ')}.`] : []),
    ...(idle.length > 0 ? [`Not serving: ${idle.join(', ')}.`] : []),
    ...problems.map(({ text }) => `${text}.`),
    ...(underReplicatedSlots > 0 ? [`${count(underReplicatedSlots)} slots are under-replicated.`] : []),
  ];
}

const COLUMNS: readonly Column[] = [
  { title: 'node' },
  { title: 'address', isSpare: true },
  { title: 'zone', isSpare: true },
  { title: 'weight', align: 'right', isSpare: true },
  { title: 'state' },
  ...numbers('slots'),
  { title: 'copies', align: 'right', isSpare: true },
  ...numbers('items', 'bytes', 'memory'),
  ...DELAY_COLUMNS,
  { title: 'hits since start', align: 'right', isSpare: true },
  { title: 'up', align: 'right', isSpare: true },
  { title: 'version', isSpare: true },
];
/** The column `load` follows `slots`. */
const LOAD_AT = 6;

function draw(report: AssessedCluster, load: LoadShares | undefined): string[] {
  const { nodes, epoch, rf, copiesMin } = report;
  const copies = copiesText(copiesMin, rf);
  const items = nodes.reduce((sum, node) => sum + node.items, 0);
  const held = nodes.reduce((sum, node) => sum + node.bytes, 0);
  // The column is left out of an idle cluster's table, which then has room for another.
  const columns = load ? COLUMNS.toSpliced(LOAD_AT, 0, ...numbers('load')) : COLUMNS;
  const cells = (node: AssessedNode, index: number): string[] =>
    load ? row(node, index).toSpliced(LOAD_AT, 0, shareText(load, node.name)) : row(node, index);
  const lost = report.lost.map(({ name, address }) => [name, address, '', '', styleText('red', 'lost')]);
  const lines = table(columns, [...nodes.map(cells), ...lost]);
  const versions = versionsOf(nodes);
  if (versions?.isMixed) lines.push(styleText('yellow', versions.text));
  // A narrow terminal has no room for the column.
  else if (versions && !lines[0]?.includes('version')) lines.push(styleText('dim', versions.text));
  return [
    `epoch ${epoch}, ${nodeCount(nodes.length)}, ${copies}, ${itemCount(items)} counting copies, ${bytes(held)}`,
    '',
    ...lines,
    ...hotSlotLines(load),
    ...(report.regions === undefined ? [] : regionSection(report.regions, report.findings.length > 0)),
    ...findingLines(report.findings),
    ...warnings(report),
  ];
}

function regionSection(regions: RegionsStatus, hasMoreBelow: boolean): string[] {
  const lines = ['', ...regionTables(regions)];
  return hasMoreBelow ? lines : lines.slice(0, -1);
}

/** A column for each node, a line for each kind of memory. */
function drawMemory({ nodes }: ClusterReport): string[] {
  const lines = Object.entries(MEMORY_KINDS).map(([kind, meaning]) => [
    kind,
    ...nodes.map(({ memory, memoryLimit }) => percent(memory[kind] ?? 0, memoryLimit)),
    styleText('dim', meaning),
  ]);
  const limits = ['memory', ...nodes.map(({ memoryLimit }) => bytes(memoryLimit))];
  return table([{ title: '' }, ...numbers(...nodes.map(({ name }) => name)), { title: '' }], [...lines, limits]);
}

function drawLinks({ nodes, findings }: AssessedCluster): string[] {
  const rows = nodes.flatMap(({ name, links }, index) =>
    links.map(({ peer, state, roundTripMs, lagMs }) => [
      styleText(nodeColour(index), name),
      peer,
      state === 'silent' ? styleText('red', 'no answer') : delayText(roundTripMs),
      delayText(lagMs),
    ]),
  );
  const columns = [{ title: 'from' }, { title: 'to' }, ...numbers('round trip', 'replication lag')];
  return [...(rows.length > 0 ? table(columns, rows) : ['no node reports a link']), ...findingLines(findings)];
}

function row(node: AssessedNode, index: number): string[] {
  return [
    styleText(nodeColour(index), node.name),
    node.address,
    node.zone === '' ? '–' : printableLine(node.zone),
    String(node.weight),
    conditionText(node),
    count(node.slots),
    ...(node.isAnswering
      ? [
          copiesOf(node),
          count(node.items),
          bytes(node.bytes),
          `${bytes(liveBytesOf(node))} of ${bytes(node.memoryLimit)}`,
          ...delayCells(node),
          percent(node.hits, node.hits + node.misses),
          duration(node.uptimeMs),
          versionText(node),
        ]
      : []),
  ];
}

/** Number of replicas on the node; `120 of 5,461` while only 120 of them are known to be complete. */
function copiesOf({ copySlots, joiningSlots, standInSlots }: NodeReport): string {
  const [complete, wanted] = [copySlots - joiningSlots, copySlots - standInSlots];
  return complete >= wanted ? count(complete) : `${count(complete)} of ${count(wanted)}`;
}

const clockText = (aheadMs: number): string => `${duration(Math.abs(aheadMs))} ${aheadMs > 0 ? 'ahead of' : 'behind'}`;

function warnings({ nodes }: ClusterReport): string[] {
  return nodes.flatMap(({ name, takingOverSlots, clockAheadMs }) => [
    ...(takingOverSlots > 0 ? [styleText('yellow', `${name} is taking over ${count(takingOverSlots)} slots`)] : []),
    ...(Math.abs(clockAheadMs) >= CLOCK_ERROR_SHOWN_MS
      ? [styleText('yellow', `the clock of ${name} is ${clockText(clockAheadMs)} the cluster's`)]
      : []),
  ]);
}
