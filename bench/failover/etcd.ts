/**
 * The registry is gone for a minute (10 s with --quick): etcd is killed, and later started again with its data.
 *
 * With `serve` no call may fail meanwhile. With `fence` writes must stop before another node could lead the keys, and
 * reads go on. In both cases the cluster must recover by itself, which it proves by failing over once more.
 */

import { logged } from '../../rig/daemon.js';
import type { Phase } from '../load/paced.js';
import { PacedProcess } from '../load/paced-process.js';
import type { Context, Measurement } from '../suite.js';
import { BenchCluster } from '../targets/cluster.js';
import { startEtcd } from '../targets/targets.js';
import { figure, LOAD, ratePerSecond, sleep, tell, WARM_UP_MS } from './load.js';

type OnPartition = 'serve' | 'fence';

const VICTIM = 'c';
/** Time for nodes to reconnect after etcd has returned. They try about once a second. */
const BACK_MS = 8_000;
const FAILOVER_MS_MAX = 20_000;
/** Short, so that writes which are not possible fail instead of waiting until they are. */
const WRITE_DEADLINE_MS = 1_000;

interface Outage {
  readonly gone: Phase;
  readonly back: Phase;
  readonly lostWrites: number;
  /** Time from a node's death after the outage until an epoch without it. */
  readonly failoverMs: number;
}

export async function etcdFigures(context: Context, onPartition: OnPartition): Promise<Measurement[]> {
  const { gone, back, ...rest } = await outage(context, onPartition);
  const id = `failover.etcd.${onPartition}`;
  const figures = common(id, { gone, back, ...rest });
  if (onPartition === 'serve') {
    return [...figures, figure(`${id}.failedWrites`, 'writes', gone.failedWrites + back.failedWrites)];
  }
  const lastWriteMs = Math.max(...gone.groups.map(({ lastMs }) => lastMs ?? 0));
  const firstWriteMs = Math.max(...back.groups.map(({ firstMs }) => firstMs ?? Number.POSITIVE_INFINITY));
  return [...figures, figure(`${id}.stopped`, 'ms', lastWriteMs), figure(`${id}.resumed`, 'ms', firstWriteMs)];
}

function common(id: string, { gone, back, lostWrites, failoverMs }: Outage): Measurement[] {
  return [
    figure(`${id}.rate`, 'requests/s', ratePerSecond(gone)),
    figure(`${id}.failedReads`, 'reads', gone.failedReads + back.failedReads),
    figure(`${id}.lost`, 'writes', lostWrites),
    figure(`${id}.failoverAfter`, 'ms', failoverMs),
  ];
}

async function outage(context: Context, onPartition: OnPartition): Promise<Outage> {
  const etcd = await startEtcd(context);
  const words = [`--on-partition=${onPartition}`];
  const cluster = await BenchCluster.start(context, { nodes: 3, rf: 2, registry: `etcd:${etcd.url}`, words });
  const load = await PacedProcess.start(context, cluster.seeds, { ...LOAD, writeDeadlineMs: WRITE_DEADLINE_MS });
  await sleep(WARM_UP_MS);
  tell(context, `etcd, ${onPartition}: before`, await load.mark());
  await etcd.kill();
  await load.mark();
  await sleep(context.isQuick ? 10_000 : 60_000);
  const gone = await load.mark();
  tell(context, `etcd, ${onPartition}: gone`, gone);
  await etcd.restart();
  await load.mark();
  await sleep(BACK_MS);
  const back = await load.mark();
  tell(context, `etcd, ${onPartition}: back`, back);
  const { verdict } = await load.stop();
  const failoverMs = await failOver(cluster);
  await cluster.stop();
  await etcd.stop();
  return { gone, back, lostWrites: verdict.lostWrites, failoverMs };
}

/** Kills a node, and returns the time until the topology no longer has it. */
async function failOver(cluster: BenchCluster): Promise<number> {
  const witness = cluster.node('a');
  const from = witness.log.length;
  const killedAtMs = performance.now();
  await cluster.node(VICTIM).kill();
  const isWithout = ({ event, away }: { event?: string; away?: unknown }) =>
    event === 'topology' && Array.isArray(away) && away.includes(VICTIM);
  const line = await logged(witness, isWithout, from, FAILOVER_MS_MAX);
  return line === undefined ? Number.POSITIVE_INFINITY : line.readAtMs - killedAtMs;
}
