/**
 * `henge top`: what every node is doing, redrawn every second until q or Ctrl-C. Rates are differences of the nodes'
 * own counters, so they count every client of the cluster. Where the output is not a terminal, it prints plain lines.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { styleText } from 'node:util';
import { type Command, InvalidArgumentError } from 'commander';
import type { Henge } from '../client/index.js';
import type { LoadShares } from '../cluster/index.js';
import { liveBytesOf } from '../status/live-memory.js';
import {
  type ClusterOptions,
  clusterCommand,
  Interruption,
  parseCount,
  parseDuration,
  print,
  SLOW_NODE_DEADLINE,
  valueOption,
} from './command.js';
import { conditionText, DELAY_COLUMNS, delayCells, findingLines } from './findings.js';
import { hotSlotLines, readLoad, shareText } from './load.js';
import { progressLines } from './progress.js';
import { type AssessedCluster, assessCluster, type NodeReport } from './report.js';
import { withCluster } from './session.js';
import {
  bar,
  bytes,
  copiesText,
  count,
  isTerminal,
  nodeColour,
  nodeCount,
  numbers,
  Panel,
  padEnd,
  percent,
  sparkline,
  table,
} from './terminal.js';

interface Options extends ClusterOptions {
  readonly interval: number;
  readonly count?: number;
}

/** With a shorter interval, reading the reports would itself be a load. */
const INTERVAL_MS_MIN = 100;
const SINGLE_LOOK_MS_MAX = 500;
/** Rates kept for each node's sparkline. */
const HISTORY_MAX = 24;
const MEMORY_BAR_COLUMNS = 10;

export function define(command: Command): void {
  command
    .addOption(valueOption('-i, --interval <duration>', 'time between updates', parseInterval, '1s'))
    .addOption(valueOption('-n, --count <count>', 'stop after this many updates', parseCount))
    .option('--json', 'print one JSON object per line for each update');
  clusterCommand(
    command,
    top,
    ['henge top', 'henge top --interval 5s', 'henge top --json --count 60 > minute.ndjson'],
    SLOW_NODE_DEADLINE,
  );
}

function parseInterval(text: string): number {
  const ms = parseDuration(text);
  if (ms < INTERVAL_MS_MIN) throw new InvalidArgumentError(`Give ${INTERVAL_MS_MIN}ms or more.`);
  return ms;
}

async function top(options: Options): Promise<void> {
  using interruption = new Interruption();
  const isLive = isTerminal(process.stdout) && options.json !== true;
  const panel = isLive ? new Panel(process.stdout, { alternateScreen: true }) : undefined;
  const releaseKeys = listenForQuit(() => interruption.abort(), isLive);
  try {
    await withCluster(options, (cluster) =>
      watch(cluster, options, interruption.signal, (look) => {
        if (options.json) print(JSON.stringify({ ...look.report, load: look.load }));
        else if (panel === undefined) print(draw(look).join('\n'));
        else panel.draw([...draw(look), '', styleText('dim', 'q quits')]);
      }),
    );
  } finally {
    panel?.close();
    releaseKeys();
  }
}

/** What is drawn: the newest report, and each node's operations a second so far, oldest first. */
interface Look {
  readonly report: AssessedCluster;
  readonly load: LoadShares | undefined;
  readonly rates: ReadonlyMap<string, readonly number[]>;
  readonly hitRatios: ReadonlyMap<string, string>;
}

