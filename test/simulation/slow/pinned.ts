/** Plots that fresh seeds have drawn, and that need their seed's timing. Steer one that misses a sight by `wishes`. */
import type { Sight, Sights } from '../sights.js';
import type { Wishes } from './plots.js';
import type { SlowRun } from './run.js';
import {
  after,
  BACKLOG,
  BYPASSED,
  CANCELLED,
  calls,
  DECLARATION,
  DEMOTED,
  DEMOTING,
  during,
  EVICTS,
  endOf,
  FACTOR_STEP,
  FAULT,
  handsOver,
  IMPAIRED,
  isAway,
  isGone,
  JOINING,
  lasting,
  leaves,
  logs,
  NONE_DEMOTED,
  never,
  OFFER,
  ONE_BACKLOG,
  ONE_OF_TWO_BYPASSED,
  PROMOTING,
  pipelined,
  RESEALS,
  returns,
  STALE_DECLARATION,
  STALE_OFFER,
  seals,
  startOf,
  stops,
  takesOver,
  throttles,
  WRITE,
  waitsForIt,
} from './sights.js';

interface Pinned {
  readonly seed: number;
  readonly wishes?: Wishes;
  readonly sights: Sights<SlowRun>;
}

const STRUCK = 'the struck node';
const STAND_IN_EVICTS = during(EVICTS, FAULT, BYPASSED);
const DEMOTED_IN_RETURN = during(startOf(DEMOTED), startOf(returns('it')), IMPAIRED);
const QUORUM_WRITE_ACROSS_RETURN = during(
  calls(
    'a write above one succeeds',
    ({ kind, level, outcome }) => kind !== 'get' && level !== 'one' && outcome === 'ok',
  ),
  endOf(returns(STRUCK)),
);
const CLOCKS_DIFFER: Sight<SlowRun> = {
  what: 'clocks differ by seconds',
  isIn: ({ plot }) => plot.world.clockOffsetMsMax > 1_000,
};

