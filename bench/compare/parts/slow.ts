/**
 * What clients see when one machine of three turns slow. Each machine is a network namespace. All products run on the
 * same three at once, under a light load, so one round of half a minute serves every contender.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { BenchCluster } from '../../../rig/bench-cluster.js';
import { total } from '../../../rig/copies.js';
import { bothWays, type Host, Network, obstacleToShaping } from '../../../rig/network/index.js';
import { type Contender, median } from '../../../src/bench/report/index.js';
import { Henge } from '../../../src/index.js';
import { type AvailableClient, DEADLINE_MS, EAGER_SETTINGS } from '../../load/available.js';
import { PacedProcess } from '../../load/paced-process.js';
import { coordinatorOf } from '../../measure/membership.js';
import { contenderOf, type Program, type Servers, startServers } from '../contenders/index.js';
import { type CompareContext, type Part, within } from '../part.js';
import { casesOf, type Figure } from './contest.js';
import { DETECTION, LOAD, P99, p99In, type Seen, SHAPE, TUNING, timelinesOf, WORST } from './timelines.js';

const DELAY_MS = 200;
const LATE_MS = DELAY_MS / 2;
/** For each client. The p99 of the slow time is taken from `settledMs` on. */
const FULL = { rounds: 4, keys: 1_000, rate: 250, warmUpMs: 3_000, quietMs: 5_000, settledMs: 10_000, slowMs: 15_000 };
const TINY = { rounds: 1, keys: 200, rate: 200, warmUpMs: 50, quietMs: 250, settledMs: 250, slowMs: 500 };
const VALUE_BYTES = 500;
/** The peers' audits read from replicas, which need this time to catch up. */
const CATCH_UP_MS = 500;

/** Every client with both servers would crowd the load's core. */
const OWN_CLIENTS = { redis: ['ioredis', 'node-redis'], valkey: ['glide'] } as const;

const sizeOf = ({ isTiny, isQuick }: CompareContext) => (isTiny ? TINY : isQuick ? { ...FULL, rounds: 1 } : FULL);

interface Side {
  readonly contender: Contender;
  readonly program: Program;
  readonly client: 'henge' | Exclude<AvailableClient, 'ioredis-sentinel'>;
  readonly hedge: boolean;
}

interface Round extends Seen {
  readonly recoveryMs: { readonly calls: number; readonly reads: number };
  /** Of Henge's client with `hedge`, before the delay. */
  readonly extraReadShare: number;
}

const figure = (metric: string, words: string, unit: string, of: (round: Round) => number): Figure<Round> => ({
  metric,
  words,
  unit,
  better: 'lower',
  of,
});
const FIGURES: readonly Figure<Round>[] = [
  // So many processes share the cores that this says little about any of them.
  { metric: 'quietP99', words: 'p99 before', unit: 'ms', better: 'neither', ...p99In('quiet') },
  { ...P99, words: `p99 from ${FULL.settledMs / 1_000} s on` },
  figure('recovery', 'time to recover', 's', (round) => round.recoveryMs.calls / 1_000),
  figure('failed', 'failed calls', '', (round) => round.failedReads + round.failedWrites),
  figure('lostWrites', 'lost writes', '', (round) => round.lostWrites),
];
const READS_BACK = figure('readRecovery', 'hedged reads recover in', 's', (round) => round.recoveryMs.reads / 1_000);
const EXTRA_READS = figure('extraReads', 'extra reads of hedge before', '%', (round) => 100 * round.extraReadShare);

const NOTES = [
  "The slow machine has Henge's coordinator, and a master and a replica of each Redis Cluster. Henge's registry is a " +
    'folder, which the delay does not reach. Redis Cluster keeps a slow master, so its writes stay late. A ' +
    'cluster-node-timeout below the delay was not tried: it would take every such pause for a death.',
  'With a slow node, memcached is three servers with one copy, so its reads stay late too.',
];

const CROWDED = 'A slow node was not measured reliably: the machine was so busy that calls were late before the delay.';

export const slowPart: Part = {
  name: 'slow',
  seconds: (context) => 36 * sizeOf(context).rounds,
  async run(context) {
    const obstacle = obstacleToShaping();
    if (obstacle !== undefined) return { notes: [`A slow node was not measured: ${obstacle}.`] };
    const { rounds, rate, slowMs } = sizeOf(context);
    const label = 'a node turns slow';
    const sides = context.programs.slice(0, context.isTiny ? 1 : undefined).flatMap(sidesOf);
    const results = sides.map((side) => [side, [] as Round[]] as const);
    for (let round = 0; round < rounds; round++) {
      context.progress(`${label}: round ${round + 1}`, round / rounds);
      const seen = await within(context, (scope) => play(scope, sides));
      for (const [index, one] of seen.entries()) results[index]?.[1].push(one);
    }
    const cases = (figures: readonly Figure<Round>[], takesPart: (side: Side) => boolean) =>
      casesOf(
        { workload: 'slow', copies: SHAPE.copies, label, figures },
        results.filter(([side]) => takesPart(side)),
      );
    const isCrowded = results.some(([, all]) => median(all.map(({ quietP99Ms }) => quietP99Ms)) > LATE_MS / 2);
    const conditions =
      `one machine of three is ${DELAY_MS} ms late for ${slowMs / 1_000} s, with 2 copies, at ${rate} calls/s with ` +
      `${100 * LOAD.writeShare} % writes. The clients of Redis Cluster avoid it for reads, and cannot for writes`;
    return {
      contenders: sides.map(({ contender }) => contender),
      cases: [
        ...cases(FIGURES, () => true),
        ...cases([READS_BACK], ({ hedge }) => hedge),
        ...cases([EXTRA_READS], ({ hedge, contender }) => hedge && contender.isHenge),
      ],
      timelines: timelinesOf('slow', results),
      settings: {
        'Slow node': conditions,
        'Recovery from a slow node': `each second's p99 stays below ${LATE_MS} ms; ${slowMs / 1_000} s means never`,
        'Clients of a slow node': EAGER_SETTINGS,
        ...DETECTION,
      },
      notes: [...NOTES, ...(isCrowded ? [CROWDED] : []), WORST],
    };
  },
};

