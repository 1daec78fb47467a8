/**
 * The membership changes of a soak. A cycle of them ends with the members and weights that it began with, so that
 * cycles can be compared. The nodes a and b are never restarted: a leak has the whole run to show in them.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Node } from '../../rig/node.js';
import type { Henge } from '../../src/index.js';
import type { BenchCluster } from '../targets/cluster.js';
import { wholeAgain } from '../targets/copies.js';

export const RF = 2;
export const LASTING = ['a', 'b'];
const CHANGE_MS_MAX = 120_000;
const POLL_MS = 100;

export interface Change {
  readonly label: string;
  /** Resolves when the cluster is at rest again. @throws Error if it does not get there */
  make(): Promise<void>;
}

export function cycleOf(cluster: BenchCluster, observer: Henge, cycle: number): Change[] {
  const guest = `n${cycle}`;
  const settle = (weights: Readonly<Record<string, number>>) =>
    settled(cluster, observer, { a: 1, b: 1, c: 1, ...weights });
  const isEmptied = cycle % 2 === 0;
  const changes: [string, () => Promise<unknown>, Record<string, number>][] = [
    [`${guest} joins`, () => cluster.startNode(guest), { [guest]: 1 }],
    ['b gets weight 2', () => cluster.ask('b/weight?value=2'), { [guest]: 1, b: 2 }],
    [`${guest} drains`, () => drain(cluster, guest), { b: 2 }],
    ['b gets weight 1', () => cluster.ask('b/weight?value=1'), {}],
    [`c restarts ${isEmptied ? 'empty' : 'with its data'}`, () => restart(cluster, 'c', isEmptied), {}],
  ];
  return changes.map(([label, ask, weights]) => ({ label, make: () => ask().then(() => settle(weights)) }));
}

async function drain(cluster: BenchCluster, name: string): Promise<void> {
  await cluster.ask(`${name}/drain`);
  await ended(cluster.node(name));
  await cluster.deleteArena(name).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') throw error;
  });
}

async function restart(cluster: BenchCluster, name: string, isEmptied: boolean): Promise<void> {
  const node = cluster.node(name);
  node.signal('SIGTERM');
  await ended(node);
  if (isEmptied) await cluster.deleteArena(name);
  await node.start();
}

async function ended(node: Node): Promise<void> {
  await until(`node ${node.name} does not end`, async () => !node.isRunning);
  const status = await node.hasEnded();
  if (status !== 0) throw new Error(`node ${node.name} ended with ${status}`);
}

/** Waits until the members have these weights, nothing moves, and every slot has all its copies. */
export async function settled(
  cluster: BenchCluster,
  observer: Henge,
  weights: Readonly<Record<string, number>>,
): Promise<void> {
  const names = Object.keys(weights);
  await until(`the members do not become ${JSON.stringify(weights)}`, async () => {
    const { members } = await observer.topology();
    const isMet = members.every(({ name, weight, address }) => weights[name] === weight && address !== '');
    if (!isMet || members.length !== names.length) return false;
    const status = await fetch(`${cluster.node('a').http}/v1/rebalance`);
    return ((await status.json()) as { state: string }).state === 'idle';
  });
  const nodes = names.map((name) => cluster.node(name));
  if (!Number.isFinite(await wholeAgain(observer, nodes, RF, CHANGE_MS_MAX)))
    throw new Error('slots still lack copies');
}

async function until(problem: string, isMet: () => Promise<boolean>): Promise<void> {
  const untilMs = performance.now() + CHANGE_MS_MAX;
  while (!(await isMet())) {
    if (performance.now() > untilMs) throw new Error(`${problem} within ${CHANGE_MS_MAX / 1_000} s`);
    await sleep(POLL_MS);
  }
}
