/** `henge usage`: what fills the memory, which keys miss and why, and whether more memory would help. */
import { type Command, InvalidArgumentError } from 'commander';
import { readUsage } from '../usage/gather.js';
import { LARGEST_MAX } from '../usage/report.js';
import { type ClusterOptions, clusterCommand, jsonOption, parseCount, printResult, valueOption } from './command.js';
import { withCluster } from './session.js';
import { largestLines, usageLines } from './usage/lines.js';

interface Options extends ClusterOptions {
  readonly prefix?: string;
  readonly largest?: number;
}

export function define(command: Command): void {
  command
    .option('--prefix <text>', 'look inside one group, and show its largest ids; * stands for an id, as in the table')
    .addOption(valueOption('--largest [count]', 'list the largest values instead', parseLargest).preset('20'))
    .addOption(jsonOption());
  clusterCommand(command, usage, [
    'henge usage',
    'henge usage --prefix shop:',
    "henge usage --prefix 'tenant:*:report:'",
    'henge usage --largest 5',
    "henge usage --json | jq '.groups[] | {prefix, bytes, hitRatio}'",
  ]);
}

async function usage(options: Options): Promise<void> {
  const { prefix, largest } = options;
  const report = await withCluster(options, (cluster) => readUsage(cluster, { prefix, largest }));
  printResult(options, report, (largest === undefined ? usageLines(report, prefix) : largestLines(report)).join('\n'));
}

function parseLargest(text: string): number {
  const largest = parseCount(text);
  if (largest > LARGEST_MAX) throw new InvalidArgumentError(`Give at most ${LARGEST_MAX}.`);
  return largest;
}
