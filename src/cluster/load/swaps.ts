/**
 * Decides which hot slots swap leader and replica, so that the nodes' loads follow their weights. Pure.
 *
 * The search is greedy, as in Slicer (Adya et al., OSDI 2016): it takes the swap that lowers a cost most, again and
 * again. The cost grows with the fourth power of each node's load, so the busiest node comes first. If its replicas are
 * busy too, they pass slots on and so make room.
 *
 * Three things keep noise from causing swaps. A slot counts for more at its new leader than at its old one. The search
 * goes on to well below the load at which it begins. And a plan that gains little is dropped as a whole.
 */
import {
  buildSlotTable,
  type Leaders,
  leaderFinder,
  NO_NODE,
  PREFERRED_SLOTS_MAX,
  readTable,
  TABLE_RANKS,
} from '../../ring/index.js';
import type { TopologyView } from '../records.js';
import { isMeasurable, type LoadShares, type Loads, PEAK_BALANCED, sharesOf, slotLoadsOf } from './shares.js';

export interface Thresholds {
  /** Swaps begin above this multiple of a node's target. */
  readonly peakMax: number;
  /** The part by which they must lower the peak. */
  readonly gainMin: number;
}

export const ON_REQUEST: Thresholds = { peakMax: PEAK_BALANCED, gainMin: 0.05 };
export const AUTOMATIC: Thresholds = { peakMax: 1.25, gainMin: 0.1 };

/** The search ends at this peak. */
const PEAK_GOAL = 1.05;
/** A slot's load is multiplied by this at its new leader. */
const SWAP_PRICE = 1.25;
/** Further swaps are left out if all of them together lower the peak by less than this part. */
const TAIL_GAIN_MIN = 0.01;
/** These bound the search to a million steps for each replica. */
const STEPS_MAX = 256;
const CANDIDATES_MAX = 4_096;

export interface Swap {
  readonly slot: number;
  readonly from: string;
  readonly to: string;
}

export interface SwapPlan {
  /** `swap`, or the reason why there is none. */
  readonly verdict: 'swap' | 'balanced' | 'no-gain' | 'no-load' | 'one-copy';
  /** The epoch for which the plan holds. */
  readonly epoch: number;
  readonly before: LoadShares;
  readonly after: LoadShares;
  readonly swaps: readonly Swap[];
  /** All exceptions to the slot table after the swaps. */
  readonly leaders: Leaders;
}

/** A hot slot. Members are named by their index in the view. */
interface Candidate {
  readonly slot: number;
  readonly share: number;
  readonly copies: readonly number[];
  leader: number;
}

/** Plans for a cluster in which every member is present, and no change is under way. */
export function planSwaps(view: TopologyView, loads: Loads, { peakMax, gainMin }: Thresholds): SwapPlan {
  const { epoch, members, leaders = [] } = view;
  const before = sharesOf(view, loads);
  const none = { epoch, before, after: before, swaps: [], leaders };
  if (Math.min(view.rf, members.length) === 1) return { verdict: 'one-copy', ...none };
  if (!isMeasurable(before)) return { verdict: 'no-load', ...none };
  if (before.peak <= peakMax) return { verdict: 'balanced', ...none };

  const rows = new Rows(view);
  const hot = slotLoadsOf(loads).slice(0, CANDIDATES_MAX);
  const candidates = hot.map(([slot, rate]): Candidate => {
    return { slot, share: rate / before.requestsPerSecond, copies: rows.copiesOf(slot), leader: rows.leaderOf(slot) };
  });
  const chosen = new Map([
    ...candidates.map(({ slot, leader }) => [slot, leader] as const),
    ...search(candidates, before),
  ]);
  const exceptions = rows.exceptionsWith(chosen);
  const leaderAfter = (slot: number): number => exceptions.get(slot) ?? rows.homeOf(slot);
  const after = sharesOf(view, loads, (slot) => members[leaderAfter(slot)]?.number ?? 0);
  if (after.peak > before.peak * (1 - gainMin)) return { verdict: 'no-gain', ...none };

  const nameOf = (index: number): string => members[index]?.name ?? '';
  const swaps = rows.slots
    .filter((slot) => leaderAfter(slot) !== rows.leaderOf(slot))
    .map((slot): Swap => ({ slot, from: nameOf(rows.leaderOf(slot)), to: nameOf(leaderAfter(slot)) }));
  const preferred = members
    .map(({ name }, index) => ({ name, slots: rows.slots.filter((slot) => exceptions.get(slot) === index) }))
    .filter(({ slots }) => slots.length > 0);
  return { verdict: 'swap', epoch, before, after, swaps, leaders: preferred };
}

