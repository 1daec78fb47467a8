/**
 * A cluster as an operator would run it: real daemons, a registry in a folder or in a real etcd, and a network for each
 * node if the scenario needs partitions. Each scenario gets a new cluster, which is removed afterwards.
 */
import { randomUUID } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Finished, henge } from '../../rig/command.js';
import { Etcd } from '../../rig/etcd.js';
import { scratch } from '../../rig/folders.js';
import { Node } from '../../rig/node.js';
import { freePort } from '../../rig/ports.js';
import { found } from '../../src/daemon/dev-cluster.js';
import { openRegistry } from '../../src/daemon/registry/index.js';
import { behindClock, setClock } from '../support/machine-clock.js';
import { Network } from './network.js';
import { RegistryHost } from './registry.js';

export interface ClusterOptions {
  /** The nodes' names: one letter each. */
  readonly nodes: string;
  readonly rf: number;
  readonly registry: 'folder' | 'etcd' | 'three etcds';
  readonly hasNetwork: boolean;
  /** Each node's HTTP port listens on 127.0.0.1, which is the default: other machines cannot reach it. */
  readonly isHttpLocal: boolean;
  /** Nodes keep their memory in files (`--arena`), which survive a kill. */
  readonly hasArenas: boolean;
  /** Names of the nodes whose clocks can be set. */
  readonly clocks: string;
  readonly memory: string;
  /** Size in megabytes of a small disk for the registry's folder; 0 puts the folder on an ordinary disk. */
  readonly registryDisk: number;
  /** Further arguments of `henge serve`, for all nodes. */
  readonly words: readonly string[];
}

/** Short, so that scenarios need not wait long until a dead node is counted out. */
export const GRACE_MS = 4_000;
const DATA_PORT = 7411;
const HTTP_PORT = 7480;

export class Cluster implements AsyncDisposable {
  readonly #scratch = scratch();
  readonly #nodes: Node[] = [];
  readonly #etcd: Etcd | undefined;
  /** Cleans up when the harness is interrupted. */
  readonly #abandon = (): void => {
    for (const node of this.#nodes) node.abandon();
    this.#scratch[Symbol.dispose]();
  };
  readonly registry: RegistryHost;

  private constructor(
    readonly options: ClusterOptions,
    readonly network: Network | undefined,
    etcd: Etcd | undefined,
  ) {
    this.#etcd = etcd;
    process.once('exit', this.#abandon);
    this.registry = new RegistryHost(this.#registryFolder, etcd);
  }

  /** Resolves when all nodes serve. */
  static async start(options: ClusterOptions): Promise<Cluster> {
    const network = options.hasNetwork ? new Network() : undefined;
    const size = options.registry === 'three etcds' ? 3 : 1;
    const etcd = options.registry === 'folder' ? undefined : await Etcd.start(size, network?.addressOf('registry'));
    const cluster = new Cluster(options, network, etcd);
    try {
      writeFileSync(cluster.secretFile, `${randomUUID()}\n`, { mode: 0o600 });
      mkdirSync(cluster.#registryFolder);
      if (options.registryDisk > 0) cluster.registry.mount(options.registryDisk);
      await found(cluster.location, [...options.nodes]);
      await Promise.all([...options.nodes].map(async (name) => (await cluster.add(name)).start()));
      return cluster;
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
  }

  get folder(): string {
    return this.#scratch.path;
  }

  /** All nodes that were ever started. */
  get nodes(): readonly Node[] {
    return this.#nodes;
  }

  /** Addresses of the running nodes. */
  get seeds(): readonly string[] {
    return this.nodes.filter(({ isRunning }) => isRunning).map(({ address }) => address);
  }

  node(name: string): Node {
    const node = this.#nodes.find((each) => each.name === name && !each.isGone);
    if (node === undefined) throw new RangeError(`there is no node ${name}`);
    return node;
  }

  /** The name of the node that coordinates changes. */
  async coordinator(): Promise<string> {
    const registry = await openRegistry(this.location);
    try {
      const record = await registry.get('coordinator');
      return (record?.value as { readonly name: string } | undefined)?.name ?? '';
    } finally {
      registry.close();
    }
  }

  /** Adds a node without starting it. */
  async add(name: string, ...words: readonly string[]): Promise<Node> {
    const { hasArenas, isHttpLocal, clocks, memory, rf } = this.options;
    // A second node of the same name has a machine of its own.
    const machine = this.#nodes.some((node) => node.name === name) ? `${name}${this.#nodes.length}` : name;
    const command = this.network?.addNode(machine) ?? [];
    const port = (fixed: number) => (this.network === undefined ? freePort() : fixed);
    const host = this.network?.addressOf(machine) ?? '127.0.0.1';
    const hasClock = clocks.includes(name);
    if (hasClock) this.setClock(name, 0);
    const node = new Node({
      name,
      address: `${host}:${await port(DATA_PORT)}`,
      http: `${isHttpLocal ? '127.0.0.1' : host}:${await port(HTTP_PORT)}`,
      command: [...command, ...(hasClock ? behindClock(this.#clockFile(name)) : [])],
      words: [
        `--registry=${this.location}`,
        `--secret-file=${this.secretFile}`,
        `--rf=${rf}`,
        `--memory=${memory}`,
        `--grace=${GRACE_MS}ms`,
        '--workers=1',
        ...(this.network === undefined ? [] : ['--insecure']),
        ...(hasArenas ? [`--arena=${this.arenaOf(name)}`] : []),
        ...this.options.words,
        ...words,
      ],
    });
    this.#nodes.push(node);
    return node;
  }

  /** Sets the clock of a node that is named in `clocks`. */
  setClock(name: string, offsetMs: number): void {
    setClock(this.#clockFile(name), offsetMs);
  }

  /** Runs `henge WORDS --seeds ...` like an operator would, until it exits. */
  operate(...words: readonly string[]): Promise<Finished> {
    return henge([...words, `--seeds=${this.seeds.join(',')}`]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill().catch(() => undefined)));
    await this.#etcd?.[Symbol.asyncDispose]();
    this.registry[Symbol.dispose]();
    this.network?.[Symbol.dispose]();
    this.#scratch[Symbol.dispose]();
    process.off('exit', this.#abandon);
  }

  arenaOf(name: string): string {
    return join(this.folder, `${name}.arena`);
  }

  /** The nodes' `--registry`. */
  get location(): string {
    return this.#etcd === undefined ? `dir:${this.#registryFolder}` : `etcd:${this.#etcd.urls.join()}`;
  }

  get #registryFolder(): string {
    return join(this.folder, 'registry');
  }

  #clockFile(name: string): string {
    return join(this.folder, `${name}.clock`);
  }

  get secretFile(): string {
    return join(this.folder, 'secret');
  }
}
