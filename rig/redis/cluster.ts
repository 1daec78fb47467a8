/**
 * A Redis Cluster, of Redis or Valkey: real servers on free ports that store nothing on disk. It can be filled, and can
 * spread its keys to an empty master that is added later.
 */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { connect as openSocket, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as openTls } from 'node:tls';
import { promisify } from 'node:util';
import { SLOTS, slotOf } from '../../src/ring/index.js';
import type { Scope } from '../clean-ups.js';
import type { Host } from '../network/index.js';
import { freePort } from '../ports.js';
import { launch, type Target } from '../process.js';
import type { TlsFiles } from '../tls-files.js';
import { tlsSettings } from './tls.js';

const HOST = '127.0.0.1';
const CREATE_MS_MAX = 30_000;
const MIGRATION_MS_MAX = 120_000;
const POLL_MS = 10;
const LAUNCHES_MAX = 3;
/** SETs that are written to a server at once. */
const PIPELINE = 1_000;
const OK_BYTES = '+OK\r\n'.length;

export interface RedisClusterOptions {
  /** Replicas of each master; none by default. */
  readonly replicas?: number;
  /** The server's program; `redis-server` by default. */
  readonly server?: string;
  /** Its command line client; `redis-cli` by default. */
  readonly cli?: string;
  /** A command that runs the server, such as `taskset -c 0`. */
  readonly prefix?: readonly string[];
  /** The hosts that get the servers in turn; this machine's loopback device by default. */
  readonly hosts?: readonly Host[] | undefined;
  /** For every link. Such a cluster has no `fill`. */
  readonly tls?: TlsFiles | undefined;
  /** Further settings, such as `cluster-node-timeout`. */
  readonly settings?: Readonly<Record<string, string | number>>;
}

/** A move of slots to the added master. It ends when that master's replicas have the keys too. */
export interface Move {
  readonly way: string;
  readonly keysMoved: number;
  /** Keys on the added master and on its replicas. */
  readonly copiesMoved: number;
  readonly seconds: number;
}

/** Slots, with the address of their master. */
interface SlotRange extends Endpoint {
  readonly first: number;
  readonly last: number;
}

export class RedisCluster {
  readonly #scope: Scope;
  readonly #options: RedisClusterOptions;
  readonly #servers: Target[] = [];
  /** The servers that began as masters. */
  readonly #masters: Target[] = [];
  #addedReplicas: readonly Target[] = [];

  private constructor(scope: Scope, options: RedisClusterOptions) {
    this.#scope = scope;
    this.#options = options;
  }

