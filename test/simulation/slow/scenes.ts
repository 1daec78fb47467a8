/** The plots of the scenes `slow`: each impairment alone, and each second fault in each phase. */
import { WORLDS } from '../worlds.js';
import { IMPAIRMENTS, type ImpairmentName, PHASES, type Plot, plotOf, SECOND_FAULTS, type Wishes } from './plots.js';

const FULL = WORLDS['whose memories are full'].world;
/** Only a capped rate lets a copy lag without a limit. */
const STRUCK = ['200 ms late', 'capped inbound'] as const;

type Named = readonly [string, Wishes];

const alone = (Object.keys(IMPAIRMENTS) as ImpairmentName[]).flatMap((impairment) =>
  [2, 3].map((rf): Named => [`${impairment}, alone, ${rf} copies`, { impairment, fault: 'none', world: { rf } }]),
);

const full = STRUCK.map((impairment): Named => {
  return [`${impairment}, alone, full memory`, { impairment, fault: 'none', world: { ...FULL, rf: 2 } }];
});

const struck = SECOND_FAULTS.flatMap((fault) =>
  PHASES.flatMap((phase) =>
    STRUCK.slice(0, phase === 'while demoted' ? 2 : 1).map((impairment): Named => {
      const target = fault === 'drain' ? 'the slow node' : 'another node';
      return [`${impairment}, ${fault} ${phase}`, { impairment, fault, phase, target }];
    }),
  ),
);

/** The stand-in has evicted writes that the lagging copy lacks when their leader is lost (rule 20). */
const outrun = (['kill', 'death'] as const).map(
  (fault): Named => [
    `a full stand-in has outrun the slow copy, ${fault}`,
    { impairment: 'capped inbound', fault, phase: 'while demoted', target: 'another node', world: { ...FULL, rf: 2 } },
  ],
);

/** Plots that fresh seeds have drawn, and that need their seed's timing. */
const DRAWN = {
  'capped both ways, drain between the demotion and the bypass': 1_961_250_454,
  'capped outbound, a restarted node takes its slots back from the slow one': 1_961_250_599,
  '200 ms late, a step of the factor during the hand-over': 390_417_383,
  'two nodes late, a third returns with links that are not measured yet': 390_417_495,
  '200 ms late, a member returns just before the demotion': 599_952_853,
  'capped inbound, a sound leader seals a slot for a join': 984_825_239,
  'capped outbound, the link recovers while a returned node waits for its backlog': 1_661_275_438,
  '200 ms late, its declaration of a copy crosses the epoch of a rebalance': 1_438_855_513,
  'demoted by hand, a full stand-in keeps the traces of a killed leader until the failover': 1_327_718_767,
  '200 ms late, a full stand-in keeps the traces of a dead leader until the failover': 599_953_101,
  'capped inbound, its demotion and its return both end': 1_327_718_634,
  'capped both ways, its demotion ends although its stand-ins are not filled': 2_028_553_567,
  'capped inbound, with few slots': 2_028_553_194,
  'flapping quickly, slow again while its slots are on their way back': 2_028_553_254,
  'late and demoted by hand, a graceful stop lets the hand-over end': 599_952_858,
  '200 ms late, a graceful stop lets the hand-over end': 2_028_553_306,
  '200 ms late, conditional sets at quorum and all share a request': 1_547_091_056,
  '200 ms late, a write gets the vote of its next leader before the next epoch': 1_655_404_544,
  'capped inbound, a restarted node takes no slots over behind its backlog': 1_698_013_586,
  'capped outbound, a returning node waits for the backlog of its former leader': 167_332_188,
  'demoted by hand, a full stand-in keeps its traces when the bypass ends': 1_690_315_134,
  'capped both ways, a node that stops waits until the slow one has its writes': 1_690_315_137,
  'demoted by hand, a client keeps a leader whose replica is isolated': 721_618_273,
  'demoted by hand, a full stand-in keeps writes whose versions are ahead of their leader': 1_704_178_156,
  'capped outbound, a drain that began before the demotion hands its slots over': 721_618_566,
  '200 ms late, a refused declaration is repeated before the first offer': 721_618_687,
  'capped inbound, a drain that began before the demotion ends by a bypass': 544_675_461,
  'flapping quickly, increments at all and quorum share a request': 544_675_567,
  'capped inbound, a sound node that is drained keeps taking writes': 516_965_582,
  'late and demoted by hand, a write goes back in time when a seal is opened': 516_965_544,
  'two nodes late, one of them keeps the slots whose copies they share': 311_963_439,
  '200 ms late, a seal ends in time when a replica pauses': 311_963_275,
  'capped outbound, with a backlog on only one link': 721_618_724,
  'flapping quickly, the first offer does not overtake its epoch': 1_690_315_228,
  '700 ms late, a leader that restarts empty waits for a link that it has not measured': 2_133_663_356,
  'capped outbound, its only busy link is throttled until the catch-up has ended': 2_072_760_474,
  'capped inbound, it learns at once that it has handed slots over in an earlier epoch': 2_072_760_469,
  'capped outbound, slots that were opened during its pause are sealed again': 1_273_535_929,
  'capped inbound, its full copy counts when a leader dies at the end of the bypass': 1_273_535_764,
  '200 ms late, it is demoted as it returns from a kill': 1_273_535_533,
  '200 ms late, it is demoted as it returns from a restart': 910_939_873,
  'capped outbound, its link drains while its demotion waits for a return': 910_940_266,
  'capped outbound, it hands over slots whose replicas have not caught up since its return': 1_737_479_547,
};

export const SLOW_SCENES: readonly (readonly [string, Plot])[] = [
  ...[...alone, ...full, ...struck, ...outrun].map(([name, wishes], at) => [name, plotOf(at + 1, wishes)] as const),
  ...Object.entries(DRAWN).map(([name, seed]) => [name, plotOf(seed)] as const),
].map(([name, plot]) => [`slow: ${name}`, plot]);
