/**
 * `henge rebalance`: shows the progress of a change of members, and pauses, resumes, limits or cancels it. The members
 * themselves change by other commands: `henge serve`, `henge drain`.
 */
import { Argument, type Command } from 'commander';
import type { OperatorCommand, RebalanceStatus } from '../cluster/index.js';
import {
  type ClusterOptions,
  clusterCommand,
  jsonOption,
  parseBytes,
  printResult,
  UsageError,
  warnOfBareNumber,
} from './command.js';
import { clusterName, tellCluster } from './operator.js';
import { progressLines, watchProgress } from './progress.js';
import { withCluster } from './session.js';
import { bytes, count, limitOf, numbers, table } from './terminal.js';

const ACTIONS = ['status', 'pause', 'resume', 'cancel', 'rate'] as const;
type Action = (typeof ACTIONS)[number];

interface Options extends ClusterOptions {
  readonly watch?: boolean;
}

export function define(command: Command): void {
  command
    .addArgument(new Argument('[action]', 'default: watch until nothing moves').choices(ACTIONS))
    .argument(
      '[size]',
      "for rate: bytes per second that each node may send; 0: no limit; 'default': as configured on each node",
    )
    .option('-w, --watch', 'after the action, watch until nothing moves')
    .addOption(jsonOption());
  clusterCommand(command, rebalance, [
    'henge rebalance # watch until nothing moves',
    'henge rebalance rate 16mb # from now on each node sends at most 16 MiB per second',
    'henge rebalance pause # nothing moves until resume, neither in this change nor in later ones',
    'henge rebalance cancel --watch # return to the previous members, and wait until their data is back',
    'henge rebalance status --json | jq .etaMs',
  ]);
}

async function rebalance(action: Action | undefined, size: string | undefined, options: Options): Promise<void> {
  if ((action === 'rate') !== (size !== undefined)) {
    throw new UsageError(
      action === 'rate' ? 'Give a rate: rate 16mb, rate 0, rate default.' : `Only 'rate' takes a size, not '${size}'.`,
    );
  }
  const command = action === undefined ? undefined : commandOf(action, size);
  await withCluster(options, async (cluster) => {
    if (command !== undefined) {
      const status = await tellCluster(cluster, command);
      const where = clusterName(await cluster.topology(), options.seeds);
      const text = action === 'status' ? draw(status).join('\n') : `${where}: ${sentenceFor(action, status)}`;
      printResult(options, status, text);
    }
    if (action === undefined || options.watch) {
      const look = () => tellCluster(cluster, { kind: 'progress' });
      await watchProgress({ look, isDone: (status) => status?.state === 'idle', isJson: options.json === true });
    }
  });
}

function commandOf(action: Action, size = ''): OperatorCommand {
  if (action === 'status') return { kind: 'progress' };
  return action === 'rate' ? { kind: 'rate', bytesPerSecond: parseRate(size) } : { kind: action };
}

/** Bytes per second, or null for each node's own configuration. */
function parseRate(text: string): number | null {
  if (text === 'default') return null;
  if (text === '0') return 0;
  if (/^\d+$/.test(text)) warnOfBareNumber(text, 'bytes per second', 'b');
  try {
    return parseBytes(text);
  } catch (error) {
    throw new UsageError(`'${text}' is not a rate. ${(error as Error).message}`);
  }
}

function sentenceFor(action: Action | undefined, { state, bytesPerSecond }: RebalanceStatus): string {
  const isIdle = state === 'idle';
  switch (action) {
    case 'pause':
      return isIdle ? 'paused: nothing moves now, and the next change will wait' : 'paused';
    case 'resume':
      return isIdle ? 'no longer paused' : 'data moves again';
    case 'cancel':
      return 'called off: slots that were handed over go back';
    default:
      return bytesPerSecond === null
        ? 'each node uses its configured limit (--rebalance-rate)'
        : limitOf(bytesPerSecond);
  }
}

const COLUMNS = [{ title: 'node' }, ...numbers('slots to hand over', 'sent', 'to send')];

function draw(status: RebalanceStatus): string[] {
  if (status.state === 'idle') return progressLines(status);
  const rows = status.nodes.map(({ name, epoch, handOvers, movedBytes, toMoveBytes }) =>
    epoch === status.epoch ? [name, count(handOvers), bytes(movedBytes), bytes(toMoveBytes)] : [name, 'not known yet'],
  );
  return [...progressLines(status), '', ...table(COLUMNS, rows)];
}
