/**
 * The operator of a region. It makes and changes links as `henge region add` does, and repeats a command until it has
 * succeeded. It also makes its region forget a follower, as `henge region remove` does.
 */

import type { Random } from '../../../rig/random.js';
import type { ControlPlane, RegionCommand, RegionLink } from '../../../src/cluster/index.js';
import { sleep } from '../../../src/regions/surroundings.js';
import { declaredKeyOf } from './bystanders.js';
import { send, urlOf } from './clients.js';
import { Process } from './process.js';
import { type Federation, historyOf, type Region } from './region.js';

const COMMAND_MS = 30_000;
const RETRY_MS = 200;

export type LinkOptions = Pick<RegionLink, 'prefixes' | 'delayMs' | 'lagMsMax'>;

export class Operator {
  /** Commands that have not succeeded yet. */
  open = 0;
  /** The regions that this one has tried to forget. */
  readonly forgottenAtMs = new Map<string, number>();
  readonly #process: Process;
  /** By the origin's name: the last command for its link. */
  readonly #last = new Map<string, Promise<void>>();

  constructor(
    private readonly federation: Federation,
    private readonly region: Region,
    private readonly random: Random,
  ) {
    this.#process = new Process(region.world, `${region.name}-operator`, random.fork());
  }

  /** `isBeforeFaults`: all nodes will know the link's limit on the lag before any change. */
  add(origin: Region, options: LinkOptions, isBeforeFaults: boolean): void {
    const others = this.federation.regions.filter((other) => other !== this.region);
    const keys = { prefixes: [...options.prefixes], localPrefixes: others.map(declaredKeyOf) };
    const command = {
      kind: 'region-add',
      name: origin.name,
      url: urlOf(origin),
      tls: {},
      ...options,
      ...keys,
    } as const;
    this.#command(origin, command, ({ records }) => {
      const { counter } = (records.regions?.links ?? []).find((link) => link.name === origin.name) as RegionLink;
      const { world, name } = this.region;
      const { versions } = historyOf(this.federation, origin.name, name);
      world.note(`${name} follows ${origin.name}: ${JSON.stringify(options)}`);
      world.sometimes(!isBeforeFaults, versions.length === 0 ? 'a link was added in mid-run' : 'a link was changed');
      const lagMsMax = isBeforeFaults ? options.lagMsMax : 0;
      versions.push({ sinceMs: world.schedule.nowMs, counter, prefixes: options.prefixes, lagMsMax });
    });
  }

  forget(follower: Region): void {
    this.forgottenAtMs.set(follower.name, this.region.world.schedule.nowMs);
    this.#command(follower, { kind: 'region-remove', name: follower.id }, () => {
      this.region.world.note(`${this.region.name} forgets ${follower.name}`);
      this.region.world.sometimes(true, 'a follower was forgotten');
    });
  }

  #command({ name }: Region, command: RegionCommand, done: (plane: ControlPlane) => void): void {
    const persist = async (): Promise<void> => {
      while (!(await this.#try(command, done))) await sleep(RETRY_MS);
      this.open--;
    };
    this.open++;
    this.#process.soon(() => void this.#last.set(name, (this.#last.get(name) ?? Promise.resolve()).then(persist)));
  }

  async #try(command: RegionCommand, done: (plane: ControlPlane) => void): Promise<boolean> {
    const { desks, world } = this.region;
    if (desks.size === 0) return false;
    const [{ name }, { plane }] = this.random.pick([...desks]);
    try {
      await send(this.#process, this.region, { name, command, deadlineMs: COMMAND_MS });
    } catch (error) {
      world.note(`a command at ${name} failed: ${(error as Error).message}`);
      return false;
    }
    done(plane);
    return true;
  }
}
