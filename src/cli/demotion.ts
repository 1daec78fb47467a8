/**
 * `henge demote` and `promote`: take a node's leadership away, or give it back (docs/operating/runbooks.md#slow-nodes).
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import type { Henge } from '../client/index.js';
import type { DemotionStatus } from '../cluster/index.js';
import { demotionText, isPassing, obstacleText } from '../status/slowness.js';
import {
  type ClusterOptions,
  clusterCommand,
  Failure,
  jsonOption,
  parseDuration,
  printNote,
  printResult,
  SLOW_NODE_DEADLINE,
  valueOption,
} from './command.js';
import { clusterName, tellCluster } from './operator.js';
import { withCluster } from './session.js';

const POLL_MS = 150;
/** A wait that lasts longer is explained. */
const SILENT_MS_MAX = 3_000;

interface Options extends ClusterOptions {
  readonly wait: number;
}

type Kind = 'demote' | 'promote';

const EXAMPLES: Readonly<Record<Kind, readonly string[]>> = {
  demote: ['henge demote node-2 # before work that will slow its machine; it lasts until henge promote'],
  promote: ['henge promote node-2'],
};

export function define(command: Command): void {
  const kind = command.name() as Kind;
  command
    .argument('<node>')
    .addOption(valueOption('--wait <duration>', 'longest time to wait', parseDuration, '1h'))
    .addOption(jsonOption());
  clusterCommand(command, (name, options) => run(kind, name, options), EXAMPLES[kind], SLOW_NODE_DEADLINE);
}

function run(kind: Kind, member: string, options: Options): Promise<void> {
  return withCluster(options, async (cluster) => {
    const topology = await cluster.topology();
    if (!topology.members.some(({ name }) => name === member)) throw new Failure(`there is no node ${member}`);
    const accepted = await tellCluster<DemotionStatus>(cluster, { kind, member });
    const status = await waitUntilDone(cluster, kind, accepted, options);
    const promotion = accepted.isDemoted ? 'leads its slots again' : 'is not demoted';
    const outcome = kind === 'demote' ? `is ${demotionText(status)}` : promotion;
    printResult(options, status, `${clusterName(topology, options.seeds)}: ${member} ${outcome}`);
  });
}

/** @throws Failure if the goal is out of reach, or the time is over */
async function waitUntilDone(
  cluster: Henge,
  kind: Kind,
  accepted: DemotionStatus,
  { wait, json }: Options,
): Promise<DemotionStatus> {
  const { member } = accepted;
  const startedAtMs = performance.now();
  let [status, shown] = [accepted, ''];
  while (!(kind === 'demote' ? hasDemoted : hasPromoted)(status)) {
    const waitedMs = performance.now() - startedAtMs;
    const why = whyItWaits(status);
    if (waitedMs > wait) throw new Failure(`${member} is not ${kind}d yet: ${why}. The request stays in force.`);
    if (waitedMs > SILENT_MS_MAX && why !== shown && !json) {
      shown = why;
      printNote(`${member} waits: ${why}`);
    }
    await sleep(POLL_MS);
    const latest = await look(cluster, member);
    // Another node may respond, which has yet to hear of the request.
    if (latest !== undefined && latest.counter >= accepted.counter) status = latest;
  }
  return status;
}

/** Undefined if no node responds at the moment. @throws Failure if the member has left */
function look(cluster: Henge, member: string): Promise<DemotionStatus | undefined> {
  return tellCluster<DemotionStatus>(cluster, { kind: 'demotion', member }).catch(({ message }: Error) => {
    if (message.includes('there is no member')) throw new Failure(`${member} has left the cluster meanwhile`);
    return undefined;
  });
}

function whyItWaits({ isHandingOver, obstacle }: DemotionStatus): string {
  if (isHandingOver) return 'slots are being handed over';
  return obstacle !== null && isPassing(obstacle) ? obstacleText(obstacle) : 'the copies must be in sync first';
}

/** @throws Failure if waiting cannot help */
function hasDemoted({ member, isManual, isDemoted, isBypassed, isHandingOver, obstacle }: DemotionStatus): boolean {
  if (!isManual) throw new Failure(`the demotion was cancelled: ${member} was promoted meanwhile`);
  if (isDemoted) return !isHandingOver && (isBypassed || obstacle !== null);
  if (obstacle === null || isPassing(obstacle)) return false;
  throw new Failure(
    `${member} is not demoted: ${obstacleText(obstacle)}. The request stays in force until henge promote ${member}.`,
  );
}

/** @throws Failure if waiting cannot help */
function hasPromoted({ member, isManual, isDemoted, isSlow, isHandingOver, obstacle }: DemotionStatus): boolean {
  if (isManual) throw new Failure(`the promotion was cancelled: ${member} was demoted again meanwhile`);
  if (!isDemoted || !isSlow || isHandingOver || obstacle === 'off') return !isDemoted;
  throw new Failure(`${member} is no longer demoted by hand, but it is slow: it leads again when it is well`);
}
