/**
 * What eviction costs, and what it leaves to the replicas.
 *
 * `speed`: half of the requests are sets. One node has room for all items, the other one for a quarter of them, so it
 * evicts with almost every set.
 *
 * `failover`: an app reads through two nodes whose memory is full, and one of them is killed. The same reads are made
 * before and after, without setting what is missing, so the figures tell what the replicas had kept.
 */

import { inLanes } from '../src/bench/load/index.js';
import { formatNumber } from '../src/bench/report/index.js';
import { whereIs } from '../src/cli/report.js';
import { Henge } from '../src/index.js';
import { keyOf } from './load/closed.js';
import { fill, type LoadResult, load } from './load/native.js';
import { alternate, type Context, type Measurement, measureCases, type Suite } from './suite.js';
import { BenchCluster } from './targets/cluster.js';
import type { Target } from './targets/process.js';
import { CORES, start } from './targets/targets.js';
import { syntheticTraces } from './traces/trace.js';

const MIB = 1024 * 1024;

export const evictionSuite: Suite = {
  name: 'eviction',
  summary: 'a full memory against one with room, and hits before and after a node of a full cluster dies',
  run: (context) =>
    measureCases(context, [
      { name: 'speed', measure: speedFigures },
      { name: 'failover', measure: failoverFigures },
    ]),
};

/** Items of 100 and of 4,000 bytes that fill 256 MiB. */
const LOADS = [
  { valueBytes: 100, keys: 1_800_000 },
  { valueBytes: 4_000, keys: 64_000 },
] as const;
const CONNECTIONS = 50;

async function speedFigures(context: Context): Promise<Measurement[]> {
  const measurements: Measurement[] = [];
  for (const { valueBytes, keys } of LOADS) {
    const ample = await start(context, 'henge', { core: CORES.server });
    const full = await start(context, 'henge', { core: CORES.server, memoryBytes: 64 * MIB });
    for (const target of [ample, full]) await fill(target, keys, { 'value-bytes': valueBytes });
    for (const depth of [1, 32]) {
      const options = { keys, depth, connections: CONNECTIONS, 'value-bytes': valueBytes, 'set-share': 0.5 };
      measurements.push(...(await compare(context, `eviction.${valueBytes}.depth${depth}`, [ample, full], options)));
    }
    await Promise.all([ample.stop(), full.stop()]);
  }
  return measurements;
}

async function compare(
  context: Context,
  id: string,
  [ample, full]: readonly [Target, Target],
  options: Readonly<Record<string, number>>,
): Promise<Measurement[]> {
  const [rounds, seconds] = context.isQuick ? [3, 1.5] : [7, 4];
  const results = new Map<Target, LoadResult[]>([
    [ample, []],
    [full, []],
  ]);
  await alternate([ample, full], rounds, async (target, round) => {
    const result = await load(target, { ...options, seconds, 'warm-up': seconds / 5, seed: round + 1 });
    results.get(target)?.push(result);
    const speed = formatNumber(Math.round(result.operations / result.seconds));
    context.note(
      `${id} round ${round + 1} ${target === full ? 'full' : 'ample'}: ${speed} ops/s, p99 ${result.p99} us`,
    );
  });
  const figure = (name: string, unit: string, of: (result: LoadResult) => number): Measurement => ({
    id: `${id}${name}`,
    unit,
    values: (results.get(full) ?? []).map(of),
    against: { name: 'with room', values: (results.get(ample) ?? []).map(of) },
  });
  return [
    figure('', 'ops/s', ({ operations, seconds: took }) => operations / took),
    figure('.p99', 'ms', ({ p99 }) => p99 / 1000),
  ];
}

const VICTIM = 'b';
const LANES = 256;
/** The last requests of the trace are made before and after the node's death. */
const COMPARED_SHARE = 0.1;

async function failoverFigures(context: Context): Promise<Measurement[]> {
  const [trace] = syntheticTraces(context.isQuick ? 200_000 : 600_000);
  if (trace === undefined) throw new Error('there is no trace');
  const cluster = await BenchCluster.start(context, { nodes: 2, rf: 2, memory: '72mb' });
  const client = await Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 10_000 });
  context.defer(() => client.close());
  const keys = Array.from(trace.valueBytes, (_, item) => keyOf(item));
  const from = Math.floor(trace.items.length * (1 - COMPARED_SHARE));

  const wasHit = async (item: number) => (await client.get(keys[item] as string)) !== undefined;
  const readThrough = async (item: number): Promise<void> => {
    if (!(await wasHit(item))) await client.set(keys[item] as string, Buffer.alloc(trace.valueBytes[item] ?? 0));
  };
  await inLanes(trace.items.subarray(0, from), LANES, readThrough);

  const places = await whereIs(client, keys);
  const concerned = trace.items.subarray(from).filter((item) => places[item]?.node === VICTIM);
  const hitShare = async (): Promise<number> => {
    let hits = 0;
    await inLanes(concerned, LANES, async (item) => {
      if (await wasHit(item)) hits++;
    });
    return hits / concerned.length;
  };
  const before = await hitShare();
  await cluster.node(VICTIM).kill();
  const after = await hitShare();
  context.note(`hits before ${before.toFixed(4)}, after ${after.toFixed(4)}, ${formatNumber(concerned.length)} reads`);
  return [{ id: 'eviction.failover.hits', unit: '', values: [after], against: { name: 'before', values: [before] } }];
}
