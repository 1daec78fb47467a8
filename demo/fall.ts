/**
 * Silences a node, and shows what happens until it is back. The events come from the cluster, the waiting times of
 * writes from the traffic.
 *
 *   silent ─▶ an epoch without it ─▶ started again ─▶ returning ─▶ in sync, and in again
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { styleText } from 'node:util';
import { readRing } from '../src/cli/report.js';
import { count, duration, percent } from '../src/cli/terminal.js';
import type { Topology } from '../src/client/index.js';
import { SLOTS, slotOf } from '../src/ring/index.js';
import type { DemoCluster } from './cluster.js';
import type { Show } from './show.js';
import type { Traffic } from './traffic.js';

/** Time in which writes that waited for the new epoch are acknowledged. */
const SETTLE_MS = 1_000;
const POLL_MS = 50;
/**
 * Longest time for one step on a slow machine: until a lease has ended, or the node has started again and caught up.
 */
const STEP_MS_MAX = 40_000;

export interface Scene {
  readonly cluster: DemoCluster;
  readonly show: Show;
  readonly traffic: Traffic;
}

/**
 * Silences the last node, and reports what happens. When the node is in again, resolves to the longest
 * time that a write to its keys took. Throws if the node does not return, or if `stopped` is aborted.
 */
export async function showFall(scene: Scene, tell: Tell, stopped: AbortSignal): Promise<number> {
  const node = scene.show.nodeNames.at(-1);
  if (node === undefined) throw new Error('no node has answered yet');
  await fall(scene, node, stopped, tell);
  await comeBack(scene, node, stopped, tell);
  return scene.traffic.longestWriteMs;
}

export type Tell = (mark: string, text: string) => void;

async function fall({ cluster, traffic }: Scene, node: string, stopped: AbortSignal, tell: Tell): Promise<void> {
  const ring = await readRing(cluster.client);
  const index = ring.nodes.findIndex(({ name }) => name === node);
  const slots = ring.nodes[index]?.slots ?? 0;
  traffic.watch((key) => ring.leaders[slotOf(Buffer.from(key))] === index);
  const begin = performance.now();
  await cluster.silenceNode(node);
  tell(styleText('red', '✗'), `${node} falls silent: it led ${percent(slots / SLOTS, 1)} of the keys`);
  const { epoch } = await topologyWhere(cluster, stopped, (topology) => stateOf(topology, node) === 'away');
  const others = `epoch ${epoch} after ${duration(performance.now() - begin)}: other nodes lead its keys`;
  await sleep(SETTLE_MS, undefined, { signal: stopped });
  const { degraded } = traffic.tally;
  tell(styleText('green', '✓'), `${others}; writes to them waited ${duration(traffic.longestWriteMs)} at most`);
  if (degraded > 0) tell(styleText('green', '✓'), `${count(degraded)} reads were answered by replicas meanwhile`);
}

async function comeBack({ cluster }: Scene, node: string, stopped: AbortSignal, tell: Tell): Promise<void> {
  await cluster.killNode(node);
  await topologyWhere(cluster, stopped, (topology) => stateOf(topology, node) !== 'away');
  const begin = performance.now();
  tell(styleText('yellow', '↻'), `${node} is back with an empty memory, and gets its data from the other nodes`);
  await topologyWhere(cluster, stopped, (topology) => stateOf(topology, node) === 'in');
  tell(
    styleText('green', '✓'),
    `${node} has caught up after ${duration(performance.now() - begin)}, and leads its keys again`,
  );
}

const stateOf = ({ members }: Topology, node: string): string | undefined =>
  members.find(({ name }) => name === node)?.state;

/** Waits for a topology that `isMeant` accepts. Throws if none comes in time. */
export async function topologyWhere(
  { client }: DemoCluster,
  stopped: AbortSignal,
  isMeant: (topology: Topology) => boolean,
): Promise<Topology> {
  const end = performance.now() + STEP_MS_MAX;
  while (performance.now() < end) {
    const topology = await client.topology().catch(() => undefined);
    if (topology !== undefined && isMeant(topology)) return topology;
    await sleep(POLL_MS, undefined, { signal: stopped });
  }
  throw new Error(`the cluster did not reach the expected state within ${duration(STEP_MS_MAX)}`);
}
