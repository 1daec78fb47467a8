/**
 * The peers' clients, set up to fail as few calls as they can within the deadline that Henge's calls have. An eager
 * client also does what it can to avoid a slow server.
 */
import { once } from 'node:events';
import type { Redis } from 'ioredis';
import { MASTER_NAME } from '../../rig/redis/sentinels.js';

export const AVAILABLE_CLIENTS = ['ioredis', 'node-redis', 'glide'] as const;
export type AvailableClient = (typeof AVAILABLE_CLIENTS)[number] | 'ioredis-sentinel' | 'memjs';

export const DEADLINE_MS = 1_000;
/** A read without a response is sent again after this time, and may then reach the other copy. */
const HEDGE_MS = 100;
const EAGER_HEDGE_MS = 10;
/** With more open reads the client itself is behind, and repeating them would only bury it. */
const EAGER_READS_MAX = 32;
const RETRY_MS = 25;
const SILENCE_MS = 500;
const REFRESH_MS = 1_000;
/** The harness keeps the deadline. A timeout of memjs would fail all calls on the connection. */
const MEMJS_TIMEOUT_SECONDS = 60;

export const AVAILABLE_SETTINGS =
  `Every call has ${DEADLINE_MS} ms. Henge's client has its defaults. ` +
  `Around each peer's client the harness repeats a ` +
  `failed call after ${RETRY_MS} ms, and an unanswered read every ` +
  `${HEDGE_MS} ms. ioredis: scaleReads to any connected ` +
  `copy, slotsRefreshTimeout ${SILENCE_MS}, slotsRefreshInterval ${REFRESH_MS}. node-redis: ` +
  `useReplicas, disableOfflineQueue, topologyRefreshOnReconnectionAttemptStrategy ${HEDGE_MS}. GLIDE: readFrom ` +
  `allNodes, periodicChecks every ${REFRESH_MS / 1_000} s`;

export const EAGER_SETTINGS =
  `as in a fault, but the harness repeats an unanswered Redis read every ${EAGER_HEDGE_MS} ms, and ioredis reads ` +
  'from the copy with the fewest open calls';

interface Client {
  get(key: string): Promise<unknown>;
  set(key: string, value: string): Promise<unknown>;
  del(keys: string[]): Promise<unknown>;
  incr(key: string): Promise<unknown>;
}
type Opened = readonly [client: Client, close: () => void];
type Address = { host: string; port: number };

/** A lost connection also fails the calls, and those are counted. */
const ignore = (): void => undefined;

const OPENERS = {
  ioredis: openIoredis,
  'ioredis-sentinel': openSentinel,
  'node-redis': openNodeRedis,
  glide: openGlide,
  memjs: openMemjs,
};

export async function connectAvailable(name: AvailableClient, seeds: readonly string[], isEager = false) {
  const addresses = seeds.map((seed) => ({ host: seed.split(':')[0] ?? '', port: Number(seed.split(':')[1]) }));
  const [client, close] = await OPENERS[name](addresses, isEager);
  let openReads = 0;
  const getEagerly = (key: string): Promise<unknown> =>
    persist(() => client.get(key), ++openReads <= EAGER_READS_MAX ? EAGER_HEDGE_MS : undefined).finally(
      () => openReads--,
    );
  // memcached has no other copy to ask.
  const get = isEager
    ? getEagerly
    : (key: string) => persist(() => client.get(key), name === 'memjs' ? undefined : HEDGE_MS);
  return {
    get: async (key: string) => (await get(key)) ?? undefined,
    set: (key: string, value: string) => persist(() => client.set(key, value)),
    delete: (key: string) => persist(() => client.del([key])),
    // A second attempt could count twice.
    increment: (key: string) => client.incr(key),
    on: ignore,
    close: async () => close(),
  };
}

