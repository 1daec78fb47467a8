/** A cluster with the cluster port, TLS and users, and the clients of Redis Cluster behind one interface. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { isDeepStrictEqual } from 'node:util';
import { Cluster, Redis } from 'ioredis';
import { createCluster } from 'redis';
import { TestAuthority } from '../../rig/certificates.js';
import { type Finished, henge } from '../../rig/command.js';
import { scratch } from '../../rig/folders.js';
import { PYTHON, ROOT } from '../../rig/paths.js';
import { untilNoLack } from '../../rig/settled.js';
import { userWith, writeUsers } from '../../src/daemon/index.js';
import { type HostPort, parseHostPort } from '../../src/formats/addresses.js';
import { Henge } from '../../src/index.js';
import { SLOTS, slotOf } from '../../src/ring/index.js';
import { hasDjango, hasRedisCli, outputOf } from '../integration/redis-clients/programs.js';
import { TestCluster } from './cluster.js';

export const CLUSTER_PORT = '--redis-cluster=127.0.0.1:0';
const LOGIN = { username: 'app', password: 'secret' };
const USERS = {
  app: userWith(LOGIN.password, { roles: ['read', 'write', 'admin'], prefixes: [''] }),
  shop: userWith(LOGIN.password, { roles: ['read', 'write'], prefixes: ['cart:'] }),
};

/** A client that follows the slot map, with its default settings. */
export interface ClusterClient {
  /** Each reply as text: empty for nil, and `failed: ...` for an error. */
  run(commands: readonly (readonly string[])[]): Promise<string[]>;
}

export type Range = [first: number, last: number, master: [host: string, port: number, id: string]];

/** The HOST:PORT that a node's slot map names for each slot. */
export async function ownersAt(node: Redis): Promise<string[]> {
  const owners = new Array<string>(SLOTS).fill('');
  for (const [first, last, [host, port]] of (await node.call('CLUSTER', 'SLOTS')) as Range[])
    owners.fill(`${host}:${port}`, first, last + 1);
  return owners;
}

export const slotOfKey = (key: string): number => slotOf(Buffer.from(key));

const textOf = (reply: Promise<unknown>): Promise<string> =>
  reply.then(
    (value) => String(value ?? ''),
    (error) => `failed: ${error}`,
  );

export class SecureCluster implements AsyncDisposable {
  readonly #folder = scratch();
  readonly #authority = new TestAuthority(this.#folder.path);
  readonly #tls = { ca: readFileSync(this.#authority.file) };
  readonly #opened = new AsyncDisposableStack();
  nodes!: TestCluster;
  henge!: Henge;

