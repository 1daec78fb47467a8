/**
 * Chooses the ids behind `--prefix` that a report shows as they are. Nodes send their larger ids, and only the sum over
 * all nodes tells which of them matter. An id with few keys may be a session's token, and is never shown.
 */
import { Tally } from './figures.js';
import { KEYS_MIN } from './groups.js';
import { endingAtStart } from './parts.js';

/** Leaves rows for the groups within them. */
const SHOWN_MAX = 12;
/** The least share of the items, the bytes or the reads. */
const SHARE_MIN = 0.01;

export interface IdTally {
  /** Begins with the prefix. */
  readonly shape: string;
  /** The text of the first `*` behind the prefix; empty if that is not known. */
  readonly id: string;
  readonly tally: Tally;
}

/** Returns the tallies by shape, and the beginnings of those shapes that have an id in place of its `*`. */
export function showIds(all: readonly IdTally[], prefix: string): { tallies: Map<string, Tally>; shown: string[] } {
  const rows = all.map(({ shape, id, tally }) => {
    const at = id === '' ? -1 : shape.indexOf('*', prefix.length);
    if (at < 0) return { shape, tally, start: '', named: shape };
    const [head, rest] = [shape.slice(0, at) + id, shape.slice(at + 1)];
    return { shape, tally, start: head + endingAtStart(rest), named: head + rest };
  });
  const whole = rows.reduce((sum, { tally }) => sum.add(tally), new Tally());
  const shown = [...sumBy(rows, ({ start }) => start)]
    .filter(([start, tally]) => start !== '' && tally.keys >= KEYS_MIN.report && tally.shareOf(whole) >= SHARE_MIN)
    .sort(([, a], [, b]) => b.shareOf(whole) - a.shareOf(whole))
    .slice(0, SHOWN_MAX)
    .map(([start]) => start);
  return { tallies: sumBy(rows, ({ shape, start, named }) => (shown.includes(start) ? named : shape)), shown };
}

function sumBy<Row extends { tally: Tally }>(rows: readonly Row[], nameOf: (row: Row) => string): Map<string, Tally> {
  const sums = new Map<string, Tally>();
  for (const row of rows) sums.set(nameOf(row), (sums.get(nameOf(row)) ?? new Tally()).add(row.tally));
  return sums;
}
