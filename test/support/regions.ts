/** Clusters that follow each other, and a stretch of network between them that a test can cut. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { expect } from 'vitest';
import { type ConnectOptions, Henge } from '../../src/client/index.js';
import type { RegionsStatus } from '../../src/daemon/regions/status.js';
import { TestCluster } from './cluster.js';
import { commandFor, type Finished } from './command.js';

export const PATIENT = { timeout: 30_000, interval: 20 };

export class TestRegion implements AsyncDisposable {
  readonly #clients: Henge[] = [];
  #markers = 0;

  private constructor(
    readonly cluster: TestCluster,
    /** With a deadline that outlasts a failover. */
    readonly cache: Henge,
  ) {}

  /** Starts a node for each letter of `names`. */
  static async start(names: string, ...words: readonly string[]): Promise<TestRegion> {
    const cluster = await TestCluster.start(names, '--memory=64mb', ...words);
    await cluster.isInSync();
    return new TestRegion(cluster, await Henge.connect({ seeds: cluster.seeds, deadlineMs: 20_000 }));
  }

  get url(): string {
    return `henge://${this.cluster.seeds.join(',')}`;
  }

  async connect(options: ConnectOptions = {}): Promise<Henge> {
    const client = await Henge.connect({ seeds: this.cluster.seeds, deadlineMs: 20_000, ...options });
    this.#clients.push(client);
    return client;
  }

  henge(...words: readonly string[]): Promise<Finished> {
    return commandFor(this.cluster.seeds.join(','))(...words, '--deadline=10s');
  }

  async follow(name: string, url: string, ...words: readonly string[]): Promise<void> {
    expect(await this.henge('region', 'add', name, url, ...words)).toMatchObject({ status: 0, stderr: '' });
  }

  async status(): Promise<RegionsStatus> {
    const { members } = await this.cache.topology();
    const asked = members.filter(({ state }) => state !== 'away');
    return Promise.any(
      asked.map(({ name }) => this.cache.operate(name, { kind: 'regions' }, 5_000)),
    ) as Promise<RegionsStatus>;
  }

  /**
   * Resolves when this region has replayed all that `origin` has acknowledged so far. A test can then assert that
   * something has not crossed. `prefix` is shared.
   */
  async catchUp(origin: TestRegion, prefix: string): Promise<void> {
    // Notes of different nodes may overtake each other, but not by a whole crossing.
    for (let round = 0; round < 2; round++) {
      const key = `${prefix}marker ${++this.#markers}`;
      await this.cache.set(key, 1, { local: true });
      await origin.cache.delete(key);
      await expect.poll(() => this.cache.getOrSet(key, () => undefined), PATIENT).toBeUndefined();
    }
  }

  /** Makes a log of `--region-log=4k` drop all that it has. `prefix` is shared. */
  async overflowLog(prefix: string): Promise<void> {
    await this.cache.deleteMany(Array.from({ length: 100 }, (_, at) => `${prefix}${at}`.padEnd(200, '.')));
    const isDropped = ({ followers }: RegionsStatus) => followers.every(({ backlogBytes }) => backlogBytes === null);
    await expect.poll(() => this.status().then(isDropped), PATIENT).toBe(true);
  }

  /** Resolves when the first link has had this many gaps. */
  async hasGaps(count: number): Promise<void> {
    await expect.poll(async () => (await this.status()).follows[0]?.gaps, PATIENT).toBeGreaterThanOrEqual(count);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.cache, ...this.#clients].map((client) => client.close()));
    await this.cluster[Symbol.asyncDispose]();
  }
}

/** A TCP proxy in front of one node, which forwards to the others. */
export class Strait implements Disposable {
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer((socket) => this.#pass(socket));
  #isCut = false;

  private constructor(
    /** HOST:PORT */
    public target: string,
  ) {}

  static async open(target: string): Promise<Strait> {
    const strait = new Strait(target);
    await once(strait.#server.listen(0, '127.0.0.1'), 'listening');
    return strait;
  }

  get url(): string {
    return `henge://127.0.0.1:${(this.#server.address() as AddressInfo).port}?forward=always`;
  }

  cut(): void {
    this.#isCut = true;
    for (const socket of this.#sockets) socket.destroy();
  }

  mend(): void {
    this.#isCut = false;
  }

  [Symbol.dispose](): void {
    this.cut();
    this.#server.close();
  }

  #pass(near: Socket): void {
    if (this.#isCut) return void near.destroy();
    const [host, port] = this.target.split(':');
    const far = connect(Number(port), host as string);
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      this.#sockets.add(from);
      from.setNoDelay().pipe(to);
      from.on('error', () => {});
      from.on('close', () => this.#sockets.delete(from) && to.destroy());
    }
  }
}
