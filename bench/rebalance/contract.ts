/**
 * What callers notice while the list of members changes: a node joins, one leaves, one gets another weight, and one is
 * swapped for another. Each change happens under 20,000 mixed requests a second, and again under 30,000 writes a second
 * to the slots that move. If the machine cannot do that, the load is 60 % of its capacity, which is measured first: an
 * open loop above that would measure its own queue.
 *
 * One of eight keys is a counter, and the others are written whole; all are read at the end. `p99` is that of all calls
 * from the publishing of the change to its end, compared with the seconds before. `sealed` is the longest time that a
 * slot took no writes, as the servers count it.
 *
 * The client is a real-time process where it may be one, like a client with a machine of its own. The mixed load runs
 * again as `ordinary`, from a client without priority that competes with the nodes for the cores.
 */

import type { Audit } from '../../src/bench/ledger/index.js';
import { formatNumber } from '../../src/bench/report/index.js';
import { columns } from '../../src/bench/report/wording.js';
import { failed, figure, ratePerSecond, sleep, sum, tell } from '../failover/load.js';
import type { PacedOptions, Phase } from '../load/paced.js';
import { PacedProcess } from '../load/paced-process.js';
import { runRound } from '../measure/client.js';
import type { Context, Measurement } from '../suite.js';
import type { BenchCluster } from '../targets/cluster.js';
import { begun, ended, filledCluster } from './change.js';
import { copiesMoved, KINDS, type Kind, movingSlots, RF } from './kinds.js';

/** The largest share of the capacity at which an open loop measures the cluster and not its own queue. */
const LOAD_SHARE_MAX = 0.6;
const IN_FLIGHT = 256;
const LOAD_KEYS = 20_000;
/** Time for calls that waited for the last hand-over to end. */
const SETTLE_MS = 1_000;

interface Traffic {
  readonly name: string;
  readonly ratePerSecond: number;
  readonly writeShare: number;
  /** Only keys of slots that move are used. */
  readonly isAimed: boolean;
  readonly isOrdinary: boolean;
  /** The only change that is measured with --quick. */
  readonly quickKind: string;
}

const TRAFFIC: readonly Traffic[] = [
  { name: 'mixed', ratePerSecond: 20_000, writeShare: 0.2, isAimed: false, isOrdinary: false, quickKind: 'join' },
  { name: 'ordinary', ratePerSecond: 20_000, writeShare: 0.2, isAimed: false, isOrdinary: true, quickKind: 'join' },
  { name: 'writes', ratePerSecond: 30_000, writeShare: 1, isAimed: true, isOrdinary: false, quickKind: 'drain' },
];

interface Times {
  readonly items: number;
  readonly warmUpMs: number;
  readonly beforeMs: number;
  readonly capacityMs: number;
}

const TIMES: Times = { items: 500_000, warmUpMs: 3_000, beforeMs: 5_000, capacityMs: 3_000 };
const TIMES_QUICK: Times = { items: 50_000, warmUpMs: 1_000, beforeMs: 1_500, capacityMs: 1_000 };

interface Outcome {
  readonly name: string;
  readonly rate: number;
  readonly before: Phase;
  readonly during: Phase;
  readonly phases: readonly Phase[];
  readonly verdict: Audit;
  readonly seconds: number;
  readonly sealedMs: number;
  readonly moved: { readonly moved: number; readonly ideal: number };
}

export async function contractFigures(context: Context): Promise<Measurement[]> {
  const times = context.isQuick ? TIMES_QUICK : TIMES;
  const outcomes: Outcome[] = [];
  // Loads that differ only in their client get the same rate.
  const rates = new Map<number, number>();
  for (const traffic of TRAFFIC) {
    const rate = rates.get(traffic.writeShare) ?? (await affordableRate(context, traffic, times));
    rates.set(traffic.writeShare, rate);
    for (const kind of context.isQuick ? KINDS.filter(({ name }) => name === traffic.quickKind) : KINDS) {
      outcomes.push(await changeUnder(context, kind, { traffic: { ...traffic, ratePerSecond: rate }, times }));
    }
  }
  for (const line of tableOf(outcomes)) context.note(line);
  return [...outcomes.flatMap(ownFigures), ...sharedFigures(outcomes)];
}

/** The wanted rate, or a lower one that the machine can bear. */
async function affordableRate(context: Context, traffic: Traffic, { capacityMs }: Times): Promise<number> {
  const { cluster, client } = await filledCluster(context, { nodes: 3, rf: RF }, 0);
  const calls = { kind: 'strings', keys: LOAD_KEYS, setShare: traffic.writeShare } as const;
  const loop = { inFlight: IN_FLIGHT, isFilling: true, warmupMs: capacityMs / 2, durationMs: capacityMs };
  const { perSecond } = await runRound({ client: 'henge', seeds: cluster.seeds }, { traffic: calls, ...loop });
  await client.close();
  await cluster.stop();
  const most = Math.floor(perSecond * LOAD_SHARE_MAX);
  const rate = Math.min(traffic.ratePerSecond, most);
  const which = rate < traffic.ratePerSecond ? `${LOAD_SHARE_MAX * 100} % of that` : 'as wanted';
  const capacity = formatNumber(Math.round(perSecond));
  context.note(`${traffic.name}: three nodes do ${capacity} requests/s; offered: ${formatNumber(rate)}, ${which}`);
  return rate;
}

