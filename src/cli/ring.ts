/**
 * `henge ring`: the share of the slots that each node leads, as bars, and the ring itself, drawn as a strip.
 * `henge where KEY`: the slot of a key and the node that leads it.
 */
import { styleText } from 'node:util';
import type { Command } from 'commander';
import { printableLine } from '../formats/printable.js';
import { type ClusterOptions, clusterCommand, jsonOption, printResult } from './command.js';
import { type RingReport, readRing, whereIs } from './report.js';
import { withCluster } from './session.js';
import { bar, columnsOf, copyCount, count, nodeColour, numbers, padStart, percent, table } from './terminal.js';

export function define(command: Command): void {
  if (command.name() === 'ring') {
    clusterCommand(command.addOption(jsonOption()), ring, [
      'henge ring',
      'henge ring --json # { "epoch", "slots", "nodes": [{ "name", "slots", "share", "target" }] }',
    ]);
  } else {
    clusterCommand(command.argument('<key...>').addOption(jsonOption()), where, [
      'henge where user:42',
      "henge where 'cart:{42}' 'orders:{42}' # the same {tag}: the same slot",
      'henge where user:42 --json # [{ "key", "slot", "node", "address", "replicas" }]',
    ]);
  }
}

async function ring(options: ClusterOptions): Promise<void> {
  const { leaders, ...report } = await withCluster(options, readRing);
  printResult(options, report, drawRing({ leaders, ...report }).join('\n'));
}

const BAR_COLUMNS_MAX = 48;
const STRIP_COLUMNS_MAX = 64;
/** Columns of a line besides the name and the bar: slots, share, target, and the spaces between all of them. */
const FIGURES_COLUMNS = 6 + 7 + 7 + 4 * 2;
/** Marks of nodes in the strip, so that it can be read without colours too. */
const MARKS = ['█', '▓', '▒', '░'];

function drawRing(report: RingReport): string[] {
  const { nodes } = report;
  const columns = columnsOf(process.stdout);
  const nameColumns = Math.max(4, ...nodes.map((node) => node.name.length));
  const barColumns = Math.max(10, Math.min(BAR_COLUMNS_MAX, columns - nameColumns - FIGURES_COLUMNS));
  const full = Math.max(...nodes.map((node) => node.share), Number.MIN_VALUE);
  const bars = nodes.map((node, index) => {
    const colour = nodeColour(index);
    const share = bar(node.share / full, barColumns, colour);
    const target = node.isDemoted ? 'demoted' : percent(node.target, 1);
    return [styleText(colour, node.name), share, count(node.slots), percent(node.share, 1), target];
  });
  const peak = Math.max(...nodes.map((node) => (node.target > 0 ? node.share / node.target : 1)));
  const copies = copyCount(report.rf);
  return [
    `epoch ${report.epoch}, ${count(report.slots)} slots, ${copies}, most loaded node ${peak.toFixed(3)} × its share`,
    '',
    ...table([{ title: 'node' }, { title: '' }, ...numbers('slots', 'share', 'target')], bars),
    '',
    ...strip(report, Math.min(STRIP_COLUMNS_MAX, columns)),
  ];
}

/** The ring, cut open at slot 0: each column stands for a run of slots and shows the node that leads most of them. */
function strip(report: RingReport, columns: number): string[] {
  const cells = Array.from({ length: columns }, (_, column) => {
    const first = Math.floor((column * report.slots) / columns);
    const last = Math.floor(((column + 1) * report.slots) / columns);
    const node = mostFrequent(report.leaders.subarray(first, last), report.nodes.length);
    return styleText(nodeColour(node), MARKS[node % MARKS.length] ?? '█');
  });
  const end = String(report.slots - 1);
  return [cells.join(''), styleText('dim', `0${padStart(end, columns - 1)}`)];
}

function mostFrequent(indexes: Uint16Array, kinds: number): number {
  const frequency = new Uint32Array(kinds);
  for (const index of indexes) if (index < kinds) frequency[index] = (frequency[index] ?? 0) + 1;
  return frequency.indexOf(Math.max(...frequency));
}

async function where(keys: readonly string[], options: ClusterOptions): Promise<void> {
  const places = await withCluster(options, (cluster) => whereIs(cluster, keys));
  const columns = [{ title: 'key' }, ...numbers('slot'), { title: 'node' }, { title: 'address' }];
  const rows = places.map(({ key, slot, node, address }) => [printableLine(key), String(slot), node, address]);
  printResult(options, places, table(columns, rows).join('\n'));
}
