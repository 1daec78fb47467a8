/**
 * Scenes: runs that set up situations which seeds rarely draw.
 *
 * - `world`: worlds that seeds rarely draw (worlds.ts).
 * - `uneven`: worlds with giant slots, values of mixed sizes, and several workers.
 * - `stops`: nodes stop as planned and return, one at a time, like in an upgrade. No call at `quorum` fails.
 * - `turns`: all nodes ask to stop at once, and Henge alone keeps them from doing so together.
 * - `struck`, `dead`: a fault hits a change of members, in each phase and at each participant. In `dead` scenes
 *   the machine never returns. Without other faults the promises must hold, and the change must end.
 * - `quorum`: whole replica sets fail, leaders die with unconfirmed writes, and items expire during a failover.
 * - `returns`: nodes return after they were given up, or with the newest writes (returns/plots.ts).
 * - `order`: clients do not await their calls, in each story of order/stories.ts; and the same with awaited calls.
 * - `slow`: a node is slow, alone and with a second fault in each phase (slow/scenes.ts).
 * - `demotions`: an operator demotes members, in the worlds of `world`.
 * - `tags`: the applications use tags, in the worlds of `--tags`.
 * - `locks`: applications compete for locks, in the worlds of `world`.
 * - `redis reads`: a node fails, and Redis clients read from its replicas (redis-failover.ts).
 * - `redis writes`: a node fails, and the forwarder repeats or drops their writes (redis-writes.ts).
 * - `evictions`: apps end keys that only some copies have evicted, and a node stops (evictions.ts).
 * - `scripts`: Redis clients use scripts and sorted sets, in the worlds of `--forwarding`.
 * - `found`: seeds that found bugs which no other test shows.
 */

import { EVICTIONS_SEEDS, simulateEvictions } from './evictions.js';
import { orderPlotOf, STORY_NAMES } from './order/plots.js';
import { simulateOrder } from './order/run.js';
import { OVERLOAD_SCENES } from './overload/plots.js';
import { simulateOverload } from './overload/run.js';
import { REDIS_FAILOVER_SEEDS, simulateRedisFailover } from './redis-failover.js';
import { REDIS_WRITES_SEEDS, simulateRedisWrites } from './redis-writes.js';
import { simulateRestarts } from './restarts/run.js';
import { returnsPlotOf, STORIES } from './returns/plots.js';
import { simulateReturns } from './returns/run.js';
import { type RunOptions, type RunResult, simulate } from './run.js';
import { simulateSlow } from './slow/run.js';
import { SLOW_SCENES } from './slow/scenes.js';
import { FELL_BACK, hasLua, RAN_BY_HASH } from './world/script-calls.js';
import { TOOK_TURNS } from './world/stop-permits.js';
import { STRIKES, type Strike, strikeState } from './world/strikes.js';
import { TOUCH_APPLIED, TOUCH_REFUSED } from './world/touch-workload.js';
import { OUTLIVED } from './world/twin-workload.js';
import {
  FORWARDING_WORLDS,
  firewallWorldOf,
  perhapsWithTwoNodes,
  QUORUM_WORLDS,
  quorumWorldOf,
  quotaWorldOf,
  seedWorldOf,
  stopsWith,
  tagWorldOf,
  UNEVEN_WORLDS,
  usualWorldOf,
  WORLDS,
  withForwarding,
  withScripts,
  worldOf,
} from './worlds.js';

type Outcome = Pick<RunResult, 'problems' | 'excused'>;
type Scene = () => Promise<Outcome>;

const WORLD_SEEDS = 16;
const UNEVEN_SEEDS = 4;
const QUORUM_SEEDS = 6;
const RETURN_ROUNDS = 2;
const TAG_SEEDS = 14;
const QUOTA_SEEDS = 12;
const STOP_SEEDS = 8;
const FACTOR_SEEDS = 8;
const FIREWALL_SEEDS = 16;
/**
 * The seed decides the first strike. Several seeds may be needed: a strike waits until the victim may be lost, which
 * may not happen in time.
 */
const STRIKE_SEEDS_MAX = 8;