interface Setting {
  readonly traffic: Traffic;
  readonly times: Times;
}

async function changeUnder(context: Context, kind: Kind, { traffic, times }: Setting): Promise<Outcome> {
  const name = `${kind.name}.${traffic.name}`;
  const { cluster, client } = await filledCluster(context, { nodes: kind.nodes, rf: RF }, times.items);
  await client.close();
  const load = await PacedProcess.start(context, cluster.seeds, loadOf(kind, traffic));
  await sleep(times.warmUpMs);
  const phases = [await load.mark()];
  await sleep(times.beforeMs);
  const before = await load.mark();
  const askedAtMs = performance.now();
  const asked = kind.ask(cluster);
  const begunAtMs = await begun(cluster, askedAtMs);
  phases.push(before, await load.mark());
  await asked;
  const endedAtMs = await ended(cluster, begunAtMs, kind.after);
  const during = await load.mark();
  const sealedMs = await longestSealMs(cluster);
  await sleep(SETTLE_MS);
  const { phase, verdict } = await load.stop();
  await cluster.stop();
  tell(context, `${name}: before`, before);
  tell(context, `${name}: during`, during);
  const seconds = (endedAtMs - begunAtMs) / 1_000;
  const rate = traffic.ratePerSecond;
  return {
    name,
    rate,
    before,
    during,
    phases: [...phases, during, phase],
    verdict,
    seconds,
    sealedMs,
    moved: copiesMoved(kind),
  };
}

function loadOf(kind: Kind, { ratePerSecond, writeShare, isAimed, isOrdinary }: Traffic): PacedOptions {
  const slots = isAimed ? { slots: movingSlots(kind) } : {};
  return {
    ratePerSecond,
    writeShare,
    ack: 'one',
    keys: LOAD_KEYS,
    writeDeadlineMs: 30_000,
    hasCounters: true,
    isOrdinary,
    ...slots,
  };
}

/** The longest seal of all nodes. Nodes that leave still answer for a while. */
async function longestSealMs({ nodes }: BenchCluster): Promise<number> {
  const seconds = await Promise.all(
    nodes.map(async ({ http }) => {
      const text = await (await fetch(`${http}/metrics`)).text();
      return Number(/^henge_sealed_seconds_max (\S+)$/m.exec(text)?.[1] ?? Number.NaN);
    }),
  );
  return Math.max(...seconds) * 1_000;
}

/** Number of errors that redirected the caller to another node. */
const redirects = ({ errors }: Phase): number =>
  sum(Object.entries(errors).map(([text, times]) => (text.includes(': MOVED:') ? times : 0)));

const slowestMs = ({ during }: Outcome): number => during.callMs.max;

function ownFigures({ name, before, during, seconds, moved }: Outcome): Measurement[] {
  const id = `rebalance.contract.${name}`;
  return [
    {
      id: `${id}.p99`,
      unit: 'ms',
      values: [during.callMs.p99],
      against: { name: 'before', values: [before.callMs.p99] },
    },
    figure(`${id}.took`, 's', seconds),
    { id: `${id}.moved`, unit: 'copies', values: [moved.moved], against: { name: 'ideal', values: [moved.ideal] } },
  ];
}

function sharedFigures(outcomes: readonly Outcome[]): Measurement[] {
  const total = (count: (phase: Phase) => number) => sum(outcomes.flatMap(({ phases }) => phases.map(count)));
  const id = 'rebalance.contract';
  return [
    figure(`${id}.failed`, 'requests', total(failed)),
    figure(`${id}.redirects`, 'requests', total(redirects)),
    figure(`${id}.lost`, 'writes', sum(outcomes.map(({ verdict }) => verdict.lostWrites))),
    figure(`${id}.foreign`, 'keys', sum(outcomes.map(({ verdict }) => verdict.foreign.length))),
    figure(
      `${id}.stale`,
      'reads',
      total(({ staleReads }) => staleReads),
    ),
    figure(`${id}.sealed`, 'ms', Math.max(...outcomes.map(({ sealedMs }) => sealedMs))),
    figure(`${id}.slowest`, 'ms', Math.max(...outcomes.map(slowestMs))),
  ];
}

const HEADINGS = ['change', 'req/s', 'failed', 'redirects', 'lost', 'stale', 'sealed ms', 'slowest ms', 'p99 x', 's'];

/** The results as a table, with one line for each change. */
function tableOf(outcomes: readonly Outcome[]): string[] {
  const rows = outcomes.map((outcome) => {
    const { name, phases, verdict, sealedMs, before, during, seconds } = outcome;
    const total = (count: (phase: Phase) => number) => String(sum(phases.map(count)));
    return [
      name,
      formatNumber(Math.round(ratePerSecond(during))),
      total(failed),
      total(redirects),
      String(verdict.lostWrites + verdict.foreign.length),
      total(({ staleReads }) => staleReads),
      sealedMs.toFixed(1),
      slowestMs(outcome).toFixed(1),
      (during.callMs.p99 / before.callMs.p99).toFixed(2),
      seconds.toFixed(2),
    ];
  });
  return columns([HEADINGS, ...rows]);
}
