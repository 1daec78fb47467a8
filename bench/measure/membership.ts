/**
 * Kills a node or times a join, in Henge or in Redis Cluster, for `compare` and the suites. The paced load
 * (load/paced.ts) measures what callers notice meanwhile.
 */

import type { BenchCluster } from '../../rig/bench-cluster.js';
import { total, wholeAgain } from '../../rig/copies.js';
import type { Node } from '../../rig/node.js';
import { RedisCluster } from '../../rig/redis/cluster.js';
import { Henge } from '../../src/index.js';
import { signal } from '../../src/system/processes.js';
import { keyOf, VALUE_BYTES } from '../load/items.js';
import { begun, ended, fillItems } from './change.js';

export type Cluster = BenchCluster | RedisCluster;

export function coordinatorOf(cluster: BenchCluster): Node {
  const node = cluster.nodes.find(({ log }) => log.some(({ event }) => event === 'coordinator'));
  if (node === undefined) throw new Error('no node coordinates');
  return node;
}

/**
 * Resolves to a function that signals all processes of one machine: Henge's coordinator with its follower of etcd, if
 * it has one, or a master of Redis Cluster and the replica of another.
 */
export async function machineOf(cluster: Cluster): Promise<(name: NodeJS.Signals) => void> {
  if (cluster instanceof RedisCluster) {
    const servers = await cluster.machine();
    return (name) => {
      for (const { pid } of servers) signal(pid, name);
    };
  }
  const node = coordinatorOf(cluster);
  const own = cluster.ownMemberOf(node.name);
  await own?.etcd.elect((own.index + 1) % own.etcd.urls.length);
  return (name) => {
    own?.etcd.signal(own.index, name);
    if (name === 'SIGKILL') node.killAll();
    else node.signalAll(name);
  };
}

/** Stores the same small items in either kind of cluster. */
export async function fillCluster(cluster: Cluster, items: number): Promise<void> {
  if (cluster instanceof RedisCluster) {
    return cluster.fill(
      Array.from({ length: items }, (_, index) => keyOf(index)),
      'v'.repeat(VALUE_BYTES),
    );
  }
  await using client = await Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 30_000 });
  await fillItems(client, items);
}

export interface Join<Mark> {
  readonly rf: number;
  /** Called when the first slot moves. */
  readonly onMove: () => Mark | Promise<Mark>;
  /** How Redis Cluster moves its slots; by default in the fastest way that it has. */
  readonly redisMethod?: 'migrate' | 'rebalance';
  /** Henge's join fails after this time; a minute by default. */
  readonly waitMs?: number;
}

interface Joined<Mark> {
  /** The result of `onMove`. */
  readonly mark: Mark;
  /** From the first move of a slot until the new node is known to lead its slots, and all copies are in sync. */
  readonly seconds: number;
  /** Until every Henge node has also installed the closing epoch, which only lets it drop its old copies. */
  readonly settledSeconds?: number;
  /** The items on the new servers. */
  readonly copiesMoved: number;
  /** The method of Redis Cluster, in words. */
  readonly way?: string;
}

/** Adds a fourth node to Henge, or a fourth master and its replicas to Redis Cluster. */
export async function measureJoin<Mark>(cluster: Cluster, join: Join<Mark>): Promise<Joined<Mark>> {
  if (!(cluster instanceof RedisCluster)) return joinHenge(cluster, join);
  await cluster.add();
  const mark = await join.onMove();
  return { mark, ...(await cluster[join.redisMethod ?? 'migrate']()) };
}

async function joinHenge<Mark>(cluster: BenchCluster, { rf, onMove, waitMs }: Join<Mark>): Promise<Joined<Mark>> {
  await using client = await Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 30_000 });
  const moving = begun(cluster, performance.now());
  const [begunAtMs, mark, added] = await Promise.all([moving, moving.then(onMove), cluster.startNode('d')]);
  // The coordinator publishes the closing epoch when all nodes have reported their copies and hand-overs complete.
  const seconds = ((await ended(cluster, begunAtMs, 'abcd', waitMs)) - begunAtMs) / 1_000;
  const settledSeconds = ((await wholeAgain(client, cluster.nodes, rf, waitMs)) - begunAtMs) / 1_000;
  if (!Number.isFinite(settledSeconds)) throw new Error('the replicas are not in sync');
  return { mark, seconds, settledSeconds, copiesMoved: await total(client, [added], 'items') };
}
