/** How long a join takes under load, and what an ordinary client sees meanwhile. */
import { setTimeout as sleep } from 'node:timers/promises';
import { RedisCluster } from '../../../rig/redis/cluster.js';
import { formatFigure, formatNumber } from '../../../src/bench/report/index.js';
import type { Core } from '../../load/child.js';
import { VALUE_BYTES } from '../../load/items.js';
import type { PacedOptions } from '../../load/paced.js';
import { PacedProcess } from '../../load/paced-process.js';
import { type Cluster, fillCluster, type Join as Move, measureJoin } from '../../measure/membership.js';
import type { Context } from '../../suite.js';
import { contenderOf, type Program, startServers } from '../contenders/index.js';
import { type CompareContext, type Part, within } from '../part.js';
import { contest, type Figure } from './contest.js';
import { MIB } from './footprint.js';
import {
  DETECTION,
  LOAD,
  onFreshCluster,
  P99,
  p99In,
  programsOf,
  roundsOf,
  type Seen,
  SHAPE,
  TUNING,
  timelinesOf,
  WORST,
} from './timelines.js';

/** `controlMs` is the least length of the control. */
const PACES = {
  full: { rate: 5_000, warmUpMs: 1_500, quietMs: 1_000, controlMs: 1_000, afterMs: 250 },
  tiny: { rate: 500, warmUpMs: 50, quietMs: 250, controlMs: 100, afterMs: 0 },
};

const JOIN_MS_MAX = 180_000;

interface Size {
  readonly items: number;
  /** The items that the load reads and writes. */
  readonly keys: number;
  readonly valueBytes: number;
  readonly memoryBytes: number;
}

interface Join {
  readonly name: string;
  readonly label: string;
  /** The name of its line among the report's settings. */
  readonly setting: string;
  /** The planned time of a full run. */
  readonly seconds: number;
  readonly size: Size;
  /** Henge included. */
  readonly programsMax?: number;
}

interface Round extends Seen {
  readonly seconds: number;
  readonly controlP99Ms: number;
  /** The work that was done, in words. */
  readonly work: string;
}

const FIGURES: readonly Figure<Round>[] = [
  { metric: 'duration', words: 'time to move the data', unit: 's', better: 'lower', of: ({ seconds }) => seconds },
  P99,
  // These have no verdict: processes that start slowly would flatter their own ratio.
  { metric: 'controlP99', words: 'p99 of the control', unit: 'ms', better: 'neither', ...p99In('control') },
  {
    metric: 'p99ToControl',
    words: 'p99 against the control',
    unit: '×',
    better: 'neither',
    of: ({ changeP99Ms, controlP99Ms }) => changeP99Ms / controlP99Ms,
    overall: (rounds) => p99In('change').overall(rounds) / p99In('control').overall(rounds),
  },
];

const NOTES = [
  'A join lasts from the first move of a slot until the new node leads its slots and both copies of every key are in ' +
    'sync. Neither clock includes dropping the old copies. Henge gets a node, and Redis Cluster a master and its ' +
    "replica, on the cores of the old servers. Its p99 covers that time, and Henge's closing epoch.",
  'The control of a join comes just before it, under the same load: the same processes start, and join nothing. Its ' +
    'p99 covers the time until they serve, and at least a second.',
];

export const joinPart = partOf({
  name: 'join',
  label: 'a node joins',
  setting: 'Join',
  seconds: 150,
  size: { items: 100_000, keys: 100_000, valueBytes: 500, memoryBytes: SHAPE.memoryBytes },
});

export const largeJoinPart = partOf({
  name: 'join-large',
  label: 'a node joins 2 million items',
  setting: 'Large join, against one peer',
  seconds: 160,
  size: { items: 2_000_000, keys: 20_000, valueBytes: VALUE_BYTES, memoryBytes: 640 * MIB },
  programsMax: 2,
});

/** A quick run shortens the load's own fill and audit, and keeps the other items. */
function sizeIn({ isTiny, isQuick }: CompareContext, size: Size): Size {
  if (isTiny)
    return { ...size, keys: 500, items: size.items > size.keys ? 2_000 : 500, memoryBytes: SHAPE.memoryBytes };
  const keys = isQuick ? Math.min(size.keys, 20_000) : size.keys;
  return { ...size, keys, items: size.items - size.keys + keys };
}

const paceOf = ({ isTiny }: CompareContext) => (isTiny ? PACES.tiny : PACES.full);

