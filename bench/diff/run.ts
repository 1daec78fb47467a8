/** Reads any benchmark's JSON as one flat list of figures, so that a diff need not know the formats. */
import { z } from 'zod';
import {
  type Case,
  type Machine,
  nameOf,
  type Report,
  type Summary,
  standingsOf,
  summarize,
  type Timeline,
  timelineName,
  verdictOf,
} from '../../src/bench/report/index.js';
import { checked, MACHINE, parseReport, readJson } from '../../src/bench/report/read.js';

export interface Run {
  /** The command or suite that wrote the file. */
  readonly kind: string;
  readonly at?: string;
  readonly machine?: Machine;
  readonly versions: Readonly<Record<string, string>>;
  readonly settings: Readonly<Record<string, string>>;
  readonly warnings: readonly string[];
  readonly entries: readonly Entry[];
}

export interface Entry {
  /** The same in both runs. */
  readonly key: string;
  readonly title: string;
  readonly unit: string;
  /** Missing where neither direction is better, as for a number of attempts. */
  readonly better?: 'higher' | 'lower' | undefined;
  readonly summary: Summary;
  /** One round is enough to compare it. */
  readonly isExact?: boolean;
  /** A peer's code is the same in both runs, so a change in its figure tells about the machine. */
  readonly isPeer?: boolean;
}

export async function readRun(path: string): Promise<Run> {
  const json = await readJson(path);
  const has = (field: string) => typeof json === 'object' && json !== null && field in json;
  if (has('format')) return fromReport(parseReport(json, path));
  if (has('suite')) return fromSuite(checked(SUITE, json, path));
  if (has('perSecond')) return fromTotals(checked(TOTALS, json, path));
  return fromReport(parseReport(json, path));
}

function fromReport(report: Report): Run {
  const ofContenders = report.contenders.flatMap(({ id, nodes, copies, settings }) =>
    Object.entries({ nodes, copies, ...settings }).map(([name, value]) => [`${name} of ${id}`, String(value)]),
  );
  return {
    kind: report.kind === 'cluster' ? 'henge bench' : report.kind,
    at: report.at,
    machine: report.machine,
    versions: report.versions,
    settings: { '--quick': String(report.isQuick), ...report.settings, ...Object.fromEntries(ofContenders) },
    warnings: verdictOf(report).warnings,
    entries: [
      ...report.cases.flatMap((measured) => caseEntries(report, measured)),
      ...report.timelines.flatMap((timeline) => timelineEntries(report, timeline)),
    ],
  };
}

function caseEntries(report: Report, measured: Case): Entry[] {
  const standings = standingsOf(report, measured);
  const isOneHenge = standings.filter(({ contender }) => contender.isHenge).length === 1;
  return standings.map(({ contender, ...summary }) => ({
    key: JSON.stringify([measured.id, contender.id]),
    title: contender.isHenge && isOneHenge ? measured.title : `${measured.title} (${nameOf(report, contender.id)})`,
    unit: measured.unit,
    better: measured.better,
    summary,
    isExact: measured.isExact === true,
    isPeer: !contender.isHenge,
  }));
}

function timelineEntries(report: Report, timeline: Timeline): Entry[] {
  if (!report.contenders.some(({ id, isHenge }) => isHenge && id === timeline.contender)) return [];
  const figures = [
    ['failed reads', '', timeline.failedReads],
    ['failed writes', '', timeline.failedWrites],
    ['lost writes', '', timeline.lostWrites],
    ['p99 during the change', 'ms', timeline.changeP99Ms],
  ] as const;
  return figures.map(([name, unit, value]) => ({
    key: JSON.stringify([timeline.id, timeline.contender, name]),
    title: `${timeline.event}, ${timelineName(report, timeline)}: ${name}`,
    unit,
    better: 'lower',
    summary: summarize([value]),
  }));
}

/** JSON writes a figure that was not finite as null. */
const measuredNumber = z.number().nullable();

