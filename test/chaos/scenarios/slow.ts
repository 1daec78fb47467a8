/**
 * One node is impaired, alone and while another one dies. Calls must become quick while the impairment lasts. When it
 * has ended, the node must lead again, or the cluster does not count as whole.
 */

import type { Cluster } from '../../../rig/chaos/cluster.js';
import type { Stage } from '../../../rig/chaos/stage.js';
import { bothWays } from '../../../rig/network/index.js';
import { NETWORK, type Scenario } from '../scenario.js';

interface Slowness extends Pick<Scenario, 'name' | 'cluster' | 'load'> {
  /** Follows the node's name in a sentence. */
  readonly what: string;
  /**
   * - `late`: the node does all its work, so no call may fail.
   * - `behind`: it cannot, so calls may fail until they are quick again.
   * - `stuck`: its data does not pass at all, so it may also be failed over like a silent node.
   */
  readonly effect: 'late' | 'behind' | 'stuck';
  /** A returning member may need more of this node than its link has left, and no node is demoted meanwhile. */
  readonly holdsUpReturns?: boolean;
  begin(cluster: Cluster, name: string): Disposable | Promise<AsyncDisposable>;
}

const SMALL = { perSecond: 1_000, keys: 800, hasBatches: true };
/** Each node receives about 6 Mbit/s, in values of several packets. */
const LARGE = { ...SMALL, bytes: 4_000 };
/** The client's default. */
const DEADLINE_MS = 1_000;
/** A second fault comes before, during or after the demotion. */
const SECOND_FAULT_MS = [500, 8_000] as const;
const AWAY_MS = 3_000;
/** A node that could not keep up may seem well without its work. It would be back within this time. */
const RELAPSE_MS = 14_000;

const LATE: Slowness = {
  name: 'slow-node',
  what: 'is 200 ms late',
  effect: 'late',
  cluster: NETWORK,
  load: SMALL,
  begin: (cluster, name) => cluster.shape(bothWays(cluster.host(name)), { delayMs: 100 }),
};

const KINDS: readonly Slowness[] = [
  LATE,
  {
    ...LATE,
    name: 'slow-sender',
    what: 'receives at once, but sends 200 ms late',
    begin: (cluster, name) => cluster.shape([{ from: cluster.host(name) }], { delayMs: 200 }),
  },
  {
    name: 'capped-node',
    what: 'has 4 Mbit/s, which is less than its load',
    effect: 'behind',
    holdsUpReturns: true,
    cluster: NETWORK,
    // Two thirds of the calls need the node, and it carries two thirds of those.
    load: { ...LARGE, excess: 2 / 9 },
    begin: (cluster, name) => cluster.shape(bothWays(cluster.host(name)), { megabitsPerSecond: 4 }),
  },
  {
    name: 'small-mtu',
    what: 'loses packets of over 1,400 bytes, so heartbeats pass and values do not',
    effect: 'stuck',
    // With a folder as its registry, the node is sure to keep its lease.
    cluster: { hasNetwork: true },
    load: LARGE,
    begin: (cluster, name) => cluster.shape(bothWays(cluster.host(name)), { mtu: 1_400, isMtuBlackHole: true }),
  },
  {
    name: 'starved-node',
    what: 'gets a processor for 30 ms of every 230',
    effect: 'behind',
    // It can do the work, only late. At worst it fails the calls that it leads in half of its pauses.
    load: { ...SMALL, excess: 1 / 6 },
    begin: (cluster, name) => cluster.node(name).starve({ pauseMs: 200, runMs: 30 }),
  },
];

/** Impairs a node while `work` runs, and then until calls are quick. */
async function impair(stage: Stage, kind: Slowness, name: string, work?: () => Promise<void>): Promise<void> {
  const { what, effect, begin } = kind;
  const isHeldUp = kind.holdsUpReturns && work !== undefined;
  stage.impaired.add(name);
  await stage.during(`${name} ${what}`, effect === 'stuck' ? 'silence' : 'none', async () => {
    await using _impairment = await begin(stage.cluster, name);
    await stage.during('calls are slow', effect === 'late' ? 'none' : 'congestion', async () => {
      await work?.();
      await (isHeldUp ? stage.wait(AWAY_MS) : stage.becomesQuick());
    });
    if (effect !== 'late' && work === undefined) await stage.staysQuick(RELAPSE_MS);
  });
  if (isHeldUp) await stage.becomesQuick();
}

const alone = (kind: Slowness): Scenario => ({
  name: kind.name,
  about: `A node ${kind.what}.`,
  cluster: { ...kind.cluster },
  load: { ...kind.load, ...(kind.effect === 'late' && { deadlineMs: DEADLINE_MS }) },
  play: async (stage) => {
    const victim = stage.random.pick([...'abc']);
    await impair(stage, kind, victim);
    if (kind.effect !== 'stuck' && !stage.cluster.demotions.has(victim)) stage.complain(`${victim} was not demoted`);
  },
});

/** The impaired node then has the last copy of some slots. */
const withDeath = (kind: Slowness): Scenario => ({
  name: `${kind.name}-and-kill`,
  about: 'The same, and another node is killed and returns.',
  // Giving the dead node up would begin a membership change, which cannot end on a full link.
  cluster: { ...kind.cluster, hasArenas: kind.effect === 'stuck', words: ['--grace=60s'] },
  load: { ...kind.load },
  play: (stage) => {
    const [victim = 'a', dead = 'b'] = stage.random.shuffled([...'abc']);
    return impair(stage, kind, victim, async () => {
      await stage.wait(stage.random.between(...SECOND_FAULT_MS));
      await stage.during('a second fault', kind.effect === 'stuck' ? 'outage' : 'none', () =>
        stage.killFor(dead, AWAY_MS),
      );
    });
  },
});

export const slow: readonly Scenario[] = [
  ...KINDS.flatMap((kind) => [alone(kind), withDeath(kind)]),
  {
    name: 'slow-node-drained',
    about: 'A node is 200 ms late, and is drained.',
    cluster: NETWORK,
    load: { ...SMALL, deadlineMs: DEADLINE_MS },
    play: (stage) => {
      const victim = stage.random.pick([...'abc']);
      return impair(stage, LATE, victim, async () => {
        await stage.wait(stage.random.between(...SECOND_FAULT_MS));
        await stage.drain(victim);
      });
    },
  },
];
