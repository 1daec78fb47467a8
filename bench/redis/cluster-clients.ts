/**
 * The cluster port against Redis Cluster, on three nodes with one copy.
 *
 * `redis-benchmark --cluster` gives each pipeline a random slot of its master, so both sides get the same keys in all
 * 16,384 slots. The figures `refresh` are the time that a client takes to read the slot map, which has three ranges on
 * Redis and about 1,800 on Henge.
 */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { Cluster } from 'ioredis';
import { createCluster } from 'redis';
import { PYTHON } from '../../rig/paths.js';
import { SLOTS } from '../../src/ring/index.js';
import { HENGE, startServers } from '../compare/contenders/index.js';
import { installedRedis } from '../measure/programs.js';
import { type Case, type Measurement, versus } from '../suite.js';
import { DEPTH } from './forwarding.js';
import { match, runRound, type Side } from './redis-benchmark.js';

const SHAPE = { nodes: 3, copies: 1, memoryBytes: 256 * 2 ** 20 };
const KEYS_PER_SLOT = 6;
/** Seven pipelines of random sets for each slot, which leave about one key in a thousand missing. */
const FILL_REQUESTS = 7 * SLOTS * DEPTH;
const REFRESHES = 9;

const REDIS_PY = `import sys, time
from redis.cluster import RedisCluster
client = RedisCluster.from_url(sys.argv[1])
for _ in range(${REFRESHES}):
    began = time.perf_counter()
    client.nodes_manager.initialize()
    print(1000 * (time.perf_counter() - began))`;

/** Each gives the milliseconds of its refreshes. */
const REFRESHERS: Readonly<Record<string, (url: string) => Promise<number[]>>> = {
  async ioredis(url) {
    const client = new Cluster([url]);
    await once(client, 'ready');
    return timesOf(promisify(client.refreshSlotsCache.bind(client))).finally(() => client.disconnect());
  },
  async 'node-redis'(url) {
    const client = await createCluster({ rootNodes: [{ url }] }).connect();
    return timesOf(() => client._slots.rediscover()).finally(() => client.destroy());
  },
  ...(existsSync(PYTHON) && {
    async 'redis-py'(url) {
      const { stdout } = await promisify(execFile)(PYTHON, ['-c', REDIS_PY, url]);
      return stdout.trim().split('\n').map(Number);
    },
  }),
};

export const clusterClients: Case = {
  name: 'cluster',
  async measure(context) {
    const program = installedRedis(context);
    if (program === undefined) return [];
    const generator = join(dirname(program.server), 'redis-benchmark');
    const henge = await startServers(context, HENGE, SHAPE, { henge: ['--redis-cluster=127.0.0.1:0'] });
    const redis = await startServers(context, program, SHAPE);
    const sides: [Side, Side] = [
      { name: HENGE.name, address: henge.henge?.node('a').redisCluster ?? '', servers: henge },
      { name: `${program.name} Cluster`, address: redis.seeds[0] ?? '', servers: redis },
    ];
    const load = { depth: DEPTH, keys: KEYS_PER_SLOT, generator, isCluster: true };
    for (const side of sides) await runRound(side, { ...load, test: 'set' }, FILL_REQUESTS);
    const measurements: Measurement[] = await match(context, 'redis.cluster.get', sides, { ...load, test: 'get' });
    for (const [name, refresh] of Object.entries(REFRESHERS)) {
      const times = [];
      for (const { address } of sides) times.push(await refresh(`redis://${address}`));
      measurements.push(versus(times, sides[1].name)(`redis.cluster.refresh.${name}`, 'ms', Number));
    }
    await Promise.all([henge.stop(), redis.stop()]);
    return measurements;
  },
};

async function timesOf(refresh: () => Promise<unknown>): Promise<number[]> {
  const times = [];
  for (let round = 0; round < REFRESHES; round++) {
    const beganMs = performance.now();
    await refresh();
    times.push(performance.now() - beganMs);
  }
  return times;
}
