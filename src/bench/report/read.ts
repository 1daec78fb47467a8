/** Reads a report from a file, and checks all of it, so that renderers can trust its shape. */
import { readFile } from 'node:fs/promises';
import { z } from 'zod';
import { FIGURES, MACHINE, TOTALS } from './convert.js';
import { FORMAT, type Report } from './model.js';
import { printable } from './wording.js';

/** A file that cannot be used as a report. The message names the file and the cause, and is safe to print. */
export class ReportError extends Error {
  override readonly name = 'ReportError';

  constructor(path: string, cause: string) {
    super(printable(`${path}: ${cause}`));
  }
}

export async function readReport(path: string): Promise<Report> {
  return parseReport(await readJson(path), path);
}

async function readJson(path: string): Promise<unknown> {
  const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    throw new ReportError(path, error.code === 'ENOENT' ? 'there is no such file' : `cannot read it: ${error.message}`);
  });
  if (text.trim() === '') throw new ReportError(path, 'the file is empty');
  try {
    return JSON.parse(text.replace(/^\uFEFF/, ''));
  } catch (error) {
    throw new ReportError(path, `this is not JSON, or it is cut off (${(error as Error).message})`);
  }
}

/** Fields that this version does not know are ignored. `path` names the source in errors. */
export function parseReport(json: unknown, path: string): Report {
  const report = shaped(json, path);
  const flaw = flawOf(report);
  if (flaw !== undefined) throw new ReportError(path, `the report is damaged: ${flaw}`);
  return report;
}

function shaped(json: unknown, path: string): Report {
  const has = (field: string) => typeof json === 'object' && json !== null && field in json;
  if (!has('format') && has('suite')) return checked(FIGURES, json, path);
  if (!has('format') && has('perSecond')) return checked(TOTALS, json, path);
  const format = z.object({ format: z.number() }).safeParse(json).data?.format;
  if (format === undefined) {
    throw new ReportError(path, 'this is not a benchmark report; the option --json of a benchmark writes one');
  }
  if (format !== FORMAT) {
    throw new ReportError(path, `the report has format ${format}, and this version of Henge reads format ${FORMAT}`);
  }
  // The types differ only in that zod lets an optional field be undefined, which JSON cannot express.
  return checked(REPORT, json, path) as Report;
}

/** Throws a ReportError that names the first wrong field. */
function checked<Value>(schema: z.ZodType<Value>, json: unknown, path: string): Value {
  const result = schema.safeParse(json);
  if (result.success) return result.data;
  const [first] = result.error.issues.map((issue) => `${z.core.toDotPath(issue.path)}: ${issue.message}`);
  throw new ReportError(path, `the report is damaged at ${first}`);
}

function flawOf({ contenders, cases, curves, timelines }: Report): string | undefined {
  for (const [list, entries] of Object.entries({ contenders, cases })) {
    const ids = entries.map(({ id }) => id);
    const twice = ids.find((id, at) => ids.indexOf(id) !== at);
    if (twice !== undefined) return `two ${list} have the id "${twice}"`;
  }
  const unknown = [
    ...cases.flatMap(({ rounds, overall, failures }) => Object.keys({ ...rounds, ...overall, ...failures })),
    ...curves.flatMap(({ series }) => series.map(({ contender }) => contender)),
    ...timelines.map(({ contender }) => contender),
  ].find((used) => !contenders.some(({ id }) => id === used));
  return unknown === undefined ? undefined : `it has figures of "${unknown}", which is not among its contenders`;
}

const text = z.string();
const number = z.number();
const count = z.number().nonnegative();
const words = z.record(text, text);
const axis = z.object({ label: text, unit: text, scale: z.enum(['linear', 'log']).optional() });

const REPORT = z.object({
  format: z.literal(FORMAT),
  kind: z.enum(['compare', 'cluster', 'soak', 'suite']),
  suite: text.optional(),
  at: text,
  command: text,
  isQuick: z.boolean(),
  machine: MACHINE,
  versions: words,
  settings: words,
  contenders: z.array(
    z.object({
      id: text,
      name: text,
      isHenge: z.boolean(),
      isBaseline: z.boolean().optional(),
      server: text,
      client: text,
      nodes: count,
      copies: count,
      settings: words,
    }),
  ),
  skipped: z.array(z.object({ name: text, reason: text, install: text })),
  cases: z.array(
    z.object({
      id: text,
      workload: text,
      title: text,
      metric: text,
      unit: text,
      better: z.enum(['higher', 'lower', 'neither']),
      copies: count,
      rounds: z.record(text, z.array(number)),
      overall: z.record(text, number).optional(),
      pausedMs: z.record(text, number).optional(),
      busy: z.record(text, count).optional(),
      isExact: z.boolean().optional(),
      failures: z.record(text, count).optional(),
      ratio: z.object({ of: text, to: text, rounds: z.array(number).optional() }).optional(),
      goal: text.optional(),
    }),
  ),
  curves: z.array(
    z.object({
      id: text,
      kind: z.enum(['percentiles', 'load', 'hitRatio', 'drift']),
      overTime: text.optional(),
      title: text,
      x: axis,
      y: axis,
      series: z.array(
        z.object({ contender: text, label: text.optional(), points: z.array(z.tuple([number, number]).readonly()) }),
      ),
    }),
  ),
  timelines: z.array(
    z.object({
      id: text,
      event: text,
      contender: text,
      label: text.optional(),
      marks: z.array(z.object({ atMs: number, label: text })),
      samples: z.array(z.object({ atMs: number, calls: count, failed: count, p50Ms: count, p99Ms: count })),
      failedReads: count,
      failedWrites: count,
      lostWrites: count,
      quietP99Ms: count,
      changeP99Ms: count,
    }),
  ),
  notes: z.array(text).optional(),
  caveats: z.array(text).optional(),
});
