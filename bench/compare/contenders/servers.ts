/** Starts the servers of a product in a given shape: no persistence, one worker thread, and eviction when full. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { BenchCluster } from '../../../rig/bench-cluster.js';
import { Etcd } from '../../../rig/etcd.js';
import type { Host } from '../../../rig/network/index.js';
import { freePort, LOOPBACK } from '../../../rig/ports.js';
import { descendants, launch, type Target, versionOf } from '../../../rig/process.js';
import type { Program } from '../../../rig/programs.js';
import { RedisCluster } from '../../../rig/redis/cluster.js';
import { tlsSettings } from '../../../rig/redis/tls.js';
import type { TlsFiles } from '../../../rig/tls-files.js';
import type { Contender } from '../../../src/bench/report/index.js';
import { SLOTS } from '../../../src/ring/index.js';
import type { Context } from '../../suite.js';
import { CLIENTS, type ClientName, clientsOf } from './clients.js';
import { serverPrefix } from './conditions.js';
import type { Access } from './drivers.js';
import { connectHenge, redisInfo } from './operator.js';
import type { Master } from './replica-wait.js';
import { cpuSecondsOfThreads } from './threads.js';

export interface Shape {
  /** Henge's nodes, or the masters of Redis. Several masters are a Redis Cluster. */
  readonly nodes: number;
  readonly copies: number;
  /** Memory of a node. A Redis master shares it with its replicas, so the sums are equal. */
  readonly memoryBytes: number;
  /** A host for each node of a cluster; this machine's loopback device by default. */
  readonly hosts?: readonly Host[];
  /** For clients and replication. memcached ignores it. */
  readonly tls?: TlsFiles;
  /** A single Redis master and its replicas get the cores of so many nodes; of one by default. */
  readonly cores?: number;
}

export interface Servers {
  readonly program: Program;
  readonly shape: Shape;
  /** HOST:PORT of every server. */
  readonly seeds: readonly string[];
  /** The cluster itself, for joins and kills. */
  readonly henge?: BenchCluster;
  readonly redis?: RedisCluster;
  /** All living processes, workers included. */
  pids(): number[];
  cpuSeconds(): number;
  stop(): Promise<void>;
}

export interface Tuning {
  /** Further arguments of `henge serve`. */
  readonly henge?: readonly string[];
  /** Henge has the layout of `henge init`, with a member of etcd for each of its three nodes, and not a folder. */
  readonly hasEtcd?: boolean;
  /** Henge's registry is an etcd of one member at this local host, so that a firewall can cut a node off from it. */
  readonly etcdHost?: Host;
  /** Henge runs on all cores, and may raise its priority. This is only for suites in which it has no rival. */
  readonly isUnconfined?: boolean;
  /** Further settings of Redis and Valkey. */
  readonly redis?: Readonly<Record<string, string | number>>;
  /** Further arguments of memcached. */
  readonly memcached?: readonly string[];
}

export interface Place extends Pick<Program, 'product'> {
  readonly host: string;
  readonly port: number;
}

type Started = Pick<Servers, 'seeds' | 'henge' | 'redis' | 'stop'> & { roots(): number[] };

const MIB = 1024 * 1024;
const SYNC = { pollMs: 50, waitMs: 30_000 };

/** memcached has no replication. */
export function canRun({ product }: Program, { nodes }: Pick<Shape, 'nodes'>): boolean {
  return product !== 'memcached' || nodes === 1;
}

/** Resolves when the servers serve. They stop with the context at the latest. */
export async function startServers(
  context: Context,
  program: Program,
  shape: Shape,
  tuning: Tuning = {},
): Promise<Servers> {
  const start = { henge: startHenge, redis: startRedis, valkey: startRedis, memcached: startMemcached };
  const { roots, ...started } = await start[program.product](context, { program, shape, tuning });
  const pids = () => roots().flatMap((pid) => [pid, ...descendants(pid)]);
  const sumOf = (figure: (pid: number) => number) => pids().reduce((sum, pid) => sum + figure(pid), 0);
  return {
    ...started,
    program,
    shape,
    pids,
    cpuSeconds: () => sumOf(cpuSecondsOfThreads),
  };
}

