/** The ports that a node's workers share. Port 0 in the configuration is known only once a worker has bound it. */

import { formatHostPort, type HostPort, isWildcard } from '../../formats/addresses.js';
import type { Logger } from '../log/log.js';
import type { Config } from './config.js';
import { reachableAddress } from './machine.js';

export interface Ports {
  /** The data port. */
  readonly port: number;
  /** Undefined: the node has no Redis port. */
  readonly redisPort?: number | undefined;
  readonly redisClusterPort?: number | undefined;
}

/** The configuration with the ports that are bound in place of each 0. */
export function withPorts(config: Config, bound: Ports | undefined): Config {
  const filled = (address: HostPort, port = 0): HostPort => ({ ...address, port: address.port || port });
  const { listen, redis, redisCluster } = config;
  return {
    ...config,
    listen: filled(listen, bound?.port),
    ...(redis && { redis: filled(redis, bound?.redisPort) }),
    ...(redisCluster && { redisCluster: filled(redisCluster, bound?.redisClusterPort) }),
  };
}

/** Where other machines reach a listener, unless an option says so. */
export const reachableAt = (host: string, port: number): string =>
  formatHostPort({ host: isWildcard(host) ? (reachableAddress() ?? host) : host, port });

/**
 * Where clients are sent for the cluster port; undefined: the node has none. It has the host of `--advertise` if that
 * leads to it, because the node's certificate names that host.
 */
export function clusterPortAddressOf({ listen, advertise, redisCluster }: Config, port = 0): string | undefined {
  if (redisCluster === undefined) return undefined;
  const isAdvertised = advertise !== undefined && (isWildcard(redisCluster.host) || redisCluster.host === listen.host);
  return reachableAt(isAdvertised ? advertise.host : redisCluster.host, port);
}

/**
 * Whether a node can send clients to another member. If both name the same address, such as 127.0.0.1:6380 on two
 * machines, a client would come back to the same node for ever.
 */
export const hasClusterPort = ({ redisCluster }: { readonly redisCluster?: string }, own: string): boolean =>
  redisCluster !== undefined && redisCluster !== own;

/** Logs where the workers listen, and returns the TCP addresses. */
export function announce(
  { listen, unix, redis, redisCluster }: Config,
  log: Logger,
): { data: string; redis?: string; redisCluster?: string } {
  const tell = (transport: string, address: string, what: string): string => {
    log.info({ event: 'listening', transport, address }, `${what} on ${address}`);
    return address;
  };
  const data = tell('tcp', formatHostPort(listen), 'data');
  if (unix !== undefined) tell('unix', unix, 'data');
  return {
    data,
    ...(redis && { redis: tell('redis', formatHostPort(redis), 'Redis clients') }),
    ...(redisCluster && { redisCluster: tell('redis-cluster', formatHostPort(redisCluster), 'Redis Cluster clients') }),
  };
}