async function watch(cluster: Henge, options: Options, signal: AbortSignal, show: (look: Look) => void): Promise<void> {
  const rates = new Map<string, number[]>();
  let before = new Map<string, NodeReport>();
  let takenAt = performance.now();
  // A single look has no earlier one from which to compute rates.
  if (options.count === 1) {
    before = new Map((await assessCluster(cluster)).nodes.map((node) => [node.name, node]));
    takenAt = performance.now();
    await sleep(Math.min(options.interval, SINGLE_LOOK_MS_MAX));
  }
  for (let looks = 0; looks < (options.count ?? Number.POSITIVE_INFINITY) && !signal.aborted; looks++) {
    // An abort rejects the sleep; the next line then ends the loop.
    if (looks > 0) await sleep(options.interval, undefined, { signal }).catch(() => undefined);
    if (signal.aborted) return;
    const [report, load] = await Promise.all([assessCluster(cluster), readLoad(cluster)]);
    const now = performance.now();
    const hitRatios = new Map<string, string>();
    for (const node of report.nodes) {
      const earlier = before.get(node.name);
      const rate = earlier === undefined ? 0 : ((node.operations - earlier.operations) * 1000) / (now - takenAt);
      const history = rates.get(node.name) ?? [];
      rates.set(node.name, [...history, Math.max(0, rate)].slice(-HISTORY_MAX));
      // The first look shows the hit ratio since the node's start.
      const since = looks === 0 ? undefined : earlier;
      // Hits fall when a client corrects one into a miss.
      const hits = Math.max(0, node.hits - (since?.hits ?? 0));
      const misses = node.misses - (since?.misses ?? 0);
      hitRatios.set(node.name, percent(hits, hits + misses));
    }
    before = new Map(report.nodes.map((node) => [node.name, node]));
    takenAt = now;
    show({ report, load, rates, hitRatios });
  }
}

const COLUMNS = [
  { title: 'node' },
  { title: 'state' },
  ...numbers('ops/s'),
  { title: '', isSpare: true },
  ...numbers('load', 'hits', 'items'),
  { title: '', isSpare: true },
  ...numbers('memory'),
  ...DELAY_COLUMNS.map((column) => ({ ...column, isSpare: false })),
  { title: 'evicted', align: 'right', isSpare: true },
] as const;

function draw({ report, load, rates, hitRatios }: Look): string[] {
  const latest = (node: NodeReport) => rates.get(node.name)?.at(-1) ?? 0;
  const total = report.nodes.reduce((sum, node) => sum + latest(node), 0);
  const most = Math.max(...[...rates.values()].flat(), 1);
  const rows = report.nodes.map((node, index) => {
    const colour = nodeColour(index);
    const name = styleText(colour, node.name);
    if (!node.isAnswering) return [name, conditionText(node)];
    const filled = node.memoryLimit > 0 ? liveBytesOf(node) / node.memoryLimit : 0;
    const memoryBar = bar(filled, MEMORY_BAR_COLUMNS, colour);
    return [
      name,
      conditionText(node),
      count(latest(node)),
      styleText(colour, padEnd(sparkline(rates.get(node.name) ?? [], HISTORY_MAX, most), HISTORY_MAX)),
      shareText(load, node.name),
      hitRatios.get(node.name) ?? '–',
      count(node.items),
      memoryBar,
      `${bytes(liveBytesOf(node))} of ${bytes(node.memoryLimit)}`,
      ...delayCells(node),
      count(node.evictions),
    ];
  });
  const time = new Date().toTimeString().slice(0, 8);
  const size = `${nodeCount(report.nodes.length)}, ${copiesText(report.copiesMin, report.rf)}`;
  const traffic = `${styleText('bold', count(total))} operations a second`;
  return [
    `${styleText('bold', 'henge')}  epoch ${report.epoch}, ${size}, ${traffic}  ${styleText('dim', time)}`,
    '',
    ...table(COLUMNS, rows),
    ...hotSlotLines(load),
    ...(report.rebalance === undefined ? [] : ['', ...progressLines(report.rebalance)]),
    ...(report.findings.length === 0 ? [] : ['', ...findingLines(report.findings)]),
  ];
}

/** Calls `quit` at q or Ctrl-C, which is a key like others here. Returns a function that stops listening. */
function listenForQuit(quit: () => void, takesKeys: boolean): () => void {
  const input = process.stdin;
  if (!takesKeys || !input.isTTY) return () => {};
  const onKeys = (keys: Buffer) => {
    if (keys.includes('q') || keys.includes(3)) quit();
  };
  input.setRawMode(true);
  input.on('data', onKeys);
  return () => {
    input.off('data', onKeys);
    input.setRawMode(false);
    input.pause();
  };
}
