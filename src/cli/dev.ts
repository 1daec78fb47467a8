/** `henge dev`: a whole cluster on this machine, or one in-memory node where no real one can run, until Ctrl-C. */
import { type Command, InvalidArgumentError } from 'commander';
import { loadAddon } from '../store/load.js';
import { examples, parseCount, print, valueOption } from './command.js';
import { DATA_PORT, type DevOptions, REDIS_CLUSTER_PORT, REDIS_PORT } from './dev/options.js';

const PORT_MAX = 65_535;

export function define(command: Command): void {
  command
    .addOption(valueOption('-n, --nodes <N>', 'number of nodes', parseCount, '3'))
    .addOption(valueOption('--base-port <PORT>', 'data port of the first node', parsePort, String(DATA_PORT)))
    .addOption(valueOption('--base-http-port <PORT>', 'HTTP port of the first node', parsePort, '7480'))
    .option(
      '--base-redis-port <PORT>',
      `Redis port of the first node, if it is free (default: ${REDIS_PORT}, or with another --base-port any free port)`,
      parsePort,
    )
    .option(
      '--base-redis-cluster-port <PORT>',
      `the same for clients of Redis Cluster (default: ${REDIS_CLUSTER_PORT})`,
      parsePort,
    )
    .option('--dir <FOLDER>', 'folder for registry and logs (default: a new temporary folder)')
    .option('--memory <SIZE>', 'memory of each node', '256mb')
    .addOption(valueOption('--workers <N>', 'worker processes of each node', parseCount, '1'))
    .option('--insecure', 'listen on all addresses without authentication, as the ports of a container need')
    .option('--in-memory', 'run one node in plain JavaScript (default: only where the native store cannot load)')
    .action(dev);
  examples(command, [
    'henge dev',
    'henge dev --nodes 5 --memory 64mb',
    'henge dev --dir ./cluster --base-port 9411',
    'henge dev --in-memory',
  ]);
}

/** The daemon's code is loaded only where it can run. */
async function dev(options: DevOptions, command: Command): Promise<void> {
  if (!options.inMemory) {
    const obstacle = obstacleToNodes();
    if (obstacle === undefined) return (await import('./dev/cluster.js')).runCluster(options);
    print(`${obstacle}\nAn in-memory node takes the place of the cluster.\n`);
  }
  return (await import('./dev/in-memory.js')).runInMemory(options, command);
}

function obstacleToNodes(): string | undefined {
  if (process.platform !== 'linux') return 'Real nodes run on Linux only.';
  try {
    loadAddon();
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

function parsePort(text: string): number {
  const port = parseCount(text);
  if (port > PORT_MAX) throw new InvalidArgumentError(`A port is at most ${PORT_MAX}.`);
  return port;
}
