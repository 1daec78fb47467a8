/** Turns a match into its share of the report. */
import { mergeResults } from '../../../src/bench/load/index.js';
import { type Case, type Curve, formatNumber, median } from '../../../src/bench/report/index.js';
import { describeConditions, differencesOf } from '../contenders/index.js';
import type { PartResult } from '../part.js';
import { bestOfEach, type Match, type Rounds } from './match.js';
import { hitRatioOf, type Score, scoresOf } from './scores.js';
import type { Round, Side } from './side.js';

const METRICS = [
  { metric: 'rate', loop: 'closed', words: 'calls per second', unit: 'calls/s', better: 'higher' },
  { metric: 'cpuPerCall', loop: 'closed', words: 'CPU per call', unit: 'µs', better: 'lower' },
  { metric: 'p50', loop: 'open', words: 'p50 latency', unit: 'ms', better: 'lower' },
  { metric: 'p99', loop: 'open', words: 'p99 latency', unit: 'ms', better: 'lower' },
] as const;

/** Hit ratios below this are worth a note. */
const HIT_RATIO_FULL = 0.995;

export function labelOf({ workload, shape }: Pick<Match, 'workload' | 'shape'>): string {
  return `${workload.name}, ${shape.copies} ${shape.copies === 1 ? 'copy' : 'copies'}`;
}

export function resultOf(match: Match): Required<Omit<PartResult, 'timelines'>> {
  const { workload, keys, inFlight, rate, conditions } = match;
  const label = labelOf(match);
  const sides = new Set([...match.closed.keys(), ...match.open.keys()]);
  return {
    contenders: [...sides].map(({ contender, servers }) => {
      const read = conditions.get(servers);
      return { ...contender, settings: read === undefined ? {} : describeConditions(read) };
    }),
    cases: casesOf(match),
    curves: curvesOf(match),
    settings: {
      [`Workload ${workload.name}`]: [workload.description, `${formatNumber(keys)} keys`].filter(Boolean).join('; '),
      [`Load of ${label}`]: `${inFlight} calls in flight; latency at ${formatNumber(rate)} calls/s`,
    },
    notes: [
      ...differencesOf(new Map([...conditions].map(([{ program }, read]) => [program.name, read]))),
      ...match.dropouts.map((reason) => `A contender dropped out of "${label}". ${reason}`),
      ...troublesOf(match).map((trouble) => `In "${label}", ${trouble}.`),
    ],
  };
}

const idOf = ({ workload, shape }: Match, name: string) => `${workload.id}/${shape.nodes}x${shape.copies}/${name}`;

function casesOf(match: Match): Case[] {
  const overall = [...scored(match, new Map([...match.open].map(([side, rounds]) => [side, [merged(rounds)]])))];
  return METRICS.map(({ metric, loop, words, unit, better }) => {
    const bySide = <T>(entries: Iterable<[Side, T]>) =>
      Object.fromEntries([...entries].map(([{ contender }, value]) => [contender.id, value]));
    const scores = [...scored(match, match[loop])];
    const failures = [...match[loop]].map(([side, rounds]): [Side, number] => [side, sum(rounds, 'failed')]);
    return {
      id: idOf(match, metric),
      workload: match.workload.id,
      title: `${labelOf(match)}: ${words}`,
      metric,
      unit,
      better,
      copies: match.shape.copies,
      rounds: bySide(scores.map(([side, rounds]) => [side, rounds.map((score) => rounded(score[metric]))])),
      ...(loop === 'open' && {
        overall: bySide(overall.map(([side, [score]]) => [side, rounded(score?.[metric] ?? 0)])),
      }),
      ...(metric === 'rate' && { busy: bySide([...match.closed].map(([side, rounds]) => [side, busyOf(rounds)])) }),
      ...((metric === 'rate' || metric === 'p50') && { failures: bySide(failures) }),
    };
  });
}

function busyOf(rounds: readonly Round[]): number {
  const shares = rounds.map(({ cpuUsPerCall, calls, serverCpuSeconds, seconds }) => {
    return Math.max((cpuUsPerCall * calls) / 1e6, serverCpuSeconds) / seconds;
  });
  return rounded(median(shares));
}

