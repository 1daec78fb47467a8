/**
 * How fast items reach a joining node: the time from the publishing of the change until all copies are in sync, with
 * the hand-over of every slot. In the same rounds Redis Cluster's own tool moves the same items to an empty master with
 * as many copies; that command is timed until the master's replica has them too. Both are timed without callers, and
 * again under the same load of reads and writes, whose p99 is reported too.
 *
 * The result counts the copies that the new servers have at the end.
 */

import { isInstalled, versionOf } from '../../rig/process.js';
import { formatNumber } from '../../src/bench/report/index.js';
import { sleep, tell, WARM_UP_MS } from '../failover/load.js';
import { keyOf, VALUE_BYTES } from '../load/items.js';
import type { PacedOptions } from '../load/paced.js';
import { PacedProcess } from '../load/paced-process.js';
import { type Cluster, measureJoin } from '../measure/membership.js';
import type { Context, Measurement } from '../suite.js';
import { RedisCluster } from '../targets/redis-cluster.js';
import { filledCluster } from './change.js';

const MASTERS = 3;
const LOAD: PacedOptions = {
  ratePerSecond: 10_000,
  writeShare: 0.2,
  ack: 'one',
  keys: 20_000,
  writeDeadlineMs: 30_000,
};

interface Kind {
  readonly name: string;
  readonly rf: number;
  readonly load?: PacedOptions;
}

const KINDS: readonly Kind[] = [
  { name: 'rebalance.speed', rf: 2 },
  { name: 'rebalance.speed.rf1', rf: 1 },
  { name: 'rebalance.speed.loaded', rf: 2, load: LOAD },
];

interface Move {
  readonly perSecond: number;
  /** The callers' p99 in milliseconds; NaN without callers. */
  readonly p99Ms: number;
}

export async function speedFigures(context: Context): Promise<Measurement[]> {
  const [rounds, keys] = context.isQuick ? [1, 100_000] : [3, 1_000_000];
  const hasRedis = isInstalled('redis-server') && isInstalled('redis-cli');
  if (hasRedis) context.version('redis-server', versionOf('redis-server') ?? '');
  else context.note('redis-server and redis-cli are not installed: nothing to compare the speed with');
  const ours = new Map<Kind, Move[]>(KINDS.map((kind) => [kind, []]));
  const theirs = new Map<Kind, Move[]>(KINDS.map((kind) => [kind, []]));
  for (let round = 0; round < rounds; round++) {
    for (const [kind, moves] of ours) {
      moves.push(await join(context, kind, await filledHenge(context, kind, keys)));
      if (hasRedis) theirs.get(kind)?.push(await join(context, kind, await filledRedis(context, kind, keys)));
    }
  }
  return [...ours].flatMap(([kind, moves]) => figuresOf(kind, moves, theirs.get(kind) ?? []));
}

function figuresOf({ name, load }: Kind, ours: readonly Move[], theirs: readonly Move[]): Measurement[] {
  const measurement = (id: string, unit: string, value: (move: Move) => number): Measurement => ({
    id,
    unit,
    values: ours.map(value),
    ...(theirs.length > 0 && { against: { name: 'redis-cli rebalance', values: theirs.map(value) } }),
  });
  const speed = measurement(name, 'copies/s', ({ perSecond }) => perSecond);
  return load === undefined ? [speed] : [speed, measurement(`${name}.p99`, 'ms', ({ p99Ms }) => p99Ms)];
}

async function join(context: Context, { name, rf, load }: Kind, cluster: Cluster): Promise<Move> {
  const callers = cluster instanceof RedisCluster ? 'redis-cluster' : 'henge';
  const paced = load && (await PacedProcess.start(context, cluster.seeds, load, callers));
  if (paced !== undefined) await sleep(context.isQuick ? 1_000 : WARM_UP_MS);
  const onMove = () => paced?.mark();
  const { copiesMoved, seconds } = await measureJoin(cluster, { rf, onMove, redisMethod: 'rebalance' });
  const phase = await paced?.mark();
  if (phase !== undefined) tell(context, `${name}, ${callers}: during the join`, phase);
  await paced?.stop();
  await cluster.stop();
  context.note(`${name}, ${callers}: ${formatNumber(copiesMoved)} copies in ${seconds.toFixed(2)} s`);
  return { perSecond: copiesMoved / seconds, p99Ms: phase?.callMs.p99 ?? Number.NaN };
}

async function filledHenge(context: Context, { rf }: Kind, keys: number): Promise<Cluster> {
  const { cluster, client } = await filledCluster(context, { nodes: MASTERS, rf }, keys);
  await client.close();
  return cluster;
}

async function filledRedis(context: Context, { rf }: Kind, keys: number): Promise<Cluster> {
  const cluster = await RedisCluster.start(context, MASTERS, { replicas: rf - 1 });
  await cluster.fill(
    Array.from({ length: keys }, (_, index) => keyOf(index)),
    'v'.repeat(VALUE_BYTES),
  );
  return cluster;
}
