/** Real nodes and a real client in virtual time, for tests that tell one story each. */
import { expect } from 'vitest';
import type { ConnectOptions, Henge, HengeError } from '../../src/client/index.js';
import { replaceTimers } from './world/application.js';
import { SimClient } from './world/client.js';
import { keyInSlot } from './world/keys.js';
import { type SimNode, SLOTS } from './world/node.js';
import type { WorldOptions } from './world/parts.js';
import { World } from './world/world.js';

export const DEADLINE_MS = 1_000;
const STORY_MS_MAX = 200_000;
export const LONG_TIMEOUT = { deadlineMs: 60_000 } as const;
export const KEYS = Array.from({ length: SLOTS }, (_, slot) => keyInSlot('key', slot));
const DEFAULTS: WorldOptions = {
  ...{ nodes: 3, rf: 2, zones: 1, workers: 1, onPartition: 'serve', ttlMs: 3_000, graceMs: 600_000 },
  ...{ memoryBytes: 4 * 2 ** 20, isFull: false, clockOffsetMsMax: 0, clockDriftMax: 0 },
  ...{ dropDelayMs: 30_000, linkBytesPerMs: 100_000, ticksAsInDaemons: true },
};

/** A cluster with one client, whose time passes only while a call or a wait lasts. */
export class Story implements Disposable {
  readonly world: World;
  readonly #restoreTimers: () => void;
  #client: SimClient | undefined;

  private constructor(options: Partial<WorldOptions>, seed: number) {
    this.world = new World(seed, { ...DEFAULTS, ...options });
    this.#restoreTimers = replaceTimers(this.world.schedule);
  }

  /** Every key has the value 'old' on all its copies. The seed also chooses the moment within a lease. */
  static async begin(options: Partial<WorldOptions> = {}, seed = 1): Promise<Story> {
    const story = new Story(options, seed);
    const { nodes, random } = story.world;
    for (const node of nodes) node.start();
    await story.wait(story.world.options.ttlMs * (1 + random.next()));
    await story.setAll('old', { ack: 'all' });
    return story;
  }

  /** No failover comes. */
  static async withoutRegistry(options: Partial<WorldOptions> = {}): Promise<Story> {
    const story = await Story.begin(options);
    for (const { name } of story.world.nodes) story.world.registry.faults.unreachable.add(name);
    return story;
  }

  async wait(ms: number): Promise<void> {
    await this.world.schedule.runUntil(this.world.schedule.nowMs + ms);
  }

  /** Later calls come from a new client. */
  connect(options: ConnectOptions): void {
    this.#client = new SimClient(
      this.world,
      'app',
      this.world.random.fork(),
      options.deadlineMs ?? DEADLINE_MS,
      undefined,
      options,
    );
  }

  /** A further client, whose calls the test makes itself. `hasTags`: its tags' keys get slots of this world. */
  newClient(name: string, hasTags = false): SimClient {
    return new SimClient(this.world, name, this.world.random.fork(), DEADLINE_MS, undefined, hasTags ? undefined : {});
  }

  /** `result` is the error if the call fails. */
  async call<T>(request: (cache: Henge) => Promise<T>): Promise<{ result: T | HengeError; tookMs: number }> {
    const { schedule, random } = this.world;
    this.#client ??= new SimClient(this.world, 'app', random.fork(), DEADLINE_MS);
    const [client, beganMs] = [this.#client, schedule.nowMs];
    let ended: { result: T | HengeError; tookMs: number } | undefined;
    const run = async (cache: Henge): Promise<void> => {
      const result = await request(cache).catch((error: HengeError) => error);
      ended = { result, tookMs: schedule.nowMs - beganMs };
    };
    schedule.after(0, () => client.application.enter(() => void client.call(run, STORY_MS_MAX)));
    await schedule.runUntil(beganMs + STORY_MS_MAX, () => ended !== undefined);
    if (ended === undefined) throw new Error('the call did not end');
    return ended;
  }

  async setAll(value: string, options: Parameters<Henge['set']>[2] = {}): Promise<void> {
    const { result } = await this.call((cache) => Promise.all(KEYS.map((key) => cache.set(key, value, options))));
    if (result instanceof Error) throw result;
  }

  async getAll(): Promise<unknown> {
    return (await this.call((cache) => cache.getMany(KEYS, LONG_TIMEOUT))).result;
  }

  /** The nodes with the copies of KEYS[slot], the leader first. */
  copiesOf(slot: number): SimNode[] {
    return this.world.layout.baseReplicaSet(slot).map((number) => this.world.nodes[number - 1] as SimNode);
  }

  [Symbol.dispose](): void {
    this.#restoreTimers();
    this.world.close();
    expect(this.world.violations).toEqual([]);
  }
}
