/** One cluster among several, what its primary processes share, and what the run has seen of its links. */
import type { ControlPlane, RegionCommand, RegionLink } from '../../../src/cluster/index.js';
import type { Gap, KeyInRegion, LinkHistory } from '../check/regions.js';
import type { SimNode } from '../world/node.js';
import type { Relaying } from '../world/parts.js';
import type { World } from '../world/world.js';

/** A node's primary process, as operators and other regions reach it. */
export interface Desk extends Relaying {
  readonly hasRelay: boolean;
  readonly plane: ControlPlane;
  /** `done` gets the response or an error, also if the process dies first. */
  operate(command: RegionCommand, done: (response: unknown) => void): void;
}

export interface Region {
  readonly name: string;
  /** The id in its record of regions. */
  readonly id: string;
  readonly world: World;
  readonly logBytesMax: number;
  /** The living primary processes. */
  readonly desks: Map<SimNode, Desk>;
  /** The size of its log by the last report. */
  logBytes: number;
}

export interface Ledger {
  readonly relayStarts: { readonly region: string; readonly atMs: number }[];
  readonly links: LinkHistory[];
  readonly gaps: Gap[];
  /** The keys that relays have deleted. */
  readonly replays: KeyInRegion[];
}

export interface Federation {
  readonly regions: readonly Region[];
  readonly ledger: Ledger;
  /** No node runs a relay, so notes gather. */
  readonly areRelaysOff: boolean;
}

export const originOf = ({ regions }: Federation, { name }: Pick<RegionLink, 'name'>): Region =>
  regions.find((region) => region.name === name) as Region;

export const historyOf = ({ ledger }: Federation, origin: string, follower: string): LinkHistory =>
  ledger.links.find((link) => link.origin === origin && link.follower === follower) as LinkHistory;

/** The addresses of all nodes that the region ever had stand for its load balancer. */
export const seedsOf = ({ world }: Region): string[] => world.nodes.map(({ address }) => address);

/** With one copy a node that starts empty has lost its items, and reports that only to the relay. */
export const hasLostOnlyCopy = ({ world }: Region): boolean => world.factors.least === 1 && !world.keptMemoriesSince(0);
