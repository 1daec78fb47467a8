/** The commands that an app's stores need, on one Redis or on Redis Cluster. */
import type { Cluster, Redis } from 'ioredis';
import type { Options as LimitOptions, RedisReply } from 'rate-limit-redis';
import type { RedisClientType, RedisClusterType } from 'redis';
import { type Master, ReplicaWait, type Waiting } from '../../contenders/replica-wait.js';
import type { Remote } from './contract.js';
import { connectIoredis } from './ioredis-client.js';
import { connectCluster, connectRedis } from './redis-client.js';

/** In the form of node-redis, which connect-redis expects. */
export interface Commands {
  get(key: string): Promise<string | null>;
  mGet(keys: string[]): Promise<(string | null)[]>;
  pSetEx(key: string, ttlMs: number, text: string): Promise<unknown>;
  set(key: string, text: string, options: SetOptions): Promise<string | null>;
  expire(key: string, seconds: number): Promise<unknown>;
  scriptLoad(script: string): Promise<string>;
  evalSha(sha: string, options: { keys: string[]; arguments: string[] }): Promise<unknown>;
  readonly limiter: LimitOptions;
  /** For Keyv's store, which takes no other client. */
  readonly nodeRedis?: RedisClientType | RedisClusterType;
}

interface SetOptions {
  readonly condition?: 'NX';
  readonly expiration: { readonly type: 'EX' | 'PX'; readonly value: number };
}

export async function openCommands(remote: Remote): Promise<Commands> {
  const commands = await open(remote);
  return remote.waitsAt ? { ...commands, ...(await waitingWrites(remote, remote.waitsAt, commands)) } : commands;
}

function open(remote: Remote): Promise<Commands> {
  if (remote.client === 'ioredis-auto') return onIoredis(remote);
  return remote.isCluster ? onCluster(remote) : onMaster(remote);
}

/** The writes that wait. The release of a lock and the renewal of a session do not, in Redis' favour. */
async function waitingWrites(
  remote: Remote,
  masters: readonly Master[],
  { scriptLoad }: Commands,
): Promise<Pick<Commands, 'pSetEx' | 'set' | 'limiter'>> {
  const connect = remote.client === 'ioredis-auto' ? onIoredis : onMaster;
  const writes = await ReplicaWait.open(masters, (seed) => connect({ ...remote, seeds: [seed], isCluster: false }));
  const evalSha = (sha: string, key: string, words: string[]) =>
    writes.run(key, (one) => one.evalSha(sha, { keys: [key], arguments: words }) as Promise<RedisReply>);
  return {
    pSetEx: (key, ttlMs, text) => writes.run(key, (one) => one.pSetEx(key, ttlMs, text)),
    set: (key, text, options) => writes.run(key, (one) => one.set(key, text, options)),
    limiter: {
      sendCommandCluster: ({ command: [name, first = '', second = '', key = '', ...rest] }) =>
        name === 'SCRIPT' ? scriptLoad(second) : evalSha(first, key, rest),
    },
  };
}

async function onMaster(remote: Remote): Promise<Commands & Waiting> {
  const redis = await connectRedis(remote);
  return {
    ...singleKeyCommands(redis),
    mGet: (keys) => redis.mGet(keys),
    scriptLoad: (script) => redis.scriptLoad(script),
    limiter: { sendCommand: (...words: string[]) => redis.sendCommand(words) },
    wait: (replicas, timeoutMs) => redis.wait(replicas, timeoutMs),
  };
}

async function onCluster(remote: Remote): Promise<Commands> {
  const redis = await connectCluster(remote);
  const scriptLoad = (script: string): Promise<string> => redis.scriptLoad(script);
  return {
    ...singleKeyCommands(redis),
    // A cluster refuses an MGET across slots.
    mGet: (keys) => Promise.all(keys.map((key) => redis.get(key))),
    scriptLoad,
    limiter: {
      sendCommandCluster: ({ key, command }) =>
        command[0] === 'SCRIPT' ? scriptLoad(command[2] ?? '') : redis.sendCommand(key, false, command),
    },
  };
}

function singleKeyCommands(
  redis: RedisClientType | RedisClusterType,
): Omit<Commands, 'mGet' | 'scriptLoad' | 'limiter'> {
  return {
    get: (key) => redis.get(key),
    pSetEx: (key, ttlMs, text) => redis.pSetEx(key, ttlMs, text),
    set: (key, text, options) => redis.set(key, text, options),
    expire: (key, seconds) => redis.expire(key, seconds),
    evalSha: (sha, options) => redis.evalSha(sha, options),
    nodeRedis: redis,
  };
}

async function onIoredis(remote: Remote): Promise<Commands & Waiting> {
  const redis = await connectIoredis(remote);
  const masters = 'nodes' in redis ? redis.nodes('master') : [redis];
  const scriptLoad = async (script: string): Promise<string> =>
    String((await Promise.all(masters.map((node) => node.script('LOAD', script))))[0]);
  return {
    get: (key) => redis.get(key),
    mGet: (keys) => (remote.isCluster ? Promise.all(keys.map((key) => redis.get(key))) : redis.mget(keys)),
    pSetEx: (key, ttlMs, text) => redis.psetex(key, ttlMs, text),
    set: (key, text, options) => setOnIoredis(redis, key, text, options),
    expire: (key, seconds) => redis.expire(key, seconds),
    scriptLoad,
    evalSha: (sha, { keys, arguments: words }) => redis.evalsha(sha, keys.length, ...keys, ...words),
    limiter: {
      sendCommandCluster: ({ command: [name, first = '', second = '', ...rest] }) =>
        name === 'SCRIPT' ? scriptLoad(second) : (redis.evalsha(first, second, ...rest) as Promise<RedisReply>),
    },
    wait: (replicas, timeoutMs) => redis.wait(replicas, timeoutMs),
  };
}

function setOnIoredis(redis: Redis | Cluster, key: string, text: string, options: SetOptions): Promise<string | null> {
  const { type, value } = options.expiration;
  const ttlMs = type === 'EX' ? value * 1_000 : value;
  return options.condition ? redis.set(key, text, 'PX', ttlMs, options.condition) : redis.set(key, text, 'PX', ttlMs);
}
