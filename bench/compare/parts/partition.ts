/**
 * The acknowledged writes that a failover undoes, when one machine of three is cut off from the others and the app
 * still reaches it. Each machine is a network namespace, and all products run on the same three at once.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { BenchCluster } from '../../../rig/bench-cluster.js';
import { bothWays, type Host, Network, obstacleToNetwork } from '../../../rig/network/index.js';
import { startSentinels } from '../../../rig/redis/sentinels.js';
import { type Contender, formatNumber } from '../../../src/bench/report/index.js';
import { DEADLINE_MS } from '../../load/available.js';
import type { CallersName } from '../../load/callers.js';
import { PacedProcess } from '../../load/paced-process.js';
import { coordinatorOf } from '../../measure/membership.js';
import { contenderOf, type Program, serverPrefix, startServers } from '../contenders/index.js';
import { type CompareContext, type Part, within } from '../part.js';
import { casesOf } from './contest.js';
import {
  count,
  LOAD,
  programsOf,
  QUICK_TIMEOUT_MS,
  type Seen,
  SHAPE,
  TUNING,
  timelinesOf,
  WORST,
} from './timelines.js';

/** For each client. No key is written twice in a round, so no write hides the loss of another. */
const FULL = { rounds: 6, keys: 4_000, rate: 1_000, warmUpMs: 1_000, quietMs: 500, cutMs: 10_000, mendedMs: 4_000 };
const TINY = { rounds: 1, keys: 400, rate: 200, warmUpMs: 50, quietMs: 250, cutMs: 3_000, mendedMs: 500 };
const VALUE_BYTES = 500;
const PAIR = { ...SHAPE, nodes: 1 };

const sizeOf = ({ isTiny, isQuick }: CompareContext) => (isTiny ? TINY : isQuick ? { ...FULL, rounds: 1 } : FULL);

interface Side {
  readonly contender: Contender;
  readonly program: Program;
  readonly client: Extract<CallersName, 'henge' | 'ioredis' | 'ioredis-sentinel'>;
}

const FIGURES = [
  count<Seen>('lostWrites', 'acknowledged writes undone', ({ lostWrites }) => lostWrites),
  count<Seen>('failed', 'failed calls', ({ failedReads, failedWrites }) => failedReads + failedWrites),
];

const NOTE =
  "The machine that is cut off has Henge's coordinator, a master and a replica of each Redis Cluster, and the master " +
  "of the single Redis with one of its three sentinels. Henge's registry is an etcd on the side of the others.";

export const partitionPart: Part = {
  name: 'partition',
  seconds: (context) => 30 * sizeOf(context).rounds,
  async run(context) {
    const obstacle = obstacleToNetwork();
    if (obstacle !== undefined) return { notes: [`A partition was not measured: ${obstacle}.`] };
    const { rounds, rate, cutMs } = sizeOf(context);
    const label = 'a node is cut off';
    const sides = sidesOf(programsOf(context));
    const results = sides.map((side) => [side, [] as Seen[]] as const);
    for (let round = 0; round < rounds; round++) {
      context.progress(`${label}: round ${round + 1}`, round / rounds);
      const seen = await within(context, (scope) => play(scope, sides));
      for (const [index, one] of seen.entries()) results[index]?.[1].push(one);
    }
    const conditions =
      `one machine of three reaches only the app for ${cutMs / 1_000} s, with 2 copies, at ${formatNumber(rate)} ` +
      `calls/s with ${100 * LOAD.writeShare} % writes. Henge has its defaults. cluster-node-timeout and Sentinel's ` +
      `down-after-milliseconds are ${QUICK_TIMEOUT_MS}, and ioredis follows the sentinels with failoverDetector`;
    return {
      contenders: sides.map(({ contender }) => contender),
      cases: casesOf({ workload: 'partition', copies: SHAPE.copies, label, figures: FIGURES }, results),
      timelines: timelinesOf('partition', results),
      settings: { Partition: conditions },
      notes: [NOTE, WORST],
    };
  },
};