export const PINNED: Readonly<Record<string, Pinned>> = {
  'capped both ways, drain between the demotion and the bypass': {
    seed: 1_961_250_454,
    sights: [during(startOf(FAULT), DEMOTING), during(startOf(BYPASSED), FAULT), isGone('it')],
  },
  'capped outbound, a restarted node takes its slots back from the slow one': {
    seed: 1_961_250_433,
    // Its backlog lasts for seconds only while it leads slots.
    wishes: { phase: 'before the demotion', faultAfterMs: 1_500, calls: { keys: 10, pauseMs: 75 } },
    sights: [during(takesOver(STRUCK), after(returns(STRUCK), 100), BACKLOG)],
  },
  '200 ms late, a step of the factor during the hand-over': {
    seed: 390_417_383,
    sights: [during(startOf(FAULT), DEMOTING), during(FACTOR_STEP, IMPAIRED), never(CANCELLED)],
  },
  'two nodes late, a third returns with links that are not measured yet': {
    seed: 390_417_495,
    sights: [during(endOf(returns(STRUCK)), IMPAIRED), never(DEMOTING)],
  },
  '200 ms late, a member returns just before the demotion': {
    seed: 599_952_853,
    sights: [during(startOf(DEMOTING), after(takesOver(STRUCK), 3_000)), never(during(takesOver(STRUCK), DEMOTING))],
  },
  'capped inbound, a sound leader seals a slot for a join': {
    seed: 984_825_239,
    sights: [during(seals('a sound node'), JOINING, waitsForIt('a sound node'))],
  },
  'capped outbound, the link recovers while a returned node waits for its backlog': {
    seed: 1_661_275_438,
    wishes: { endsInFailover: true },
    sights: [during(takesOver(STRUCK), BACKLOG, endOf(IMPAIRED))],
  },
  '200 ms late, its declaration of a copy crosses the epoch of a rebalance': {
    seed: 1_438_855_513,
    sights: [during(STALE_DECLARATION, startOf(leaves(STRUCK)))],
  },
  'demoted by hand, a full stand-in keeps the traces of a killed leader until the failover': {
    seed: 1_327_718_767,
    sights: [STAND_IN_EVICTS, during(takesOver('it'), isAway(STRUCK))],
  },
  '200 ms late, a full stand-in keeps the traces of a dead leader until the failover': {
    seed: 599_953_101,
    sights: [STAND_IN_EVICTS, during(takesOver('it'), isAway(STRUCK))],
  },
  'capped inbound, its demotion and its return both end': {
    seed: 1_327_718_634,
    sights: [DEMOTED_IN_RETURN, during(endOf(returns('it')), DEMOTED, IMPAIRED)],
  },
  'capped both ways, its demotion ends although its stand-ins are not filled': {
    seed: 2_028_553_567,
    sights: [DEMOTED_IN_RETURN, during(BYPASSED, IMPAIRED)],
  },
  'capped inbound, it is demoted although its backlog is short': {
    seed: 2_028_553_194,
    sights: [during(DEMOTED, IMPAIRED), never(during(DEMOTING, waitsForIt('a sound node')))],
  },
  'flapping quickly, slow again while its slots are on their way back': {
    seed: 2_028_553_254,
    sights: [during(PROMOTING, IMPAIRED), during(startOf(DEMOTING), after(PROMOTING, 3_000))],
  },
  'late and demoted by hand, a graceful stop lets the hand-over end': {
    seed: 599_952_858,
    sights: [during(stops(STRUCK), DEMOTING), never(CANCELLED)],
  },
  '200 ms late, a graceful stop lets the hand-over end': {
    seed: 2_028_553_306,
    sights: [during(stops(STRUCK), DEMOTING), never(CANCELLED)],
  },
  '200 ms late, conditional sets at quorum and all are pipelined': {
    seed: 1_547_091_056,
    wishes: { calls: { keys: 3, pauseMs: 40 } },
    sights: [pipelined('conditional sets', (call) => call.kind === 'set' && Boolean(call.ifVersion ?? call.ifAbsent))],
  },
  '200 ms late, a write gets the vote of its next leader before the next epoch': {
    seed: 1_655_404_544,
    wishes: { calls: { keys: 10, pauseMs: 120 } },
    sights: [during(endOf(QUORUM_WRITE_ACROSS_RETURN), after(returns(STRUCK), 500))],
  },
  'capped inbound, a restarted node takes no slots over behind its backlog': {
    seed: 1_698_013_586,
    sights: [
      during(returns('it'), waitsForIt('a sound node', 1_000)),
      never(during(takesOver('it'), waitsForIt('a sound node', 1_000))),
    ],
  },
  'capped outbound, a returning node waits for the backlog of its former leader': {
    seed: 1,
    wishes: { impairment: 'capped outbound', fault: 'kill', phase: 'before the demotion', target: 'another node' },
    sights: [during(lasting(takesOver(STRUCK), 1_100), BACKLOG)],
  },
  'demoted by hand, a full stand-in keeps its traces when the bypass ends': {
    seed: 1_690_315_134,
    sights: [
      during(startOf(FAULT), after(BYPASSED, 10)),
      during(EVICTS, FAULT, PROMOTING),
      during(takesOver('it'), isAway(STRUCK)),
    ],
  },
  'capped both ways, a node that stops waits until the slow one has its writes': {
    seed: 1_690_315_137,
    sights: [during(stops(STRUCK), waitsForIt(STRUCK, 10_000))],
  },
  'demoted by hand, a client keeps a leader whose replica is isolated': {
    seed: 721_618_273,
    sights: [
      during(
        calls('a write gets too few votes', ({ level, outcome }) => level !== 'one' && outcome === 'unknown'),
        FAULT,
      ),
      isAway(STRUCK),
    ],
  },
  'demoted by hand, a full stand-in keeps writes whose versions are ahead of their leader': {
    seed: 1_704_178_156,
    sights: [STAND_IN_EVICTS, isAway(STRUCK), CLOCKS_DIFFER],
  },
  'capped outbound, a drain that began before the demotion hands its slots over': {
    seed: 721_618_566,
    sights: [during(handsOver('it'), leaves('it'), NONE_DEMOTED), during(BACKLOG, leaves('it'))],
  },
  '200 ms late, a refused declaration is repeated before the first offer': {
    seed: 721_618_687,
    sights: [during(DECLARATION, after(STALE_DECLARATION, 500), leaves(STRUCK)), during(OFFER, leaves(STRUCK))],
  },
  'capped inbound, a drain that began before the demotion ends by a bypass': {
    seed: 2,
    // Only a copy that a quorum can spare gets a long backlog.
    wishes: {
      impairment: 'capped inbound',
      fault: 'drain',
      phase: 'before the demotion',
      target: 'the slow node',
      faultAfterMs: 3_000,
      world: { rf: 3, nodes: 4 },
    },
    sights: [during(BYPASSED, leaves('it')), never(DEMOTED)],
  },
  'flapping quickly, increments at all and quorum are pipelined': {
    seed: 544_675_567,
    wishes: { calls: { keys: 3, pauseMs: 25 } },
    sights: [pipelined('increments', ({ kind }) => kind === 'increment')],
  },
  'capped inbound, a sound node that is drained keeps taking writes': {
    seed: 516_965_582,
    sights: [during(leaves(STRUCK), waitsForIt(STRUCK), handsOver(STRUCK), WRITE)],
  },
  'late and demoted by hand, a seal ends in time although its links are not known to be slow': {
    seed: 14,
    wishes: {
      impairment: 'late and demoted by hand',
      fault: 'pause',
      phase: 'during the hand-over',
      target: 'another node',
      world: { rf: 3 },
    },
    sights: [during(endOf(lasting(seals('it'), 400)), FAULT, DEMOTING)],
  },
  'late and demoted by hand, a write goes back in time when a seal is opened': {
    seed: 516_965_544,
    wishes: { way: 'both', faultAfterMs: 50 },
    sights: [during(RESEALS, DEMOTING), during(lasting(WRITE, 600), during(seals('it'), FAULT))],
  },
  'two nodes late, one of them keeps the slots whose copies they share': {
    seed: 311_963_439,
    sights: [ONE_OF_TWO_BYPASSED],
  },
  '200 ms late, a seal ends in time when a replica pauses': {
    seed: 311_963_275,
    sights: [during(endOf(lasting(seals('it'), 400)), FAULT, DEMOTING)],
  },
  'capped outbound, with a backlog on only one link': {
    seed: 721_618_724,
    wishes: { calls: { keys: 10, pauseMs: 95 } },
    sights: [during(startOf(DEMOTING), after(ONE_BACKLOG, 150), after(FACTOR_STEP, 30_000))],
  },
  'flapping quickly, the first offer does not overtake its epoch': {
    seed: 1_690_315_228,
    sights: [during(lasting(OFFER, 200), DEMOTING), never(STALE_OFFER)],
  },
  '700 ms late, a leader that restarts empty waits for a link that it has not measured': {
    seed: 2_133_663_356,
    // Without `fence`, a node that turns this late to its peers and the registry at once may fail to object in time.
    wishes: { faultAfterMs: 2_500, world: { onPartition: 'fence' } },
    sights: [during(lasting(takesOver(STRUCK), 1_500), after(FAULT, 500))],
  },
  'capped outbound, its only busy link is throttled until the catch-up has ended': {
    seed: 2_072_760_474,
    sights: [during(throttles('it'), DEMOTING, ONE_BACKLOG)],
  },
  'capped inbound, it learns at once that it has handed slots over in an earlier epoch': {
    seed: 2_072_760_469,
    sights: [
      during(logs('it', 'worker.yielded'), after(startOf(DEMOTING), 1_000), after(waitsForIt('a sound node'), 150)),
    ],
  },
  'capped outbound, slots that were opened during its pause are sealed again': {
    seed: 5,
    wishes: {
      impairment: 'capped outbound',
      fault: 'pause',
      phase: 'during the hand-over',
      target: 'the slow node',
      faultAfterMs: 45,
      world: { onPartition: 'fence', workers: 2 },
    },
    sights: [during(RESEALS, after(FAULT, 1_000))],
  },
  'capped inbound, its full copy counts when a leader dies at the end of the bypass': {
    seed: 1_273_535_764,
    sights: [
      during(startOf(FAULT), after(BYPASSED, 10)),
      during(takesOver('a sound node'), isAway(STRUCK), PROMOTING),
      EVICTS,
    ],
  },
  '200 ms late, it is demoted as it returns from a kill': {
    seed: 1_273_535_533,
    sights: [DEMOTED_IN_RETURN, never(during(takesOver('it'), IMPAIRED))],
  },
  '200 ms late, it is demoted as it returns from a restart': {
    seed: 910_939_873,
    sights: [DEMOTED_IN_RETURN, never(during(takesOver('it'), IMPAIRED))],
  },
  'capped outbound, its link drains while its demotion waits for a return': {
    seed: 910_940_266,
    wishes: { faultAfterMs: 500 },
    sights: [during(returns(STRUCK), DEMOTING), during(BACKLOG, FAULT), during(DEMOTED, IMPAIRED)],
  },
  'capped outbound, it hands over slots whose replicas have not caught up since its return': {
    seed: 1_737_479_547,
    // Many calls make its return last longer, so that its links are measured soon afterwards.
    wishes: { calls: { keys: 10, pauseMs: 40 } },
    sights: [
      during(startOf(DEMOTING), after(returns('it'), 5_000)),
      during(logs('it', 'worker.caught-up'), DEMOTING),
      during(handsOver('it'), DEMOTING),
    ],
  },
};
