/**
 * What eviction costs, and what it leaves to the replicas.
 *
 * `speed`: half of the requests are sets. One node has room for all items, the other one for a quarter of them, so it
 * evicts with almost every set.
 *
 * `workers`: two workers against one, on full nodes. Nine of ten requests are sets, mostly of absent keys. With fewer
 * than three cores the workers compete with the load generator, so the CPU time says more than the throughput.
 *
 * `quotas`: the same load on two full nodes. One has 64 quotas, and the keys are above the maximum of theirs.
 *
 * `failover`: an app reads through two nodes whose memory is full, and one of them is killed. The same reads are made
 * before and after, without setting what is missing, so the figures tell what the replicas had kept.
 */

import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BenchCluster } from '../rig/bench-cluster.js';
import { temporaryFolder } from '../rig/folders.js';
import { inLanes } from '../src/bench/load/index.js';
import { formatNumber } from '../src/bench/report/index.js';
import { whereIs } from '../src/cli/report.js';
import { Henge } from '../src/index.js';
import { HENGE, placeOf, type Servers, startServers, type Tuning } from './compare/contenders/index.js';
import { keyOf } from './load/items.js';
import { fill } from './load/native.js';
import { type NativeSide, nativeRounds } from './load/native-rounds.js';
import { CALL_P99 } from './percentiles.js';
import { type Context, type Measurement, measureCases, type Suite, versus } from './suite.js';
import { syntheticTraces } from './traces/trace.js';

const MIB = 1024 * 1024;

export const evictionSuite: Suite = {
  name: 'eviction',
  summary: 'a full memory against one with room, and hits before and after a node of a full cluster dies',
  run: (context) =>
    measureCases(context, [
      { name: 'speed', measure: speedFigures },
      { name: 'quotas', measure: quotaFigures },
      { name: 'workers', measure: workerFigures },
      { name: 'failover', measure: failoverFigures },
    ]),
};

/** Items of 100 and of 4,000 bytes that fill 256 MiB. */
const LOADS = [
  { valueBytes: 100, keys: 1_800_000 },
  { valueBytes: 4_000, keys: 64_000 },
] as const;

type Fill = Readonly<Record<'memoryBytes' | 'keys' | 'valueBytes', number>>;

async function filledNode(context: Context, order: Fill, tuning?: Tuning): Promise<Servers> {
  const { memoryBytes, keys, valueBytes } = order;
  const servers = await startServers(context, HENGE, { nodes: 1, copies: 1, memoryBytes }, tuning);
  await fill(placeOf(servers), keys, { 'value-bytes': valueBytes });
  return servers;
}

async function speedFigures(context: Context): Promise<Measurement[]> {
  const measurements: Measurement[] = [];
  for (const { valueBytes, keys } of LOADS) {
    const ample = await filledNode(context, { memoryBytes: 1_024 * MIB, keys, valueBytes });
    const full = await filledNode(context, { memoryBytes: 64 * MIB, keys, valueBytes });
    for (const depth of [1, 32]) {
      const id = `eviction.${valueBytes}.depth${depth}`;
      const options = { keys, depth, 'value-bytes': valueBytes, 'set-share': 0.5 };
      const sides = Object.entries({ full, ample }).map(([name, servers]) => ({ name, servers, options }));
      const figure = versus(await nativeRounds(context, id, sides), 'with room');
      measurements.push(figure(id, 'ops/s', ({ perSecond }) => perSecond));
      measurements.push(figure(`${id}.p99`, 'ms', CALL_P99));
    }
    await Promise.all([ample.stop(), full.stop()]);
  }
  return measurements;
}

async function quotaFigures(context: Context): Promise<Measurement[]> {
  const others = Array.from({ length: 63 }, (_, team) => ({ prefix: `team${team}:`, min: '1%' }));
  const file = join(temporaryFolder(join(tmpdir(), 'henge-bench-'), context.defer), 'quotas.json');
  await writeFile(file, JSON.stringify({ quotas: [{ prefix: 'key:', max: '30%' }, ...others] }));
  const measurements: Measurement[] = [];
  for (const { valueBytes, keys } of LOADS) {
    const id = `eviction.quotas.${valueBytes}`;
    const options = { keys, depth: 32, 'value-bytes': valueBytes, 'set-share': 0.5 };
    const sides: NativeSide[] = [];
    for (const [name, henge] of Object.entries({ quotas: ['--quota-file', file], none: [] })) {
      const servers = await filledNode(context, { memoryBytes: 64 * MIB, keys, valueBytes }, { henge });
      sides.push({ name, servers, options });
    }
    const figure = versus(await nativeRounds(context, id, sides), 'no quotas');
    measurements.push(figure(id, 'ops/s', ({ perSecond }) => perSecond));
    await Promise.all(sides.map(({ servers }) => servers.stop()));
  }
  return measurements;
}

/** Above 1 GiB a store has too many regions to read them all for an eviction. A quarter of the keys overfill it. */
const INSERTS = { memoryBytes: 2_048 * MIB, valueBytes: 1_000, keys: 9_000_000 } as const;

async function workerFigures(context: Context): Promise<Measurement[]> {
  const { valueBytes, keys } = INSERTS;
  const id = 'eviction.workers';
  const options = { keys, depth: 32, 'value-bytes': valueBytes, 'set-share': 0.9 };
  const sides: NativeSide[] = [];
  for (const [name, workers] of Object.entries({ two: 2, one: 1 })) {
    const tuning = { henge: [`--workers=${workers}`], isUnconfined: true };
    const servers = await filledNode(context, { ...INSERTS, keys: keys / 4 }, tuning);
    sides.push({ name, servers, options });
  }
  const figure = versus(await nativeRounds(context, id, sides), 'one worker');
  await Promise.all(sides.map(({ servers }) => servers.stop()));
  return [
    figure(id, 'ops/s', ({ perSecond }) => perSecond),
    { ...figure(`${id}.cpu`, 'us/op', ({ cpuMicroseconds }) => cpuMicroseconds), ratio: 'theirs/ours' },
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
