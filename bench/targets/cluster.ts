/**
 * A cluster under test: real daemons on this machine that share a registry. It is founded with its first members, so
 * that they can start at the same time; others may join later.
 */
import { randomBytes } from 'node:crypto';
import { rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { LogLine } from '../../rig/daemon.js';
import { temporaryFolder } from '../../rig/folders.js';
import { Node } from '../../rig/node.js';
import { freePort } from '../../rig/ports.js';
import { onCore } from '../../rig/process.js';
import { found } from '../../src/daemon/dev-cluster.js';
import type { Context } from '../suite.js';

export interface ClusterOptions {
  readonly nodes: number;
  readonly rf: number;
  /** etcd:URL; by default a folder of the cluster's own. */
  readonly registry?: string | undefined;
  /** Further arguments of `henge serve`. */
  readonly words?: readonly string[];
  /** The core to run on; all cores by default. */
  readonly core?: number;
  /** Runs each daemon, in place of the pinning to `core`. */
  readonly command?: readonly string[];
  /** The address on which the nodes listen, if `command` runs them in another network. */
  readonly host?: string;
  /** Keeps each node's memory in a file, so that it survives the node. */
  readonly hasArenas?: boolean;
  /** The folder in which the cluster makes its own; the system's temporary folder by default. */
  readonly parent?: string;
  /** Each node's --memory; 256 MiB by default. */
  readonly memory?: string;
  /** How long a node may take to start; 30 s by default. */
  readonly startMs?: number;
  /** Gives the address at which others reach a node that listens on this one, such as that of a proxy. */
  readonly advertised?: (address: string) => Promise<string>;
}

export class BenchCluster {
  /** All nodes, including those that left. */
  readonly nodes: Node[] = [];
  readonly #folder: string;
  readonly #options: ClusterOptions;

  readonly #onExit = () => {
    for (const node of this.nodes) node.abandon();
  };

  private constructor(folder: string, options: ClusterOptions) {
    this.#folder = folder;
    this.#options = options;
  }

  /** Resolves when all nodes serve. They are killed, and their files removed, when the suite ends. */
  static async start(context: Pick<Context, 'defer'>, options: ClusterOptions): Promise<BenchCluster> {
    const folder = temporaryFolder(join(options.parent ?? tmpdir(), 'henge-bench-'), context.defer);
    await writeFile(join(folder, 'secret'), randomBytes(32).toString('hex'), { mode: 0o600 });
    const registry = options.registry ?? `dir:${folder}/registry`;
    const cluster = new BenchCluster(folder, { ...options, registry });
    context.defer(() => cluster.stop());
    // Kills the nodes when the harness ends, even after an error.
    process.once('exit', cluster.#onExit);
    const names = Array.from({ length: options.nodes }, (_, index) => String.fromCharCode(97 + index));
    await found(registry, names);
    for (const name of names) await cluster.#add(name);
    await Promise.all(cluster.nodes.map((node) => node.launch().ready(options.startMs)));
    return cluster;
  }

  /** The log lines of all nodes, one node after the other. */
  get log(): readonly LogLine[] {
    return this.nodes.flatMap(({ log }) => log);
  }

  get seeds(): readonly string[] {
    return this.nodes.map(({ address }) => address);
  }

  node(name: string): Node {
    const node = this.nodes.find((candidate) => candidate.name === name);
    if (node === undefined) throw new RangeError(`there is no node ${name}`);
    return node;
  }

  /** Starts a node that will join. Resolves when it answers; it has no slots yet. `words` override others. */
  async join(name: string, words: readonly string[] = []): Promise<Node> {
    const node = await this.#add(name, words);
    await node.launch().ready(this.#options.startMs);
    return node;
  }

  /** Sends an operator's request to a node: POST /v1/members/PATH. */
  async ask(path: string): Promise<void> {
    const headers = { 'x-henge-operator': 'bench' };
    const answer = await fetch(`http://${this.nodes[0]?.http}/v1/members/${path}`, { method: 'POST', headers });
    if (!answer.ok) throw new Error(`${path} was refused: ${await answer.text()}`);
  }

  /** Makes a node that does not run lose its data. */
  deleteArena(name: string): Promise<void> {
    return rm(this.#arenaOf(name));
  }

  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill()));
    process.off('exit', this.#onExit);
  }

  #arenaOf(name: string): string {
    return join(this.#folder, `${name}.arena`);
  }

  async #add(name: string, ownWords: readonly string[] = []): Promise<Node> {
    const {
      registry,
      rf,
      core,
      hasArenas,
      memory = '256mb',
      words = [],
      advertised,
      host = '127.0.0.1',
    } = this.#options;
    const address = `${host}:${await freePort()}`;
    const node = new Node({
      name,
      address,
      http: `${host}:${await freePort()}`,
      command: this.#options.command ?? onCore(core),
      words: [
        `--registry=${registry}`,
        `--secret-file=${this.#folder}/secret`,
        `--rf=${rf}`,
        `--memory=${memory}`,
        '--workers=1',
        ...(hasArenas ? [`--arena=${this.#arenaOf(name)}`] : []),
        ...(advertised === undefined ? [] : [`--advertise=${await advertised(address)}`]),
        ...words,
        ...ownWords,
      ],
    });
    this.nodes.push(node);
    return node;
  }
}
