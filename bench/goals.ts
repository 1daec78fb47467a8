/** The goals by the figures' ids; each suite explains its figures. A figure without a goal only informs. */
import { HEAVY_COMMANDS } from '../rig/redis/heavy-commands.js';

/** A bound on a figure's value, or with ` x` on its ratio. */
type Bound = `at ${'least' | 'most'} ${string}`;

interface Goal {
  /**
   * A goal of `correctness` must hold in every round and on every machine, or the command fails. A goal of
   * `performance` is about speed or size, and only the report tells whether its median held.
   */
  readonly kind: 'correctness' | 'performance';
  readonly bound: Bound;
}

const correctness = (bound: Bound): Goal => ({ kind: 'correctness', bound });
const performance = (bound: Bound): Goal => ({ kind: 'performance', bound });
/** For lost, stale or failed calls, and the like. */
const NONE = correctness(valueAtMost(0));

/**
 * A read waits for its client's earlier write of the key (docs/concepts/guarantees.md#order-of-calls), so whether it
 * meets its deadline depends on how soon writes resume. No other read may fail on any machine.
 */
const readsWhileWritesWait = (id: string): [string, Goal][] => [
  [`${id}.failedReads`, performance(valueAtMost(0))],
  [`${id}.failedFreeReads`, NONE],
];