/** Henge first. The first peer also runs as one master with a replica. */
function sidesOf(programs: readonly Program[]): Side[] {
  const clusters = programs.map((program): Side => {
    const client = program.product === 'henge' ? 'henge' : 'ioredis';
    return { contender: contenderOf({ program, shape: SHAPE }, client), program, client };
  });
  const program = programs.find(({ product }) => product !== 'henge');
  if (program === undefined) return clusters;
  const pair = contenderOf({ program, shape: PAIR }, 'ioredis');
  const server = `${program.name} with Sentinel`;
  const contender = { ...pair, id: `${pair.id}/sentinel`, server, name: `${server} (${pair.client})` };
  return clusters.toSpliced(1, 0, { contender, program, client: 'ioredis-sentinel' });
}

async function play(context: CompareContext, sides: readonly Side[]): Promise<Seen[]> {
  const { keys, rate, warmUpMs, quietMs, cutMs, mendedMs } = sizeOf(context);
  const { seeds, cut, mend } = await startMachines(context, sides);
  const timeline = { warmUpMs, isBatched: true };
  const load = { ...LOAD, keys, valueBytes: VALUE_BYTES, ratePerSecond: rate, timeline };
  const loads = await Promise.all(
    sides.map(({ client }, index) =>
      PacedProcess.start(context, seeds[index] ?? [], load, client, { deadlineMs: DEADLINE_MS }, 'load'),
    ),
  );
  await sleep(quietMs);
  cut();
  const begun = loads.map((load) => ({ load, atMs: load.elapsedMs }));
  await sleep(cutMs);
  mend();
  await sleep(mendedMs);
  return Promise.all(
    begun.map(async ({ load, atMs }) => {
      const { verdict, timeline } = await load.stop({ quiet: [atMs - quietMs, atMs], change: [atMs, atMs + cutMs] });
      if (timeline === undefined) throw new Error('the load kept no timeline');
      const marks = [
        { atMs, label: 'cut off' },
        { atMs: atMs + cutMs, label: 'connected' },
      ];
      return { ...timeline, marks, lostWrites: verdict.lostWrites };
    }),
  );
}

/** `seeds` has those of each side. */
async function startMachines(context: CompareContext, [ours, ...others]: readonly Side[]) {
  const network = await Network.open();
  context.defer(() => network[Symbol.asyncDispose]());
  // The app's connections come from the first local host.
  const [, etcdHost] = [network.addLocalHost(), network.addLocalHost()];
  const machines: Host[] = [];
  while (machines.length < SHAPE.nodes) machines.push(await network.addHost());
  const tuning = { etcdHost, redis: { ...TUNING.redis, 'cluster-node-timeout': QUICK_TIMEOUT_MS } };
  const { program } = ours as Side;
  const henge = (await startServers(context, program, { ...SHAPE, hosts: machines }, tuning)).henge as BenchCluster;
  const victim = machines[henge.nodes.indexOf(coordinatorOf(henge))] as Host;
  const rest = machines.filter((host) => host !== victim);
  const hosts = [victim, ...rest];
  const seedsOf = async ({ program, client }: Side) => {
    if (client !== 'ioredis-sentinel') return (await startServers(context, program, { ...SHAPE, hosts }, tuning)).seeds;
    const [master = ''] = (await startServers(context, program, { ...PAIR, hosts })).seeds;
    const prefix = serverPrefix(SHAPE.nodes, { needsSession: true });
    return startSentinels(context, { program, master, hosts, prefix, downAfterMs: QUICK_TIMEOUT_MS });
  };
  return {
    seeds: [henge.seeds, ...(await Promise.all(others.map(seedsOf)))],
    cut: () => network.cut([...rest, etcdHost].flatMap((other) => bothWays(victim, other))),
    mend: () => network.mend(),
  };
}
