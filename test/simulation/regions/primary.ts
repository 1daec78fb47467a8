/** Runs the daemon's own Regions for a simulated node. It stands still and dies with the control plane. */
import type { Henge } from '../../../src/client/index.js';
import type { ControlPlane, RegionCommand } from '../../../src/cluster/index.js';
import type { OwnSide } from '../../../src/daemon/ipc/own-client.js';
import { silentLog } from '../../../src/daemon/log/log.js';
import * as commands from '../../../src/daemon/regions/commands.js';
import type {
  RegionsEnv,
  RegionsParts,
  RelayBoot,
  RelayEvents,
  RelayHandle,
} from '../../../src/daemon/regions/parts.js';
import { Regions } from '../../../src/daemon/regions/regions.js';
import { connectWithCommands, newClientIn } from './clients.js';
import { Process } from './process.js';
import type { Desk } from './region.js';
import { registryOf } from './registry.js';
import { type Place, RelayThread } from './relay-thread.js';

const LOG = silentLog();
const CRASH_CHECK_MS = 20;

export class Primary implements Desk {
  readonly #process: Process;
  readonly #regions: Regions;
  readonly #open = new Set<(response: unknown) => void>();
  #thread: RelayThread | undefined;
  #cache: Henge | undefined;
  #isPaused = false;

  constructor(
    private readonly place: Place,
    readonly plane: ControlPlane,
  ) {
    const { region, node, random } = place;
    const { mutations, options } = region.world;
    this.#process = new Process(region.world, node.name, random);
    region.desks.set(node, this);
    node.lagLimits = [];
    const parts: RegionsParts = {
      env: this.#env,
      config: { name: node.name, memory: options.memoryBytes, regionLog: region.logBytesMax },
      plane,
      registry: registryOf(node, this.#process, plane),
      log: LOG,
      secrets: [''],
      client: async () => (this.#cache ??= this.#connect()),
      limitLag: (limits) => mutations.has('lagUnlimited') || node.limitLag(limits),
      workersCounter: () => {
        const counters = node.workers.filter(({ isDead }) => !isDead).map(({ core }) => core.shared.counter);
        return counters.length === 0 ? 0 : Math.min(...counters);
      },
    };
    this.#regions = new Regions(parts, async () => commands);
    this.#regions.look();
    // The simulated thread finds its node by itself.
    this.#process.soon(() => this.#regions.begin({} as OwnSide));
  }

  get hasRelay(): boolean {
    return this.#thread !== undefined;
  }

  look(): void {
    this.#process.soon(() => this.#regions.look());
  }

  pause(): void {
    this.#isPaused = true;
    this.place.region.world.sometimes(this.hasRelay, 'a relay stood still');
    this.#process.standStill();
    this.#thread?.standStill();
  }

  resume(): void {
    this.#isPaused = false;
    for (const process of [this.#process, this.#thread]) {
      process?.schedule.after(0, () => this.#isPaused || process.goOn());
    }
  }

  kill(): void {
    const { region, node } = this.place;
    region.world.sometimes(this.hasRelay, 'a relay died');
    region.desks.delete(node);
    this.#process.kill();
    this.#stopRelay();
    for (const done of this.#open) done(new Error(`${node.name} has died`));
  }

  operate(command: RegionCommand, done: (response: unknown) => void): void {
    this.#open.add(done);
    const end = (response: unknown) => this.#open.delete(done) && done(response);
    this.#process.enter(() => void this.#regions.operate(command, { address: '' }).then(end, end));
  }

  get #env(): RegionsEnv {
    const { federation, node, random } = this.place;
    return {
      monoMs: () => node.monoMs,
      wallMs: () => Math.floor(node.wallMs),
      random: () => random.next(),
      every: (periodMs, run) => setInterval(run, periodMs),
      startRelay: (boot, events) => this.#startRelay(boot, events),
      newClient: newClientIn(this.#process, federation),
    };
  }

  #connect(): Henge {
    const { region, node } = this.place;
    const cache = connectWithCommands(this.#process, region, { seeds: [node.address] });
    if (region.world.mutations.has('linkBeginsEarly'))
      cache.operate = async () => ({ counter: Number.MAX_SAFE_INTEGER, canProtect: true });
    return cache;
  }

  /** While relays are off, each one crashes before it has done anything. */
  #startRelay({ news }: RelayBoot, { exited }: RelayEvents): RelayHandle {
    const { federation, region, node } = this.place;
    region.world.note(`${node.name} starts the relay`);
    federation.ledger.relayStarts.push({ region: region.name, atMs: region.world.schedule.nowMs });
    const isSecond = [...region.desks.values()].some(({ hasRelay }) => hasRelay);
    region.world.sometimes(isSecond, 'two relays ran at once');
    const thread = new RelayThread(this.place, news);
    this.#thread = thread;
    const crashes = setInterval(() => federation.areRelaysOff && stop().then(exited), CRASH_CHECK_MS);
    const stop = async (): Promise<void> => {
      clearInterval(crashes);
      this.#stopRelay();
    };
    return { tell: (latest) => thread.adopt(latest), stop };
  }

  #stopRelay(): void {
    if (this.#thread !== undefined) this.place.region.world.note(`${this.place.node.name} ends the relay`);
    this.#thread?.kill();
    this.#thread = undefined;
  }
}
