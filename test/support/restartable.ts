/** Nodes in one folder that are stopped, and started again with other arguments or another build. */
import { expect } from 'vitest';
import { Cluster } from '../../rig/cluster.js';
import { type Finished, henge } from '../../rig/command.js';
import { type Node, type NodeOptions, SMALL } from '../../rig/node.js';
import { MAIN } from '../../rig/paths.js';
import { type ConnectOptions, Henge } from '../../src/client/index.js';

export const KEYS = Array.from({ length: 200 }, (_, index) => `key-${index}`);

export class RestartableNodes implements AsyncDisposable {
  readonly #cluster = new Cluster({ isBare: true, words: SMALL });
  /** The `henge` command of nodes that start from here on. */
  main = MAIN;
  /** Further variables of nodes that start from here on. */
  environment: Record<string, string> = {};
  clientOptions: ConnectOptions = {};

  /** The nodes named in `withArena` have one. */
  constructor(private readonly withArena = 'abc') {}

  path(name: string): string {
    return this.#cluster.path(name);
  }

  node(name: string): Node {
    return this.#cluster.node(name);
  }

  #optionsOf(name: string, words: readonly string[]): NodeOptions {
    const arena = this.withArena.includes(name) ? [`--arena=${this.#cluster.arenaOf(name)}`] : [];
    return { main: this.main, environment: this.environment, words: [...arena, ...words] };
  }

  /** Starts a node, and waits until it is ready. */
  async launch(name: string, ...words: readonly string[]): Promise<void> {
    await this.#cluster.startNode(name, this.#optionsOf(name, words));
  }

  /** Starts a node for each letter, one after the other, and waits until the cluster has settled. */
  async start(names: string, ...words: readonly string[]): Promise<void> {
    for (const name of names) await this.launch(name, ...words);
    await using client = await this.connect();
    await this.#cluster.settles(client);
  }

  /** Runs a node that is expected not to start. */
  async refused(name: string, ...words: readonly string[]): Promise<Finished> {
    const node = await this.#cluster.add(name, this.#optionsOf(name, words));
    node.isGone = true;
    return henge(['serve', ...node.words], this.environment, '', this.main);
  }

  async stop(names: string): Promise<void> {
    for (const name of names) this.node(name).signal('SIGTERM');
    for (const name of names) expect(await this.node(name).ended).toBe(0);
  }

  /** A rolling restart. */
  async restart(names: string, ...words: readonly string[]): Promise<void> {
    for (const name of names) {
      await this.stop(name);
      await this.start(name, ...words);
    }
  }

  connect(): Promise<Henge> {
    const seeds = this.#cluster.running.map(({ address }) => address);
    return Henge.connect({ seeds, deadlineMs: 15_000, ...this.clientOptions });
  }

  /** Stores each of `KEYS` as its own value. */
  async fill(): Promise<void> {
    await using client = await this.connect();
    await client.setMany(
      KEYS.map((key) => [key, key] as const),
      { ack: this.#cluster.members.length > 1 ? 'all' : 'one' },
    );
  }

  async values(): Promise<readonly unknown[]> {
    await using client = await this.connect();
    return await client.getMany(KEYS);
  }

  /** The first log line with this event, of the node's last start. */
  event(name: string, event: string): unknown {
    return this.node(name).log.find((line) => line.event === event);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#cluster[Symbol.asyncDispose]();
  }
}
