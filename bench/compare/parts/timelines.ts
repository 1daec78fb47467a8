/**
 * What an ordinary client sees while a node joins, and while one is killed: Henge beside Redis Cluster with replicas.
 * Both have three nodes or masters, two copies, and the same data, memory, cores and rate of calls. Each round
 * starts fresh clusters.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { formatFigure, type Timeline } from '../../../src/bench/report/index.js';
import { LEASE_MS } from '../../failover/load.js';
import { PacedProcess } from '../../load/paced-process.js';
import { type Cluster, killNode, measureJoin } from '../../measure/membership.js';
import { canRun, contenderOf, type Program, startServers } from '../contenders/index.js';
import { type CompareContext, type Part, within } from '../part.js';
import type { RoundLimits } from '../race.js';
import { contest, type Figure } from './contest.js';
import { MIB } from './footprint.js';

const LOAD = { writeShare: 0.2, valueBytes: 500, ack: 'one', writesInTurn: true, isOrdinary: true } as const;
const SHAPE = { nodes: 3, copies: 2, memoryBytes: 256 * MIB };
const TUNING = {
  henge: [`--lease-ttl=${LEASE_MS}ms`],
  // By default Redis waits 15 s for a dead master, and refuses all keys while some slots have none.
  redis: { 'cluster-node-timeout': LEASE_MS, 'cluster-require-full-coverage': 'no' },
};
/** `killMs` is how long a kill is watched: longer than the failover of any contender. */
const SIZES = {
  full: { keys: 100_000, rate: 5_000, warmUpMs: 1_500, quietMs: 1_500, killMs: 8_000, afterMs: 500 },
  quick: { keys: 20_000, rate: 5_000, warmUpMs: 1_000, quietMs: 1_000, killMs: 7_000, afterMs: 250 },
  tiny: { keys: 500, rate: 500, warmUpMs: 50, quietMs: 250, killMs: 500, afterMs: 0 },
};
type Size = (typeof SIZES)['full'];

const sizeOf = ({ isTiny, isQuick }: CompareContext) => (isTiny ? SIZES.tiny : isQuick ? SIZES.quick : SIZES.full);

/** Counts of failed calls vary severalfold, and three rounds give twice as wide an interval as four. */
function roundsOf({ isTiny, isQuick }: CompareContext): RoundLimits {
  return isTiny ? { min: 1, max: 1 } : { min: isQuick ? 3 : 4, max: 12 };
}

/** With auto-pipelining, ioredis fails calls while slots move. */
const clientOf = ({ product }: Program) => (product === 'henge' ? 'henge' : 'ioredis');

interface Scene {
  readonly cluster: Cluster;
  readonly size: Size;
  /** Labels this moment, and returns it. */
  mark(label: string): number;
}

interface Change {
  /** The span in which its p99 is taken. */
  readonly span: readonly [fromMs: number, toMs: number];
  /** The work that was done, in words. */
  readonly work?: string;
}

type Round = Omit<Timeline, 'id' | 'event' | 'contender'> & Change;

interface Event {
  readonly name: 'join' | 'kill';
  readonly label: string;
  /** The planned time of a full run. */
  readonly seconds: number;
  readonly change: (scene: Scene) => Promise<Change>;
  readonly figures: readonly Figure<Round>[];
  readonly notes: (size: Size) => string[];
}

const count = (metric: 'failedReads' | 'failedWrites' | 'lostWrites', words: string): Figure<Round> => ({
  metric,
  words,
  unit: '',
  better: 'lower',
  of: (round) => round[metric],
});
const P99: Figure<Round> = {
  metric: 'p99',
  words: 'p99 latency',
  unit: 'ms',
  better: 'lower',
  of: (round) => round.changeP99Ms,
};
const DURATION: Figure<Round> = {
  metric: 'duration',
  words: 'time to move the data',
  unit: 's',
  better: 'lower',
  of: ({ span: [fromMs, toMs] }) => (toMs - fromMs) / 1_000,
};

export const joinPart = partOf({
  name: 'join',
  label: 'a node joins',
  seconds: 190,
  change: join,
  figures: [DURATION, P99],
  notes: () => [
    'A join lasts from the first move of a slot until both copies of every key are in sync. Henge gets a node, and ' +
      'Redis Cluster a master and its replica, on the cores of the old servers. Its p99 covers that time.',
  ],
});

export const killPart = partOf({
  name: 'kill',
  label: 'a node dies',
  seconds: 230,
  change: kill,
  figures: [
    count('failedReads', 'failed reads'),
    count('failedWrites', 'failed writes'),
    count('lostWrites', 'lost writes'),
    P99,
  ],
  notes: ({ killMs }) => [
    `The p99 of a kill is that of all calls of the next ${killMs / 1_000} s, the failed ones included. Henge loses ` +
      'its coordinator, with a third of the leaders and of the replicas; Redis Cluster loses one master and no ' +
      'replica. A lost write was acknowledged and is gone afterwards.',
    'Henge also notices a killed process by its closed port, before the lease ends, which Redis Cluster does not. ' +
      "If a machine falls silent instead, Henge's writes wait for the whole lease too.",
    'In a failover each client keeps its defaults. The client of Henge reads from replicas and gives up a call after ' +
      '1 s; ioredis reads from masters only and gives up after 16 attempts.',
  ],
});

