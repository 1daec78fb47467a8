/** What the figures of a side mean, in the same words for the terminal, the JSON and the report. */
import type { LoadResult } from '../../bench/load/index.js';
import { asPrinted } from '../../bench/report/index.js';
import { count, duration, itemCount, latency, percent } from '../terminal.js';
import type { Job, Options } from './job.js';
import type { Measured, Side } from './measure.js';

/** An event loop that is this busy delays calls by itself. */
const BUSY_SHARE_MAX = 0.9;
/** Shorter pauses are common on a shared machine. */
const PAUSE_MS_MIN = 100;

export const pauseNotes = (pausedMs: number): string[] =>
  pausedMs >= PAUSE_MS_MIN ? [`The generator paused for ${latencyText(pausedMs)}, which the figures include.`] : [];

/** Where it shows three digits, they are rounded as in the verdict. */
export function latencyText(ms: number): string {
  const hasThreeDigits = (ms >= 1 && ms < 100) || (ms >= 1_000 && ms < 10_000);
  return latency((hasThreeDigits ? asPrinted(ms) : ms) * 1e3);
}

/** One sentence, or none for a whole run. */
export function interruptionOf({ isInterrupted, sides }: Measured, options: Options): string[] {
  const part = `${duration(sides[0].result.seconds * 1000)} of ${duration(options.duration)}`;
  return isInterrupted ? [`The run was interrupted after ${part}.`] : [];
}

export const isGeneratorLimit = ({ result }: Side): boolean => result.calls > 0 && result.busyShare >= BUSY_SHARE_MAX;

/** Operations that started. */
export const operationsOf = ({ result }: Side): number => result.calls - (result.failures.NOT_STARTED ?? 0);

/** The hit ratio of a trace's first pass, or else of all reads. Null without reads. */
export function hitRatioOf({ trace, result }: Side): number | null {
  const { hits, misses } = trace?.firstPass ?? result;
  return hits + misses > 0 ? hits / (hits + misses) : null;
}

export function hitRatioText({ trace, result }: Side): string {
  const { hits, misses } = trace?.firstPass ?? result;
  return percent(hits, hits + misses) + (trace ? ' in the first pass' : '');
}

/** Begins a sentence with the side's name, unless Henge ran alone. */
export const about = ({ sides }: Measured, { target: { contender } }: Side, sentence: string): string =>
  (sides.length === 1 && contender.isHenge) || sentence.startsWith(contender.name)
    ? sentence
    : `${contender.name}: ${sentence}`;

export function findingsOf(side: Side, job: Job, options: Options): string[] {
  const { target, after, result } = side;
  const evictions = after && target.before ? after.evictions - target.before.evictions : 0;
  return [
    replayOf(side),
    ...inflationsOf(job, options),
    isGeneratorLimit(side) &&
      `The generator was the limit: its event loop was ${percent(result.busyShare, 1)} busy, so the cache may serve ` +
        'more. Raise --processes if this machine has idle cores.',
    ...pauseNotes(result.pausedMs),
    side.warmUp && failuresOf('In the warm-up', side.warmUp),
    ...side.steps.map((step) => failuresOf(`At ${count(step.rate)} calls per second of the rising load`, step.result)),
    ...reasonsOf(side),
    evictions > 0 && `The cache evicted ${itemCount(evictions)} during the run.`,
    ...target.notes,
  ].filter((sentence) => typeof sentence === 'string');
}

/** The options that raise a trace's hit ratio. */
export function inflationsOf({ isTrace, keys, workload }: Job, { keep, fill }: Options): string[] {
  if (!isTrace) return [];
  return [
    (keep || !fill) && 'Keys that an earlier --keep left count as hits of the first pass.',
    keys < workload.keys && "--keys folded the trace's keys into fewer, which raises the hit ratio.",
  ].filter((sentence) => sentence !== false);
}

function failuresOf(when: string, { failed, calls, failures }: LoadResult): string | false {
  const codes = Object.entries(failures).map(([code, times]) => `${count(times)} ${code}`);
  return failed > 0 && `${when}, ${count(failed)} of ${count(calls)} calls failed: ${codes.join(', ')}.`;
}

/** One sentence for each code, whether its calls failed in the measurement or outside it. */
function reasonsOf({ result, warmUp, steps }: Side): string[] {
  const results = [...steps.map((step) => step.result), warmUp, result];
  const reasons = new Map(results.flatMap((one) => Object.entries(one?.reasons ?? {})));
  return Array.from(reasons, ([code, reason]) => `A call that failed with ${code} got this error: "${reason}".`);
}

function replayOf(side: Side): string | undefined {
  if (side.trace === undefined) return undefined;
  const { requests, firstPass } = side.trace;
  const repeats = operationsOf(side) - firstPass.requests;
  const first =
    firstPass.requests < requests
      ? `Only ${count(firstPass.requests)} of the trace's ${count(requests)} requests were replayed ` +
        `(${percent(firstPass.requests, requests)}); raise --duration for the hit ratio of all.`
      : `The first pass made all its ${count(requests)} requests.`;
  if (repeats <= 0) return first;
  const { hits, misses } = side.result;
  return (
    `${first} Then it was repeated, for ${(operationsOf(side) / requests).toFixed(1)} passes in all. ` +
    `Rates and latencies include the repeats, with which reads found ${percent(hits, hits + misses)} of their keys.`
  );
}
