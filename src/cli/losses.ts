/** `henge losses`: lists the incidents in which acknowledged writes were lost, and acknowledges them. */
import type { Command } from 'commander';
import type { LossSummary } from '../cluster/index.js';
import { type ClusterOptions, clusterCommand, jsonOption, printResult } from './command.js';
import { tellCluster } from './operator.js';
import { withCluster } from './session.js';
import { count, numbers, table } from './terminal.js';

interface Options extends ClusterOptions {
  readonly acknowledge?: boolean;
}

const COLUMNS = [
  { title: 'time' },
  ...numbers('slots'),
  { title: 'acknowledged' },
  { title: 'noticed by' },
  { title: 'copies lost on' },
];

export function define(command: Command): void {
  command.option('--acknowledge', 'end their warning in henge status, and their alert').addOption(jsonOption());
  clusterCommand(command, losses, ['henge losses', 'henge losses --acknowledge']);
}

async function losses(options: Options): Promise<void> {
  const { incidents, slotsTotal } = await withCluster(options, (cluster) =>
    tellCluster<LossSummary>(cluster, { kind: 'losses', isAcknowledged: options.acknowledge === true }),
  );
  const rows = incidents.map(({ atMs, slots, isAcknowledged, nodes, lostOn = [] }) => [
    new Date(atMs).toISOString(),
    count(slots),
    isAcknowledged ? 'yes' : 'no',
    nodes.join(', '),
    lostOn.join(', ') || 'unknown',
  ]);
  const text = rows.length === 0 ? 'no loss is on record' : table(COLUMNS, rows).join('\n');
  printResult(options, { incidents, slotsTotal }, text);
}