async function join({ cluster, mark }: Scene): Promise<Change> {
  mark('node starts');
  const onMove = () => mark('slots move');
  const { mark: fromMs, seconds, copiesMoved, way } = await measureJoin(cluster, { rf: SHAPE.copies, onMove });
  mark('done');
  const work = `${formatFigure(copiesMoved)} copies${way === undefined ? '' : ` by ${way}`}`;
  // The marks include the questions before and after the move.
  return { span: [fromMs, fromMs + seconds * 1_000], work };
}

async function kill({ cluster, size, mark }: Scene): Promise<Change> {
  const fromMs = mark('kill -9');
  killNode(cluster, 'coordinator');
  await sleep(size.killMs);
  return { span: [fromMs, fromMs + size.killMs] };
}

function partOf({ name, label, seconds, change, figures, notes }: Event): Part {
  return {
    name,
    seconds: ({ isQuick }) => (isQuick ? 70 : seconds),
    async run(context) {
      const size = sizeOf(context);
      const repeats: string[] = [];
      const entrants = programsOf(context).map((program) => ({
        contender: contenderOf({ program, shape: SHAPE }, clientOf(program)),
        play: () => {
          const play = () => within(context, (scope) => watch(scope, program, change));
          // One cluster of a peer that does not form should not cost the whole part. A failure of Henge does.
          return play().catch((error: Error) => {
            if (program.product === 'henge') throw error;
            context.progress(`${label}: ${program.name} once more`);
            repeats.push(`A round of ${program.name} in the ${name} was repeated: ${error.message.split('\n')[0]}`);
            return play();
          });
        },
      }));
      const order = { workload: name, copies: SHAPE.copies, label, entrants, figures, rounds: roundsOf(context) };
      const { results, cases, contenders } = await contest(context, order);
      const worst = [...results].flatMap(([{ contender }, all]) =>
        all
          .toSorted(byHarm)
          .slice(0, 1)
          .map((round) => ({ contender, round })),
      );
      const timelines = worst.map(
        ({ contender: { id }, round: { span, work, ...seen } }): Timeline => ({
          id: `${name}/${id}`,
          event: name,
          contender: id,
          ...seen,
        }),
      );
      const works = worst.flatMap(({ contender, round: { work } }) =>
        work ? [`${contender.name} moved ${work}`] : [],
      );
      return {
        contenders,
        cases,
        timelines,
        settings: settingsOf(size),
        notes: [...notes(size), ...repeats, ...(works.length > 0 ? [`${works.join('; ')}.`] : []), WORST],
      };
    },
  };
}

const WORST =
  "The timeline of a join or a kill is that of the contender's worst round, by lost writes and failed calls.";
const failedIn = ({ failedReads, failedWrites }: Round): number => failedReads + failedWrites;
const byHarm = (a: Round, b: Round): number => b.lostWrites - a.lostWrites || failedIn(b) - failedIn(a);

/** A quick run has time for one peer. A tiny one has none: a Redis Cluster takes seconds to form. */
function programsOf({ programs, isQuick, isTiny }: CompareContext): readonly Program[] {
  return programs.filter((program) => canRun(program, SHAPE)).slice(0, isTiny ? 1 : isQuick ? 2 : undefined);
}

async function watch(context: CompareContext, program: Program, change: Event['change']): Promise<Round> {
  const size = sizeOf(context);
  const { henge, redis, seeds } = await startServers(context, program, SHAPE, TUNING);
  const cluster = henge ?? redis;
  if (cluster === undefined) throw new Error(`${program.name} forms no cluster`);
  const options = { ...LOAD, keys: size.keys, ratePerSecond: size.rate, timeline: { warmUpMs: size.warmUpMs } };
  const load = await PacedProcess.start(context, seeds, options, henge ? 'henge' : 'redis-cluster', {}, 'load');
  await sleep(size.quietMs);
  const quiet = [0, load.elapsedMs] as const;
  const marks: { atMs: number; label: string }[] = [];
  const mark = (label: string): number => {
    const atMs = load.elapsedMs;
    marks.push({ atMs, label });
    return atMs;
  };
  const changed = await change({ cluster, size, mark });
  await sleep(size.afterMs);
  const { verdict, timeline } = await load.stop({ quiet, change: changed.span });
  if (timeline === undefined) throw new Error('the load kept no timeline');
  return { marks, ...changed, ...timeline, lostWrites: verdict.lostWrites };
}

function settingsOf({ keys, rate }: Size): Record<string, string> {
  return {
    'Join and kill':
      `3 nodes or masters, 2 copies, ${(SHAPE.nodes * SHAPE.memoryBytes) / MIB} MiB in all, ${keys} keys of ` +
      `${LOAD.valueBytes} bytes; ${rate} calls/s in an open loop, ${100 * LOAD.writeShare} % writes at the ` +
      'default level (the leader alone acknowledges), from a client without priority',
    'Failure detection':
      `Henge: a lease of ${LEASE_MS} ms, with a folder as registry. Redis Cluster: cluster-node-timeout ${LEASE_MS}, ` +
      'cluster-require-full-coverage no',
  };
}
