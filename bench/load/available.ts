/**
 * The clients of Redis Cluster, set up to fail as few calls as they can within the deadline that Henge's calls have.
 */
import { once } from 'node:events';
import type { Redis } from 'ioredis';

export const AVAILABLE_CLIENTS = ['ioredis', 'node-redis', 'glide'] as const;
export type AvailableClient = (typeof AVAILABLE_CLIENTS)[number];

export const DEADLINE_MS = 1_000;
/** A read without an answer is sent again after this time, and may then reach the other copy. */
const HEDGE_MS = 100;
const RETRY_MS = 25;
const SILENCE_MS = 500;
const REFRESH_MS = 1_000;

export const AVAILABLE_SETTINGS =
  `Every call has ${DEADLINE_MS} ms. Henge's client has its defaults. ` +
  `Around each peer's client the harness repeats a ` +
  `failed call after ${RETRY_MS} ms, and an unanswered read every ` +
  `${HEDGE_MS} ms. ioredis: scaleReads to any connected ` +
  `copy, slotsRefreshTimeout ${SILENCE_MS}, slotsRefreshInterval ${REFRESH_MS}. node-redis: ` +
  `useReplicas, disableOfflineQueue, topologyRefreshOnReconnectionAttemptStrategy ${HEDGE_MS}. GLIDE: readFrom ` +
  `allNodes, periodicChecks every ${REFRESH_MS / 1_000} s`;

interface Client {
  get(key: string): Promise<unknown>;
  set(key: string, value: string): Promise<unknown>;
  incr(key: string): Promise<unknown>;
}
type Opened = readonly [client: Client, close: () => void];
type Address = { host: string; port: number };

/** A lost connection also fails the calls, and those are counted. */
const ignore = (): void => undefined;

export async function connectAvailable(name: AvailableClient, seeds: readonly string[]) {
  const addresses = seeds.map((seed) => ({ host: seed.split(':')[0] ?? '', port: Number(seed.split(':')[1]) }));
  const [client, close] = await { ioredis: openIoredis, 'node-redis': openNodeRedis, glide: openGlide }[name](
    addresses,
  );
  return {
    get: async (key: string) => (await persist(() => client.get(key), HEDGE_MS)) ?? undefined,
    set: (key: string, value: string) => persist(() => client.set(key, value)),
    // A second attempt could count twice.
    increment: (key: string) => client.incr(key),
    on: ignore,
    close: async () => close(),
  };
}

/** Repeats `attempt` when it fails, and with `hedgeMs` also while it is silent. The first answer in time counts. */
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
        (answer) => end(() => resolve(answer)),
        () => sendIn(RETRY_MS),
      );
    };
    send();
  });
}

async function openIoredis(addresses: Address[]): Promise<Opened> {
  const { Cluster } = await import('ioredis');
  // `all` would go on choosing a copy that is gone. ioredis connects to a node only when it is first chosen.
  const connected = (copies: readonly (Redis | undefined)[]) => {
    for (const copy of copies) if (copy?.status === 'wait') copy.connect().catch(ignore);
    return copies.filter((copy) => copy?.status === 'ready');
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
