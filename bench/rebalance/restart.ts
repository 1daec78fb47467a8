/**
 * A rolling restart of three nodes that keep their memory in files, under load, as in an upgrade. Every node is stopped
 * with SIGTERM and started again, as soon as the node before it is whole again.
 *
 * No call may fail, reads must find as much as before, and nodes must only be sent what was written while they were
 * away.
 */

import type { LogLine } from '../../rig/daemon.js';
import { formatNumber } from '../../src/bench/report/index.js';
import { failed, figure, sleep, sum, tell, WARM_UP_MS } from '../failover/load.js';
import type { PacedOptions, Phase } from '../load/paced.js';
import { PacedProcess } from '../load/paced-process.js';
import type { Context, Measurement } from '../suite.js';
import type { BenchCluster } from '../targets/cluster.js';
import { total, wholeAgain } from '../targets/copies.js';
import { filledCluster } from './change.js';

const RF = 2;
const LOAD: PacedOptions = {
  ratePerSecond: 10_000,
  writeShare: 0.2,
  ack: 'one',
  keys: 20_000,
  writeDeadlineMs: 30_000,
};

export async function restartFigures(context: Context): Promise<Measurement[]> {
  const [items, warmUpMs, beforeMs] = context.isQuick ? [100_000, 1_000, 1_000] : [500_000, WARM_UP_MS, 3_000];
  const options = { nodes: 3, rf: RF, hasArenas: true, words: ['--log-level=debug'] };
  const { cluster, client } = await filledCluster(context, options, items);
  const load = await PacedProcess.start(context, cluster.seeds, LOAD);
  await sleep(warmUpMs);
  await load.mark();
  await sleep(beforeMs);
  const before = await load.mark();
  const dataBytes = await total(client, cluster.nodes, 'bytes');

  const sinceMs = performance.now();
  for (const node of cluster.nodes) {
    const stoppedAtMs = performance.now();
    const status = await node.stop();
    const endedAtMs = performance.now();
    await node.start();
    const startedAtMs = performance.now();
    const wholeAtMs = await wholeAgain(client, cluster.nodes, RF);
    const [down, up, whole] = [endedAtMs - stoppedAtMs, startedAtMs - endedAtMs, wholeAtMs - startedAtMs];
    const times = [down, up, whole].map((ms) => `${Math.round(ms)} ms`);
    context.note(
      `node ${node.name}: ended with ${status} after ${times[0]}, up in ${times[1]}, whole ${times[2]} later`,
    );
  }
  const during = await load.mark();
  const seconds = (performance.now() - sinceMs) / 1_000;
  await sleep(beforeMs);
  const after = await load.mark();
  const { phase, verdict } = await load.stop();
  const sentBytes = sum(sentSince(cluster, sinceMs).map(({ bytes }) => Number(bytes)));
  await client.close();
  await cluster.stop();
  tell(context, 'restart: before', before);
  tell(context, 'restart: meanwhile', during);
  context.note(`${formatNumber(sentBytes)} of ${formatNumber(dataBytes)} bytes were sent`);
  return [
    figure('rebalance.restart.failed', 'requests', sum([before, during, after, phase].map(failed))),
    figure('rebalance.restart.lost', 'writes', verdict.lostWrites),
    {
      id: 'rebalance.restart.hits',
      unit: 'part',
      values: [hitRatio(after)],
      against: { name: 'before', values: [hitRatio(before)] },
    },
    {
      id: 'rebalance.restart.sent',
      unit: 'bytes',
      values: [sentBytes],
      against: { name: 'all data', values: [dataBytes] },
    },
    figure('rebalance.restart.slowest', 'ms', during.callMs.max),
    figure('rebalance.restart.took', 's', seconds),
  ];
}

const hitRatio = ({ reads, misses }: Phase): number => (reads - misses) / reads;

const SENT_EVENTS: ReadonlySet<string> = new Set(['caught-up', 'catch-up-failed', 'pulled']);

/** The log lines about streams of items that nodes have sent since then. */
export const sentSince = ({ log }: BenchCluster, sinceMs: number): readonly LogLine[] =>
  log.filter(({ event, readAtMs }) => readAtMs >= sinceMs && SENT_EVENTS.has(event ?? ''));