function merged(rounds: readonly Round[]): Round {
  return { ...mergeResults(rounds, 'sequential'), serverCpuSeconds: sum(rounds, 'serverCpuSeconds') };
}

function scored({ workload: { mix } }: Match, results: Rounds): Map<Side, Score[]> {
  const areMissesCheap = Boolean(mix.get || mix.getMany);
  const scores = new Map([...results.keys()].map((side): [Side, Score[]] => [side, []]));
  const roundsMax = Math.max(...[...results.values()].map(({ length }) => length));
  for (let round = 0; round < roundsMax; round++) {
    const present = [...results].filter(([, rounds]) => round < rounds.length);
    const ofRound = scoresOf(
      present.flatMap(([, rounds]) => rounds[round] ?? []),
      areMissesCheap,
    );
    for (const [index, [side]] of present.entries()) scores.get(side)?.push(...ofRound.slice(index, index + 1));
  }
  return scores;
}

function curvesOf(match: Match): Curve[] {
  const label = labelOf(match);
  const seriesOf = (results: Rounds, pointsOf: (rounds: readonly Round[]) => [number, number][]) =>
    [...results].map(([{ contender }, rounds]) => ({
      contender: contender.id,
      points: pointsOf(rounds),
    }));
  const percentiles = (rounds: readonly Round[]) => {
    const { percentiles: points, calls, failed } = merged(rounds);
    // A percentile needs a few calls beyond it, besides those that failed.
    return points.filter(([percentile]) => calls * (1 - percentile / 100) - failed >= (percentile <= 50 ? 0.5 : 2));
  };
  return [
    {
      id: idOf(match, 'percentiles'),
      kind: 'percentiles',
      title: `${label}: latency at ${formatNumber(match.rate)} calls/s`,
      x: { label: 'Percentile', unit: '%' },
      y: { label: 'Latency', unit: 'ms', scale: 'log' },
      series: seriesOf(
        bestOfEach(match.open, (rounds) => -merged(rounds).latencyMs.p50),
        percentiles,
      ),
    },
    {
      id: idOf(match, 'load'),
      kind: 'load',
      title: `${label}: p99 latency against rising load`,
      x: { label: 'Load', unit: 'calls/s' },
      y: { label: 'p99 latency', unit: 'ms', scale: 'log' },
      series: seriesOf(match.rising, (rounds) =>
        rounds
          .filter(({ calls, failed }) => calls > 0 && failed === 0)
          .map(({ perSecond, latencyMs }) => [Math.round(perSecond), rounded(latencyMs.p99)]),
      ),
    },
  ];
}

/** Failures, misses and evictions, as clauses. */
function troublesOf(match: Match): string[] {
  const loops = { 'closed loop': match.closed, 'open loop': match.open, 'rising load': match.rising };
  const failures = Object.entries(loops).flatMap(([loop, results]) =>
    [...results].flatMap(([{ contender }, rounds]) => {
      const codes = [...new Set(rounds.flatMap((round) => Object.keys(round.failures)))].join(', ');
      const counts = `${formatNumber(sum(rounds, 'failed'))} of ${formatNumber(sum(rounds, 'calls'))}`;
      return codes === '' ? [] : [`${contender.name} failed ${counts} calls of the ${loop} (${codes})`];
    }),
  );
  const misses = [...scored(match, match.closed)].flatMap(([side, scores]) => {
    const rounds = match.closed.get(side) ?? [];
    const ratio = hitRatioOf({ hits: sum(rounds, 'hits'), misses: sum(rounds, 'misses') });
    const extra = scores.some(({ hasExtraMisses }) => hasExtraMisses) ? ', and its extra misses do not count' : '';
    return ratio < HIT_RATIO_FULL ? [`${side.contender.name} found ${(ratio * 100).toFixed(1)} % of keys${extra}`] : [];
  });
  const evictions = [...match.conditions]
    .filter(([, read]) => read.evictions > 0)
    .map(([{ program }, read]) => `${program.name} evicted ${formatNumber(read.evictions)} items`);
  return [...failures, ...misses, ...evictions];
}

const sum = (rounds: readonly Round[], figure: 'calls' | 'failed' | 'hits' | 'misses' | 'serverCpuSeconds'): number =>
  rounds.reduce((total, round) => total + round[figure], 0);

const rounded = (value: number): number => Number(value.toPrecision(5));