const FOUND: readonly number[] = [
  // An epoch's number was used twice, after the registry had lost its records.
  91_771_846,
  // A replica that had not heard of a hand-over took the slot over without the new leader's writes.
  31_252_314,
  // A failover's timer fired early, and the next try waited for a tick.
  31_252_915,
  // All members were away, and a clear succeeded without a mark.
  42_471_549,
  // With four copies, quorums waited for a tick after the failovers of a cancelled change.
  42_472_655,
  // A degraded read asked a further copy after its deadline.
  1_880_168_877,
  // A failover judged a slot that was not failing over any more.
  605_174_782,
  // Both nodes of a slot's new replica set lost their memories during a join, and no possible loss was reported.
  27_565_438,
  // With versions an hour ahead of the clocks, a replica took a delete for an eviction.
  1_824_896_102,
];
const FOUND_ORDERS: readonly number[] = [
  1_618_145_663,
  // A read was a miss behind a delete that only lacked its result, although a later set had ended.
  1_315_644_623,
  // A read saw a later increment, but not the touch before it.
  1_704_178_882,
  // A refused ifAbsent deleted the chunks that a later delete was checking.
  1_933_957_596,
  // A coalesced increment reported the expiry from before a touch.
  1_933_957_683,
  // An append replaced a whole large value, because a replica lacked one of its chunks.
  1_933_957_690,
  // A read passed a delete that waited behind an upload.
  417_562_199, 918_223_492,
];

/** These run with the channels, scripts or imports of their seeds. */
const FOUND_WITH_FEATURES: readonly number[] = [
  // The registry lost the epoch that gave a member up, and the next one built on the epoch before.
  92_760_137, 92_760_839,
  // An isolated leader acknowledged writes after the watchers had moved on to its successors.
  92_761_260,
  // A paused node took a hand-over of an epoch that was over.
  1_725_405_722,
  // A read waited behind an earlier call on its key while its process was blocked, and ended late.
  1_730_479_078,
  // A node crashed and started again within a millisecond.
  311_360_126,
  // A publisher did not wait for a feed that was reset, and its worker died.
  918_223_551,
];

const FOUND_RESTARTS: readonly number[] = [
  // A leader sent its hidden items to a complete copy, and got them back after it had dropped them.
  1_065, 1_195,
  // A node that had stopped gracefully was sent only younger items, although its full successor had forgotten some.
  1_493,
  // A young copy had merged stale items in an earlier failover.
  1_511,
];

const upTo = (count: number): number[] => Array.from({ length: count }, (_, index) => index + 1);

const IMPORT_SEEDS = 16;
const TOUCH_SEEDS = 10;