const SUITE = z.object({
  suite: z.string(),
  at: z.string(),
  machine: MACHINE,
  versions: z.record(z.string(), z.string()),
  figures: z.array(
    z.object({
      id: z.string(),
      value: measuredNumber,
      unit: z.string(),
      against: z.object({ name: z.string() }).nullable(),
      ratio: measuredNumber,
      spread: measuredNumber,
      rounds: z.number(),
      values: z.array(measuredNumber).optional(),
      command: z.string(),
      goal: z.string().nullable(),
    }),
  ),
});

type SuiteFigure = z.infer<typeof SUITE>['figures'][number];

function fromSuite({ suite, at, machine, versions, figures }: z.infer<typeof SUITE>): Run {
  const isQuick = figures.some(({ command }) => command.split(' ').includes('--quick'));
  return {
    kind: suite,
    at,
    machine,
    versions,
    settings: { '--quick': String(isQuick) },
    warnings: [
      ...(isQuick ? ['This is a quick run.'] : []),
      ...figures.filter(({ value }) => value === null).map(({ id }) => `${id} has no finite value.`),
    ],
    entries: figures.flatMap(suiteEntries),
  };
}

/** A figure with a comparison gives two entries: its value, and its ratio, which depends less on the machine. */
function suiteEntries(figure: SuiteFigure): Entry[] {
  const { id, value, unit, against, ratio, values } = figure;
  if (value === null) return [];
  const better = directionOf(figure);
  const own = { key: id, title: id, unit, better };
  const rounds = values?.filter((round) => round !== null) ?? [];
  // Without the rounds, the file has only one spread, which is that of the ratio if there is one.
  const fallback = against === null ? aroundMedian(value, figure) : summarize([value]);
  const entry = { ...own, summary: rounds.length > 0 ? summarize(rounds) : fallback };
  if (against === null || ratio === null) return [entry];
  // The suite `node` divides the peer's CPU time by Henge's; all other ratios have Henge on top.
  const ofRatio = id.startsWith('node.cpu') ? 'higher' : better;
  const title = `${id}, ratio to ${against.name}`;
  return [entry, { key: `${id} ratio`, title, unit: '×', better: ofRatio, summary: aroundMedian(ratio, figure) }];
}

function aroundMedian(median: number, { spread, rounds }: SuiteFigure): Summary {
  if (spread === null) return summarize([median]);
  const half = Math.abs(median * spread) / 2;
  return { median, lowest: median - half, highest: median + half, spread, rounds };
}

function directionOf({ unit, goal }: SuiteFigure): Entry['better'] {
  if (/^(ops|requests|reads|writes|copies)\/s$/.test(unit)) return 'higher';
  if (/^([mnuµ]?s|bytes)(\/(op|key))?$/.test(unit)) return 'lower';
  if (goal === null) return undefined;
  return goal.startsWith('at least') ? 'higher' : 'lower';
}

/** The totals of `henge bench --json`, which are all that a file without a report has. */
const TOTALS = z.object({
  perSecond: z.number(),
  latencyMs: z.object({ all: z.object({ p50: z.number(), p99: z.number() }) }),
  options: z.record(z.string(), z.unknown()),
});

function fromTotals({ perSecond, latencyMs, options }: z.infer<typeof TOTALS>): Run {
  const entry = (title: string, unit: string, better: Entry['better'], value: number): Entry => ({
    key: title,
    title,
    unit,
    better,
    summary: summarize([value]),
  });
  return {
    kind: 'henge bench without rounds',
    versions: {},
    settings: Object.fromEntries(Object.entries(options).map(([name, value]) => [name, JSON.stringify(value)])),
    warnings: [],
    entries: [
      entry('calls per second', 'calls/s', 'higher', perSecond),
      entry('p50 latency', 'ms', 'lower', latencyMs.all.p50),
      entry('p99 latency', 'ms', 'lower', latencyMs.all.p99),
    ],
  };
}
