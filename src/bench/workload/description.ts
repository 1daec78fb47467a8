/**
 * Checks the text of a workload file (docs/reference/benchmarks.md), and reads the samples or the trace that it names.
 */
import { existsSync } from 'node:fs';
import { dirname, parse, resolve } from 'node:path';
import { Field } from './field.js';
import { madeUpSamples } from './made-up.js';
import { PRESET_NAMES, presetNamed } from './presets.js';
import { REQUESTED_KEYS_MAX } from './recorder.js';
import { readSamples } from './samples.js';
import { readTrace } from './trace.js';
import { notesOn } from './trace-notes.js';
import {
  type Distribution,
  type Mix,
  OPERATION_KINDS,
  VALUE_BYTES_MAX,
  type Values,
  type Workload,
} from './workload.js';

export const NAMES = [
  ...['name', 'description', 'keys', 'distribution', 'mix', 'batch'],
  ...['ttl', 'rate', 'inFlight', 'values', 'trace', 'requests', 'columns', 'levels', 'tags'],
] as const;
type Fields = Partial<Record<(typeof NAMES)[number], Field>>;
type Calls = Pick<Workload, 'keys' | 'mix' | 'batch' | 'distribution' | 'values' | 'traceNotes' | 'traceCaveats'>;

/** Keys have eight digits. */
const KEYS_MAX = 100_000_000;
const DEFAULT_REQUESTS = 10_000_000;
const DEFAULT_VALUES: Values = { kind: 'bytes', bytes: { min: 1_024, max: 1_024 } };
const DEFAULT_ZIPF: Distribution = { kind: 'zipf', exponent: 0.9 };
const TAGS_PER_KEY_MAX = 16;
const HOUR_MS = 3_600_000;

/** @throws WorkloadError */
export async function parseWorkload(source: string, text: string): Promise<Workload> {
  return workloadOf(source, Field.parse(source, text).fields(NAMES));
}

/** The workload of a file that names this trace and nothing else. @throws WorkloadError */
export const traceWorkload = (path: string): Promise<Workload> => workloadOf(path, {}, path);

async function workloadOf(
  source: string,
  fields: Fields,
  trace: Field | string | undefined = fields.trace,
): Promise<Workload> {
  const folder = dirname(source);
  const name = fields.name?.optionalText() ?? parse(source).name;
  const settings = {
    source,
    name,
    id: name,
    ttlMs: fields.ttl?.durations() ?? { min: HOUR_MS, max: HOUR_MS },
    ...(fields.rate && { rate: fields.rate.count(100_000_000) }),
    ...(fields.inFlight && { inFlight: fields.inFlight.count(1_000_000) }),
    ...(fields.levels && { levels: levelsOf(fields.levels) }),
    ...(fields.tags && { tags: tagsOf(fields.tags) }),
  };
  const calls = trace ? await tracedCalls(trace, fields, folder) : drawnCalls(fields, folder);
  if (calls.values.kind === 'counters') fields.tags?.refuse('counters cannot have tags');
  const notes = [fields.description?.optionalText(), ...(calls.traceNotes ?? [])];
  return { ...settings, ...calls, description: notes.filter((note) => note !== undefined).join('. ') };
}

function levelsOf(field: Field): NonNullable<Workload['levels']> {
  const { ack, read } = field.fields(['ack', 'read']);
  return {
    ...(ack && { ack: ack.oneOf(['one', 'quorum', 'all']) }),
    ...(read && { read: read.oneOf(['primary', 'nearest', 'quorum']) }),
  };
}

function tagsOf(field: Field): NonNullable<Workload['tags']> {
  const fields = field.fields(['count', 'perKey']);
  const count = fields.count?.count(KEYS_MAX) ?? field.refuse('give count, the number of different tags');
  return { count, perKey: fields.perKey?.count(Math.min(count, TAGS_PER_KEY_MAX)) ?? 1 };
}

function drawnCalls(fields: Fields, folder: string): Calls {
  (fields.requests ?? fields.columns)?.refuse('applies only to a trace');
  const mix = fields.mix ? mixOf(fields.mix) : { get: 0.9, set: 0.1 };
  if (!mix.getMany) fields.batch?.refuse('applies only to a mix with getMany');
  const isWritten = Boolean(mix.set || mix.getOrSet);
  const fallback: Values = mix.increment && !isWritten ? { kind: 'counters' } : DEFAULT_VALUES;
  const values = fields.values ? valuesOf(fields.values, folder) : fallback;
  if (values.kind === 'counters' && isWritten) fields.values?.refuse('counters need a mix without set and getOrSet');
  return {
    keys: fields.keys?.count(KEYS_MAX) ?? 10_000,
    mix,
    batch: fields.batch?.count(1_000) ?? 10,
    distribution: fields.distribution ? distributionOf(fields.distribution) : DEFAULT_ZIPF,
    values,
  };
}

