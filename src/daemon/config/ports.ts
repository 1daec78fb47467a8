/** The ports that a node's workers share. Port 0 in the configuration is known only once a worker has bound it. */

import { formatHostPort, type HostPort } from '../../formats/addresses.js';
import type { Logger } from '../log/log.js';
import type { Config } from './config.js';

export interface Ports {
  /** The data port. */
  readonly port: number;
  /** Undefined: the node has no Redis port. */
  readonly redisPort?: number | undefined;
}

/** The configuration with the ports that are bound in place of each 0. */
export function withPorts(config: Config, bound: Ports | undefined): Config {
  const filled = (address: HostPort, port = 0): HostPort => ({ ...address, port: address.port || port });
  const { listen, redis } = config;
  return { ...config, listen: filled(listen, bound?.port), ...(redis && { redis: filled(redis, bound?.redisPort) }) };
}

/** Logs where the workers listen, and returns the TCP addresses. */
export function announce({ listen, unix, redis }: Config, log: Logger): { data: string; redis?: string } {
  const tell = (transport: string, address: string, what: string): string => {
    log.info({ event: 'listening', transport, address }, `${what} on ${address}`);
    return address;
  };
  const data = tell('tcp', formatHostPort(listen), 'data');
  if (unix !== undefined) tell('unix', unix, 'data');
  return { data, ...(redis && { redis: tell('redis', formatHostPort(redis), 'Redis clients') }) };
}