/** All scenes by name. The slowest come first, so that at the end no process works alone for long. */
export const SCENES: ReadonlyMap<string, Scene> = new Map([
  ...Object.entries(UNEVEN_WORLDS).flatMap(([name, world]) =>
    upTo(UNEVEN_SEEDS).map((seed): [string, Scene] => [
      `uneven ${name}, seed ${seed}`,
      () => simulate({ ...world, seed }),
    ]),
  ),
  ...upTo(FIREWALL_SEEDS).map((seed): [string, Scene] => [
    `firewall: seed ${seed}`,
    () => simulate(firewallWorldOf(seed)),
  ]),
  ...OVERLOAD_SCENES.map(([name, plot]): [string, Scene] => [name, () => simulateOverload(plot)]),
  ...SLOW_SCENES.map(([name, plot]): [string, Scene] => [name, () => simulateSlow(plot)]),
  ...Object.entries(WORLDS)
    // A cluster with a member of an older release demotes nobody.
    .filter(([name]) => !name.includes('downgrade'))
    .map(([name, world], at): [string, Scene] => [
      `demotions: world ${name}`,
      () => simulate({ ...world, seed: at + 1, hasDemotions: true }),
    ]),
  ...STRIKES.flatMap((strike, index): [string, Scene][] => {
    const { victim, phase } = strike;
    const struck: [string, Scene] = [`struck: ${victim} while ${phase}`, () => survived(strike, index, false)];
    if (victim !== 'source' && victim !== 'receiver') return [struck];
    return [struck, [`dead: ${victim} while ${phase}`, () => survived(strike, index, true)]];
  }),
  ...upTo(FACTOR_SEEDS).map((turn): [string, Scene] => [
    `struck: a step of the factor, ${turn}`,
    () => struckStep(turn),
  ]),
  ...Object.entries(WORLDS).flatMap(([name, world]) =>
    upTo(WORLD_SEEDS).map((seed): [string, Scene] => [
      `world ${name}, seed ${seed}`,
      () => simulate({ ...world, seed }),
    ]),
  ),
  ...Object.entries(QUORUM_WORLDS).flatMap(([name, world]) =>
    upTo(QUORUM_SEEDS).map((seed): [string, Scene] => [
      `quorum: ${name}, seed ${seed}`,
      () => keptOrder(quorumWorldOf(world, seed)),
    ]),
  ),
  ...upTo(RETURN_ROUNDS * STORIES.length)
    .map(returnsPlotOf)
    .map((plot): [string, Scene] => [`returns: ${plot.name}, seed ${plot.seed}`, () => simulateReturns(plot)]),
  ...upTo(STORY_NAMES.length)
    .flatMap((seed) => [orderPlotOf(seed), orderPlotOf(seed, { isAwaited: true })])
    .map((plot): [string, Scene] => [
      `order: ${plot.name}${plot.isAwaited ? ', awaited' : ''}`,
      () => simulateOrder(plot),
    ]),
  ...upTo(QUOTA_SEEDS).map((seed): [string, Scene] => [`quotas: seed ${seed}`, () => simulate(quotaWorldOf(seed))]),
  ...upTo(TAG_SEEDS).map((seed): [string, Scene] => [`tags: seed ${seed}`, () => simulate(tagWorldOf(seed))]),
  ...Object.entries(WORLDS).map(([name, world], at): [string, Scene] => [
    `locks: world ${name}`,
    () => simulate({ ...world, seed: at + 1, hasLocks: true }),
  ]),
  ...Object.entries(FORWARDING_WORLDS).map(([name, world], at): [string, Scene] => [
    `scripts: world ${name}`,
    () => reaching(withScripts(withForwarding(world, at + 1)), hasLua() ? [FELL_BACK, RAN_BY_HASH] : []),
  ]),
  ...upTo(EVICTIONS_SEEDS).map((seed): [string, Scene] => [`evictions: seed ${seed}`, () => simulateEvictions(seed)]),
  ...upTo(REDIS_WRITES_SEEDS).map((seed): [string, Scene] => [
    `redis writes: seed ${seed}`,
    () => simulateRedisWrites(seed),
  ]),
  ...upTo(REDIS_FAILOVER_SEEDS).map((seed): [string, Scene] => [
    `redis reads: seed ${seed}`,
    () => simulateRedisFailover(seed),
  ]),
  ...upTo(IMPORT_SEEDS).map((seed): [string, Scene] => [
    `imports: seed ${seed}`,
    () => simulate({ seed, hasImports: true }),
  ]),
  ...upTo(TOUCH_SEEDS).map((seed): [string, Scene] => [
    `touches: seed ${seed}`,
    () => reaching({ ...usualWorldOf(seed), hasTouches: true }, [TOUCH_APPLIED, TOUCH_REFUSED]),
  ]),
  ...upTo(STOP_SEEDS).map((seed): [string, Scene] => [`turns: seed ${seed}`, () => tookTurns(seed)]),
  ...FOUND_RESTARTS.map((seed): [string, Scene] => [`found: restarts, seed ${seed}`, () => simulateRestarts(seed)]),
  ...FOUND_WITH_FEATURES.map((seed): [string, Scene] => [`found: seed ${seed}`, () => simulate(worldOf(seed))]),
  [
    'found: a replica explains a cleared key as deleted, though its leader confirmed the miss',
    () => simulate({ ...seedWorldOf(2_028_553_196), hasDemotions: true }),
  ],
  [
    'found: a read that shares a request at the end of a long tick keeps its deadline',
    () => simulate({ ...seedWorldOf(1_547_090_971), hasDemotions: true }),
  ],
  [
    'found: a replica takes no failover to the target of a hand-over for that hand-over',
    () => simulate({ ...seedWorldOf(1_698_013_642), hasDemotions: true }),
  ],
  [
    'found: requests that a peer refuses together lengthen its pause once',
    () => simulate({ ...seedWorldOf(167_332_536), hasDemotions: true }),
  ],
  [
    'found: a take-over dials a stopping leader again whose link was reset',
    () => simulate(perhapsWithTwoNodes(seedWorldOf(1_704_179_185))),
  ],
  [
    'found: former stand-ins keep their items while the leader is silent',
    () => simulate({ ...seedWorldOf(721_618_329), hasDemotions: true }),
  ],
  [
    'found: a worker that starts during a failover asks the stopping leader',
    () => simulate({ ...seedWorldOf(2_072_760_517), hasDemotions: true }),
  ],
  ...[1_273_535_585, 1_273_535_925].map((seed): [string, Scene] => [
    `found: a publisher that was cut off admits that it went on without a sink, seed ${seed}`,
    () => simulate({ ...seedWorldOf(seed), hasDemotions: true }),
  ]),
  ['found: a node admits that its killed worker went on without a sink', () => simulate(seedWorldOf(1_087_756_089))],
  ['found: a restarted node knows nothing of the feeds that ended before', () => simulate(seedWorldOf(99))],
  ...FOUND_ORDERS.map((seed): [string, Scene] => [
    `found: order, seed ${seed}`,
    () => simulateOrder(orderPlotOf(seed)),
  ]),
  ...FOUND.map((seed): [string, Scene] => [`found: seed ${seed}`, () => simulate(usualWorldOf(seed))]),
  ...[2, 3].flatMap((rf) =>
    upTo(STOP_SEEDS).map((seed): [string, Scene] => [
      `stops with ${rf} copies, seed ${seed}`,
      () => simulate({ ...stopsWith(rf), seed }),
    ]),
  ),
]);