const GOALS: ReadonlyMap<string, Goal> = new Map([
  ['client.inflight64', performance(ratioAtLeast(3.5))],
  ['client.inflight512', performance(ratioAtLeast(6))],
  ['client.cpu', performance(ratioAtMost(0.25))],
  ['client.depth1', performance(ratioAtMost(1.15))],
  ['client.kill.lost', NONE],
  ['client.kill.hung', NONE],
  ['client.kill.mismarked', NONE],
  ['client.kill.outside', NONE],
  ['values.row', performance(ratioAtLeast(3))],
  ['values.rows20', performance(ratioAtLeast(2))],
  ['values.getOrSet', performance(ratioAtLeast(2))],
  ['values.response', performance(ratioAtLeast(1))],
  ['values.dictionary', performance(ratioAtLeast(1))],
  ['values.rows500', performance(ratioAtLeast(3))],
  ['values.text', performance(ratioAtLeast(2))],
  ...['ascii', 'german', 'japanese', 'emoji', 'article', 'largeAscii', 'largeGerman', 'largeJapanese'].map(
    (text): [string, Goal] => [`text.${text}.read`, performance(ratioAtLeast(2))],
  ),
  ['node.depth1', performance(ratioAtLeast(1.3))],
  ['node.depth4', performance(ratioAtLeast(1.8))],
  ['node.depth32', performance(ratioAtLeast(3))],
  ['node.cpu1', performance(ratioAtLeast(1.4))],
  ['node.cpu32', performance(ratioAtLeast(3.5))],
  ...redisGoals(),
  ['tags.invalidate', performance(ratioAtMost(1.25))],
  ['tags.read.named3', performance(ratioAtLeast(0.6))],
  ['tags.trips.named3', performance(valueAtMost(1))],
  ['tls.inflight64', performance(ratioAtLeast(0.75))],
  ['tls.depth32', performance(ratioAtLeast(0.6))],
  ...abuseGoals(),
  ...HEAVY_COMMANDS.map(({ name }): [string, Goal] => [`heavy.${name}.p99`, performance(valueAtMost(20))]),
  ['express.route', performance(ratioAtLeast(1.3))],
  ['import.keys', performance('at least 100000')],
  ['import.follow.differences', NONE],
  ['memory.item', performance(valueAtMost(140))],
  ['hits.misses', performance(ratioAtMost(0.93))],
  ['hits.misses.worst', performance(ratioAtMost(1.01))],
  ['curve.error', performance(valueAtMost(2))],
  ...evictionGoals(),
  ['ring.peakToMean', performance(valueAtMost(1.05))],
  ['ring.joinMoves32', performance(valueAtMost(1.08))],
  ['ring.joinMoves100', performance(valueAtMost(1.5))],
  ['ring.build100', performance(valueAtMost(250))],
  ['ring.lookup', performance(valueAtMost(100))],
  ['replication.cpu', performance(ratioAtMost(1.1))],
  ['replication.primaryCpu', performance(ratioAtMost(1.67))],
  ['replication.quorum.p50', performance(ratioAtMost(2.2))],
  ['replication.away.restored', performance(valueAtMost(10_000))],
  ['replication.away.sent', performance(ratioAtMost(3))],
  ['replication.away.copiesMissing', NONE],
  ['rebalance.speed', performance(ratioAtLeast(10))],
  ['rebalance.speed.loaded', performance(ratioAtLeast(10))],
  ...contractGoals(),
  ['rebalance.contract.failed', NONE],
  ['rebalance.contract.redirects', NONE],
  ['rebalance.contract.lost', NONE],
  ['rebalance.contract.foreign', NONE],
  ['rebalance.contract.stale', NONE],
  ['rebalance.contract.sealed', performance(valueAtMost(20))],
  ['rebalance.restart.failed', NONE],
  ['rebalance.restart.lost', NONE],
  ['rebalance.restart.hits', correctness(ratioAtLeast(0.99))],
  ['rebalance.restart.sent', performance(ratioAtMost(0.05))],
  ...scaleGoals(),
  ...rollingGoals(),
  ...outageGoals(),
  ...grantGoals(),
  ...regionGoals(),
  ['hotKeys.zipf', performance(valueAtMost(1.25))],
  ['hotKeys.single', performance(valueAtMost(1.25))],
  ['locks.pass.p50', performance(valueAtMost(5))],
  ['locks.pass100.p50', performance(valueAtMost(5))],
  ['stampede.loads', correctness(valueAtMost(1))],
  ['stampede.failed', NONE],
  ['stampede.slowest', performance(valueAtMost(260))],
  ['stampede.killed.loads', correctness(valueAtMost(2))],
  ['stampede.killed.failed', NONE],
  ...readsWhileWritesWait('failover.kill'),
  ['failover.kill.resumed', performance(valueAtMost(4_000))],
  ['failover.kill.lost.quorum', NONE],
  ['failover.kill.lost.one', NONE],
  ...readsWhileWritesWait('failover.kill.etcd'),
  ['failover.kill.etcd.resumed', performance(valueAtMost(1_000))],
  ['failover.kill.etcd.lost.quorum', NONE],
  ['failover.kill.etcd.lost.one', NONE],
  ...readsWhileWritesWait('failover.kill.etcd.coordinator'),
  ['failover.kill.etcd.coordinator.resumed', performance(valueAtMost(1_000))],
  ['failover.kill.etcd.coordinator.lost.quorum', NONE],
  ['failover.kill.etcd.coordinator.lost.one', NONE],
  ...readsWhileWritesWait('failover.power.follower'),
  ['failover.power.follower.resumed', performance(valueAtMost(2_000))],
  ['failover.power.follower.lost.quorum', NONE],
  ['failover.power.follower.lost.one', NONE],
  ...readsWhileWritesWait('failover.power.leader'),
  ['failover.power.leader.resumed', performance(valueAtMost(3_000))],
  ['failover.power.leader.lost.quorum', NONE],
  ['failover.power.leader.lost.one', NONE],
  ['failover.two.epochs', performance(valueAtMost(1))],
  ['failover.two.copiesMissing', NONE],
  ['failover.two.possibleLoss.wrong', NONE],
  ['failover.two.lost.others', NONE],
  ['failover.primary.failedReads', NONE],
  ['failover.primary.lost', NONE],
  ['failover.primary.newMemories', NONE],
  ['failover.etcd.serve.failedReads', NONE],
  ['failover.etcd.serve.failedWrites', NONE],
  ['failover.etcd.serve.lost', NONE],
  ['failover.etcd.serve.failoverAfter', performance(valueAtMost(6_000))],
  ...readsWhileWritesWait('failover.etcd.fence'),
  ['failover.etcd.fence.lost', NONE],
  ['failover.etcd.fence.stopped', correctness(valueAtMost(3_000))],
  ['failover.etcd.fence.resumed', performance(valueAtMost(5_000))],
  ['failover.etcd.fence.failoverAfter', performance(valueAtMost(6_000))],
]);

export function goalOf(id: string): Goal | undefined {
  return GOALS.get(id);
}

/** A node that evicts may be somewhat slower than one with room. */
function evictionGoals(): [string, Goal][] {
  const loads = ['100.depth1', '100.depth32', '4000.depth1', '4000.depth32'];
  return [
    ...loads.flatMap((load): [string, Goal][] => [
      [`eviction.${load}`, performance(ratioAtLeast(0.8))],
      [`eviction.${load}.p99`, performance(ratioAtMost(1.5))],
    ]),
    ['eviction.failover.hits', performance(ratioAtLeast(0.98))],
  ];
}

