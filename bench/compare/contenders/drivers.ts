/**
 * Every client behind the load generator's `Driver`. The peers' drivers do what an application does with them: objects
 * travel as JSON, and a counter gets its TTL when it is created. Defaults that would slow a peer or fail its calls
 * under load are changed in its favour. Each client is imported only by the process that uses it.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import {
  counter,
  type Driver,
  driverOf,
  hengeDriver,
  ioredisStore,
  type Store,
  type Stored,
  type ValueFormat,
} from '../../../src/bench/load/index.js';
import type { ConnectOptions } from '../../../src/index.js';
import type { ClientName } from './clients.js';
import { type Master, ReplicaWait, type Waiting } from './replica-wait.js';

export type { ValueFormat };

export interface Access {
  readonly client: ClientName;
  /** Each is HOST:PORT. */
  readonly seeds: readonly string[];
  readonly isCluster?: boolean;
  /** Options of Henge's client. */
  readonly options?: Pick<ConnectOptions, 'ack' | 'forward' | 'deadlineMs'>;
  /** Every write goes to one of these masters, and waits for its replica. Only for a client that batches. */
  readonly waitsAt?: readonly Master[] | undefined;
  /** In a cluster, node-redis fails a call at once if so many are open on its connection. No limit by default. */
  readonly queueMax?: number;
  /** Path of the certificate authority, for Henge nodes that speak TLS. */
  readonly ca?: string | undefined;
}

const TIMEOUT_MS = 5_000;
const IN_FLIGHT_MAX = 65_536;

export async function openDriver(access: Access, format: ValueFormat = 'json'): Promise<Driver> {
  if (access.client !== 'henge') {
    const open = STORES[access.client];
    return driverOf(await withWaits(access, (its) => open(its, format === 'bytes')), format);
  }
  const { Henge } = await import('../../../src/index.js');
  const tls = access.ca !== undefined && { ca: readFileSync(access.ca) };
  return hengeDriver(await Henge.connect({ ...access.options, tls, seeds: [...access.seeds] }));
}

const STORES: Readonly<Record<Exclude<ClientName, 'henge'>, (access: Access, isBinary: boolean) => Promise<Store>>> = {
  ioredis: openIoredis,
  'ioredis-auto': openIoredis,
  'iovalkey-auto': openIoredis,
  'node-redis': openNodeRedis,
  glide: openGlide,
  memjs: openMemjs,
};

/** Adds the connections for WAIT to the client's store, if `access` asks for them. */
async function withWaits(access: Access, open: (access: Access) => Promise<Store>): Promise<Store> {
  const store = await open(access);
  if (access.waitsAt === undefined) return store;
  if (!('wait' in store)) throw new Error(`${access.client} cannot end a pipeline with WAIT`);
  const connect = (address: string) => open({ client: access.client, seeds: [address] }) as Promise<Store & Waiting>;
  const writes = await ReplicaWait.open(access.waitsAt, connect, access.queueMax);
  return {
    ...store,
    set: (key, value, ttlMs) => writes.run(key, (one) => one.set(key, value, ttlMs)),
    delete: (key) => writes.run(key, (one) => one.delete(key)),
    touch: (key, ttlMs) => writes.run(key, (one) => one.touch(key, ttlMs)),
    increment: (key, ttlMs) => writes.run(key, (one) => one.increment(key, ttlMs)),
    close() {
      for (const one of [store, ...writes.connections]) one.close();
    },
  };
}

function addressesOf({ seeds }: Access): [{ host: string; port: number }, ...{ host: string; port: number }[]] {
  const addressOf = (seed = '') => ({ host: seed.split(':')[0] ?? '', port: Number(seed.split(':')[1]) });
  return [addressOf(seeds[0]), ...seeds.slice(1).map(addressOf)];
}

/** A lost connection also fails the calls, and those are counted. */
const ignore = () => undefined;

async function openIoredis(access: Access, isBinary: boolean): Promise<Store & Waiting> {
  // iovalkey is a fork of ioredis, with the same interface.
  const library = access.client === 'iovalkey-auto' ? import('iovalkey') : import('ioredis');
  const { Redis, Cluster } = (await library) as unknown as typeof import('ioredis');
  const options = { enableAutoPipelining: access.client !== 'ioredis' };
  const addresses = addressesOf(access);
  const redis = access.isCluster ? new Cluster(addresses, options) : new Redis({ ...addresses[0], ...options });
  await once(redis, 'ready');
  redis.on('error', ignore);
  return { ...ioredisStore(redis, isBinary), wait: (replicas, timeoutMs) => redis.wait(replicas, timeoutMs) };
}

