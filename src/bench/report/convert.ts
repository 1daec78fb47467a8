/**
 * Converts files without a `format` into reports: the figures of a released suite, and the totals that
 * `henge bench --json` prints.
 */
import { z } from 'zod';
import { caseOf, suiteReport } from './measurements.js';
import type { Case, Report } from './model.js';

/** No suite has nearly as many, and a damaged number must not fill the memory. */
const ROUNDS_MAX = 1_000;
/** The figures whose ratio divides the other side by Henge. */
const INVERSE = /^(node\.cpu|(redis|strain)\..*\.cpu$)/;

/** JSON writes a number that is not finite as null. */
const measured = z
  .number()
  .nullable()
  .transform((value) => value ?? Number.NaN);

export const MACHINE = z.object({
  cpu: z.string(),
  cores: z.number().nonnegative(),
  memoryBytes: z.number().nonnegative(),
  system: z.string(),
});

const FIGURE = z.object({
  id: z.string(),
  value: measured,
  unit: z.string(),
  against: z.object({ name: z.string(), value: measured }).nullable(),
  ratio: measured,
  spread: measured,
  rounds: z.number().int().min(1).max(ROUNDS_MAX),
  values: z.array(measured).optional(),
  command: z.string(),
  goal: z.string().nullable(),
});

export const FIGURES = z
  .object({
    suite: z.string(),
    at: z.string(),
    machine: MACHINE,
    versions: z.record(z.string(), z.string()),
    figures: z.array(FIGURE),
  })
  .transform(({ figures, ...run }): Report => {
    const command = figures[0]?.command ?? `npm run bench -- ${run.suite}`;
    const isEstimated = figures.some(({ rounds, against, values }) => rounds > 1 && (against || !values));
    const notes = isEstimated ? ['The file lacks some rounds, which are estimated from their median and spread.'] : [];
    const isQuick = command.split(' ').includes('--quick');
    return suiteReport({ ...run, command, isQuick, notes }, figures.map(caseOfFigure));
  });

export const TOTALS = z
  .object({
    perSecond: z.number(),
    latencyMs: z.object({ all: z.object({ p50: z.number(), p99: z.number() }) }),
    options: z.record(z.string(), z.unknown()),
  })
  .transform(({ perSecond, latencyMs, options }): Report => {
    const machine = { cpu: 'unknown', cores: 0, memoryBytes: 0, system: 'unknown' };
    const run = { suite: 'henge bench without rounds', command: 'henge bench --json', at: '', isQuick: false };
    const cases = [
      caseOf({ id: 'calls per second', unit: 'calls/s', values: [perSecond] }),
      caseOf({ id: 'p50 latency', unit: 'ms', values: [latencyMs.all.p50] }),
      caseOf({ id: 'p99 latency', unit: 'ms', values: [latencyMs.all.p99] }),
    ];
    const settings = Object.fromEntries(Object.entries(options).map(([name, value]) => [name, JSON.stringify(value)]));
    return { ...suiteReport({ ...run, machine, versions: {} }, cases), settings };
  });

/** A figure has one spread, which is that of its ratio if it has one, and only the median of the other side. */
function caseOfFigure(figure: z.infer<typeof FIGURE>): Case {
  const { id, unit, value, against, ratio, goal } = figure;
  const values = figure.values ?? (against === null ? roundsAround(value, figure) : [value]);
  const other = against && { against: { name: against.name, values: [against.value] } };
  const order = INVERSE.test(id) ? 'theirs/ours' : 'ours/theirs';
  const converted = caseOf({ id, unit, values, ...other, ratio: order }, goal ?? undefined);
  if (converted.ratio === undefined) return converted;
  return { ...converted, ratio: { ...converted.ratio, rounds: roundsAround(ratio, figure).filter(Number.isFinite) } };
}

/** Evenly spaced rounds with this median and spread. */
function roundsAround(median: number, { spread, rounds }: z.infer<typeof FIGURE>): number[] {
  if (rounds < 2 || !Number.isFinite(spread)) return [median];
  return Array.from({ length: rounds }, (_, round) => median * (1 + spread * (round / (rounds - 1) - 0.5)));
}
