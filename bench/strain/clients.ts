/** The ways in which a Node app reads many keys from a cluster, or writes one and waits for its copy. */
import { once } from 'node:events';
import type { Cluster, Redis } from 'ioredis';
import { Henge } from '../../src/index.js';
import { slotOf } from '../../src/ring/index.js';

export interface Client {
  getMany(keys: string[]): Promise<readonly unknown[]>;
  set(key: string, value: string): Promise<unknown>;
  /** Resolves when the replica has the value too. Missing in clients that cannot ask for that. */
  setBoth?(key: string, value: string): Promise<unknown>;
}

/** Longer than any replica needs on a busy machine. */
const WAIT_MS = 5_000;

export const CLIENTS = {
  henge: openHenge,
  'ioredis-auto': openAutoPipelined,
  'ioredis-batched': openBatched,
  'valkey-glide': openGlide,
} satisfies Record<string, (seeds: readonly string[]) => Promise<Client>>;

export type ClientName = keyof typeof CLIENTS;

const placeOf = (seed: string) => ({ host: '127.0.0.1', port: Number(seed.split(':')[1]) });

async function openHenge(seeds: readonly string[]): Promise<Client> {
  const henge = await Henge.connect({ seeds: [...seeds], ack: 'one', deadlineMs: WAIT_MS });
  return {
    getMany: (keys) => henge.getMany(keys),
    set: (key, value) => henge.set(key, value),
    setBoth: (key, value) => henge.set(key, value, { ack: 'all' }),
  };
}

async function openIoredis(seeds: readonly string[], enableAutoPipelining: boolean): Promise<Cluster> {
  const { Cluster } = await import('ioredis');
  const cluster = new Cluster(seeds.map(placeOf), { enableAutoPipelining });
  await once(cluster, 'ready');
  return cluster;
}

/** One GET for each key. ioredis gathers the commands of a tick in one pipeline for each node. */
async function openAutoPipelined(seeds: readonly string[]): Promise<Client> {
  const cluster = await openIoredis(seeds, true);
  return {
    getMany: (keys) => Promise.all(keys.map((key) => cluster.get(key))),
    set: (key, value) => cluster.set(key, value),
  };
}

/**
 * Tuned by hand, and without following redirects: one MGET for each slot in one pipeline for each node. The writes of a
 * tick share one pipeline for each node, and one WAIT at its end.
 */
async function openBatched(seeds: readonly string[]): Promise<Client> {
  const cluster = await openIoredis(seeds, false);
  const masters = new Map(cluster.nodes('master').map((node) => [`${node.options.host}:${node.options.port}`, node]));
  const masterOf = (slot: number) => masters.get(cluster.slots[slot]?.[0] ?? '') as Redis;
  const [plain, waiting] = [batchedWrites(false), batchedWrites(true)];
  return {
    getMany: (keys) => getBySlot(keys, masterOf),
    set: (key, value) => plain(masterOf(slotOf(key)), key, value),
    setBoth: (key, value) => waiting(masterOf(slotOf(key)), key, value),
  };
}

async function getBySlot(keys: string[], masterOf: (slot: number) => Redis): Promise<unknown[]> {
  const slots = groupBy(keys.keys(), (at) => slotOf(keys[at] as string));
  const values: unknown[] = new Array(keys.length);
  const read = async ([node, groups]: [Redis, [number, number[]][]]): Promise<void> => {
    const pipeline = node.pipeline();
    for (const [, places] of groups) pipeline.mget(places.map((at) => keys[at] as string));
    const replies = repliesOf(await pipeline.exec()) as unknown[][];
    for (const [group, [, places]] of groups.entries()) {
      for (const [index, at] of places.entries()) values[at] = replies[group]?.[index];
    }
  };
  await Promise.all([...groupBy(slots, ([slot]) => masterOf(slot))].map(read));
  return values;
}

function batchedWrites(isWaiting: boolean): (node: Redis, key: string, value: string) => Promise<void> {
  const batches = new Map<Redis, { pipeline: ReturnType<Redis['pipeline']>; done: Promise<void> }>();
  const send = async (node: Redis, pipeline: ReturnType<Redis['pipeline']>): Promise<void> => {
    await new Promise((resolve) => process.nextTick(resolve));
    batches.delete(node);
    if (isWaiting) pipeline.wait(1, WAIT_MS);
    if (repliesOf(await pipeline.exec()).at(-1) === 0) throw new Error('no replica acknowledged the writes');
  };
  return (node, key, value) => {
    let batch = batches.get(node);
    if (batch === undefined) {
      const pipeline = node.pipeline();
      batch = { pipeline, done: send(node, pipeline) };
      batches.set(node, batch);
    }
    batch.pipeline.set(key, value);
    return batch.done;
  };
}

/** GLIDE splits an MGET by slot in its native core. */
async function openGlide(seeds: readonly string[]): Promise<Client> {
  const { GlideClusterClient } = await import('@valkey/valkey-glide');
  const glide = await GlideClusterClient.createClient({ addresses: seeds.map(placeOf), requestTimeout: WAIT_MS });
  return { getMany: (keys) => glide.mget(keys), set: (key, value) => glide.set(key, value) };
}

function repliesOf(results: [Error | null, unknown][] | null): unknown[] {
  return (results ?? []).map(([error, reply]) => {
    if (error !== null) throw error;
    return reply;
  });
}

function groupBy<T, K>(items: Iterable<T>, keyOf: (item: T) => K): Map<K, T[]> {
  const groups = new Map<K, T[]>();
  for (const item of items) {
    const key = keyOf(item);
    if (groups.get(key)?.push(item) === undefined) groups.set(key, [item]);
  }
  return groups;
}