function partOf({ name, label, setting, seconds, size: fullSize, programsMax }: Join): Part {
  return {
    name,
    seconds: ({ isQuick }) => (isQuick ? 70 : seconds),
    async run(context) {
      const size = sizeIn(context, fullSize);
      const repeats: string[] = [];
      const entrants = programsOf(context)
        .slice(0, programsMax)
        .map((program) => ({
          // With auto-pipelining, ioredis fails calls while slots move.
          contender: contenderOf({ program, shape: SHAPE }, program.product === 'henge' ? 'henge' : 'ioredis'),
          play: () =>
            onFreshCluster(context, { program, memoryBytes: size.memoryBytes, repeats }, (scope, cluster) =>
              watch(scope, cluster, program, size),
            ),
        }));
      const order = { workload: name, copies: SHAPE.copies, label, entrants, figures: FIGURES };
      const { results, cases, contenders } = await contest(context, { ...order, rounds: roundsOf(context) });
      const works = [...results].map(([{ contender }, [first]]) => `${contender.name} moved ${first?.work}`);
      const conditions =
        `3 nodes or masters, 2 copies, ${(SHAPE.nodes * size.memoryBytes) / MIB} MiB in all, ` +
        `${formatNumber(size.items)} items of ${size.valueBytes} bytes; ` +
        `${formatNumber(paceOf(context).rate)} calls/s ` +
        `on ${formatNumber(size.keys)} of them in an open loop, ${100 * LOAD.writeShare} % writes at the default level`;
      return {
        contenders,
        cases,
        timelines: timelinesOf(name, results),
        settings: { [setting]: conditions, ...DETECTION },
        notes: [...NOTES, ...repeats, `When ${label}: ${works.join('; ')}.`, WORST],
      };
    },
  };
}

async function watch(context: CompareContext, cluster: Cluster, program: Program, size: Size): Promise<Round> {
  const { rate, warmUpMs, quietMs, controlMs, afterMs } = paceOf(context);
  const { items, keys, valueBytes, memoryBytes } = size;
  const isHenge = program.product === 'henge';
  await fillCluster(cluster, items - keys);
  context.progress(`${program.name}: the load starts`);
  const load = { ...LOAD, keys, valueBytes, ratePerSecond: rate, timeline: { warmUpMs } };
  const control = async (scope: Context) => {
    const startSpare = () =>
      startServers(scope, program, { nodes: 1, copies: 1, memoryBytes }, { henge: TUNING.henge });
    await Promise.all([sleep(controlMs), ...Array.from({ length: isHenge ? 1 : SHAPE.copies }, startSpare)]);
    context.progress(`${program.name}: a node joins`);
  };
  const order = { rf: SHAPE.copies, waitMs: JOIN_MS_MAX, load, core: 'load', quietMs, afterMs, control } as const;
  const { copiesMoved, way, controlP99Ms, ...seen } = await watchJoin(context, cluster, order);
  if (!controlP99Ms) throw new Error('the control had no calls');
  const work = `${formatFigure(copiesMoved)} copies${way === undefined ? '' : ` by ${way}`}`;
  return { ...seen, work, controlP99Ms };
}

interface Watch extends Omit<Move<number>, 'onMove'> {
  /** With a timeline. */
  readonly load: PacedOptions;
  readonly core?: Core;
  /** The cluster's by default. */
  readonly seeds?: readonly string[];
  readonly quietMs: number;
  readonly afterMs?: number;
  /** Runs between the quiet time and the join. Its servers end with it. */
  readonly control?: (scope: Context) => Promise<void>;
}

/** Lets a node join a filled cluster under load. */
export async function watchJoin(context: Context, cluster: Cluster, order: Watch) {
  const callers = cluster instanceof RedisCluster ? 'redis-cluster' : 'henge';
  const load = await PacedProcess.start(context, order.seeds ?? cluster.seeds, order.load, callers, {}, order.core);
  const marks: { atMs: number; label: string }[] = [];
  const mark = (label: string): number => {
    const atMs = load.elapsedMs;
    marks.push({ atMs, label });
    return atMs;
  };
  await sleep(order.quietMs);

  const controlAtMs = mark('control');
  const control = await within(context, async (scope) => {
    await order.control?.(scope);
    return [controlAtMs, load.elapsedMs] as const;
  });

  mark('node starts');
  const onMove = () => mark('slots move');
  const { mark: fromMs, settledSeconds, ...joined } = await measureJoin(cluster, { ...order, onMove });
  mark('done');
  await sleep(order.afterMs ?? 0);
  // The marks include the questions before and after the move.
  const change = [fromMs, fromMs + (settledSeconds ?? joined.seconds) * 1_000] as const;
  const { phase, verdict, timeline } = await load.stop({ quiet: [0, controlAtMs], control, change });
  if (timeline === undefined) throw new Error('the load kept no timeline');
  const missingKeys = verdict.lost.length + phase.misses;
  return { marks, ...joined, ...timeline, lostWrites: verdict.lostWrites, missingKeys };
}
