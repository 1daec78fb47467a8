/**
 * Turns the nodes' reports into each node's share of the load, and the hottest slots. Pure.
 *
 * Load is requests per second. A hot slot's load counts for the node that leads it at present, whichever node measured
 * it. So the shares are right immediately after a swap, and the same reports do not cause another one.
 */
import { leaderFinder, type ReplicaSetSource, readTable, TABLE_RANKS } from '../../ring/index.js';

/** The length of a round (rounds.ts), and of the time that a report covers. */
export const LOAD_ROUND_MS = 15_000;

/** What a node has measured recently. */
export interface NodeLoad {
  /** All requests that the node ran, including reads from its replicas. */
  readonly requestsPerSecond: number;
  /** The number of requests whose slots it has looked at. */
  readonly samples: number;
  /** The figures cover a whole round of this load, in the present epoch. True for an idle node. */
  readonly hasLasted: boolean;
  /** The hottest slots for which it ran requests as their leader, and as a replica. */
  readonly slots: SlotLoads;
  readonly replicaReads: SlotLoads;
}

type SlotLoads = readonly (readonly [slot: number, requestsPerSecond: number])[];

/** A node reports no slot with a smaller part of its requests. So a report has at most 500 slots. */
export const SLOT_SHARE_MIN = 0.002;

/** Reports by the nodes' names. */
export type Loads = ReadonlyMap<string, NodeLoad>;

export interface LoadedTopology extends ReplicaSetSource {
  readonly members: readonly (ReplicaSetSource['members'][number] & {
    readonly name: string;
    readonly weight: number;
    readonly isDemoted?: boolean;
  })[];
}

export interface NodeShare {
  readonly name: string;
  readonly requestsPerSecond: number;
  /** The node's part of the load, from 0 to 1. */
  readonly share: number;
  /** The part that its weight asks for; 0 if it is demoted. */
  readonly target: number;
}

export interface SlotShare {
  readonly slot: number;
  /** The slot's leader. */
  readonly node: string;
  readonly requestsPerSecond: number;
  readonly share: number;
}

export interface LoadShares {
  readonly requestsPerSecond: number;
  /** The highest share divided by its target; 0 without load. */
  readonly peak: number;
  readonly nodes: readonly NodeShare[];
  /** The hottest first. */
  readonly slots: readonly SlotShare[];
  /** A slot of the busiest node that alone exceeds the target of every node with a copy. No swap divides a slot. */
  readonly limit: SlotShare | null;
}

/** With fewer requests per node, the shares are mostly chance. */
export const REQUESTS_PER_SECOND_MIN = 10;
/** A node up to this multiple of its target counts as balanced. */
export const PEAK_BALANCED = 1.15;
const SLOTS_SHOWN_MAX = 5;
const SLOT_SHARE_SHOWN_MIN = 0.01;

export const isMeasurable = ({ requestsPerSecond, nodes }: LoadShares): boolean =>
  requestsPerSecond >= REQUESTS_PER_SECOND_MIN * nodes.length;

/** The load of each reported slot, the hottest first. */
export function slotLoadsOf(loads: Loads, kind: 'slots' | 'replicaReads' = 'slots'): SlotLoads {
  const sums = new Map<number, number>();
  for (const load of loads.values()) {
    for (const [slot, rate] of load[kind]) sums.set(slot, (sums.get(slot) ?? 0) + rate);
  }
  return [...sums].sort((a, b) => b[1] - a[1] || a[0] - b[0]);
}

/** @param leaderOf the number of each slot's leader; by default as in the topology */
export function sharesOf(topology: LoadedTopology, loads: Loads, leaderOf = leaderFinder(topology)): LoadShares {
  const members = topology.members.filter(({ state }) => state !== 'away');
  const nameOf = new Map(members.map(({ number, name }) => [number, name]));
  const rates = new Map(members.map(({ name }) => [name, fixedLoadOf(loads.get(name))]));
  const led = slotLoadsOf(loads).flatMap(([slot, requestsPerSecond]) => {
    const node = nameOf.get(leaderOf(slot));
    return node === undefined ? [] : [{ slot, node, requestsPerSecond }];
  });
  for (const { node, requestsPerSecond } of led) rates.set(node, (rates.get(node) ?? 0) + requestsPerSecond);

  const total = [...rates.values()].reduce((sum, rate) => sum + rate, 0);
  const shareOf = (rate: number): number => (total > 0 ? rate / total : 0);
  const weights = members.reduce((sum, { weight, isDemoted }) => sum + (isDemoted ? 0 : weight), 0);
  const nodes = members.map(({ name, weight, isDemoted }): NodeShare => {
    const requestsPerSecond = rates.get(name) ?? 0;
    return { name, requestsPerSecond, share: shareOf(requestsPerSecond), target: isDemoted ? 0 : weight / weights };
  });
  const slots = led.map((slot): SlotShare => ({ ...slot, share: shareOf(slot.requestsPerSecond) }));
  const [busiest] = nodes.filter(({ target }) => target > 0).sort((a, b) => b.share / b.target - a.share / a.target);
  const peak = busiest === undefined ? 0 : busiest.share / busiest.target;
  const hottest = slots.find(({ node }) => node === busiest?.name);
  const isLimit = hottest && hottest.share > (PEAK_BALANCED * weightMaxFor(hottest.slot, topology)) / weights;
  const shown = slots.slice(0, SLOTS_SHOWN_MAX).filter(({ share }) => share >= SLOT_SHARE_SHOWN_MIN);
  return { requestsPerSecond: total, peak, nodes, slots: shown, limit: isLimit ? hottest : null };
}

/** The highest weight of the members that have a copy of a slot. */
function weightMaxFor(slot: number, { table, rf, members }: LoadedTopology): number {
  const copies = readTable(table).subarray(slot * TABLE_RANKS, slot * TABLE_RANKS + rf);
  return Math.max(...members.filter(({ number }) => copies.includes(number)).map(({ weight }) => weight));
}

/** The load that no swap moves: requests for cold slots, and reads from replicas. */
function fixedLoadOf(load: NodeLoad | undefined): number {
  if (load === undefined) return 0;
  const hot = load.slots.reduce((sum, [, rate]) => sum + rate, 0);
  return Math.max(0, load.requestsPerSecond - hot);
}