/** Returns new leaders as pairs of slot and member. A later pair overrides an earlier one. */
function search(candidates: readonly Candidate[], { nodes, peak }: LoadShares): (readonly [number, number])[] {
  const shares = nodes.map(({ share }) => share);
  const targets = nodes.map(({ target }) => target);
  const costOf = (node: number, added: number): number => {
    const target = targets[node] as number;
    const level = ((shares[node] as number) + added) / target;
    return target * level * level * level * level;
  };
  const steps: (readonly [number, number])[] = [];
  /** The peak before each step, and after the last one. */
  const peaks = [peak];
  while (steps.length < STEPS_MAX && (peaks.at(-1) as number) > PEAK_GOAL) {
    const best = bestSwap(candidates, costOf);
    if (best === undefined) break;
    const { candidate, to } = best;
    shares[candidate.leader] = (shares[candidate.leader] as number) - candidate.share;
    shares[to] = (shares[to] as number) + candidate.share;
    candidate.leader = to;
    steps.push([candidate.slot, to]);
    peaks.push(Math.max(...shares.map((share, node) => share / (targets[node] as number))));
  }
  const enough = Math.min(...peaks) * (1 + TAIL_GAIN_MIN);
  return steps.slice(
    0,
    peaks.findIndex((one) => one <= enough),
  );
}

function bestSwap(candidates: readonly Candidate[], costOf: (node: number, added: number) => number) {
  let best: { readonly candidate: Candidate; readonly to: number; readonly gain: number } | undefined;
  for (const candidate of candidates) {
    const { leader, share, copies } = candidate;
    const saved = costOf(leader, 0) - costOf(leader, -share);
    for (const to of copies) {
      const gain = saved - (costOf(to, share * SWAP_PRICE) - costOf(to, 0));
      if (to !== leader && gain > (best?.gain ?? 0)) best = { candidate, to, gain };
    }
  }
  return best;
}

/**
 * The published table beside the one without exceptions. The present exceptions follow from the two, and not from the
 * epoch's list: a coordinator of an older release drops that list and keeps the table.
 */
class Rows {
  readonly slots: readonly number[];
  readonly leaderOf: (slot: number) => number;
  readonly #homes: Uint16Array;
  readonly #rf: number;

  constructor(view: TopologyView) {
    const indexOf = new Map(view.members.map(({ number }, index) => [number, index]));
    const numberOf = leaderFinder(view);
    const slots = readTable(view.table).length / TABLE_RANKS;
    this.slots = Array.from({ length: slots }, (_, slot) => slot);
    this.leaderOf = (slot) => indexOf.get(numberOf(slot)) as number;
    // The members of a view and of a table are both sorted by name.
    this.#homes = buildSlotTable(view.members, view.rf, { slots }).rows;
    this.#rf = view.rf;
  }

  /** The slot's leader without an exception. */
  homeOf(slot: number): number {
    return this.#homes[slot * this.#rf] as number;
  }

  copiesOf(slot: number): number[] {
    return [...this.#homes.subarray(slot * this.#rf, (slot + 1) * this.#rf)].filter((member) => member !== NO_NODE);
  }

  /** The exceptions if the hot slots, hottest first, have these leaders. The coldest go back if there are too many. */
  exceptionsWith(hot: ReadonlyMap<number, number>): ReadonlyMap<number, number> {
    const cold = this.slots.filter((slot) => !hot.has(slot)).map((slot) => [slot, this.leaderOf(slot)] as const);
    const all = [...hot, ...cold].filter(([slot, leader]) => leader !== this.homeOf(slot));
    return new Map(all.slice(0, PREFERRED_SLOTS_MAX));
  }
}