/** The Redis port is faster than Redis, and forwarding costs at most half of the rate. */
function redisGoals(): [string, Goal][] {
  return [
    ...['set', 'get', 'incr'].flatMap((test): [string, Goal][] => [
      [`redis.${test}.depth1`, performance(ratioAtLeast(1.1))],
      [`redis.${test}.depth16`, performance(ratioAtLeast(1.5))],
      [`redis.forwarded.${test}`, performance(ratioAtLeast(0.5))],
    ]),
    ['redis.evalsha.depth1', performance(ratioAtLeast(0.5))],
    ['redis.evalsha.depth16', performance(ratioAtLeast(0.5))],
    ['redis.cluster.get', performance(ratioAtLeast(1))],
    ['redis.forwarded.client', performance(ratioAtLeast(0.5))],
    ...[1, 16, 256].map((depth): [string, Goal] => [`channels.node.depth${depth}`, performance(ratioAtLeast(1.2))]),
  ];
}

/** The goals of every kind of abuse. */
function abuseGoals(): [string, Goal][] {
  const kinds = ['passwords', 'certificates', 'replays', 'roles', 'floods'];
  return kinds.flatMap((kind): [string, Goal][] => [
    [`abuse.${kind}.gotIn`, NONE],
    [`abuse.${kind}.p99`, performance(ratioAtMost(2))],
  ]);
}

/** The goals of every planned change, under both loads. */
function contractGoals(): [string, Goal][] {
  const changes = ['join', 'drain', 'weight', 'swap'].flatMap((change) => [`${change}.mixed`, `${change}.writes`]);
  return changes.flatMap((change): [string, Goal][] => [
    [`rebalance.contract.${change}.p99`, performance(ratioAtMost(2))],
    [`rebalance.contract.${change}.moved`, performance(ratioAtMost(1.08))],
  ]);
}

/** A join under load is quick and hardly noticed, and no data set loses anything. */
function scaleGoals(): [string, Goal][] {
  const none = (name: string, counts: readonly string[]) =>
    counts.map((count): [string, Goal] => [`scale.${name}.${count}`, NONE]);
  return [
    ...['join', 'delayed'].flatMap((name): [string, Goal][] => [
      [`scale.${name}.speed`, performance('at least 150,000')],
      [`scale.${name}.p99`, performance(ratioAtMost(2))],
      ...none(name, ['failed', 'missing']),
    ]),
    ...['plain', 'tags1', 'tags20', 'tags1000'].flatMap((name) => none(name, ['missing', 'evicted', 'failed'])),
  ];
}

/** A rolling restart loses nothing. Whether a write meets its default deadline also depends on the machine. */
function rollingGoals(): [string, Goal][] {
  return ['large.rolling.arena', 'large.rolling.empty'].flatMap((id): [string, Goal][] => [
    ...['lost', 'missing'].map((count): [string, Goal] => [`${id}.${count}`, NONE]),
    [`${id}.failed`, performance(valueAtMost(0))],
    ...['stop', 'return'].map((step): [string, Goal] => [`${id}.${step}.slowest`, performance(valueAtMost(100))]),
  ]);
}

/** From the fifth second of an outage on, the median call must take no longer than with a slow cache. */
function outageGoals(): [string, Goal][] {
  const calls = ['get', 'set', 'getOrSet'].flatMap((call) => [`${call}.second5`, `${call}.second30`]);
  return ['3of3', '2of3', '1of3'].flatMap((killed) =>
    calls.map((call): [string, Goal] => [`outage.${killed}.${call}.p50`, performance(valueAtMost(5))]),
  );
}

/** No strain makes a healthy cluster refuse a call for lack of a grant, or lose a write. */
function grantGoals(): [string, Goal][] {
  const ids = ['busy', 'links', 'quota'].flatMap((strain) => [`grants.${strain}.three`, `grants.${strain}.pair`]);
  return ids.flatMap((id) => ['refused', 'lost'].map((count): [string, Goal] => [`${id}.${count}`, NONE]));
}

/** Unshared keys are as fast as without links, within the noise of a run. No fault harms what is shared. */
function regionGoals(): [string, Goal][] {
  const unshared = ['get', 'set'].flatMap((call) => [`${call}.inflight1`, `${call}.inflight512`]);
  const none = ['arrival.gaps', 'burst.failed', 'faults.cut.failed', 'faults.old', 'faults.gaps', 'faults.cleared'];
  return [
    ['regions.arrival.rate10000.p99', performance(valueAtMost(50))],
    ...[1, 64, 512].map((calls): [string, Goal] => [`regions.writes.inflight${calls}`, performance(ratioAtLeast(0.5))]),
    ...unshared.map((load): [string, Goal] => [`regions.unshared.${load}`, performance(ratioAtLeast(0.95))]),
    ...none.map((count): [string, Goal] => [`regions.${count}`, NONE]),
  ];
}

function ratioAtLeast(limit: number): Bound {
  return `at least ${limit} x`;
}

function ratioAtMost(limit: number): Bound {
  return `at most ${limit} x`;
}

function valueAtMost(limit: number): Bound {
  return `at most ${limit}`;
}
