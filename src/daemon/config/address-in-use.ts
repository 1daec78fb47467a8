/** Checks that a node's addresses are free, before anything uses them. */
import { statSync, unlinkSync } from 'node:fs';
import { connect, createServer, type ListenOptions } from 'node:net';
import type { HostPort } from '../../formats/addresses.js';
import { type Config, ConfigError, flagOf, type Listener } from './config.js';
import type { Ports } from './ports.js';

/**
 * Workers share a port by SO_REUSEPORT. With it two daemons could share a port unnoticed, and each would get half of
 * the connections. So the address is first bound without SO_REUSEPORT, which fails if another process has it.
 * @param own the ports of this node's orphaned workers, which the new workers are to share
 */
export async function refuseAddressInUse(config: Config, own: Ports | undefined): Promise<void> {
  const ownPorts = { listen: own?.port, redis: own?.redisPort, redisCluster: own?.redisClusterPort };
  for (const option of ['listen', 'redis', 'redisCluster'] as const) {
    const address = config[option];
    if (address === undefined || address.port === 0 || address.port === ownPorts[option]) continue;
    await tryToListen({ ...address, exclusive: true }).catch((error) => {
      throw explained(error, option);
    });
  }
  const { unix } = config;
  if (unix === undefined) return;
  // Orphans go on accepting from their socket after its path was given to another one.
  if (own === undefined && (await isServed(unix))) {
    throw new ConfigError(`--unix ${unix}: another process serves this socket`);
  }
  removeStaleSocket(unix);
  await tryToListen({ path: unix }).catch((error: Error) => {
    throw new ConfigError(`--unix ${unix}: ${error.message}`);
  });
}

export const isFree = (address: HostPort): Promise<boolean> =>
  tryToListen({ ...address, exclusive: true }).then(
    () => true,
    () => false,
  );

/** Listens for a moment. Rejects with the system's error if that is impossible. */
function tryToListen(address: ListenOptions): Promise<void> {
  return new Promise((resolve, reject) => {
    const probe = createServer().once('error', reject);
    probe.listen(address, () => probe.close(() => resolve()));
  });
}

/** The system's message for a port that is in use names no option. */
export function explained(error: NodeJS.ErrnoException, option: Listener): Error {
  if (error.code !== 'EADDRINUSE') return error;
  return new Error(`another process uses this port; choose another one with ${flagOf(option)} (${error.message})`);
}

function isServed(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = connect({ path }, () => {
      probe.destroy();
      resolve(true);
    });
    probe.once('error', () => resolve(false));
  });
}

/** Removes the socket that a killed daemon left. Other files stay: a mistyped path must not delete one. */
function removeStaleSocket(path: string): void {
  try {
    if (!statSync(path).isSocket()) throw new ConfigError(`--unix ${path}: this file exists and is not a socket`);
    unlinkSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
}