function sidesOf(program: Program): Side[] {
  const side = (client: Side['client'], shape = SHAPE): Side => ({
    contender: contenderOf({ program, shape }, client),
    program,
    client,
    hedge: client !== 'henge',
  });
  if (program.product === 'memcached') return [{ ...side('memjs', { ...SHAPE, copies: 1 }), hedge: false }];
  if (program.product !== 'henge') return OWN_CLIENTS[program.product].map((client) => side(client));
  const plain = side('henge');
  const { id, name, isHenge } = plain.contender;
  const contender = { ...plain.contender, id: `${id}/hedge`, name: `${name} with hedge` };
  return isHenge ? [plain, { ...plain, contender, hedge: true }] : [plain];
}

/** The first two sides are Henge's, without and with `hedge`. */
async function play(context: CompareContext, sides: readonly Side[]): Promise<Round[]> {
  const { keys, rate, warmUpMs, quietMs, settledMs, slowMs } = sizeOf(context);
  const { servers, henge, delay } = await startMachines(context, new Set(sides.map(({ program }) => program)));
  const timeline = { warmUpMs, isBatched: true };
  const loads = await Promise.all(
    sides.map(({ program, client, hedge }, index) => {
      const load = { ...LOAD, keys, valueBytes: VALUE_BYTES, ratePerSecond: rate, timeline, prefix: `${index}:` };
      const { seeds } = servers.get(program) as Servers;
      return PacedProcess.start(context, seeds, load, client, { deadlineMs: DEADLINE_MS, hedge }, 'load');
    }),
  );
  const extraReadShare = await extraReadsDuring(quietMs, henge, loads.slice(0, 2));
  const begun = loads.map((load) => ({ load, atMs: load.elapsedMs }));
  await delay(DELAY_MS);
  await sleep(slowMs + DELAY_MS);
  await delay(0);
  await sleep(CATCH_UP_MS);
  return Promise.all(
    begun.map(async ({ load, atMs }) => {
      const { verdict, timeline: seen } = await load.stop({
        quiet: [atMs - quietMs, atMs],
        change: [atMs + settledMs, atMs + slowMs],
        slowness: { span: [atMs, atMs + slowMs], lateMs: LATE_MS },
      });
      if (seen?.recoveryMs === undefined) throw new Error('the load kept no timeline');
      const marks = [{ atMs, label: `${DELAY_MS} ms late` }];
      return { ...seen, recoveryMs: seen.recoveryMs, marks, lostWrites: verdict.lostWrites, extraReadShare };
    }),
  );
}

/** `delay` adds to every round trip to the machine of Henge's coordinator. */
async function startMachines(context: CompareContext, programs: ReadonlySet<Program>) {
  const network = await Network.open();
  context.defer(() => network[Symbol.asyncDispose]());
  network.addLocalHost();
  const hosts: Host[] = [];
  while (hosts.length < SHAPE.nodes) hosts.push(await network.addHost());
  const started = await Promise.all(
    [...programs].map((one) => startServers(context, one, { ...SHAPE, hosts }, TUNING)),
  );
  const henge = started[0]?.henge as BenchCluster;
  const victim = hosts[henge.nodes.indexOf(coordinatorOf(henge))] as Host;
  const delay = (roundTripMs: number) => network.shape(bothWays(victim), { delayMs: roundTripMs / 2 });
  // Starts the shaper now, so that the delay begins on time.
  await delay(0);
  return { servers: new Map(started.map((one) => [one.program, one])), henge, delay };
}

/** The reads that the nodes served beyond those of the loads, as a share of the last load's. */
async function extraReadsDuring(forMs: number, cluster: BenchCluster, loads: readonly PacedProcess[]): Promise<number> {
  await using observer = await Henge.connect({ seeds: [...cluster.seeds] });
  const mark = () => Promise.all([total(observer, cluster.nodes, 'hits'), ...loads.map((load) => load.mark())]);
  // The first one waits for connections, so its counts are not of one moment.
  await mark();
  const [before] = await mark();
  await sleep(forMs);
  const [after, ...phases] = await mark();
  const extra = phases.reduce((left, { reads }) => left - reads, after - before);
  return Math.max(0, extra) / (phases.at(-1)?.reads || 1);
}
