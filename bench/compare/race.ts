/**
 * Paired rounds of Henge and its peers, until the ratios are known well enough or the time is up.
 *
 * The order of the sides reverses in every round, and Henge runs in the middle, next to as many peers as possible.
 * Slow peers leave early, so that the time goes to the pairs that decide. A race stops on the width of its intervals
 * and never on where they lie: stopping at a pleasing result would turn noise into wins.
 */
import { type Case, marginOf, pairedRatio, ROUNDS_MIN } from '../../src/bench/report/index.js';

export interface Race<Side, Result> {
  /** Henge first. */
  readonly sides: readonly Side[];
  /** These play after the others in every round. They rank nobody, and never leave. */
  readonly baselines?: readonly Side[];
  /** A peer leaves only for a better one of its group. By default all are one group. */
  readonly groupOf?: ((side: Side) => string) | undefined;
  /** The first one ranks the peers. */
  readonly measures: readonly Measure<Result>[];
  readonly rounds: RoundLimits;
  /** By `now`. Beyond the fewest rounds, none begins that would end later. */
  readonly untilMs: number;
  play(side: Side, round: number): Promise<Result>;
  readonly now?: () => number;
}

export interface Measure<Result> {
  readonly better: Case['better'];
  of(result: Result): number;
}

export interface RoundLimits {
  readonly min: number;
  readonly max: number;
}

/** Half the width at which an interval is narrow. Two equal sides then nearly always count as no difference. */
const MARGIN_MAX = 0.04;
/** With fewer rounds, an interval may be narrow by luck. */
const ROUNDS_NARROW_MIN = 10;
/** Successive halving: after so many rounds, so many peers go on, and the best in each measure besides. */
const CUTS = new Map([
  [3, 4],
  [6, 2],
]);

/** Resolves to the results of each side. Those of a peer that left early pair with the first of the others. */
export async function race<Side, Result>(order: Race<Side, Result>): Promise<Map<Side, Result[]>> {
  const { sides, baselines = [], rounds, untilMs, play, now = () => performance.now() } = order;
  const measures = order.measures.map(memoized);
  const enter = (side: Side) => ({ side, group: order.groupOf?.(side), results: [] as Result[] });
  const [henge, ...others] = sides.map(enter);
  const floors = baselines.map(enter);
  if (henge === undefined) return new Map();
  let peers = others;
  for (let round = 0; round < rounds.max; round++) {
    const beganMs = now();
    const lineUp = peers.toSpliced(peers.length >> 1, 0, henge);
    const turns = [...(round % 2 === 0 ? lineUp : lineUp.toReversed()), ...floors];
    for (const { side, results } of turns) results.push(await play(side, round));
    const turnMs = (now() - beganMs) / turns.length;
    peers = peers.filter((peer, _, all) => {
      const rivals = all.filter(({ group }) => group === peer.group);
      return survivors(henge, rivals, measures).includes(peer);
    });
    if (round + 1 < rounds.min) continue;
    const isNarrow = (peer: Entrant<Result>) =>
      measures.every((one) => marginOf(leadOf(henge, peer, one)) <= MARGIN_MAX);
    if (round + 1 >= ROUNDS_NARROW_MIN && peers.every(isNarrow)) break;
    if (now() + turnMs * (peers.length + 1 + floors.length) > untilMs) break;
  }
  return new Map([henge, ...others, ...floors].map(({ side, results }) => [side, results]));
}

/**
 * Each round ranks the sides by all earlier results, and a percentile allocates a histogram. This process may also be
 * the load, so that garbage would slow the side that opens the next round: among several peers, never Henge.
 */
function memoized<Result>({ better, of }: Measure<Result>): Measure<Result> {
  const values = new Map<Result, number>();
  return {
    better,
    of(result) {
      const value = values.get(result) ?? of(result);
      values.set(result, value);
      return value;
    },
  };
}

interface Entrant<Result> {
  readonly results: readonly Result[];
}

/** Above 1 if `a` is better. */
function leadOf<Result>(a: Entrant<Result>, b: Entrant<Result>, { better, of }: Measure<Result>) {
  const [above, below] = better === 'higher' ? [a, b] : [b, a];
  return pairedRatio(above.results.map(of), below.results.map(of));
}

/** A peer leaves if it misses a cut, or if one that is best in a measure clearly outranks it. */
function survivors<Result, Peer extends Entrant<Result>>(
  henge: Entrant<Result>,
  peers: readonly Peer[],
  measures: readonly Measure<Result>[],
): Peer[] {
  const rounds = henge.results.length;
  const [first] = measures;
  if (rounds < ROUNDS_MIN || first === undefined) return [...peers];
  const rankings = measures.map((one) =>
    peers.toSorted((a, b) => leadOf(henge, a, one).ratio - leadOf(henge, b, one).ratio),
  );
  const leaders = rankings.flatMap((ranking) => ranking.slice(0, 1));
  const passed = rankings[0]?.slice(0, CUTS.get(rounds)) ?? [];
  const isOutranked = (peer: Peer) => leaders.some((leader) => leadOf(leader, peer, first).low > 1);
  return peers.filter((peer) => leaders.includes(peer) || (passed.includes(peer) && !isOutranked(peer)));
}
