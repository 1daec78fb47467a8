/**
 * One Node process that caches objects and large text with Henge's client, against the fastest of ioredis (with and
 * without auto-pipelining) and node-redis with JSON. The load is 90 % gets and 10 % sets. The server runs on one core
 * and the client on the other.
 *
 * The fastest peer is chosen for each case. Henge has its default options, without compression. Each round is a fresh
 * process that runs all cases in turn. The suite uses the `node` and the `redis-server` in PATH.
 */

import { versionOf } from '../rig/process.js';
import type { LoadResult } from '../src/bench/load/index.js';
import { median } from '../src/bench/report/index.js';
import type { ClientName } from './compare/contenders/index.js';
import type { ValueTraffic } from './load/traffic.js';
import { ClientProcess, fillServers } from './measure/client.js';
import type { Connection } from './measure/load-process.js';
import { alternate, type Context, chosen, type Measurement, type Suite } from './suite.js';
import { CORES, installed, start } from './targets/targets.js';
import { packageVersion } from './versions.js';

export interface ValueCase extends Omit<ValueTraffic, 'kind'> {
  readonly name: string;
  readonly inFlight: number;
}

/** Keys far outnumber the calls in flight, so that few reads of one key can share a request. */
const CASES: readonly ValueCase[] = [
  { name: 'row', value: 'row', keys: 4_000, inFlight: 64 },
  { name: 'rows20', value: 'rows20', keys: 2_000, inFlight: 64 },
  { name: 'getOrSet', value: 'rows20', keys: 2_000, inFlight: 64, isGetOrSet: true },
  { name: 'response', value: 'response', keys: 2_000, inFlight: 64 },
  { name: 'dictionary', value: 'dictionary', keys: 2_000, inFlight: 64 },
  { name: 'rows500', value: 'rows500', keys: 256, inFlight: 8 },
  { name: 'text', value: 'text', keys: 64, inFlight: 4 },
  { name: 'bytes', value: 'bytes', keys: 32, inFlight: 4 },
];
const PEERS = ['ioredis', 'ioredis-auto', 'node-redis'] as const;

interface Side {
  readonly driver: ClientName;
  readonly seed: string;
  /** Calls a second, by round and case. */
  readonly speeds: number[][];
}

export const valuesSuite: Suite = {
  name: 'values',
  summary: 'one Node client process with rows, API responses and large text, against clients of Redis with JSON',
  run: (context) => compareValues(context, { suite: 'values', cases: chosen(context, CASES), peers: PEERS }),
};

interface Comparison {
  readonly suite: string;
  readonly cases: readonly ValueCase[];
  readonly peers: readonly ClientName[];
}

/** Calls a second in each case, against the fastest of the peers. */
export async function compareValues(context: Context, { suite, cases, peers }: Comparison): Promise<Measurement[]> {
  const sides = await startSides(context, cases, peers);
  const [rounds, warmupMs, durationMs] = context.isQuick ? [2, 200, 300] : [5, 500, 1_500];
  await alternate(sides, rounds, async ({ driver, seed, speeds }, round) => {
    // One process runs all cases, so the client's code sees values of several shapes, as it does in an app.
    await using client = new ClientProcess(connectionOf(driver, seed));
    const results: LoadResult[] = [];
    for (const test of cases) {
      await client.open(trafficOf(test));
      results.push(await client.run({ inFlight: test.inFlight, warmupMs, durationMs, isStrict: true }));
    }
    if (results.some(({ misses }) => misses > 0)) throw new Error(`${driver} missed keys that had been set`);
    speeds.push(results.map(({ perSecond }) => perSecond));
    const costs = results.map((result, at) => `${cases[at]?.name} ${result.cpuUsPerCall.toFixed(1)}`);
    context.note(`round ${round + 1}, ${driver}, us of CPU an operation: ${costs.join(', ')}`);
  });
  return cases.map(({ name }, at) => compare(`${suite}.${name}`, sides, at));
}

const trafficOf = (test: ValueCase): ValueTraffic => ({ kind: 'values', ...test });

function connectionOf(client: ClientName, seed: string): Connection {
  return { client, seeds: [seed], options: { deadlineMs: 10_000 } };
}

/** Starts and fills the servers. Henge's side is the first. */
async function startSides(
  context: Context,
  cases: readonly ValueCase[],
  peers: readonly ClientName[],
): Promise<Side[]> {
  const sides: Side[] = [];
  const distinct = cases.filter(({ value }, at) => cases.findIndex((other) => other.value === value) === at);
  for (const name of await installed(context, ['henge', 'redis-server'])) {
    const seed = `127.0.0.1:${(await start(context, name, { core: CORES.server })).port}`;
    const drivers = name === 'henge' ? ([name] as const) : peers;
    await fillServers(connectionOf(name === 'henge' ? name : 'node-redis', seed), distinct.map(trafficOf));
    sides.push(...drivers.map((driver) => ({ driver, seed, speeds: [] })));
  }
  context.note(`Node ${process.version}, redis-server ${versionOf('redis-server') ?? 'missing'}`);
  for (const name of ['ioredis', 'redis']) context.version(name, packageVersion(name) ?? 'unknown');
  return sides;
}

function compare(id: string, sides: readonly Side[], at: number): Measurement {
  const [ours, ...peers] = sides.map(({ driver, speeds }) => ({
    name: driver,
    values: speeds.map((round) => round[at] as number),
  }));
  const [fastest] = peers.sort((a, b) => median(b.values) - median(a.values));
  return { id, unit: 'ops/s', values: ours?.values ?? [], ...(fastest && { against: fastest }) };
}
