/**
 * One of three nodes is killed, with two copies of everything. All its processes get SIGKILL at once. The
 * victim is an ordinary node, or the coordinator, which has to be replaced first.
 *
 * Two times describe the slots that the dead node led. `resumed` is the longest time without an acknowledged write.
 * `slowest` is the longest time that an acknowledged write took, which includes waiting for the next epoch.
 */

import type { Audit } from '../../src/bench/ledger/index.js';
import type { Phase } from '../load/paced.js';
import { PacedProcess } from '../load/paced-process.js';
import { killNode, type Victim } from '../measure/membership.js';
import type { Context, Measurement } from '../suite.js';
import { BenchCluster } from '../targets/cluster.js';
import { startEtcd } from '../targets/targets.js';
import { figure, LOAD, ratePerSecond, sleep, sum, tell, tellOfEpochs, WARM_UP_MS } from './load.js';

type RegistryKind = 'directory' | 'etcd';
type Ack = 'one' | 'quorum';

/** Longer than the slowest failover that still meets its goal. */
const WATCHED_MS = 8_000;

interface Round {
  readonly registry: RegistryKind;
  readonly role: Victim;
  readonly ack: Ack;
}

interface Killed {
  readonly phase: Phase;
  readonly verdict: Audit;
  readonly resumedMs: number;
  readonly slowestMs: number;
}

export async function killFigures(context: Context, registry: RegistryKind, role: Victim): Promise<Measurement[]> {
  const rounds = context.isQuick ? 1 : 3;
  const runs: Record<Ack, Killed[]> = { quorum: [], one: [] };
  for (let round = 0; round < rounds; round++) {
    for (const ack of ['quorum', 'one'] as const) runs[ack].push(await killOne(context, { registry, role, ack }));
  }
  const all = [...runs.quorum, ...runs.one];
  const id = `failover.kill${registry === 'etcd' ? '.etcd' : ''}${role === 'coordinator' ? '.coordinator' : ''}`;
  const lost = (ack: Ack) => sum(runs[ack].map(({ verdict }) => verdict.lostWrites));
  return [
    figure(`${id}.rate`, 'requests/s', Math.min(...all.map(({ phase }) => ratePerSecond(phase)))),
    figure(`${id}.failedReads`, 'reads', sum(all.map(({ phase }) => phase.failedReads))),
    figure(`${id}.failedWrites`, 'writes', sum(all.map(({ phase }) => phase.failedWrites))),
    figure(`${id}.resumed`, 'ms', Math.max(...all.map(({ resumedMs }) => resumedMs))),
    figure(`${id}.slowest`, 'ms', Math.max(...all.map(({ slowestMs }) => slowestMs))),
    figure(`${id}.lost.quorum`, 'writes', lost('quorum')),
    figure(`${id}.lost.one`, 'writes', lost('one')),
  ];
}

async function killOne(context: Context, { registry, role, ack }: Round): Promise<Killed> {
  const etcd = registry === 'etcd' ? await startEtcd(context) : undefined;
  const cluster = await BenchCluster.start(context, { nodes: 3, rf: 2, registry: etcd && `etcd:${etcd.url}` });
  const load = await PacedProcess.start(context, cluster.seeds, { ...LOAD, ack });
  await sleep(WARM_UP_MS);
  tell(context, `kill, ${registry}, ${ack}: before`, await load.mark());
  const killedAtMs = performance.now();
  const victim = killNode(cluster, role);
  await sleep(WATCHED_MS);
  const phase = await load.mark();
  tell(context, `kill, ${registry}, ${ack}: ${victim} (${role}) is dead`, phase);
  tellOfEpochs(context, cluster, killedAtMs);
  const { verdict } = await load.stop();
  context.note(`${verdict.lostWrites} acknowledged writes missing, of ${verdict.lost.length} keys`);
  await cluster.stop();
  await etcd?.stop();
  const group = phase.groups[load.leaders.indexOf(victim)];
  if (group === undefined) throw new Error(`${victim} led no key`);
  return { phase, verdict, resumedMs: group.gapMs, slowestMs: group.slowestMs };
}
