/**
 * The part of a primary process that serves links, in place of daemon/regions/regions.ts and commands.ts. By its own
 * node's knowledge it runs the relay, grants wishes, and tells the workers when keys become misses. It stands still and
 * dies with the control plane.
 */
import type { Henge } from '../../../src/client/index.js';
import {
  type ControlPlane,
  type FollowGrant,
  type FollowWish,
  isLinked,
  relayAmong,
} from '../../../src/cluster/index.js';
import { grant, readReport, Vault } from '../../../src/regions/index.js';
import { Process } from './process.js';
import { changeRecord } from './record.js';
import type { Desk } from './region.js';
import { type Place, RelayThread } from './relay-thread.js';

/** As in the daemon. */
const LOOK_MS = 250;

export class Primary implements Desk {
  readonly #process: Process;
  #thread: RelayThread | undefined;
  #cache: Henge | undefined;
  /** By the link's id. */
  readonly #freshAtMs = new Map<string, number>();
  #isReading = false;
  #isPaused = false;

  constructor(
    private readonly place: Place,
    readonly plane: ControlPlane,
  ) {
    const { region, node, random } = place;
    this.#process = new Process(region.world, node.name, random);
    region.desks.set(node, this);
    node.lagLimits = [];
    this.#tellLimits();
    this.#process.soon(() => void setInterval(() => this.#tick(), LOOK_MS));
  }

  get hasRelay(): boolean {
    return this.#thread !== undefined;
  }

  look(): void {
    const { federation, region, node } = this.place;
    const { records, view, alive } = this.plane;
    this.#tellLimits();
    const isItsTurn = !federation.areRelaysOff && relayAmong(view.members, alive) === node.name;
    if (records.regions === undefined || !isLinked(records.regions) || !isItsTurn) {
      this.#stopRelay();
      return;
    }
    if (this.#thread === undefined) {
      region.world.note(`${node.name} starts the relay`);
      const isSecond = [...region.desks.values()].some(({ hasRelay }) => hasRelay);
      region.world.sometimes(isSecond, 'two relays ran at once');
    }
    this.#thread ??= new RelayThread(this.place, records.regions);
    this.#thread.adopt(records.regions);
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
  }

  grant(wish: FollowWish, done: (answer: FollowGrant | Error) => void): void {
    const { region, node, random } = this.place;
    this.#process.enter(() => {
      const parts = {
        known: this.plane.records.regions,
        change: changeRecord.bind(undefined, { process: this.#process, node, plane: this.plane }),
        whyNotEverywhere: async (counter: number) =>
          region.world.mutations.has('linkBeginsEarly') ? undefined : this.#whyNotEverywhere(counter),
        cache: async () => this.#client,
        random: () => random.next(),
      };
      grant(parts, wish).then(done, done);
    });
  }

  get #client(): Henge {
    this.#cache ??= this.#process.connect({ seeds: [this.place.node.address] });
    return this.#cache;
  }

  #stopRelay(): void {
    if (this.#thread !== undefined) this.place.region.world.note(`${this.place.node.name} ends the relay`);
    this.#thread?.kill();
    this.#thread = undefined;
  }

  #whyNotEverywhere(counter: number): string | undefined {
    const { region, node: self } = this.place;
    const { nodes, network } = region.world;
    const hasHeard = (name: string): boolean => {
      const node = nodes.find((one) => one.name === name);
      if (node === undefined || !region.desks.has(node)) return false;
      if (network.direction(self.name, name).isCut || network.direction(name, self.name).isCut) return false;
      const workers = node.workers.filter(({ isDead }) => !isDead);
      return workers.length > 0 && workers.every(({ core }) => core.shared.counter >= counter);
    };
    const late = this.plane.view.members.find(({ name, state }) => state !== 'away' && !hasHeard(name));
    return late && `${late.name} has not heard of the link`;
  }

  /** Without a limit the report is only shown, so no time is spent on reading it. */
  #tick(): void {
    this.look();
    if (this.#isReading || this.place.node.lagLimits?.length === 0) return;
    this.#isReading = true;
    void this.#readReport().finally(() => {
      this.#isReading = false;
    });
  }

  async #readReport(): Promise<void> {
    // Without a report the lag grows.
    const { report, atMs = 0 } = (await readReport(new Vault(this.#client)).catch(() => undefined)) ?? {};
    for (const { id, lagMs } of report?.links ?? []) {
      if (lagMs !== null) this.#freshAtMs.set(id, Math.max(this.#freshAtMs.get(id) ?? 0, atMs - lagMs));
    }
    this.#tellLimits();
  }

  #tellLimits(): void {
    const { node, region } = this.place;
    const offsetMs = node.monoMs - region.world.schedule.nowMs;
    const limited = this.plane.records.regions?.links.filter(({ lagMsMax }) => lagMsMax > 0) ?? [];
    const limits = limited.flatMap(({ id, prefixes, lagMsMax }) => {
      const freshAtMs = this.#freshAtMs.get(id);
      const missingAtMs = freshAtMs === undefined ? 0 : freshAtMs + lagMsMax + offsetMs;
      return prefixes.map(({ prefix }) => ({ prefix, missingAtMs }));
    });
    if (limits.length > 0 && !region.world.mutations.has('lagUnlimited')) node.limitLag(limits);
  }
}
