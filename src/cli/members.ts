/**
 * `henge drain`, `remove` and `weight`: change members, and wait until that is done (docs/operating/rebalancing.md).
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import type { Henge, Topology } from '../client/index.js';
import type { OperatorCommand } from '../cluster/index.js';
import {
  type ClusterOptions,
  clusterCommand,
  Failure,
  parseDuration,
  parseNumber,
  print,
  valueOption,
} from './command.js';
import { clusterName, tellCluster } from './operator.js';
import { watchProgress } from './progress.js';
import { withCluster } from './session.js';
import { isTerminal } from './terminal.js';

/** Pause before the first update, which should not say "nothing moves" because the coordinator has not begun yet. */
const FIRST_LOOK_MS = 250;

interface Options extends ClusterOptions {
  readonly wait: number;
  readonly cancel?: boolean;
}

const DEFINITIONS = { drain: defineDrain, remove: defineRemove, weight: defineWeight };

export function define(command: Command): void {
  command.addOption(valueOption('--wait <duration>', 'longest time to wait', parseDuration, '1h'));
  DEFINITIONS[command.name() as keyof typeof DEFINITIONS](command);
}

function defineDrain(command: Command): void {
  command.argument('<node>').option('--cancel', 'keep the node after all');
  clusterCommand(command, drain, ['henge drain node-2', 'henge drain node-2 --cancel']);
}

function defineRemove(command: Command): void {
  clusterCommand(command.argument('<node...>'), remove, [
    'henge remove node-2 # node-2 is dead; use henge drain for a node that still answers',
  ]);
}

function defineWeight(command: Command): void {
  command
    .argument('<node>')
    .argument('<weight>', 'weight relative to the other nodes; the default of a node is 1', parseNumber);
  clusterCommand(command, weigh, ['henge plan --weight node-2=2 # what that would move', 'henge weight node-2 2']);
}

const isQuiet = ({ next }: Topology): boolean => next === undefined;

async function drain(name: string, options: Options): Promise<void> {
  const isBack = options.cancel === true;
  const command = { kind: isBack ? 'keep' : 'drain', member: name } as const;
  const hasLeft = ({ members }: Topology): boolean => !members.some((member) => member.name === name);
  const { where, took } = await changeMembers([command], isBack ? isQuiet : hasLeft, options);
  print(isBack ? `${name} stays in ${where}` : `${name} has left ${where} ${took}`);
}

async function remove(names: readonly string[], options: Options): Promise<void> {
  const commands = names.map((member) => ({ kind: 'remove', member }) as const);
  const areRemoved = (topology: Topology): boolean =>
    isQuiet(topology) &&
    !topology.members.some(({ name }) => names.includes(name)) &&
    !names.some((name) => topology.gone?.includes(name));
  const { where, took } = await changeMembers(commands, areRemoved, options);
  print(`${names.join(' and ')} ${names.length === 1 ? 'is' : 'are'} out of ${where} ${took}`);
}

async function weigh(name: string, weight: number, options: Options): Promise<void> {
  const isWeighed = (topology: Topology): boolean =>
    isQuiet(topology) && topology.members.some((member) => member.name === name && member.weight === weight);
  const { where, took } = await changeMembers([{ kind: 'weight', member: name, weight }], isWeighed, options);
  print(`${name} has the weight ${weight} in ${where} ${took}`);
}

/**
 * Resolves to the name of the cluster that was changed, and how long that took.
 * @throws Failure if a command names no member, or the change is not over in time
 */
function changeMembers(
  commands: readonly Extract<OperatorCommand, { readonly member: string }>[],
  isOver: (topology: Topology) => boolean,
  options: Options,
): Promise<{ readonly where: string; readonly took: string }> {
  return withCluster(options, async (cluster) => {
    const { members, gone = [] } = await cluster.topology();
    const known = new Set([...members.map(({ name }) => name), ...gone]);
    const unknown = commands.find(({ member }) => !known.has(member));
    if (unknown !== undefined) throw new Failure(`there is no node ${unknown.member}`);
    for (const command of commands) await tellCluster(cluster, command);
    const startedAtMs = performance.now();
    await waitUntil(
      cluster,
      isOver,
      options.wait,
      commands.flatMap(({ kind, member }) => (kind === 'remove' ? member : [])),
    );
    const took = `after ${((performance.now() - startedAtMs) / 1_000).toFixed(1)} s`;
    return { where: clusterName(await cluster.topology(), options.seeds), took };
  });
}

/** `named`: members that were just removed. @throws Failure if the change is not done after `waitMs` */
async function waitUntil(
  cluster: Henge,
  isOver: (topology: Topology) => boolean,
  waitMs: number,
  named: readonly string[],
): Promise<void> {
  const deadlineMs = performance.now() + waitMs;
  await sleep(FIRST_LOOK_MS);
  const { members, next } = await cluster.topology();
  const missing = members.filter(({ state }) => state === 'away').map(({ name }) => name);
  const others = missing.filter((name) => !named.includes(name));
  if (next === undefined && others.length > 0) process.stderr.write(`${whyItWaits(others)}\n`);
  await watchProgress({
    // The bar is only for people; the waiting does not depend on it.
    look: async () =>
      isTerminal(process.stdout) ? tellCluster(cluster, { kind: 'progress' }).catch(() => undefined) : undefined,
    isDone: async () => {
      if (isOver(await cluster.topology())) return true;
      if (performance.now() > deadlineMs) throw new Failure('the change is still under way, and goes on');
      return false;
    },
  });
}

const whyItWaits = (names: readonly string[]): string =>
  `No change begins while a member is away (${names.join(', ')}). Wait until it is back or its grace period is over, ` +
  'or remove it with henge remove.';