/** Starts `node SCRIPT PORT` under the conditions of a single server. */
export async function startScript(context: Context, script: string): Promise<Pick<Servers, 'seeds' | 'cpuSeconds'>> {
  const program = { name: script, server: process.execPath };
  const { seeds, roots } = await startAlone(context, program, (port) => [script, String(port)]);
  return { seeds, cpuSeconds: () => roots().reduce((sum, pid) => sum + cpuSecondsOfThreads(pid), 0) };
}

/** The address of the first server, for the native load generator. */
export function placeOf({ program: { product }, seeds }: Servers): Place {
  const [host = '', port] = seeds[0]?.split(':') ?? [];
  return { product, host, port: Number(port) };
}

/** The address of these servers for `openDriver`, in plain JSON. */
export function accessOf({ program, seeds, shape }: Servers, client = clientsOf(program.product)[0]): Access {
  return { client, seeds, isCluster: shape.nodes > 1 };
}

/** The masters of Redis or Valkey. */
export async function mastersOf({ redis, seeds: [address = ''] }: Servers): Promise<Master[]> {
  return (await redis?.homes()) ?? [{ address, first: 0, last: SLOTS - 1 }];
}

/** The same contender when its writes wait for the replica. It counts as a server of its own. */
export function withWait(plain: Contender): Contender {
  const server = `${plain.server.replace(' with a replica', '')} with WAIT 1`;
  return { ...plain, id: `${plain.id}/wait`, server, name: plain.name.replace(plain.server, server) };
}

/** The report's entry for these servers with one of their clients. */
export function contenderOf(
  { program, shape }: Pick<Servers, 'program' | 'shape'>,
  client: ClientName = clientsOf(program.product)[0],
): Contender {
  const { nodes, copies } = shape;
  const isOurs = program.product === 'henge';
  const form = nodes > 1 ? ' Cluster' : copies > 1 ? ' with a replica' : '';
  const server = isOurs || program.product === 'memcached' ? program.name : program.name + form;
  return {
    id: [program.id, ...(isOurs ? [] : [client]), `${nodes}x${copies}`].join('/'),
    name: isOurs ? server : `${server} (${CLIENTS[client].name})`,
    isHenge: program.id === 'henge',
    server: isOurs ? `Henge ${program.version}` : server,
    client: CLIENTS[client].name,
    nodes,
    copies,
    settings: {},
  };
}

interface Order {
  readonly program: Program;
  readonly shape: Shape;
  readonly tuning: Tuning;
}

async function startHenge(context: Context, { shape, tuning }: Order): Promise<Started> {
  const { nodes, copies, memoryBytes, hosts, tls } = shape;
  // A value may take at most a sixteenth of the memory.
  const valueBytesMax = Math.min(MIB, Math.floor(memoryBytes / 32));
  const henge = await BenchCluster.start(context, {
    ...(tuning.hasEtcd && { registry: await startEtcd(context, nodes), hasOwnMembers: true }),
    ...(tuning.etcdHost && { registry: await startEtcd(context, nodes, tuning.etcdHost) }),
    nodes,
    rf: copies,
    hosts,
    tls,
    memory: String(memoryBytes),
    command: tuning.isUnconfined ? [] : serverPrefix(nodes, { needsSession: false }),
    words: [`--max-value=${valueBytesMax}`, ...(tuning.henge ?? [])],
  });
  const client = await connectHenge(henge.seeds, tls);
  await henge.settles(client).finally(() => client.close());
  const roots = () => henge.running.map(({ pid }) => pid);
  return { henge, seeds: henge.seeds, roots, stop: () => henge.stop() };
}

async function startEtcd(context: Context, nodes: number, host?: Host): Promise<Etcd> {
  const version = versionOf('etcd');
  if (version === undefined) throw new Error('etcd is not installed');
  context.version('etcd', version);
  const command = serverPrefix(nodes, { needsSession: true });
  return host ? Etcd.startOn(host.ip, command) : Etcd.startAsInit(command);
}

