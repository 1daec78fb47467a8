/**
 * The two sides of the outage suite: Henge with its defaults, and ioredis with a Redis Cluster, once with its defaults
 * and once with a commandTimeout. Each side has three nodes, and an app that reads, writes, and loads missing values.
 */
import { once } from 'node:events';
import type { Cluster } from 'ioredis';
import { Henge } from '../../src/index.js';
import { HENGE as PROGRAM, type Program, startServers } from '../compare/contenders/index.js';
import type { Context } from '../suite.js';

export const NODES = 3;
const SHAPE = { nodes: NODES, memoryBytes: 256 * 2 ** 20 };
/** Henge's default deadline, so that both clients give up a call after the same time. */
const COMMAND_TIMEOUT_MS = 1_000;

export const CALLS = ['get', 'set', 'getOrSet'] as const;
export type CallName = (typeof CALLS)[number];

export interface Running {
  call(name: CallName, key: string): Promise<unknown>;
  /** Kills this many nodes at once with SIGKILL. */
  kill(nodes: number): Promise<void>;
  stop(): Promise<void>;
}

export interface Side {
  readonly name: string;
  /** Ends the ids of this side's figures. */
  readonly suffix: string;
  start(context: Context): Promise<Running>;
}

const VALUE = 'x'.repeat(100);

export const HENGE: Side = {
  name: 'henge',
  suffix: '',
  async start(context) {
    const { seeds, henge, stop } = await startServers(context, PROGRAM, { ...SHAPE, copies: 2 });
    const client = await Henge.connect({ seeds });
    return {
      call(name, key) {
        if (name === 'get') return client.get(key);
        return name === 'set' ? client.set(key, VALUE) : client.getOrSet(key, () => VALUE);
      },
      kill: async (nodes) => void (await Promise.all(henge?.nodes.slice(0, nodes).map((node) => node.kill()) ?? [])),
      async stop() {
        await client.close();
        await stop();
      },
    };
  },
};

export const peersOn = (program: Program): readonly Side[] => [
  { name: 'ioredis', suffix: '', start: (context) => startRedis(context, program, {}) },
  {
    name: 'ioredis, commandTimeout',
    suffix: '.commandTimeout',
    start: (context) => startRedis(context, program, { commandTimeout: COMMAND_TIMEOUT_MS }),
  },
];

async function startRedis(
  context: Context,
  program: Program,
  redisOptions: { commandTimeout?: number },
): Promise<Running> {
  const { seeds, redis, stop } = await startServers(context, program, { ...SHAPE, copies: 1 });
  const ioredis = await import('ioredis');
  const client = new ioredis.Cluster([...seeds], { redisOptions });
  // Without a listener ioredis prints every failed attempt to connect.
  client.on('error', () => undefined);
  await once(client, 'ready');
  return {
    call(name, key) {
      if (name === 'get') return client.get(key);
      return name === 'set' ? client.set(key, VALUE) : getOrSet(client, key);
    },
    kill: async (nodes) => redis?.kill(nodes),
    async stop() {
      client.disconnect();
      await stop();
    },
  };
}

/** getOrSet as apps write it with Redis: if the cache fails, the value counts as missing. */
async function getOrSet(client: Cluster, key: string): Promise<string> {
  const found = await client.get(key).catch(() => null);
  if (found !== null) return found;
  await client.set(key, VALUE).catch(() => undefined);
  return VALUE;
}
