/**
 * Counts the values that were not stored, although their calls succeeded: those that `getOrSet` loaded and the cluster
 * refused, and those of a trace that are too large for Henge. Later reads of their keys miss.
 */
import { setImmediate } from 'node:timers/promises';
import type { Driver } from '../../bench/load/index.js';
import type { Henge, HengeError } from '../../client/index.js';
import { count } from '../terminal.js';

/** By the code of the error, with the message of the first. */
export type Unstored = ReadonlyMap<string, { readonly values: number; readonly message: string }>;

export class UnstoredCount {
  #counts = new Map<string, { readonly values: number; readonly message: string }>();

  constructor(cluster: Henge | undefined) {
    cluster?.on('unstored', (_, error) => this.#add(error));
  }

  /** A Redis gets the same limit: the side that moves no large values would otherwise win on speed. */
  limiting(driver: Driver, valueBytesMax: number): Driver {
    const skip = (bytes: number) => {
      this.#add({ code: 'VALUE_TOO_LARGE', message: `Henge takes at most ${valueBytesMax} bytes, not ${bytes}` });
      // A closed loop of calls without I/O would keep timers and signals from running.
      return setImmediate();
    };
    return {
      ...driver,
      set: (key, value, ttlMs, tags) =>
        value instanceof Uint8Array && value.length > valueBytesMax
          ? skip(value.length)
          : driver.set(key, value, ttlMs, tags),
    };
  }

  /** The values since the last call. */
  async take(): Promise<Unstored> {
    // The client emits its events in a later tick.
    await setImmediate();
    const counts = this.#counts;
    this.#counts = new Map();
    return counts;
  }

  #add({ code, message }: Pick<HengeError, 'code' | 'message'>): void {
    const first = this.#counts.get(code);
    this.#counts.set(code, { values: (first?.values ?? 0) + 1, message: first?.message ?? message });
  }
}

export function mergeUnstored(parts: readonly Unstored[]): Unstored {
  const all = new Map<string, { values: number; message: string }>();
  for (const [code, { values, message }] of parts.flatMap((part) => [...part]))
    all.set(code, { values: values + (all.get(code)?.values ?? 0), message });
  return all;
}

const SMALLER = 'Raise --max-value on the nodes, or set smaller "values" in the workload file.';

/** Sentences for the terminal and the report. */
export function unstoredNotes(unstored: Unstored): string[] {
  return [...unstored].map(([code, { values, message }]) => {
    const what = values === 1 ? '1 value was' : `${count(values)} values were`;
    // The client's advice is for programs.
    const cause = code === 'VALUE_TOO_LARGE' ? `${message.split(';')[0]}. ${SMALLER}` : `${message}.`;
    return `${what} not stored (${code}), which lowers the hit ratio: ${cause}`;
  });
}
