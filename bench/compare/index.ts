/** `npm run bench -- compare`: finds the peers, runs the parts one after the other, and gathers one report. */

import { UsageError } from '../../rig/command-line.js';
import {
  type Contender,
  describeMachine,
  FORMAT,
  printable,
  type Report,
  type Skipped,
} from '../../src/bench/report/index.js';
import { loadWorkload, PRESETS, type Workload } from '../../src/bench/workload/index.js';
import type { Context } from '../suite.js';
import { APP_PARTS } from './apps/index.js';
import { HENGE, INSTALL, isOutdated, NEWEST, PEERS, type Program, provideProgram, TWIN } from './contenders/index.js';
import { goodputPart } from './goodput/index.js';
import { processorPart } from './goodput/processor.js';
import { brokenGuarantees } from './guarantees.js';
import { runLimited } from './limit.js';
import type { CompareContext, Part, PartResult } from './part.js';
import { FIXED_PARTS, TIMED_PARTS } from './parts/index.js';
import { Progress, type Screen } from './progress.js';
import { SPEED_PARTS } from './speed/index.js';

export const ALL_PARTS: readonly Part[] = [
  ...APP_PARTS,
  ...FIXED_PARTS,
  goodputPart,
  processorPart,
  ...SPEED_PARTS,
  ...TIMED_PARTS,
];
/** `henge` is Henge's twin. */
export const OPPONENTS = [...PEERS, 'henge'] as const;

/** The parts that run by default, whose figures are published. */
export const USUAL_PARTS: readonly string[] = [
  ...['app', 'app-calls', 'kill', 'silence', 'partition', 'slow', 'join', 'memory', 'hits'],
  ...['goodput', 'single', 'replicated', 'spread'],
];
/** These need minutes for a verdict. A quick run has them only by `--only`. */
export const LONG_PARTS: readonly string[] = ['silence', 'partition', 'slow', 'goodput'];

/** A part that hangs is ended when the run has taken twice its planned time, and at least this long. */
const LIMIT_MS_MIN = 20 * 60_000;
const PLAN_SLACK = 2;
const TINY_PART_SECONDS = 3;

export interface Comparison {
  readonly parts: readonly Part[];
  readonly workloads: readonly Workload[];
  readonly opponents: readonly (typeof OPPONENTS)[number][];
}

export interface Wishes {
  readonly only?: string | undefined;
  readonly against?: string | undefined;
  readonly workload?: readonly string[] | undefined;
  readonly quick?: boolean | undefined;
}

export interface Manner {
  readonly command: string;
  readonly isTiny: boolean;
  readonly isOffline: boolean;
  /** Shows the progress; standard error by default. */
  readonly screen?: Screen;
}

/**
 * Checks the command line's wishes. By default a run has few cases, so that each gets enough rounds for a verdict.
 * @throws UsageError, WorkloadError
 */
export async function planComparison(wishes: Wishes): Promise<Comparison> {
  const { only, against, quick, workload = only === undefined || quick ? PRESETS.slice(0, 1) : PRESETS } = wishes;
  const names = ALL_PARTS.map(({ name }) => name);
  const usual = quick ? USUAL_PARTS.filter((name) => !LONG_PARTS.includes(name)) : USUAL_PARTS;
  const named = only === undefined ? usual : listOf('--only', only, [...names, 'all']);
  const chosen = named.includes('all') ? names : named;
  const opponents = against === undefined ? PEERS : listOf('--against', against, OPPONENTS);
  const workloads: Workload[] = [];
  for (const source of new Set(workload)) workloads.push(await loadWorkload(source));
  const labels = workloads.flatMap(({ id, name }) => [...new Set([name, id])]);
  const twice = labels.find((label, index) => labels.indexOf(label) < index);
  if (twice !== undefined) throw new UsageError(`Two workloads are named ${JSON.stringify(twice)}.`);
  return { parts: ALL_PARTS.filter(({ name }) => chosen.includes(name)), workloads, opponents };
}

