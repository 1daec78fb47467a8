/**
 * Counts what a cluster of many nodes sends while it is idle, while nodes join, and while it fails over. The nodes run
 * the real control plane and the real workers on simulated time, so the counts are the same on every machine.
 *
 * The world has 64 slots, no items and no clients: the counts are the cost of membership, without the cost of data.
 */
import { SlotState } from '../../src/store/index.js';
import type { End } from './world/network.js';
import type { SimNode } from './world/node.js';
import type { WorldOptions } from './world/parts.js';
import { World } from './world/world.js';

/** With this seed workers tick as seldom as in a daemon, and pretend to serve no requests (world/worker.ts). */
const SEED = 11;
const OPTIONS: Omit<WorldOptions, 'nodes' | 'workers'> = {
  rf: 2,
  zones: 1,
  onPartition: 'serve',
  ttlMs: 3_000,
  graceMs: 30_000,
  // The smallest size with 127 links. Pages that are never written take no memory.
  memoryBytes: 254 * 2 ** 20,
  geometry: { regionBytes: 256 * 1_024 },
  isFull: false,
  clockOffsetMsMax: 0,
  clockDriftMax: 0,
  dropDelayMs: 30_000,
  linkBytesPerMs: 100_000,
};
/** Longer than nodes take to become idle (cluster/worker/ticks.ts). */
const CALM_MS = 3_000;
const LOOK_MS = 50;
const SETTLE_MS_MAX = 60_000;

export interface Counts {
  readonly ms: number;
  readonly epochs: number;
  /** Writes to sockets between nodes; requests and responses both count. */
  readonly messages: number;
  /** Connections that nodes opened to each other, for links and probes. */
  readonly connections: number;
  /** Reads, writes and keep-alives. The checks of an etcd watch are not simulated. */
  readonly registryRequests: number;
  /** Changes of records that the registry sent to watching nodes. */
  readonly watchEvents: number;
}

export class Census implements Disposable {
  readonly world: World;
  readonly #totals = { messages: 0, connections: 0, registryRequests: 0, watchEvents: 0 };

  constructor(options: Pick<WorldOptions, 'nodes'> & Partial<WorldOptions>) {
    this.world = new World(SEED, { ...OPTIONS, workers: 1, ...options });
    this.#countNetwork();
    this.#countRegistry();
  }

  /** Starts all nodes at once, as members of the first epoch. */
  start(): Promise<Counts> {
    return this.#count(() => {
      for (const node of this.world.nodes) node.start();
      return this.#settle(() => true);
    });
  }

  async idle(forMs: number): Promise<Counts> {
    await this.#run(CALM_MS);
    return this.#count(() => this.#run(forMs));
  }

  /** Starts new nodes at once, and waits until the cluster has `members` members. */
  join(nodes: number, members: number): Promise<Counts> {
    const { world } = this;
    return this.#count(() => {
      for (let started = 0; started < nodes; started++) world.membership.replace(world.nodes[0] as SimNode);
      return this.#settle(() => world.view.members.length === members);
    });
  }

  /** Kills a member that does not coordinate, and waits until others lead its slots. */
  kill(): Promise<Counts> {
    const { world } = this;
    const coordinator = world.registry.peek('coordinator')?.value as { readonly name: string };
    const victim = world.nodes.find(({ name }) => name !== coordinator.name) as SimNode;
    return this.#count(() => {
      victim.crash(false);
      return this.#settle(() => world.view.members.some(({ state }) => state === 'away'));
    });
  }

  [Symbol.dispose](): void {
    this.world.close();
  }

  async #count(happen: () => Promise<unknown>): Promise<Counts> {
    const read = (): Counts => ({ ...this.#totals, ms: this.world.schedule.nowMs, epochs: this.world.view.epoch });
    const before = read();
    await happen();
    if (this.world.violations.length > 0) throw new Error(this.world.violations.join('\n'));
    const counts = { ...read() };
    for (const name of Object.keys(counts) as (keyof Counts)[]) counts[name] -= before[name];
    return counts;
  }

  #run(forMs: number): Promise<unknown> {
    return this.world.schedule.runUntil(this.world.schedule.nowMs + forMs);
  }

  /** Runs until `hasHappened`, no change is under way, and all present members serve their slots. */
  async #settle(hasHappened: () => boolean): Promise<void> {
    const { world } = this;
    const isSettled = (): boolean => {
      const { epoch, next, members } = world.view;
      const present = new Set(members.filter(({ state }) => state !== 'away').map(({ name }) => name));
      // Stand-ins for a member that is away get its copies only after the grace period.
      const isReady = (node: SimNode): boolean =>
        node.arena.epoch() === epoch &&
        (present.size < members.length ? !node.states().includes(SlotState.FAILING_OVER) : node.isWhole());
      return next === undefined && world.nodes.filter(({ name }) => present.has(name)).every(isReady);
    };
    for (let waitedMs = 0; waitedMs < SETTLE_MS_MAX; waitedMs += LOOK_MS) {
      await this.#run(LOOK_MS);
      if (hasHappened() && isSettled()) return;
    }
    throw new Error(`${world.view.members.length} members have not settled within ${SETTLE_MS_MAX} ms`);
  }

  #countNetwork(): void {
    const { network } = this.world;
    const [connect, listen] = [network.connect.bind(network), network.listen.bind(network)];
    const counted = (end: End): End => ({
      ...end,
      write: (bytes) => {
        this.#totals.messages++;
        end.write(bytes);
      },
    });
    network.listen = (address, accept) => listen(address, (end) => accept(counted(end)));
    network.connect = (from, address, { opened, failed }) => {
      this.#totals.connections++;
      return connect(from, address, { failed, opened: (end) => opened(counted(end)) });
    };
  }

  #countRegistry(): void {
    const { registry } = this.world;
    for (const method of ['get', 'list', 'put', 'openLease', 'keepAlive', 'hold'] as const) {
      const ask = registry[method].bind(registry) as (...parameters: unknown[]) => void;
      registry[method] = (...parameters: unknown[]) => {
        this.#totals.registryRequests++;
        ask(...parameters);
      };
    }
    const watch = registry.watch.bind(registry);
    registry.watch = (host, prefix, notify) =>
      watch(host, prefix, (key, stored) => {
        this.#totals.watchEvents++;
        notify(key, stored);
      });
  }
}