  /** Resolves when all slots are served and all replicas are in sync. The servers stop with the suite at the latest. */
  static async start(scope: Scope, masters: number, options: RedisClusterOptions = {}): Promise<RedisCluster> {
    const cluster = new RedisCluster(scope, options);
    scope.defer(() => cluster.stop());
    const { replicas = 0 } = options;
    for (let server = 0; server < masters * (1 + replicas); server++) await cluster.#launch();
    await cluster.#cli('--cluster', 'create', ...cluster.seeds, '--cluster-replicas', replicas, '--cluster-yes');
    const ports = new Set((await cluster.#ranges()).map(({ port }) => port));
    cluster.#masters.push(...cluster.#servers.filter(({ port }) => ports.has(port)));
    await cluster.#agreed();
    return cluster;
  }

  get seeds(): readonly string[] {
    return this.#servers.map(addressOf);
  }

  /** Masters and replicas. */
  get servers(): readonly Target[] {
    return this.#servers;
  }

  /** The address and the slots of each master, with a hash tag of one of them. */
  async homes(): Promise<(SlotRange & { readonly address: string; readonly tag: string })[]> {
    return (await this.#ranges()).map((range) => {
      for (let number = 0; ; number++) {
        const slot = slotOf(Buffer.from(`${number}`));
        if (slot >= range.first && slot <= range.last)
          return { ...range, address: addressOf(range), tag: `{${number}}` };
      }
    });
  }

  /** What one machine of the cluster would run: a master, and a replica of another master. */
  async machine(): Promise<Target[]> {
    for (const server of this.#servers.filter((one) => !this.#masters.includes(one))) {
      const info = await this.#ask(server, 'info', 'replication');
      if (!info.includes(`master_port:${this.#first.port}\r`)) return [this.#first, server];
    }
    return [this.#first];
  }

  /** Sets every key to `value` with pipelines to the masters. Must run before a master is added. */
  async fill(keys: readonly string[], value: string): Promise<void> {
    const places: number[] = new Array(SLOTS).fill(0);
    for (const { port, first, last } of await this.#ranges()) places.fill(port, first, last + 1);
    const shares = new Map(this.#masters.map(({ port }): [number, string[]] => [port, []]));
    for (const key of keys) shares.get(places[slotOf(Buffer.from(key))] ?? 0)?.push(key);
    await Promise.all(this.#masters.map((master) => fillOne(master, shares.get(master.port) ?? [], value)));
  }

  /** Adds a master without slots, and its replicas. */
  async add(): Promise<void> {
    const master = await this.#meet();
    this.#masters.push(master);
    const replicas: Target[] = [];
    while (replicas.length < (this.#options.replicas ?? 0)) replicas.push(await this.#meet());
    const id = await this.#ask(master, 'cluster', 'myid');
    for (const replica of replicas) {
      await this.#until(replica, ['cluster', 'nodes'], (nodes) => nodes.includes(id));
      await this.#ask(replica, 'cluster', 'replicate', id);
    }
    this.#addedReplicas = replicas;
    await this.#agreed();
  }

  /** Spreads the keys over all masters with redis-cli's fastest settings. */
  rebalance(): Promise<Move> {
    const words = ['--cluster', 'rebalance', addressOf(this.#first), '--cluster-use-empty-masters'];
    return this.#timed('redis-cli --cluster rebalance', () => this.#cli(...words, '--cluster-pipeline', '100'));
  }

  /**
   * Gives the added master its share of the slots in the best way that the server has: atomic slot migration (from
   * Redis 8.4 and Valkey 9.0 on), or else key by key.
   */
  async migrate(): Promise<Move> {
    const added = this.#added;
    const help = await this.#cli('-h', added.host, '-p', added.port, 'cluster', 'help');
    const command = ['MIGRATESLOTS', 'MIGRATION'].find((name) => new RegExp(`^${name} `, 'm').test(help));
    if (command === undefined) return this.rebalance();
    const [id, ranges] = [await this.#ask(added, 'cluster', 'myid'), await this.#ranges()];
    const move = async (range: SlotRange): Promise<void> => {
      const { first } = range;
      const last = first + Math.floor((range.last - first) / this.#masters.length);
      if (command === 'MIGRATION') await this.#ask(added, 'cluster', command, 'import', first, last);
      else await this.#ask(range, 'cluster', command, 'slotsrange', first, last, 'node', id);
      const isMoved = (nodes: string) => rangesOf(nodes).some((one) => one.port === added.port && one.last === last);
      for (const asked of [added, range]) await this.#until(asked, ['cluster', 'nodes'], isMoved, MIGRATION_MS_MAX);
    };
    return this.#timed(`atomic slot migration (CLUSTER ${command})`, async () => {
      // Valkey imports from several masters at once. Redis runs one import at a time, from one master.
      if (command === 'MIGRATESLOTS') await Promise.all(ranges.map(move));
      else for (const range of ranges) await move(range);
    });
  }

  /** Kills this many masters at once with SIGKILL. */
  kill(masters: number): void {
    for (const { pid } of this.#masters.slice(0, masters)) process.kill(pid, 'SIGKILL');
  }

  async stop(): Promise<void> {
    await Promise.all(this.#servers.splice(0).map((server) => server.stop()));
  }

  get #first(): Target {
    return this.#masters[0] as Target;
  }

  get #added(): Target {
    return this.#masters.at(-1) as Target;
  }

  /** Replication is asynchronous, so the time runs until the replicas have all that the master had after the move. */
  async #timed(way: string, move: () => Promise<unknown>): Promise<Move> {
    const begunAtMs = performance.now();
    await move();
    const offsetIn = (info: string) => Number(/^master_repl_offset:(\d+)/m.exec(info)?.[1]);
    for (const replica of this.#addedReplicas) {
      const offset = offsetIn(await this.#ask(this.#added, 'info', 'replication'));
      const isInSync = (info: string) => info.includes('master_link_status:up') && offsetIn(info) >= offset;
      await this.#until(replica, ['info', 'replication'], isInSync, MIGRATION_MS_MAX);
    }
    const seconds = (performance.now() - begunAtMs) / 1_000;
    const sizeOf = async (server: Target) => Number(await this.#ask(server, 'dbsize'));
    const sizes = await Promise.all([this.#added, ...this.#addedReplicas].map(sizeOf));
    return { way, keysMoved: sizes[0] ?? 0, copiesMoved: sizes.reduce((sum, size) => sum + size, 0), seconds };
  }

  /** Starts a server and introduces it to all others, which is faster than waiting for gossip. */
  async #meet(): Promise<Target> {
    const server = await this.#launch();
    const [, busPort = ''] = /@(\d+)/.exec(await this.#ask(server, 'cluster', 'nodes')) ?? [];
    for (const other of this.#servers.slice(0, -1))
      await this.#ask(other, 'cluster', 'meet', server.host, server.port, busPort);
    return server;
  }

  /** Starts a server. An outgoing connection may take its free port first; then it gets another port. */
  async #launch(): Promise<Target> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#launchOnce();
      } catch (error) {
        if (attempt === LAUNCHES_MAX || !String(error).includes('Address already in use')) throw error;
      }
    }
  }

  async #launchOnce(): Promise<Target> {
    const folder = await mkdtemp(join(tmpdir(), 'henge-bench-redis-'));
    this.#scope.defer(() => rm(folder, { recursive: true, force: true }));
    const [port, busPort] = [await freePort(), await freePort()];
    const { hosts, tls } = this.#options;
    const host = hosts?.[this.#servers.length % hosts.length];
    const settings = {
      port,
      bind: host?.ip ?? HOST,
      // Only this machine reaches the rig's hosts.
      ...(host && { 'protected-mode': 'no' }),
      ...(tls && tlsSettings(tls, port)),
      'cluster-enabled': 'yes',
      'cluster-port': busPort,
      save: '',
      appendonly: 'no',
      dir: folder,
      // By default a master waits five seconds for further replicas before it sends its data.
      'repl-diskless-sync-delay': 0,
      ...this.#options.settings,
    };
    const words = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, String(value)]);
    const { prefix = [], server: program = 'redis-server' } = this.#options;
    const [command = program, ...rest] = [...prefix, program, ...words];
    const server = await launch({ name: 'redis-server', command, words: rest, port, host });
    this.#servers.push(server);
    return server;
  }

  async #ranges(): Promise<SlotRange[]> {
    return rangesOf(await this.#ask(this.#servers[0] as Target, 'cluster', 'nodes'));
  }

  /** Resolves when every server reports a complete cluster and knows all others, and the replicas are in sync. */
  async #agreed(): Promise<void> {
    const count = this.#servers.length;
    const isKnown = (nodes: string) =>
      nodes.match(/[ ,]master /g)?.length === this.#masters.length &&
      nodes.match(/[ ,](master|slave) /g)?.length === count;
    for (const server of this.#servers) {
      await this.#until(server, ['cluster', 'info'], (info) => info.includes('cluster_state:ok'));
      await this.#until(server, ['cluster', 'nodes'], isKnown);
      if (this.#masters.includes(server)) continue;
      await this.#until(server, ['info', 'replication'], (info) => info.includes('master_link_status:up'));
    }
    await this.#cli('--cluster', 'check', addressOf(this.#first));
  }

  async #until(
    server: Endpoint,
    words: Words,
    isMet: (reply: string) => boolean,
    waitMs = CREATE_MS_MAX,
  ): Promise<void> {
    const untilMs = performance.now() + waitMs;
    for (;;) {
      const reply = await this.#ask(server, ...words);
      if (isMet(reply)) return;
      if (performance.now() > untilMs) throw new Error(`the Redis Cluster did not become whole:\n${reply}`);
      await sleep(POLL_MS);
    }
  }

  /**
   * For commands that respond with one string or number. Starting redis-cli for each would add to the time of a move.
   * @throws Error if the server responds with one
   */
  async #ask({ host, port }: Endpoint, ...words: Words): Promise<string> {
    const { tls } = this.#options;
    const socket = tls ? openTls({ port, host, ca: await readFile(tls.ca) }) : openSocket({ port, host });
    socket.setNoDelay();
    socket.write(`${words.join(' ')}\r\nQUIT\r\n`);
    const reply = (await text(socket)).slice(0, -OK_BYTES);
    if (reply.startsWith('-')) throw new Error(`${words.join(' ')} was refused: ${reply.slice(1).trim()}`);
    return reply.replace(/^(\$\d+\r\n|[+:])/, '').trim();
  }

  async #cli(...words: Words): Promise<string> {
    const { cli = 'redis-cli', tls } = this.#options;
    const secure = tls ? ['--tls', '--cacert', tls.ca] : [];
    const { stdout } = await promisify(execFile)(cli, [...secure, ...words.map(String)]);
    return stdout.trim();
  }
}

type Endpoint = Pick<Target, 'host' | 'port'>;
type Words = readonly (string | number)[];

const addressOf = ({ host, port }: Endpoint): string => `${host}:${port}`;

/** The ranges of slots in a response to CLUSTER NODES. */
function rangesOf(nodes: string): SlotRange[] {
  return nodes.split('\n').flatMap((line) => {
    // A server may not know its own address yet.
    const [, host, port] = / ([\d.]*):(\d+)@/.exec(line) ?? [];
    return [...line.matchAll(/ (\d+)-(\d+)/g)].map(([, first, last]) => ({
      host: host || HOST,
      port: Number(port),
      first: Number(first),
      last: Number(last),
    }));
  });
}

async function fillOne({ host, port }: Endpoint, keys: readonly string[], value: string): Promise<void> {
  const socket = openSocket({ port, host, noDelay: true });
  await once(socket, 'connect');
  for (let at = 0; at < keys.length; at += PIPELINE) {
    const part = keys.slice(at, at + PIPELINE);
    socket.write(
      part.map((key) => `*3\r\n$3\r\nSET\r\n$${key.length}\r\n${key}\r\n$${value.length}\r\n${value}\r\n`).join(''),
    );
    await awaitResponses(socket, part.length);
  }
  socket.destroy();
}

/** Resolves when `count` SETs have their responses. Throws if one was refused. */
async function awaitResponses(socket: Socket, count: number): Promise<void> {
  for (let bytes = 0; bytes < count * OK_BYTES;) {
    const [chunk] = (await once(socket, 'data')) as [Buffer];
    if (chunk.includes('-')) throw new Error(`redis refused a SET: ${chunk}`);
    bytes += chunk.length;
  }
}