async function startRedis(context: Context, { program, shape, tuning }: Order): Promise<Started> {
  const { nodes, copies, memoryBytes, hosts } = shape;
  const settings = { maxmemory: Math.floor(memoryBytes / copies), 'maxmemory-policy': 'allkeys-lru', ...tuning.redis };
  if (nodes > 1) {
    const { server, cli = 'redis-cli' } = program;
    const prefix = serverPrefix(nodes, { needsSession: true });
    const options = { replicas: copies - 1, server, cli, prefix, settings, hosts, tls: shape.tls };
    const redis = await RedisCluster.start(context, nodes, options);
    return { redis, seeds: redis.seeds, roots: () => redis.servers.map(({ pid }) => pid), stop: () => redis.stop() };
  }
  const master = await startRedisServer(context, { program, shape, host: hosts?.[0] }, settings);
  const all = [master];
  const replicaof = master.seeds.join().replace(':', ' ');
  while (all.length < copies) {
    const host = hosts?.[all.length];
    all.push(await startRedisServer(context, { program, shape, host }, { ...settings, replicaof }));
  }
  const untilMs = performance.now() + SYNC.waitMs;
  for (const seed of all.slice(1).flatMap(({ seeds }) => seeds)) {
    while (!(await redisInfo(program, seed, shape.tls)).includes('master_link_status:up')) {
      if (performance.now() > untilMs) throw new Error(`the replica of ${program.name} did not get in sync`);
      await sleep(SYNC.pollMs);
    }
  }
  return together(all);
}

async function startRedisServer(
  context: Context,
  { program, shape: { tls, cores }, host }: Omit<Order, 'tuning'> & { readonly host: Host | undefined },
  settings: NonNullable<Tuning['redis']>,
): Promise<Started> {
  const dir = await mkdtemp(join(tmpdir(), 'henge-bench-redis-'));
  context.defer(() => rm(dir, { recursive: true, force: true }));
  const settingsOf = (port: number) => ({
    port,
    bind: host?.ip ?? LOOPBACK,
    // Only this machine reaches the rig's hosts.
    ...(host && { 'protected-mode': 'no' }),
    ...(tls && tlsSettings(tls, port)),
    save: '',
    appendonly: 'no',
    dir,
    // By default a master waits five seconds for further replicas before it sends its data.
    'repl-diskless-sync-delay': 0,
    ...settings,
  });
  const wordsOf = (port: number) =>
    Object.entries(settingsOf(port)).flatMap(([name, value]) => [`--${name}`, String(value)]);
  return startAlone(context, program, wordsOf, { host, cores });
}

async function startMemcached(context: Context, { program, shape, tuning }: Order): Promise<Started> {
  // memcached refuses to run as root unless it is told a user. A change of user would cancel the parent-death signal.
  const user = process.getuid?.() === 0 ? ['-u', 'root'] : [];
  const size = ['-t', '1', '-m', String(Math.floor(shape.memoryBytes / MIB))];
  const words = ['-U', '0', ...size, ...user, ...(tuning.memcached ?? [])];
  const startOn = (host?: Host) =>
    startAlone(context, program, (port) => ['-l', host?.ip ?? LOOPBACK, '-p', String(port), ...words], { host });
  return together(await Promise.all(shape.hosts?.map(startOn) ?? [startOn()]));
}

function together(all: readonly Started[]): Started {
  return {
    seeds: all.flatMap(({ seeds }) => seeds),
    roots: () => all.flatMap(({ roots }) => roots()),
    stop: async () => void (await Promise.all(all.map(({ stop }) => stop()))),
  };
}

async function startAlone(
  context: Context,
  program: Pick<Program, 'name' | 'server'>,
  wordsOf: (port: number) => string[],
  { host, cores = 1 }: { readonly host?: Host | undefined; readonly cores?: number | undefined } = {},
): Promise<Started> {
  const port = await freePort();
  const [command = '', ...words] = [...serverPrefix(cores, { needsSession: true }), program.server, ...wordsOf(port)];
  const target: Target = await launch({ name: program.name, command, words, port, host });
  context.defer(() => target.stop());
  return { seeds: [`${target.host}:${port}`], roots: () => [target.pid], stop: () => target.stop() };
}
