/**
 * A cluster of real daemons that share a registry: a folder of their own, unless `--registry` names another one. The
 * cluster is founded with all its members, so that they can start at the same time.
 */
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type LogLine, logged } from '../../rig/daemon.js';
import { scratch } from '../../rig/folders.js';
import type { RecordKey } from '../../src/cluster/index.js';
import { found } from '../../src/daemon/dev-cluster.js';
import { openRegistry } from '../../src/daemon/registry/index.js';
import { TestDaemon } from './daemon.js';

/** For a node's name, a command prefix and arguments of its own. */
type Places = Readonly<Record<string, { readonly command?: readonly string[]; readonly words?: readonly string[] }>>;

export class TestCluster implements AsyncDisposable {
  readonly #folder = scratch();
  readonly #words: readonly string[];
  readonly #places: Places;
  readonly #nodes = new Map<string, TestDaemon>();

  private constructor(places: Places, words: readonly string[]) {
    this.#places = places;
    const secretFile = join(this.#folder.path, 'secret');
    writeFileSync(secretFile, `${randomUUID()}\n`, { mode: 0o600 });
    this.#words = [`--registry=dir:${this.#folder.path}/registry`, `--secret-file=${secretFile}`, ...words];
  }

  get #registry(): string {
    const flag = '--registry=';
    return this.#words.findLast((word) => word.startsWith(flag))?.slice(flag.length) ?? '';
  }

  /** Starts a node for each letter of `names`. All nodes get the arguments `words`. */
  static start(names: string, ...words: readonly string[]): Promise<TestCluster> {
    return TestCluster.startIn({}, names, ...words);
  }

  /** Like start(), with a command prefix or arguments of their own for some nodes. */
  static async startIn(places: Places, names: string, ...words: readonly string[]): Promise<TestCluster> {
    const cluster = new TestCluster(places, words);
    await found(cluster.#registry, [...names]);
    await Promise.all([...names].map((name) => cluster.startNode(name)));
    return cluster;
  }

  /** Resolves when every node is in sync. Before that, a node that dies may take the only copy of something with it. */
  async isInSync(login?: string): Promise<void> {
    for (const node of this.#nodes.values()) while ((await node.metric('henge_in_sync', login)) !== 1) await sleep(50);
  }

  /** Reads a record from the registry. */
  async record(key: RecordKey): Promise<unknown> {
    const registry = await openRegistry(this.#registry);
    try {
      return (await registry.get(key))?.value;
    } finally {
      registry.close();
    }
  }

  /** Changes a record in the registry. */
  async rewrite(key: RecordKey, change: (value: object) => object): Promise<void> {
    const registry = await openRegistry(this.#registry);
    try {
      const found = await registry.get(key);
      await registry.put(key, change((found?.value ?? {}) as object), found?.revision ?? 0);
    } finally {
      registry.close();
    }
  }

  /** Removes the registry's folder, with everything in it. */
  async removeRegistry(): Promise<void> {
    const [folder, lost] = [`${this.#folder.path}/registry`, `${this.#folder.path}/lost`];
    // Nodes restore the registry at once, so it must be gone in one step.
    await rename(folder, lost);
    await rm(lost, { recursive: true, maxRetries: 10 });
  }

  get seeds(): readonly string[] {
    return [...this.#nodes.values()].map(({ address }) => address);
  }

  node(name: string): TestDaemon {
    const node = this.#nodes.get(name);
    if (node === undefined) throw new RangeError(`there is no node ${name}`);
    return node;
  }

  /** Starts a node, either for the first time or after it died. */
  async startNode(name: string): Promise<TestDaemon> {
    const { command = [], words = [] } = this.#places[name] ?? {};
    const all = [...this.#words, ...words, `--name=${name}`];
    const node = await TestDaemon.startBehind(command, this.#folder.path, ...all);
    this.#nodes.set(name, node);
    return node;
  }

  /**
   * The changes that a node logged since its line `from`, as `-AWAY ~RETURNING`, with `+` if stand-ins are being
   * filled.
   */
  changes(name: string, from = 0): readonly string[] {
    const told = this.topologies(name, from).map(
      ({ away, returning, isFilling }) => `-${away} ~${returning}${isFilling ? ' +' : ''}`,
    );
    return told.filter((change, at) => change !== (told[at - 1] ?? '- ~'));
  }

  /** Waits for the first topology that matches `isMeant` in a node's log, from its line `from` on. */
  async topology(name: string, isMeant: (line: LogLine) => boolean, from = 0): Promise<LogLine> {
    const isTopology = (line: LogLine) => line.event === 'topology' && isMeant(line);
    return (await logged(this.node(name), isTopology, from)) as LogLine;
  }

  topologies(name: string, from = 0): readonly LogLine[] {
    return this.node(name)
      .log.slice(from)
      .filter(({ event }) => event === 'topology');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#nodes.values()].map((node) => node[Symbol.asyncDispose]()));
    this.#folder[Symbol.dispose]();
  }
}
