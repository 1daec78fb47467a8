/** Draws the links of a run, in which each region follows every other, and what operators do to them in mid-run. */

import type { Random } from '../../../rig/random.js';
import type { SharedPrefix } from '../../../src/cluster/index.js';
import { type LinkOptions, Operator } from './operator.js';
import type { Federation, Region } from './region.js';
import type { RegionsOptions } from './worlds.js';

/** The second list lies within the namespace `shop:a`, and leaves some of its keys out. */
const PREFIXES = [['shop:'], ['shop:a:k', 'shop:b:', 'shop:of:']];
const LATER: SharedPrefix = { prefix: 'news:', hasLocalSets: false };
const DELAY_MS = 300;
/** Shorter than operators may choose, as the leases are. */
const LAGS_MS = [1_500, 2_000];

export class Links {
  readonly #operators: ReadonlyMap<Region, Operator>;
  readonly #later: (() => void)[] = [];

  /** Makes the first links. */
  constructor(
    federation: Federation,
    private readonly random: Random,
    { commands = [], hasLimit = random.chance(0.25) }: RegionsOptions,
  ) {
    const { regions, ledger } = federation;
    this.#operators = new Map(regions.map((region) => [region, new Operator(federation, region, random.fork())]));
    for (const [follower, operator] of this.#operators) {
      for (const origin of regions.filter((other) => other !== follower)) {
        ledger.links.push({ origin: origin.name, follower: follower.name, versions: [], claims: [] });
        const options = this.#draw(hasLimit);
        const command = commands.length > 0 && random.chance(0.8) ? random.pick(commands) : undefined;
        if (command === 'add') this.#later.push(() => operator.add(origin, options, false));
        else operator.add(origin, options, true);
        if (command === 'change') this.#later.push(() => operator.add(origin, widened(options), false));
        if (command === 'forget') this.#later.push(() => this.#operators.get(origin)?.forget(follower));
      }
    }
  }

  get open(): number {
    return [...this.#operators.values()].reduce((sum, { open }) => sum + open, 0);
  }

  /** The commands of mid-run, each with its part of that time. */
  get plans(): { readonly part: number; run(): void }[] {
    return this.#later.map((run) => ({ part: this.random.between(0, 0.7), run }));
  }

  forgottenAtMs(origin: Region, follower: string): number | undefined {
    return this.#operators.get(origin)?.forgottenAtMs.get(follower);
  }

  #draw(hasLimit: boolean): LinkOptions {
    const { random } = this;
    return {
      prefixes: random.pick(PREFIXES).map((prefix) => ({ prefix, hasLocalSets: random.chance(0.2) })),
      delayMs: random.chance(0.25) ? DELAY_MS : 0,
      lagMsMax: hasLimit ? random.pick(LAGS_MS) : 0,
    };
  }
}

const widened = (options: LinkOptions): LinkOptions => ({
  ...options,
  prefixes: [...options.prefixes.map(({ prefix }) => ({ prefix, hasLocalSets: false })), LATER],
});
