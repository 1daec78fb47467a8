/** The worlds in which seeds with regions take turns, and those that show their planted bugs. */
import type { Mutation, Mutations } from '../world/mutations.js';
import type { WorldOptions } from '../world/parts.js';

export interface RegionsOptions {
  readonly seed: number;
  /** Drawn from the seed if undefined. */
  readonly regions?: number;
  /** The faults within each region; drawn from the seed if undefined. */
  readonly faults?: readonly string[];
  /** Members and the factor change too, and faults strike these changes. */
  readonly hasChanges?: boolean;
  /**
   * `log`: it is too short for a partition. `share`: it is too small for the notes that gather without a relay.
   * `relay`: none runs during the faults, so the notes must outlast them.
   */
  readonly lacks?: 'log' | 'share' | 'relay';
  /** The commands of operators in mid-run. */
  readonly commands?: readonly ('add' | 'change' | 'forget')[];
  /** Whether links have a limit on the lag; drawn from the seed if undefined. */
  readonly hasLimit?: boolean;
  readonly safetyMs?: number;
  readonly world?: Partial<WorldOptions>;
  readonly mutations?: Mutations;
}

type WorldOf = Omit<RegionsOptions, 'seed'>;

const RELAY_FAULTS = ['control killed', 'node paused', 'node killed', 'worker killed', 'connection reset'];

export const REGION_WORLDS = {
  'with partitions only': { faults: [], safetyMs: 4_000 },
  'with failovers': { faults: ['node killed', 'node stopped'] },
  'with rebalances': { faults: ['members changed', 'leaders swapped', 'factor changed'] },
  'with any faults': {},
  'with any faults during changes': { hasChanges: true },
  'whose relays fail': { faults: RELAY_FAULTS, world: { ttlMs: 600 } },
  'whose relays are off during changes': { lacks: 'relay', hasChanges: true },
  'whose leaders are cut off': { faults: ['isolated', 'clogged', 'cut one way'], world: { ttlMs: 600 } },
  'whose logs are short': { lacks: 'log' },
  'whose shares are small': { lacks: 'share', faults: RELAY_FAULTS },
  'whose links change': { commands: ['add', 'change', 'forget'] },
  'whose links change while registries lag': {
    commands: ['add', 'change', 'forget'],
    faults: ['registry slow', 'registry out of reach', 'worker paused'],
  },
  'with one copy': { faults: ['node killed', 'node paused', 'worker killed'], world: { rf: 1, ttlMs: 600 } },
  'that are five': { regions: 5, faults: ['node killed', 'worker killed'], safetyMs: 1_500, world: { workers: 1 } },
} satisfies Readonly<Record<string, WorldOf>>;

export function regionsWorldOf(seed: number): RegionsOptions {
  const worlds: readonly WorldOf[] = Object.values(REGION_WORLDS);
  return { ...worlds[seed % worlds.length], seed };
}

const BUG_WORLDS: Partial<Record<Mutation, WorldOf>> = {
  notesUncopied: { faults: ['node killed'], lacks: 'relay', world: { rf: 2 } },
  gapNotesIgnored: REGION_WORLDS['whose shares are small'],
  lossUnnoted: { faults: ['node killed'], lacks: 'relay', world: { rf: 1, ttlMs: 600 } },
  notesDeletedFirst: REGION_WORLDS['whose relays fail'],
  noWalk: REGION_WORLDS['whose relays fail'],
  cursorFirst: REGION_WORLDS['whose leaders are cut off'],
  gapUncleared: { faults: [], lacks: 'log' },
  termIgnored: { faults: [], commands: ['forget'] },
  linkBeginsEarly: { faults: ['registry slow', 'registry out of reach'], commands: ['add'] },
  lagUnlimited: { faults: [], hasLimit: true, safetyMs: 4_000 },
};

export const bugWorldOf = (mutation: Mutation, seed: number): RegionsOptions => ({
  ...(BUG_WORLDS[mutation] ?? { faults: [] }),
  regions: 2,
  seed,
});
