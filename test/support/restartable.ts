/** Nodes in one folder that are stopped, and started again with other arguments or another build. */
import { join } from 'node:path';
import { expect, vi } from 'vitest';
import { type Finished, henge } from '../../rig/command.js';
import { Daemon } from '../../rig/daemon.js';
import { scratch } from '../../rig/folders.js';
import { MAIN } from '../../rig/paths.js';
import { type ConnectOptions, Henge } from '../../src/client/index.js';

const USUAL = ['--http=127.0.0.1:0', '--memory=32mb', '--workers=1'];
export const KEYS = Array.from({ length: 200 }, (_, index) => `key-${index}`);

export class RestartableNodes implements AsyncDisposable {
  readonly #folder = scratch();
  readonly #nodes = new Map<string, Daemon>();
  /** The `henge` command of nodes that start from here on. */
  main = MAIN;
  /** Further variables of nodes that start from here on. */
  environment: Record<string, string> = {};
  clientOptions: ConnectOptions = {};

  /** The nodes named in `withArena` have one. */
  constructor(
    private readonly withArena = 'abc',
    private readonly host = '127.0.0.1',
  ) {}

  path(name: string): string {
    return join(this.#folder.path, name);
  }

  node(name: string): Daemon {
    return this.#nodes.get(name) as Daemon;
  }

  #wordsOf(name: string, words: readonly string[]): readonly string[] {
    const arena = this.withArena.includes(name) ? [`--arena=${this.path(`${name}.arena`)}`] : [];
    return [`--name=${name}`, `--listen=${this.host}:0`, ...USUAL, ...arena, ...words];
  }

  /** Starts a node, and waits until it is ready. */
  async launch(name: string, ...words: readonly string[]): Promise<void> {
    const variables = Object.entries(this.environment).map((entry) => entry.join('='));
    const node = new Daemon(this.#wordsOf(name, words), ['env', ...variables], this.main);
    this.#nodes.set(name, node);
    await node.ready();
  }

  /** Starts a node for each letter, one after the other, and waits until all members are `in`. */
  async start(names: string, ...words: readonly string[]): Promise<void> {
    for (const name of names) await this.launch(name, ...words);
    await using client = await this.connect();
    await vi.waitFor(
      async () => {
        const { members, next } = await client.topology();
        expect([next, members.map(({ state }) => state)]).toEqual([undefined, [...this.#nodes].map(() => 'in')]);
      },
      { timeout: 60_000, interval: 100 },
    );
  }

  /** Runs a node that is expected not to start. */
  refused(name: string, ...words: readonly string[]): Promise<Finished> {
    return henge(['serve', ...this.#wordsOf(name, words)], this.environment, '', this.main);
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
    const seeds = [...this.#nodes.values()].filter(({ isRunning }) => isRunning).map(({ address }) => address);
    return Henge.connect({ seeds, deadlineMs: 15_000, ...this.clientOptions });
  }

  /** Stores each of `KEYS` as its own value. */
  async fill(): Promise<void> {
    await using client = await this.connect();
    await client.setMany(
      KEYS.map((key) => [key, key] as const),
      { ack: this.#nodes.size > 1 ? 'all' : 'one' },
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

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#nodes.values()].map((node) => node[Symbol.asyncDispose]()));
    this.#folder[Symbol.dispose]();
  }
}
