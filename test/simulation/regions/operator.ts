/**
 * The operator of a region. It makes and changes links as `henge region add` does, and repeats a command until it has
 * succeeded. It also makes its region forget a follower, as `henge region remove` does.
 */
import type { RegionLink, RegionsRecord } from '../../../src/cluster/index.js';
import { freshId, join } from '../../../src/regions/index.js';
import { sleep } from '../../../src/regions/surroundings.js';
import type { Random } from '../world/random.js';
import { connectOrigin } from './origin.js';
import { Process } from './process.js';
import { type Changer, changeRecord, counterAfter } from './record.js';
import { type Federation, historyOf, type Region } from './region.js';

const JOIN_MS = 8_000;
const RETRY_MS = 200;

export type LinkOptions = Pick<RegionLink, 'prefixes' | 'delayMs' | 'lagMsMax'>;

export class Operator {
  /** Commands that have not succeeded yet. */
  open = 0;
  /** The regions that this one has tried to forget. */
  readonly forgotten = new Set<string>();
  readonly #process: Process;
  readonly #host: string;
  /** By the origin's name: the last command for its link. */
  readonly #last = new Map<string, Promise<void>>();

  constructor(
    private readonly federation: Federation,
    private readonly region: Region,
    private readonly random: Random,
  ) {
    this.#host = `${region.name}-operator`;
    this.#process = new Process(region.world, this.#host, random.fork());
  }

  /** `isBeforeFaults`: all nodes will know the link's limit on the lag before any change. */
  add(origin: Region, options: LinkOptions, isBeforeFaults: boolean): void {
    this.#command(origin, async (changer) => {
      const { counter } = await this.#add(changer, origin, options);
      const { world, name } = this.region;
      const { versions } = historyOf(this.federation, origin.name, name);
      world.note(`${name} follows ${origin.name}: ${JSON.stringify(options)}`);
      world.sometimes(!isBeforeFaults, versions.length === 0 ? 'a link was added in mid-run' : 'a link was changed');
      const lagMsMax = isBeforeFaults ? options.lagMsMax : 0;
      versions.push({ sinceMs: world.schedule.nowMs, counter, prefixes: options.prefixes, lagMsMax });
    });
  }

  forget(follower: Region): void {
    this.forgotten.add(follower.name);
    this.#command(follower, async (changer) => {
      const without = (found: RegionsRecord) => found.followers.filter(({ id }) => id !== follower.id);
      await changeRecord(changer, (found) => ({ ...found, followers: without(found) }));
      this.region.world.note(`${this.region.name} forgets ${follower.name}`);
      this.region.world.sometimes(true, 'a follower was forgotten');
    });
  }

  #command({ name }: Region, run: (changer: Changer) => Promise<void>): void {
    const persist = async (): Promise<void> => {
      while (!(await this.#try(run))) await sleep(RETRY_MS);
      this.open--;
    };
    this.open++;
    this.#process.soon(() => void this.#last.set(name, (this.#last.get(name) ?? Promise.resolve()).then(persist)));
  }

  async #try(run: (changer: Changer) => Promise<void>): Promise<boolean> {
    const { desks, world, name } = this.region;
    if (desks.size === 0) return false;
    const [node, { plane }] = this.random.pick([...desks]);
    try {
      await run({ process: this.#process, node, plane });
      return true;
    } catch (error) {
      world.note(`a command in ${name} failed: ${(error as Error).message}`);
      return false;
    }
  }

  async #add(changer: Changer, other: Region, options: LinkOptions): Promise<RegionLink> {
    const { name } = other;
    const record = await changeRecord(changer, () => undefined);
    const before = record.links.find((link) => link.name === name);
    const counter = counterAfter(changer.node, Math.max(record.counter, ...record.links.map((link) => link.counter)));
    const origin = connectOrigin(this.#process, this.#host, other);
    const wish = { id: record.id, counter, prefixes: [...(before?.prefixes ?? []), ...options.prefixes] };
    const joined = await join(origin, wish, JOIN_MS).finally(() => void origin.close());
    const place = before === undefined ? { id: freshId(() => this.random.next()), ...joined } : before;
    const link: RegionLink = { ...place, name, url: name, seals: [], tls: {}, ...options, counter: counter + 1 };
    const others = (found: RegionsRecord) => found.links.filter((one) => one.name !== name);
    await changeRecord(changer, (found) => ({ ...found, links: [...others(found), link] }));
    return link;
  }
}
