/**
 * Decides when leadership follows load without an operator. Pure: the caller brings the nodes' reports once a round.
 *
 * Every swap costs two epochs, and near caches lose their values at each. So the same node must be busy and above its
 * share in several rounds in a row, and the plan is made from the mean of these rounds.
 */
import type { TopologyView } from '../records.js';
import { type Loads, type NodeLoad, sharesOf } from './shares.js';
import { AUTOMATIC, planSwaps, type SwapPlan } from './swaps.js';

export const LASTING_ROUNDS = 4;
/** A node with fewer requests gains nothing from swaps. */
export const BUSY_REQUESTS_PER_SECOND = 1_000;

export class LoadRounds {
  /** The last rounds of one epoch, at most LASTING_ROUNDS. */
  #rounds: { readonly epoch: number; readonly loads: Loads; readonly overloaded: readonly string[] }[] = [];

  /** Takes a round's reports. Returns a plan if it is time for swaps. */
  add(view: TopologyView, loads: Loads): SwapPlan | undefined {
    const { epoch } = view;
    const overloaded = sharesOf(view, loads)
      .nodes.filter(({ requestsPerSecond }) => requestsPerSecond >= BUSY_REQUESTS_PER_SECOND)
      .filter(({ share, target }) => share > AUTOMATIC.peakMax * target)
      .map(({ name }) => name);
    const earlier = this.#rounds.filter((round) => round.epoch === epoch);
    const rounds = [...earlier, { epoch, loads, overloaded }].slice(-LASTING_ROUNDS);
    this.#rounds = rounds;
    const isLasting = (name: string): boolean => rounds.every((round) => round.overloaded.includes(name));
    if (rounds.length < LASTING_ROUNDS || !overloaded.some(isLasting)) return undefined;
    // The search is not repeated in every round while it finds nothing.
    this.reset();
    const plan = planSwaps(view, meanOf(rounds.map((round) => round.loads)), AUTOMATIC);
    return plan.verdict === 'swap' ? plan : undefined;
  }

  /** A round has no reports, so the count begins again. */
  reset(): void {
    this.#rounds = [];
  }
}

function meanOf(rounds: readonly Loads[]): Loads {
  const partOf = (slots: NodeLoad['slots']) => slots.map(([slot, rate]) => [slot, rate / rounds.length] as const);
  const means = new Map<string, NodeLoad>();
  for (const [name, load] of rounds.flatMap((loads) => [...loads])) {
    const { requestsPerSecond = 0, samples = 0, slots = [], replicaReads = [] } = means.get(name) ?? {};
    means.set(name, {
      requestsPerSecond: requestsPerSecond + load.requestsPerSecond / rounds.length,
      samples: samples + load.samples,
      hasLasted: true,
      slots: [...slots, ...partOf(load.slots)],
      replicaReads: [...replicaReads, ...partOf(load.replicaReads)],
    });
  }
  return means;
}
