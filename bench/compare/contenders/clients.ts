/** The Node clients that are tried with each product. */
import type { Product } from '../../../rig/programs.js';

/** Each client's name for readers, and its npm package. */
export const CLIENTS = {
  henge: { name: 'henge', package: undefined },
  ioredis: { name: 'ioredis', package: 'ioredis' },
  'ioredis-auto': { name: 'ioredis, auto-pipelining', package: 'ioredis' },
  'iovalkey-auto': { name: 'iovalkey, auto-pipelining', package: 'iovalkey' },
  'node-redis': { name: 'node-redis', package: 'redis' },
  glide: { name: 'GLIDE', package: '@valkey/valkey-glide' },
  memjs: { name: 'memjs', package: 'memjs' },
} as const;

export type ClientName = keyof typeof CLIENTS;

const BY_PRODUCT: Readonly<Record<Product, readonly [ClientName, ...ClientName[]]>> = {
  henge: ['henge'],
  redis: ['ioredis-auto', 'node-redis', 'ioredis'],
  valkey: ['iovalkey-auto', 'glide', 'node-redis'],
  memcached: ['memjs'],
};

/** These send the commands of one event-loop iteration as one pipeline, which can end with a WAIT. */
export const BATCHING_CLIENTS: readonly ClientName[] = ['ioredis-auto', 'iovalkey-auto', 'node-redis'];

/** A product's clients. The first is the one for parts that do not measure the client. */
export function clientsOf(product: Product): readonly [ClientName, ...ClientName[]] {
  return BY_PRODUCT[product];
}
