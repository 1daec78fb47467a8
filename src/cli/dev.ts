/** `henge dev`: a whole cluster on this machine, until Ctrl-C. */
import { once } from 'node:events';
import { resolve } from 'node:path';
import type { Command } from 'commander';
import { DevCluster, type DevClusterOptions, hasLua, LUA_PACKAGES } from '../daemon/index.js';
import { examples, Failure, Interruption, parseCount, print, valueOption } from './command.js';
import { table } from './terminal.js';

const DATA_PORT = 7411;
/** Not 6379: a real Redis may want that, now or later. */
const REDIS_PORT = 7379;

interface DevOptions extends Pick<DevClusterOptions, 'nodes' | 'basePort' | 'baseHttpPort' | 'baseRedisPort'> {
  readonly dir?: string;
  readonly insecure?: boolean;
  readonly memory: string;
  readonly workers: number;
}

export function define(command: Command): void {
  command
    .addOption(valueOption('-n, --nodes <N>', 'number of nodes', parseCount, '3'))
    .addOption(valueOption('--base-port <PORT>', 'data port of the first node', parseCount, String(DATA_PORT)))
    .addOption(valueOption('--base-http-port <PORT>', 'HTTP port of the first node', parseCount, '7480'))
    .option(
      '--base-redis-port <PORT>',
      `Redis port of the first node, if it is free (default: ${REDIS_PORT}, or with another --base-port any free port)`,
      parseCount,
    )
    .option('--dir <FOLDER>', 'folder for registry and logs (default: a new temporary folder)')
    .option('--memory <SIZE>', 'memory of each node', '256mb')
    .addOption(valueOption('--workers <N>', 'worker processes of each node', parseCount, '1'))
    .option('--insecure', 'listen on all addresses without authentication, as the ports of a container need')
    .action(dev);
  examples(command, ['henge dev', 'henge dev --nodes 5 --memory 64mb', 'henge dev --dir ./cluster --base-port 9411']);
}

async function dev(options: DevOptions): Promise<void> {
  const { nodes, basePort, baseHttpPort, dir, memory, workers, insecure } = options;
  const scripts = chooseScripts();
  const cluster = await DevCluster.start({
    nodes,
    basePort,
    baseHttpPort,
    insecure,
    // A second cluster on this machine leaves the usual ports to the first.
    baseRedisPort: options.baseRedisPort ?? (basePort === DATA_PORT ? REDIS_PORT : undefined),
    ...(dir !== undefined && { folder: resolve(dir) }),
    serveArguments: [`--memory=${memory}`, `--workers=${workers}`, ...(scripts === 'on' ? ['--scripts'] : [])],
  }).catch((error: Error) => {
    throw new Failure(withOwnOptions(error.message));
  });
  const columns = [{ title: 'node' }, { title: 'data' }, { title: 'dashboard' }, { title: 'Redis clients' }];
  const rows = cluster.nodes.map(({ name, address, http, redisPort }) => [
    name,
    address,
    `http://${http}/`,
    `redis://127.0.0.1:${redisPort}`,
  ]);
  for (const line of table(columns, rows)) print(line);
  if (scripts === 'unavailable') print(`\nLua scripts are off. For them, install ${LUA_PACKAGES}.`);
  if (insecure) print('\nAnybody who reaches these ports can read and change all data.');
  print(`\nThe logs are in ${cluster.folder}. Ctrl-C stops all nodes.`);

  const failure = await Promise.race([cluster.failure, once(new Interruption().signal, 'abort').then(() => undefined)]);
  await cluster.stop();
  if (failure !== undefined) throw new Failure(failure);
}

export function chooseScripts(): 'on' | 'unavailable' | 'inherited' {
  if (process.env.HENGE_SCRIPTS) return 'inherited';
  try {
    return hasLua() ? 'on' : 'unavailable';
  } catch (error) {
    // This system cannot run a node.
    throw new Failure((error as Error).message);
  }
}

/** A node's messages name the options of `henge serve`. */
const withOwnOptions = (sentence: string): string =>
  sentence
    .replace(/--listen(?!-)/, '--base-port')
    .replace(/--http(?!-)/, '--base-http-port')
    .replace(/--redis(?!-)/, '--base-redis-port');
