/** A cluster of any build whose nodes listen at addresses that the test chooses, so that clusters can share them. */
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { scratch } from '../../rig/folders.js';
import { Node } from '../../rig/node.js';
import { freeAddress } from '../../rig/ports.js';
import { found } from '../../src/daemon/dev-cluster.js';
import type { Build } from './releases/builds.js';

export class FixedCluster implements AsyncDisposable {
  readonly #folder = scratch();
  readonly #nodes = new Map<string, Node>();

  private constructor(private readonly build: Build) {
    writeFileSync(`${this.#folder.path}/secret`, randomUUID(), { mode: 0o600 });
  }

  /** Starts a node for each letter of `names`: at its entry of `addresses`, or at a free address. */
  static async start(build: Build, names: string, addresses: readonly string[] = []): Promise<FixedCluster> {
    const cluster = new FixedCluster(build);
    await found(`dir:${cluster.#folder.path}/registry`, [...names]);
    await Promise.all([...names].map((name, index) => cluster.startNode(name, addresses[index])));
    return cluster;
  }

  get seeds(): string[] {
    return [...this.#nodes.keys()].sort().map((name) => this.node(name).address);
  }

  node(name: string): Node {
    const node = this.#nodes.get(name);
    if (node === undefined) throw new RangeError(`there is no node ${name}`);
    return node;
  }

  /** Starts a node, or ends it and starts it again. `words` are further arguments. */
  async startNode(name: string, address?: string, build = this.build, ...words: readonly string[]): Promise<void> {
    const { path } = this.#folder;
    const usual = [`--registry=dir:${path}/registry`, `--secret-file=${path}/secret`, '--memory=32mb', '--workers=1'];
    const plan = { name, address: address ?? (await freeAddress()), http: await freeAddress() };
    await this.#nodes.get(name)?.kill();
    const node = new Node({ ...plan, words: [...usual, '--lease-ttl=2s', ...words] });
    this.#nodes.set(name, node);
    await node.start(build.main);
  }

  async kill(): Promise<void> {
    await Promise.all([...this.#nodes.values()].map((node) => node.kill()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    this.#folder[Symbol.dispose]();
  }
}
