/** Connects node-redis with its fastest settings. */
import { readFileSync } from 'node:fs';
import { createClient, createCluster, type RedisClientType, type RedisClusterType } from 'redis';
import { placeOfSeed, type Remote } from './contract.js';

/** The default timeout costs an AbortSignal for each command. */
const commandOptions = { timeout: 0 };
/** The defaults of Henge's near cache. */
const clientSideCache = { maxEntries: 10_000, ttl: 60_000 };

export function connectRedis({ seeds: [master = ''], ca, isNear }: Remote): Promise<RedisClientType> {
  const socket = { ...placeOfSeed(master), ...tlsOf(ca) };
  return createClient({ socket, commandOptions, ...(isNear && { clientSideCache }) }).connect();
}

export function connectCluster({ seeds, ca }: Remote): Promise<RedisClusterType> {
  const rootNodes = seeds.map((seed) => ({ socket: placeOfSeed(seed) }));
  const defaults = { socket: tlsOf(ca), commandOptions };
  return createCluster({ rootNodes, defaults, commandOptions }).connect();
}

function tlsOf(ca: string | undefined): { tls: false } | { tls: true; ca: Buffer } {
  return ca === undefined ? { tls: false } : { tls: true, ca: readFileSync(ca) };
}
