/** Tells the user how a trace was read, and how far its replay can be trusted. */
import { percent } from '../../formats/wording.js';
import { Limit } from '../../protocol/index.js';
import { figure } from './request.js';
import type { RecordedTrace } from './trace.js';
import type { Workload } from './workload.js';

export function notesOn(trace: RecordedTrace, hasValues: boolean): Pick<Workload, 'traceNotes' | 'traceCaveats'> {
  const { calls, isCut, columns, ignored, valueBytes, mix, warmKeys, coverage } = trace;
  const large = valueBytes.reduce((count, bytes) => count + Number(bytes > Limit.VALUE_BYTES_DEFAULT), 0);
  const tooLarge =
    `Warning: keys with values above ${Limit.VALUE_BYTES_DEFAULT / 2 ** 20} MiB: ${figure(large)}. ` +
    'A node with the default --max-value does not store them; "values" in the workload file replaces the sizes';
  const requests = `${isCut ? 'the first ' : coverage.leftOut > 0 ? '' : 'all '}${figure(calls)} requests`;
  const kinds = Object.entries(mix).map(([kind, share]) => `${figure(Math.round(share * calls))} ${kind}`);
  const manner = mix.getOrSet === 1 ? 'as cache-aside' : `(${kinds.join(', ')})`;
  const warm = `Keys that are stored before the replay: ${figure(warmKeys)} of ${figure(valueBytes.length)}`;
  const traceCaveats = caveatsOf(trace, hasValues);
  const traceNotes = [
    `Replays ${requests} of a trace ${manner}${columns === undefined ? '' : `: ${columns}`}`,
    ...(warmKeys > 0 ? [warm] : []),
    ...(large > 0 ? [tooLarge] : []),
    ...traceCaveats,
    ...(ignored === undefined ? [] : [ignored]),
  ];
  return { traceNotes, traceCaveats };
}

function caveatsOf({ calls, isCut, hasSizes, warnings, coverage, reads }: RecordedTrace, hasValues: boolean): string[] {
  const { requests, leftOut } = coverage;
  const guess = (guessed: number, result: string) =>
    `The trace does not tell whether ${figure(guessed)} of ${figure(reads.all)} reads hit. They count as ${result}`;
  const points = (guessed: number) => `up to ${((100 * guessed) / reads.all).toFixed(1)} points`;
  return [
    reads.guessedMisses > 0 &&
      `${guess(reads.guessedMisses, 'misses')}, because a set follows. ` +
        `If your app updates keys that it found, its hit ratio was ${points(reads.guessedMisses)} higher`,
    reads.guessedHits > 0 &&
      `${guess(reads.guessedHits, 'hits')} of keys from before the trace. ` +
        `If your app reads keys that do not exist, its hit ratio was ${points(reads.guessedHits)} lower`,
    reads.expired > 0 &&
      `${figure(reads.expired)} of ${figure(reads.all)} reads came after their key's TTL had ended. A replay keeps ` +
        `no times, so they may hit, and your app's hit ratio was ${points(reads.expired)} lower`,
    !hasSizes && !hasValues && 'No sizes were read, so every value has 1 KiB',
    isCut && `Only the first ${figure(calls)} requests of the file were read; "requests" in a workload file sets that`,
    leftOut > 0 &&
      `The replay leaves out ${figure(leftOut)} of the trace's ${figure(requests)} requests ` +
        `(${percent(leftOut, requests)}), so its figures are for the rest only`,
    ...warnings.map((warning) => `Warning: ${warning}`),
  ].filter((caveat) => caveat !== false);
}