/** Repeats `attempt` when it fails, and with `hedgeMs` also while it is silent. The first response in time counts. */
export function persist<T>(attempt: () => Promise<T>, hedgeMs?: number): Promise<T> {
  return new Promise((resolve, reject) => {
    let isOver = false;
    let next: NodeJS.Timeout | undefined;
    const end = (settle: () => void): void => {
      isOver = true;
      clearTimeout(next);
      clearTimeout(deadline);
      settle();
    };
    const deadline = setTimeout(() => end(() => reject(new Error('the deadline has passed'))), DEADLINE_MS);
    const sendIn = (ms: number): void => {
      clearTimeout(next);
      if (!isOver) next = setTimeout(send, ms);
    };
    const send = (): void => {
      if (hedgeMs !== undefined) sendIn(hedgeMs);
      attempt().then(
        (response) => end(() => resolve(response)),
        () => sendIn(RETRY_MS),
      );
    };
    send();
  });
}

async function openIoredis(addresses: Address[], isEager: boolean): Promise<Opened> {
  const { Cluster } = await import('ioredis');
  // `all` would go on choosing a copy that is gone. ioredis connects to a node only when it is first chosen.
  const connected = (copies: readonly (Redis | undefined)[]) => {
    for (const copy of copies) if (copy?.status === 'wait') copy.connect().catch(ignore);
    const ready = copies.filter((copy): copy is Redis => copy?.status === 'ready');
    return isEager ? ready.sort((a, b) => a.commandQueue.length - b.commandQueue.length).slice(0, 1) : ready;
  };
  const redis = new Cluster(addresses, {
    scaleReads: connected,
    slotsRefreshInterval: REFRESH_MS,
    slotsRefreshTimeout: SILENCE_MS,
  });
  await once(redis, 'ready');
  redis.on('error', ignore);
  return [redis, () => redis.disconnect()];
}

/** Without `failoverDetector` ioredis would stay with an old master for as long as that responds. */
async function openSentinel(sentinels: Address[]): Promise<Opened> {
  const { Redis } = await import('ioredis');
  // ioredis trusts the first sentinel that responds, and the first may be cut off with the master.
  const redis = new Redis({ sentinels: sentinels.toReversed(), name: MASTER_NAME, failoverDetector: true });
  await once(redis, 'ready');
  redis.on('error', ignore);
  return [redis, () => redis.disconnect()];
}

async function openNodeRedis(addresses: Address[]): Promise<Opened> {
  const { createCluster } = await import('redis');
  const redis = createCluster({
    rootNodes: addresses.map((socket) => ({ socket })),
    useReplicas: true,
    defaults: { disableOfflineQueue: true },
    topologyRefreshOnReconnectionAttemptStrategy: HEDGE_MS,
    commandOptions: { timeout: 0 },
  });
  redis.on('error', ignore);
  await redis.connect();
  return [redis, () => redis.destroy()];
}

async function openGlide(addresses: Address[]): Promise<Opened> {
  const { GlideClusterClient, Logger } = await import('@valkey/valkey-glide');
  Logger.init('off');
  const valkey = await GlideClusterClient.createClient({
    addresses,
    readFrom: 'allNodes',
    requestTimeout: DEADLINE_MS,
    inflightRequestsLimit: 65_536,
    periodicChecks: { duration_in_sec: REFRESH_MS / 1_000 },
  });
  return [valkey, () => valkey.close()];
}

/** Its option `failover` cannot help: memjs looks for timeouts only when a socket has been idle. */
async function openMemjs(addresses: Address[]): Promise<Opened> {
  const { Client } = await import('memjs');
  const options = { timeout: MEMJS_TIMEOUT_SECONDS, logger: { log: ignore } };
  const memcached = Client.create(addresses.map(({ host, port }) => `${host}:${port}`).join(), options);
  const client = {
    get: async (key: string) => (await memcached.get(key)).value?.toString(),
    set: (key: string, value: string) => memcached.set(key, value, { expires: 0 }),
    del: (keys: string[]) => Promise.all(keys.map((key) => memcached.delete(key))),
    incr: (key: string) => memcached.increment(key, 1, { initial: 1, expires: 0 }),
  };
  return [client, () => memcached.close()];
}
