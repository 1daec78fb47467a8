/** Clusters that follow each other. */
import { expect } from 'vitest';
import { commandFor, type Finished } from '../../rig/command.js';
import { type ConnectOptions, Henge } from '../../src/client/index.js';
import type { RegionsStatus } from '../../src/status/regions.js';
import { TestCluster } from './cluster.js';

export const LONG_TIMEOUT = { timeout: 30_000, interval: 20 };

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
    const stderr = words.some((word) => /^(--[a-z-]+=)?$/.test(word))
      ? expect.stringMatching(/^Warning: the empty prefix.*\n$/)
      : '';
    expect(await this.henge('region', 'add', name, url, ...words)).toMatchObject({ status: 0, stderr });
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
      await expect.poll(() => this.cache.getOrSet(key, () => undefined), LONG_TIMEOUT).toBeUndefined();
    }
  }

  /** Makes a log of `--region-log=4k` drop all that it has. `prefix` is shared. */
  async overflowLog(prefix: string): Promise<void> {
    await this.cache.deleteMany(Array.from({ length: 100 }, (_, at) => `${prefix}${at}`.padEnd(200, '.')));
    const isDropped = ({ followers }: RegionsStatus) => followers.every(({ backlogBytes }) => backlogBytes === null);
    await expect.poll(() => this.status().then(isDropped), LONG_TIMEOUT).toBe(true);
  }

  /** Resolves when the first link has had this many gaps. */
  async hasGaps(count: number): Promise<void> {
    await expect.poll(async () => (await this.status()).follows[0]?.gaps, LONG_TIMEOUT).toBeGreaterThanOrEqual(count);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.cache, ...this.#clients].map((client) => client.close()));
    await this.cluster[Symbol.asyncDispose]();
  }
}