  /** Starts a node with the cluster port for each letter of `names`, and one without it for each of `plain`. */
  static async start(names: string, plain = '', ...more: readonly string[]): Promise<SecureCluster> {
    const cluster = new SecureCluster();
    const users = join(cluster.#folder.path, 'users.json');
    writeUsers(users, USERS);
    const tlsWords = cluster.#authority.wordsFor(cluster.#authority.issue('node'));
    const words = ['--workers=1', '--rf=2', `--users=${users}`, ...tlsWords, ...more];
    const places = Object.fromEntries([...names].map((name) => [name, { words: [CLUSTER_PORT] }]));
    cluster.#opened.use(cluster.#folder);
    cluster.nodes = cluster.#opened.use(await TestCluster.startIn(places, names + plain, ...words));
    const login = { user: LOGIN.username, password: LOGIN.password, tls: cluster.#tls, deadlineMs: 30_000 };
    cluster.henge = cluster.#opened.use(await Henge.connect({ seeds: [...cluster.nodes.seeds], ...login }));
    return cluster;
  }

  /** Runs the `henge` command at the node a. */
  command(...words: readonly string[]): Promise<Finished> {
    const login = { HENGE_USER: LOGIN.username, HENGE_PASSWORD: LOGIN.password, HENGE_TLS_CA: this.#authority.file };
    return henge(words, { HENGE_SEEDS: this.nodes.node('a').address, ...login });
  }

  addressOf(name: string): string {
    return this.nodes.node(name).redisCluster;
  }

  /** One connection, which follows no redirect. */
  connect(address: string, options: { username?: string; password?: string; db?: number } = {}): Redis {
    const quiet = { protocol: 2, enableReadyCheck: false, retryStrategy: null } as const;
    const redis = new Redis({ ...parseHostPort(address), ...LOGIN, tls: this.#tls, ...quiet, ...options });
    // The commands fail too, and the tests look at those.
    this.#opened.defer(() => redis.disconnect());
    return redis.on('error', () => {});
  }

  /** Resolves when all copies are in sync, and each of these nodes redirects to each of the others. */
  async redirects(names: string): Promise<void> {
    await this.nodes.isInSync();
    const addresses = [...names].map((name) => this.addressOf(name));
    for (const address of addresses) {
      const node = this.connect(address);
      await untilNoLack(async () => {
        const replies = await Promise.all(Array.from({ length: 100 }, (_, at) => textOf(node.type(`probe:${at}`))));
        const targets = new Set(replies.map((reply) => /MOVED \d+ (\S+)/.exec(reply)?.[1] ?? address));
        return isDeepStrictEqual(targets, new Set(addresses)) ? undefined : `${address} redirects to ${[...targets]}`;
      });
      node.disconnect();
    }
  }

  ioredis(name: string, options: { shardedSubscribers?: true } = {}): Cluster {
    const redis = new Cluster([this.#seed(name)], { redisOptions: { ...LOGIN, tls: this.#tls }, ...options });
    this.#opened.defer(() => redis.disconnect());
    return redis.on('error', () => {});
  }

  async nodeRedis(name: string) {
    const rootNodes = [{ url: `rediss://${this.addressOf(name)}` }];
    const redis = createCluster({ rootNodes, defaults: { ...LOGIN, socket: { tls: true, ...this.#tls } } });
    this.#opened.defer(() => redis.destroy());
    await redis.on('error', () => {}).connect();
    return redis;
  }

  /** The installed clients, by name. Each begins at this node. */
  async clients(name: string): Promise<Map<string, ClusterClient>> {
    const [ioredis, nodeRedis] = [this.ioredis(name), await this.nodeRedis(name)];
    const each = (send: (words: readonly string[]) => Promise<unknown>): ClusterClient => ({
      run: (commands) => Promise.all(commands.map((words) => textOf(send(words)))),
    });
    const clients = new Map([
      ['ioredis', each(([command = '', ...words]) => ioredis.call(command.toLowerCase(), words))],
      ['node-redis', each((words) => nodeRedis.sendCommand(words[1], false, [...words]))],
    ]);
    if (hasDjango) clients.set('redis-py', this.#opened.use(this.#redisPy(name)));
    if (hasRedisCli) clients.set('redis-cli', { run: (commands) => this.#redisCli(name, commands) });
    return clients;
  }

  #redisPy(name: string): ClusterClient & AsyncDisposable {
    const options = { ...this.#seed(name), ...LOGIN, ssl: true, ssl_ca_certs: this.#authority.file };
    const program = join(ROOT, 'test/programs/redis_cluster.py');
    const python = spawn(PYTHON, [program, JSON.stringify(options)], { stdio: ['pipe', 'pipe', 'inherit'] });
    const [lines, ended] = [createInterface(python.stdout)[Symbol.asyncIterator](), once(python, 'close')];
    return {
      async run(commands) {
        python.stdin.write(`${JSON.stringify(commands)}\n`);
        return JSON.parse(String((await lines.next()).value));
      },
      async [Symbol.asyncDispose]() {
        python.kill();
        await ended;
      },
    };
  }

  async #redisCli(name: string, commands: readonly (readonly string[])[]): Promise<string[]> {
    const { host, port } = this.#seed(name);
    const access = ['--tls', '--cacert', this.#authority.file, '--user', LOGIN.username, '--pass', LOGIN.password];
    const words = ['-c', '-h', host, '-p', String(port), '--no-auth-warning', ...access];
    const output = await outputOf('redis-cli', words, commands.map((command) => `${command.join(' ')}\n`).join(''));
    return output
      .split('\n')
      .slice(0, -1)
      .filter((line) => !line.startsWith('-> Redirected'));
  }

  #seed(name: string): HostPort {
    return parseHostPort(this.addressOf(name)) as HostPort;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#opened.disposeAsync();
  }
}