async function openNodeRedis(access: Access, isBinary: boolean): Promise<Store & Waiting> {
  const { createClient, createCluster, RESP_TYPES } = await import('redis');
  const addresses = addressesOf(access);
  // The default timeout costs an AbortSignal for each command.
  const commandOptions = { timeout: 0, ...(isBinary && { typeMapping: { [RESP_TYPES.BLOB_STRING]: Buffer } }) };
  const alone = () => createClient({ socket: addresses[0], commandOptions });
  const rootNodes = addresses.map((socket) => ({ socket }));
  // The commands of the handshake count against the limit, so the optional ones are left out.
  const limit = access.queueMax !== undefined && {
    defaults: {
      commandsQueueMaxLength: access.queueMax,
      disableClientInfo: true,
      maintNotifications: 'disabled' as const,
    },
  };
  // The commands that are used here have the same form in a cluster.
  const redis = access.isCluster
    ? (createCluster({ rootNodes, commandOptions, ...limit }) as unknown as ReturnType<typeof alone>)
    : alone();
  redis.on('error', ignore);
  await redis.connect();
  const touch: Store['touch'] = (key, ttlMs) => (ttlMs > 0 ? redis.pExpire(key, ttlMs) : redis.persist(key));
  return {
    get: (key) => redis.get(key),
    getMany: access.isCluster ? undefined : (keys) => redis.mGet(keys),
    set: (key, value, ttlMs) => (ttlMs > 0 ? redis.pSetEx(key, ttlMs, value) : redis.set(key, value)),
    delete: (key) => redis.del(key),
    touch,
    increment: counter((key) => redis.incr(key), touch),
    wait: (replicas, timeoutMs) => redis.wait(replicas, timeoutMs),
    close: () => redis.destroy(),
  };
}

async function openGlide(access: Access, isBinary: boolean): Promise<Store> {
  const { Decoder, GlideClient, GlideClusterClient, Logger, TimeUnit } = await import('@valkey/valkey-glide');
  Logger.init('off');
  const options = {
    addresses: addressesOf(access),
    requestTimeout: TIMEOUT_MS,
    inflightRequestsLimit: IN_FLIGHT_MAX,
    defaultDecoder: isBinary ? Decoder.Bytes : Decoder.String,
    advancedConfiguration: { connectionTimeout: TIMEOUT_MS },
  };
  const valkey = await (access.isCluster
    ? GlideClusterClient.createClient(options)
    : GlideClient.createClient(options));
  const touch: Store['touch'] = (key, ttlMs) => (ttlMs > 0 ? valkey.pexpire(key, ttlMs) : valkey.persist(key));
  return {
    // GLIDE's declarations have a Buffer of their own.
    get: (key) => valkey.get(key) as Promise<Stored | null>,
    getMany: (keys) => valkey.mget(keys) as Promise<(Stored | null)[]>,
    set: (key, value, count) =>
      valkey.set(key, value, count > 0 ? { expiry: { type: TimeUnit.Milliseconds, count } } : undefined),
    delete: (key) => valkey.del([key]),
    touch,
    increment: counter((key) => valkey.incr(key), touch),
    close: () => valkey.close(),
  };
}

/** memcached takes a TTL beyond 30 days for a Unix time (doc/protocol.txt, "Expiration times"). */
const MEMCACHED_TTL_SECONDS_MAX = 30 * 24 * 3600;

async function openMemjs({ seeds }: Access): Promise<Store> {
  const { Client } = await import('memjs');
  const memcached = Client.create(seeds.join(','), { timeout: TIMEOUT_MS / 1000, logger: { log: ignore } });
  const seconds = (ttlMs: number) => Math.min(MEMCACHED_TTL_SECONDS_MAX, Math.ceil(ttlMs / 1000));
  return {
    get: (key) => memcached.get(key).then(({ value }) => value),
    set: (key, value, ttlMs) => memcached.set(key, value, { expires: seconds(ttlMs) }),
    delete: (key) => memcached.delete(key),
    touch: (key, ttlMs) => memcached.touch(key, seconds(ttlMs)),
    increment: (key, ttlMs) => memcached.increment(key, 1, { initial: 1, expires: seconds(ttlMs) }),
    close: () => memcached.close(),
  };
}
