/** The result of a run on standard output: as text, and as the JSON of --json. */
import { styleText } from 'node:util';
import type { LatencySummary } from '../../bench/load/index.js';
import { formatNumber, printable, type Report, verdictOf } from '../../bench/report/index.js';
import { count, duration, numbers, table } from '../terminal.js';
import { caveatsOf } from './caveats.js';
import { findingsOf, hitRatioOf, hitRatioText, interruptionOf, isGeneratorLimit, latencyText } from './findings.js';
import { type Job, keyCount, type Options } from './job.js';
import type { Measured, Side } from './measure.js';
import { thresholdsOf } from './thresholds.js';

/** The fields are those of Henge, or of the server that ran alone. `against` has the same for that of --against. */
export function summaryOf(measured: Measured, job: Job, options: Options) {
  const other = measured.sides.find(({ target }) => !target.contender.isHenge);
  const of = (side: Side) => ({ ...figuresOf(side, job, options), thresholds: thresholdsOf(measured, side, options) });
  const [{ isInterrupted }, caveats] = [measured, caveatsOf(measured, job, options)];
  return { ...of(measured.sides[0]), isInterrupted, caveats, ...(other && { against: of(other) }) };
}

function figuresOf(side: Side, job: Job, options: Options) {
  const { result, unstored, trace, target } = side;
  const { NOT_STARTED: unstarted = 0, ...failures } = result.failures;
  const operations = result.calls - unstarted;
  const { inFlight = job.workload.inFlight ?? null, workload = null, seed } = options;
  const ofFlags = (value: number) => (workload === null ? value : null);
  return {
    server: target.contender.server,
    mode: job.rate === undefined ? 'closed' : 'open',
    seconds: result.seconds,
    operations,
    perSecond: Math.round(result.perSecond),
    hits: result.hits,
    misses: result.misses,
    hitRatio: hitRatioOf(side),
    ...(trace && { trace: { ...trace, passes: operations / trace.requests } }),
    writes: result.writes,
    failures,
    unstored: Object.fromEntries([...unstored].map(([code, { values }]) => [code, values])),
    unstarted,
    latencyMs: { all: result.latencyMs, reads: result.readMs, writes: result.writeMs },
    cpuUsPerCall: result.cpuUsPerCall,
    generator: { busyShare: result.busyShare, isLimit: isGeneratorLimit(side), pausedMs: result.pausedMs },
    notes: findingsOf(side, job, options),
    prefix: job.prefix,
    options: {
      durationMs: options.duration,
      inFlight,
      rate: job.rate ?? null,
      keys: job.keys,
      valueBytes: ofFlags(options.valueBytes),
      readRatio: ofFlags(options.readRatio),
      skew: ofFlags(options.skew),
      seed,
      processes: job.processes,
      workload,
    },
  };
}

const COLUMNS = [{ title: '' }, ...numbers('operations', 'per second', 'p50', 'p90', 'p99', 'p99.9', 'max')];

export function drawSummary(measured: Measured, job: Job, options: Options): string[] {
  const lines = measured.sides.flatMap((side, at) => [
    ...(at > 0 ? [''] : []),
    ...(options.against === undefined ? [] : [styleText('bold', printable(side.target.contender.server))]),
    ...drawSide(side, job),
    ...findingsOf(side, job, options).map(printable),
    ...thresholdsOf(measured, side, options).map(({ isHeld, text }) => styleText(isHeld ? 'green' : 'red', text)),
  ]);
  return [...lines, ...interruptionOf(measured, options)];
}

/** The verdict of `compare` on two sides. */
export function drawVerdict(report: Report): string[] {
  const { headline, warnings, losses, ties, wins, inconclusive, unjudged } = verdictOf(report);
  const open = report.cases.flatMap((one) => {
    const absent = report.contenders.find(({ id }) => !one.rounds[id]?.length);
    if (absent) return { case: one, text: `not judged, since no call of ${absent.name} succeeded` };
    return unjudged.filter((finding) => finding.case === one).map(({ text }) => ({ case: one, text }));
  });
  const lists = Object.entries({
    'Henge loses': losses,
    'Henge wins': wins,
    Tie: ties,
    Inconclusive: inconclusive,
    'No verdict': open,
  });
  const lines = lists.flatMap(([title, findings]) =>
    findings.length === 0 ? [] : [title, ...findings.map((finding) => `  ${finding.case.title}: ${finding.text}`)],
  );
  return [...lines, ...warnings, headline].map(printable);
}

function drawSide(side: Side, { workload, keys, rate, processes }: Job): string[] {
  const { result } = side;
  const row = (title: string, operations: number, { p50, p90, p99, p999, max }: LatencySummary) => [
    title,
    count(operations),
    count(operations / result.seconds || 0),
    ...[p50, p90, p99, p999, max].map(latencyText),
  ];
  const { NOT_STARTED: unstarted = 0, ...failures } = result.failures;
  const failed = Object.entries(failures).map(([code, times]) => `${count(times)} ${code}`);
  const loop = rate === undefined ? 'closed loop' : `open loop at ${count(rate)}/s`;
  const spread = processes > 1 ? ` in ${processes} processes` : '';
  const load = workload.source === '' ? workload.description : `workload ${printable(workload.name)}`;
  const { p50, p99 } = result.startDelayMs;
  return [
    `${loop}${spread}, ${keyCount(keys)}, ${load}, ${duration(result.seconds * 1000)}`,
    '',
    ...table(COLUMNS, [
      ...(result.reads > 0 ? [row('reads', result.reads, result.readMs)] : []),
      ...(result.writes > 0 ? [row('writes', result.writes, result.writeMs)] : []),
      row('all', result.reads + result.writes, result.latencyMs),
    ]),
    '',
    ...(workload.mix.getOrSet ? ['a getOrSet counts as one read, which includes the write after a miss'] : []),
    `hit ratio ${hitRatioText(side)}, ` +
      `failures ${failed.length === 0 ? styleText('green', '0') : styleText('red', failed.join(', '))}` +
      (unstarted > 0 ? `, ${styleText('red', `${count(unstarted)} due but never started`)}: the rate is too high` : ''),
    rate === undefined
      ? `client CPU ${formatNumber(result.cpuUsPerCall)} µs per operation`
      : `latencies include the delay until an operation started: p50 ${latencyText(p50)}, p99 ${latencyText(p99)}`,
  ];
}
