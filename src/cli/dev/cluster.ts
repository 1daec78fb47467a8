/** `henge dev` where the native store loads: a cluster of real nodes. */
import { once } from 'node:events';
import { resolve } from 'node:path';
import { DevCluster } from '../../daemon/index.js';
import { Failure, Interruption, print } from '../command.js';
import { table } from '../terminal.js';
import { DATA_PORT, type DevOptions, REDIS_CLUSTER_PORT, REDIS_PORT } from './options.js';

export async function runCluster(options: DevOptions): Promise<void> {
  const { nodes, basePort, baseHttpPort, dir, memory, workers, insecure } = options;
  const cluster = await DevCluster.start({
    nodes,
    basePort,
    baseHttpPort,
    insecure,
    // A second cluster on this machine leaves the usual ports to the first.
    baseRedisPort: options.baseRedisPort ?? (basePort === DATA_PORT ? REDIS_PORT : undefined),
    baseRedisClusterPort: options.baseRedisClusterPort ?? (basePort === DATA_PORT ? REDIS_CLUSTER_PORT : undefined),
    ...(dir !== undefined && { folder: resolve(dir) }),
    serveArguments: [`--memory=${memory}`, `--workers=${workers}`],
  }).catch((error: Error) => {
    throw new Failure(withOwnOptions(error.message));
  });
  const columns = ['node', 'data', 'dashboard', 'Redis clients', 'Redis Cluster clients'].map((title) => ({ title }));
  const rows = cluster.nodes.map(({ name, address, http, redisPort, redisClusterPort }) => [
    name,
    address,
    `http://${http}/`,
    `redis://127.0.0.1:${redisPort}`,
    `127.0.0.1:${redisClusterPort}`,
  ]);
  for (const line of table(columns, rows)) print(line);
  if (insecure) print('\nAnybody who reaches these ports can read and change all data.');
  print(`\nThe logs are in ${cluster.folder}. Ctrl-C stops all nodes.`);

  const failure = await Promise.race([cluster.failure, once(new Interruption().signal, 'abort').then(() => undefined)]);
  await cluster.stop();
  if (failure !== undefined) throw new Failure(failure);
}

/** A node's messages name the options of `henge serve`. */
const withOwnOptions = (sentence: string): string =>
  sentence
    .replace(/--listen(?!-)/, '--base-port')
    .replace(/--http(?!-)/, '--base-http-port')
    .replace(/--redis(?!-)/, '--base-redis-port')
    .replace(/--redis-cluster(?!-)/, '--base-redis-cluster-port');