function listOf<Name extends string>(flag: string, text: string, known: readonly Name[]): Name[] {
  const names = text.split(',').map((name) => name.trim());
  const unknown = names.find((name) => !known.includes(name as Name));
  if (unknown !== undefined) throw new UsageError(`${flag} takes ${known.join(', ')}, not "${unknown}".`);
  return known.filter((name) => names.includes(name));
}

/** A part that fails is named in the report's notes, and the others still run. So is a broken guarantee. */
export async function compare(
  outer: Context,
  { parts, workloads, opponents }: Comparison,
  { command, isTiny, isOffline, screen }: Manner,
): Promise<{ readonly report: Omit<Report, 'versions'>; readonly failures: readonly string[] }> {
  const at = new Date().toISOString();
  const { programs, skipped, notes } = gather(outer, opponents, isOffline);
  for (const line of workloads.flatMap(({ traceNotes = [] }) => traceNotes)) {
    notes.push(line);
    outer.note(printable(line));
  }
  const silent: CompareContext = { ...outer, programs, workloads, isTiny, untilMs: 0, progress: () => undefined };
  const plan = parts.map((part) => (isTiny ? TINY_PART_SECONDS : part.seconds(silent)));
  const planMs = plan.reduce((sum, seconds) => sum + seconds * 1_000, 0);
  const progress = new Progress(plan, screen);
  const limitMs = performance.now() + Math.max(LIMIT_MS_MIN, PLAN_SLACK * planMs);
  const context: CompareContext = {
    ...silent,
    note: (line) => progress.note(line),
    progress: (label, share) => progress.show(label, share),
  };
  let isInterrupted = false;
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
    process.on(name, () => {
      isInterrupted = true;
      progress.close();
    });
  }

  const results: PartResult[] = [{ notes }];
  const failures: string[] = [];
  for (const [index, part] of parts.entries()) {
    if (isInterrupted) break;
    progress.beginPart(part.name);
    try {
      // Each part has its own time: a slow one must not cost the later ones their rounds.
      const untilMs = performance.now() + (plan[index] ?? 0) * 1_000;
      results.push(await runLimited(part, { ...context, untilMs }, limitMs));
    } catch (error) {
      const note = `The part "${part.name}" failed and is missing: ${(error as Error).message}`;
      progress.note(note);
      results.push({ notes: [note] });
      failures.push(note);
    }
  }
  progress.close();
  const broken = brokenGuarantees(merge(results));
  results.push({ notes: broken });
  failures.push(...broken);
  const head = { format: FORMAT, kind: 'compare', at, command, isQuick: outer.isQuick } as const;
  return { report: { ...head, machine: describeMachine(), skipped, ...merge(results) }, failures };
}

function gather(context: Context, opponents: Comparison['opponents'], isOffline: boolean) {
  const [programs, skipped, notes]: [Program[], Skipped[], string[]] = [[HENGE], [], []];
  for (const name of opponents) {
    if (name === 'henge') {
      programs.push(TWIN);
      continue;
    }
    const program = provideProgram(name, { isOffline });
    if (program === undefined) {
      skipped.push({ name, reason: 'it is not installed', install: INSTALL[name] });
      context.note(`${name} is not installed, and is skipped. To install it: ${INSTALL[name]}`);
      continue;
    }
    programs.push(program);
    context.version(name, program.version);
    if (isOutdated(program)) {
      notes.push(`${program.name} is older than ${NEWEST[name]}, which may favour Henge. To update: ${INSTALL[name]}`);
    }
  }
  for (const note of notes) context.note(note);
  return { programs, skipped, notes };
}

function merge(results: readonly PartResult[]): Required<PartResult> {
  const contenders = new Map<string, Contender>();
  for (const contender of results.flatMap((result) => result.contenders ?? [])) {
    const settings = { ...contender.settings, ...contenders.get(contender.id)?.settings };
    contenders.set(contender.id, { ...contender, settings });
  }
  return {
    settings: Object.assign({}, ...results.map(({ settings }) => settings)),
    contenders: [...contenders.values()],
    cases: results.flatMap(({ cases }) => cases ?? []),
    curves: results.flatMap(({ curves }) => curves ?? []),
    timelines: results.flatMap(({ timelines }) => timelines ?? []),
    notes: [...new Set(results.flatMap(({ notes }) => notes ?? []))],
  };
}
