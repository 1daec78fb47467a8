/**
 * When tags were last invalidated, in bounded memory. Times are milliseconds since 1970.
 *
 * The latest tags have a row each. Older ones move to a Bloom filter of times, which errs only towards "dead".
 */
import { hashOf } from './tags.js';

export type Verdict = 'fresh' | 'stale' | 'dead';

/** Values from before `endedAt` are dead. Those from before `staleAt` are stale until `staleUntil`, and then dead. */
export type Row = readonly [id: string, endedAt: number, staleAt: number, staleUntil: number];

/** Keeps a full ledger below 150 KB as text. */
const ROWS_MAX = 2_048;
/** 4 MB. With 20,000 tags in it, the filter errs for one other tag in 2,500; with 100,000, for one in 12. */
const FILTER_SLOTS = 2 ** 19;

/** 66 bits. A collision only costs a load. */
const idOf = (tag: string): string => hashOf(tag).slice(0, 11);

export const rowOf = (tag: string, at: number, staleMs: number): Row =>
  staleMs > 0 ? [idOf(tag), 0, at, Math.ceil(at + staleMs)] : [idOf(tag), at, 0, 0];

export const timeOfRow = ([, endedAt, staleAt]: Row): number => Math.max(endedAt, staleAt);

function slotsOf(id: string): number[] {
  const bytes = Buffer.from(id, 'base64url');
  return [0, 1, 2, 3].map((step) => (bytes.readUInt32LE(0) + step * bytes.readUInt32LE(4)) % FILTER_SLOTS);
}

export class Ledger {
  /** The last changed comes last. */
  readonly #rows = new Map<string, Row>();
  #filter: Float64Array | undefined;
  /** Invalidations up to this time may have no row. */
  forgottenUntil = 0;
  /** Counts the calls of add(). */
  changes = 0;

  get rows(): Row[] {
    return [...this.#rows.values()];
  }

  add(row: Row): void {
    this.changes++;
    const known = this.#rows.get(row[0]);
    this.#rows.delete(row[0]);
    this.#rows.set(row[0], known ? merged(known, row) : row);
    if (this.#rows.size <= ROWS_MAX) return;
    const oldest = this.#rows.values().next().value as Row;
    const at = timeOfRow(oldest);
    this.#rows.delete(oldest[0]);
    this.#filter ??= new Float64Array(FILTER_SLOTS);
    for (const slot of slotsOf(oldest[0])) this.#filter[slot] = Math.max(this.#filter[slot] as number, at);
    this.forgottenUntil = Math.max(this.forgottenUntil, at);
  }

  /** Whether the ledger knows of this invalidation, or of a later one of its tag. */
  has(row: Row): boolean {
    const known = this.#rows.get(row[0]);
    return timeOfRow(row) <= Math.max(known ? timeOfRow(known) : 0, this.#filteredAt(row[0]));
  }

  /** What the rows say of a value that was current at `since`. */
  judge(tags: readonly string[], since: number, now: number): Verdict {
    let verdict: Verdict = 'fresh';
    for (const tag of this.#rows.size > 0 ? tags : []) {
      const id = idOf(tag);
      const [, endedAt = 0, staleAt = 0, staleUntil = 0] = this.#rows.get(id) ?? [];
      if (Math.max(endedAt, this.#filteredAt(id)) > since || (staleAt > since && staleUntil <= now)) return 'dead';
      if (staleAt > since) verdict = 'stale';
    }
    return verdict;
  }

  #filteredAt(id: string): number {
    const filter = this.#filter;
    return filter ? Math.min(...slotsOf(id).map((slot) => filter[slot] as number)) : 0;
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

/** The time as Next measures it. Date.now() would count as dynamic data in a prerender. */
export const now = (): number => performance.timeOrigin + performance.now();
