/**
 * A single Node process that uses Henge's client, against ioredis (with its defaults, and with auto-pipelining),
 * node-redis, Valkey's own client GLIDE, and memjs.
 *
 * The load is 90 % gets and 10 % sets of 100-byte strings over 100,000 existing keys, with 64 and 512 calls in flight.
 * A further case has one call in flight and is compared with a bare socket. The server runs on one core and the client
 * on the other, in a fresh process for each round. With --kill the suite instead measures what callers notice when
 * workers are killed (load/kill.ts).
 */

import type { LoadResult } from '../src/bench/load/index.js';
import { formatNumber, median } from '../src/bench/report/index.js';
import { serveScript } from './load/child.js';
import { killFigures } from './load/kill.js';
import { fillServers, runRound } from './measure/client.js';
import type { Connection } from './measure/load-process.js';
import { type Context, type Measurement, roundsOf, type Suite } from './suite.js';
import { CORES, installed, start, type TargetName } from './targets/targets.js';
import { packageVersion } from './versions.js';

const TRAFFIC = { kind: 'strings', keys: 100_000 } as const;

/** The clients as the figures name them. */
type DriverName = Exclude<Connection['client'], 'glide'> | 'valkey-glide';

interface Side {
  readonly driver: DriverName;
  readonly port: number;
}

type Results = ReadonlyMap<DriverName, readonly LoadResult[]>;

/** The other clients, each with its server and its npm package. */
const PEERS: readonly { readonly driver: DriverName; readonly target: TargetName; readonly package: string }[] = [
  { driver: 'ioredis-auto', target: 'redis-server', package: 'ioredis' },
  { driver: 'ioredis', target: 'redis-server', package: 'ioredis' },
  { driver: 'node-redis', target: 'redis-server', package: 'redis' },
  { driver: 'valkey-glide', target: 'redis-server', package: '@valkey/valkey-glide' },
  { driver: 'memjs', target: 'memcached', package: 'memjs' },
];

export const clientSuite: Suite = {
  name: 'client',
  summary: 'one Node client process against those of Redis, Valkey and memcached',
  async run(context) {
    if (context.isKilling) return killFigures(context);
    const sides = await startSides(context);
    const at64 = await measure(context, sides, 64);
    const at512 = await measure(context, sides, 512);
    const echo: Side = { driver: 'echo', port: (await serveScript(context, 'load/echo')).port };
    const at1 = await measure(context, [...sides.filter(({ driver }) => driver === 'henge'), echo], 1);
    return [
      ...throughput('client.inflight64', at64),
      ...throughput('client.inflight512', at512),
      ...cpu(at64),
      ...depth1(at1),
    ];
  },
};

async function startSides(context: Context): Promise<Side[]> {
  const names = await installed(context, ['henge', 'redis-server', 'memcached']);
  const sides: Side[] = [];
  for (const name of names) {
    const { port } = await start(context, name, { core: CORES.server });
    const drivers = name === 'henge' ? ['henge' as const] : clientsOf(context, name);
    const own = drivers.map((driver) => ({ driver, port }));
    // Fills each server once: all its clients use the same values.
    if (own[0] !== undefined) await fillServers(connectionOf(own[0]), [TRAFFIC]);
    sides.push(...own);
  }
  return sides;
}

function clientsOf(context: Context, target: TargetName): DriverName[] {
  return PEERS.filter((peer) => peer.target === target).flatMap((peer) => {
    const version = packageVersion(peer.package);
    if (version === undefined) {
      context.note(`npm package ${peer.package} is not installed: ${peer.driver} skipped`);
      return [];
    }
    context.version(peer.package, version);
    return [peer.driver];
  });
}

function connectionOf({ driver, port }: Side): Connection {
  return { client: driver === 'valkey-glide' ? 'glide' : driver, seeds: [`127.0.0.1:${port}`] };
}

const p50UsOf = ({ latencyMs }: LoadResult): number => latencyMs.p50 * 1_000;

async function measure(context: Context, sides: readonly Side[], inFlight: number): Promise<Results> {
  const [rounds, durationMs] = context.isQuick ? [3, 500] : [9, 4000];
  const results = await roundsOf(sides, rounds, async ({ driver, port }, round) => {
    const load = { traffic: { ...TRAFFIC, seed: round + 1 }, inFlight, warmupMs: durationMs / 4, durationMs };
    const result = await runRound(connectionOf({ driver, port }), load);
    const speed = `${formatNumber(Math.round(result.perSecond))} ops/s`;
    const cost = `${formatNumber(result.cpuUsPerCall)} us of CPU an operation`;
    const p50 = `p50 ${formatNumber(p50UsOf(result))} us`;
    context.note(`${inFlight} in flight, round ${round + 1}, ${driver}: ${speed}, ${cost}, ${p50}`);
    if (result.misses > 0) context.note(`${driver} missed ${result.misses} keys that had been set`);
    return result;
  });
  return new Map(sides.map(({ driver }, at) => [driver, results[at] ?? []]));
}

/**
 * The goal compares Henge with the fastest client of redis-server. Every other client also has its own figure.
 */
function throughput(id: string, results: Results): Measurement[] {
  const compare = (name: string, driver: DriverName): Measurement => ({
    id: name,
    unit: 'ops/s',
    values: speeds(results, 'henge'),
    against: { name: driver, values: speeds(results, driver) },
  });
  const redis = present(results, 'redis-server');
  const fastest = redis.sort((a, b) => median(speeds(results, b)) - median(speeds(results, a))).slice(0, 1);
  const all = present(results);
  return [...fastest.map((driver) => compare(id, driver)), ...all.map((driver) => compare(`${id}.${driver}`, driver))];
}

/** The measured clients of this server, or of all servers. */
function present(results: Results, server?: TargetName): DriverName[] {
  const peers = PEERS.filter(({ driver, target }) => results.has(driver) && target === (server ?? target));
  return peers.map(({ driver }) => driver);
}

function speeds(results: Results, driver: DriverName): number[] {
  return (results.get(driver) ?? []).map(({ perSecond }) => perSecond);
}

/** CPU time that the client's process spends on an operation, with 64 in flight. */
function cpu(results: Results): Measurement[] {
  const costs = (driver: DriverName) => (results.get(driver) ?? []).map((result) => result.cpuUsPerCall);
  return present(results).map((driver) => ({
    id: driver === 'ioredis-auto' ? 'client.cpu' : `client.cpu.${driver}`,
    unit: 'us/op',
    values: costs('henge'),
    against: { name: driver, values: costs(driver) },
  }));
}

function depth1(results: Results): Measurement[] {
  const p50 = (driver: DriverName) => (results.get(driver) ?? []).map(p50UsOf);
  return [
    { id: 'client.depth1', unit: 'us', values: p50('henge'), against: { name: 'bare echo', values: p50('echo') } },
  ];
}
