/**
 * An hour of a node's figures, for the dashboard's curves. The page sums up its newest figures in the same way.
 *
 * A node that restarts or leaves takes its notes along. So each node also notes how many slots it led, which tells how
 * much of the cluster the remaining notes cover (joined-history.ts).
 */
import type { NativeStats } from '../store/index.js';

/** Counters that together are a node's operations. */
export const OPERATIONS = [
  'hits',
  'misses',
  'otherReads',
  'sets',
  'deletes',
  'increments',
  'appends',
  'touches',
] as const;
/** Clients' commands come first in `durations`. */
const COMMANDS = 8;

export const EVERY_MS = 30_000;
const COUNT_MAX = 121;

/** Growing numbers. `microseconds` counts clients' commands by the time that they took, to the next power of two. */
export function summaryOf({ durations, hits, misses, busy, outOfMemory, protocolErrors, ...more }: NativeStats) {
  const counters = { hits, misses, ...more };
  const microseconds = durations[0]?.microseconds.map((_, power) =>
    durations.slice(0, COMMANDS).reduce((sum, each) => sum + (each.microseconds[power] ?? 0), 0),
  );
  const operations = OPERATIONS.reduce((sum, name) => sum + counters[name], 0);
  const refused = busy + outOfMemory + protocolErrors + counters.redisRefused;
  return { operations, hits, misses, evictions: more.evictions, refused, microseconds };
}
export type Summary = ReturnType<typeof summaryOf>;

/** Nodes of 0.7.0 note only the summary. */
export interface Note extends Summary {
  readonly atMs?: number;
  /** The sum of the times for which the node has led each slot. */
  readonly ledSlotMs?: number;
}

/** Moments are numbers of half minutes since 1970, so those of several nodes belong together. */
export type Past = readonly (readonly [moment: number, note: Note])[];

/** Stands in place of a moment, for a note that was made on request. */
export const PRESENT = Number.MAX_SAFE_INTEGER;

export class History {
  #past: Past = [];
  #timer: NodeJS.Timeout | undefined;
  #slots: number | undefined;
  #ledSlotMs = 0;
  #countedAtMs = performance.now();

  constructor(private readonly read: () => NativeStats) {
    this.#note();
  }

  past(withPresent: boolean): Past {
    return withPresent ? [...this.#past, [PRESENT, this.#present()]] : this.#past;
  }

  /** The node leads this many slots from now on. The first number counts from its start. */
  leads(slots: number): void {
    this.#slots ??= slots;
    this.#count();
    this.#slots = slots;
  }

  close(): void {
    clearTimeout(this.#timer);
  }

  #count(): void {
    if (this.#slots === undefined) return;
    const nowMs = performance.now();
    this.#ledSlotMs += this.#slots * (nowMs - this.#countedAtMs);
    this.#countedAtMs = nowMs;
  }

  #present(): Note {
    this.#count();
    return { ...summaryOf(this.read()), atMs: Date.now(), ledSlotMs: Math.round(this.#ledSlotMs) };
  }

  #note(): void {
    const moment = Math.floor(Date.now() / EVERY_MS);
    const earlier = this.#past.filter(([before]) => before < moment);
    this.#past = [...earlier, [moment, this.#present()] as const].slice(-COUNT_MAX);
    // A timer may fire a millisecond early.
    this.#timer = setTimeout(() => this.#note(), EVERY_MS + 2 - (Date.now() % EVERY_MS)).unref();
  }
}