async function tracedCalls(file: Field | string, fields: Fields, folder: string): Promise<Calls> {
  for (const name of ['keys', 'distribution', 'mix', 'batch'] as const)
    fields[name]?.refuse('cannot be combined with a trace, which gives the keys and their order');
  const values = fields.values && valuesOf(fields.values, folder);
  if (values?.kind === 'counters') fields.values?.refuse('a trace cannot be replayed on counters');
  const requestsMax = fields.requests?.count(REQUESTED_KEYS_MAX) ?? DEFAULT_REQUESTS;
  const { key, size, op, ttl, count } = fields.columns?.fields(['key', 'size', 'op', 'ttl', 'count']) ?? {};
  if (key?.text().toLowerCase() === 'none') key.refuse('a trace needs keys');
  if (values) size?.refuse('cannot be combined with values, which replace the sizes');
  const columns = {
    key: key?.text(),
    size: values ? 'none' : size?.text(),
    op: op?.text(),
    ttl: ttl?.text(),
    count: count?.text(),
  };
  const hasValues = values !== undefined;
  const path = typeof file === 'string' ? file : pathOf(file, folder);
  const trace = await readTrace(path, requestsMax, { sizeMax: VALUE_BYTES_MAX, columns, hasValues });
  const { items, isCut, script, mix, valueBytes, hasSizes } = trace;
  if (trace.columns === undefined) fields.columns?.refuse('applies only to a trace in text');
  return {
    keys: valueBytes.length,
    mix,
    batch: 1,
    distribution: { kind: 'trace', items, isCut, script },
    values: values ?? (hasSizes ? { kind: 'traced', bytes: valueBytes } : DEFAULT_VALUES),
    ...notesOn(trace, hasValues),
  };
}

/** Percentages that add up to 100, or fractions that add up to 1. Three times 33.3% is close enough. */
function mixOf(field: Field): Mix {
  const entries = Object.entries(field.fields(OPERATION_KINDS)).sort(([a], [b]) => a.localeCompare(b));
  const total = entries.reduce((sum, [, share]) => sum + share.decimal(100), 0);
  const whole = total > 2 || entries.some(([, share]) => share.isPercent) ? 100 : 1;
  if (Math.abs(total / whole - 1) > 0.005)
    field.refuse(`the shares add up to ${Number(((total / whole) * 100).toFixed(2))}%, not to 100%`);
  return Object.fromEntries(entries.map(([kind, share]) => [kind, share.decimal(100) / total]));
}

function distributionOf(field: Field): Distribution {
  if (!field.isMap) return field.oneOf(['uniform', 'zipf']) === 'zipf' ? DEFAULT_ZIPF : { kind: 'uniform' };
  const { zipf, hotKeys, hotCalls } = field.fields(['zipf', 'hotKeys', 'hotCalls']);
  if (zipf?.isPercent) zipf.refuse('give the exponent, such as 0.9');
  if (zipf && !hotKeys && !hotCalls) return { kind: 'zipf', exponent: zipf.decimal(5) };
  if (zipf || !hotKeys || !hotCalls) return field.refuse('give either zipf, or both hotKeys and hotCalls');
  const [keyShare, callShare] = [hotKeys.share(), hotCalls.share()];
  if (callShare < keyShare) hotCalls.refuse('is below hotKeys, which makes the hot keys the cold ones');
  return { kind: 'hot', keyShare, callShare };
}

function valuesOf(field: Field, folder: string): Values {
  const { size, type, samples, like } = field.fields(['size', 'type', 'samples', 'like']);
  if ([size, samples, like].filter(Boolean).length > 1) field.refuse('give only one of size, samples and like');
  if (size) return { kind: type?.oneOf(['bytes', 'text']) ?? 'bytes', bytes: size.sizes(VALUE_BYTES_MAX) };
  type?.refuse('applies only to values by size');
  if (samples) return { kind: 'samples', samples: readSamples(pathOf(samples, folder)) };
  const preset = presetNamed(like?.oneOf(PRESET_NAMES) ?? '') ?? field.refuse('give one of size, samples and like');
  return preset === 'counters' ? { kind: 'counters' } : { kind: 'samples', samples: madeUpSamples(preset) };
}

function pathOf(field: Field, folder: string): string {
  const path = resolve(folder, field.text());
  return existsSync(path) ? path : field.refuse(`${path} does not exist; paths start at the workload file's folder`);
}
