/** When tags were last invalidated, for a bounded number of tags. Times are milliseconds since 1970. */
import { hashOf } from './tags.js';

export type Verdict = 'fresh' | 'stale' | 'dead';

/** Values from before `endedAt` are dead. Those from before `staleAt` are stale until `staleUntil`, and then dead. */
export type Row = readonly [id: string, endedAt: number, staleAt: number, staleUntil: number];

/** Keeps a full ledger below 150 KB as text. */
const ROWS_MAX = 2_048;

/** 66 bits. A collision only costs a load. */
const idOf = (tag: string): string => hashOf(tag).slice(0, 11);

export const rowOf = (tag: string, at: number, staleMs: number): Row =>
  staleMs > 0 ? [idOf(tag), 0, at, Math.ceil(at + staleMs)] : [idOf(tag), at, 0, 0];

export class Ledger {
  /** The last changed comes last. */
  readonly #rows = new Map<string, Row>();
  /** Invalidations up to this time may have been dropped. */
  forgottenUntil = 0;

  get rows(): Row[] {
    return [...this.#rows.values()];
  }

  add(row: Row): void {
    const known = this.#rows.get(row[0]);
    this.#rows.delete(row[0]);
    this.#rows.set(row[0], known ? merged(known, row) : row);
    if (this.#rows.size <= ROWS_MAX) return;
    const [id, endedAt, staleAt] = this.#rows.values().next().value as Row;
    this.#rows.delete(id);
    this.forgottenUntil = Math.max(this.forgottenUntil, endedAt, staleAt);
  }

  /** What the rows say of a value that was current at `since`. */
  judge(tags: readonly string[], since: number, now: number): Verdict {
    let verdict: Verdict = 'fresh';
    for (const tag of this.#rows.size > 0 ? tags : []) {
      const [, endedAt = 0, staleAt = 0, staleUntil = 0] = this.#rows.get(idOf(tag)) ?? [];
      if (endedAt > since || (staleAt > since && staleUntil <= now)) return 'dead';
      if (staleAt > since) verdict = 'stale';
    }
    return verdict;
  }
}

export const worstOf = (one: Verdict, other: Verdict): Verdict => (one === 'fresh' || other === 'dead' ? other : one);

/** As in the cluster, a second invalidation does not prolong the time for which values are stale. */
function merged(one: Row, other: Row): Row {
  const [early, late] = one[2] <= other[2] ? [one, other] : [other, one];
  const isOver = early[3] <= late[2];
  const endedAt = Math.max(one[1], other[1], isOver ? early[2] : 0);
  return [one[0], endedAt, late[2], isOver ? late[3] : Math.min(early[3], late[3])];
}