async function reaching(options: RunOptions, states: readonly string[]): Promise<Outcome> {
  const { problems, excused, reached } = await simulate(options);
  const missing = states.filter((state) => !reached.has(state));
  return { problems: [...problems, ...missing.map((state) => `the run did not reach the state: ${state}`)], excused };
}

function keptOrder(options: RunOptions): Promise<Outcome> {
  const hasStandIns =
    options.world?.onPartition === 'serve' && options.faults?.every((name) => name.startsWith('replica set'));
  return reaching(options, [...(hasStandIns ? ['worker.possible-loss'] : []), ...(options.hasTwins ? [OUTLIVED] : [])]);
}

const withSeed = ({ seed, problems, excused }: RunResult): Outcome => ({
  problems: problems.map((problem) => `seed ${seed}: ${problem}`),
  excused,
});

function tookTurns(seed: number): Promise<Outcome> {
  const stops = stopsWith(2);
  const world = { ...stops.world, nodes: 2 + (seed % 3) };
  return reaching({ ...stops, seed, world, faults: ['nodes take turns'] }, [TOOK_TURNS]);
}

async function survived({ victim, phase }: Strike, index: number, isForGood: boolean): Promise<Outcome> {
  const state = strikeState(victim, phase);
  for (let tries = 1; tries <= STRIKE_SEEDS_MAX; tries++) {
    const seed = index + STRIKES.length * tries;
    const run = await simulate({ seed, changes: 'struck', faults: [], ...(isForGood && { hasDeaths: true }) });
    if (run.problems.length > 0) return withSeed(run);
    const hasDied = !isForGood || run.reached.has('a machine died for good during a change');
    if (run.reached.has(state) && hasDied) return run;
  }
  return { problems: [`none of ${STRIKE_SEEDS_MAX} seeds reached the state`], excused: {} };
}

/** Steps of the replication factor are short, so a node must be struck in the middle of one. */
async function struckStep(turn: number): Promise<Outcome> {
  for (let tries = 0; tries < 2 * STRIKE_SEEDS_MAX; tries++) {
    const seed = turn + FACTOR_SEEDS * tries;
    const world = { nodes: 5, ttlMs: 600, linkBytesPerMs: 1_000 };
    const run = await simulate({ seed, faults: ['factor changed', 'change struck'], world });
    if (run.problems.length > 0) return withSeed(run);
    if (run.reached.has('a step of the factor lost a member')) return run;
  }
  return { problems: ['no seed lost a member during a step'], excused: {} };
}
