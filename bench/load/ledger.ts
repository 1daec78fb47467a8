/**
 * Records which writes were acknowledged, key by key, and compares that with the values found later.
 *
 * Each key has one writer, which writes growing numbers. The ledger knows the last acknowledged number and the last one
 * tried. If a lower number is found than the first, writes were lost; a higher one than the second was never written.
 */
import { inLanes } from '../../src/bench/load/index.js';

export interface Verdict {
  /** Keys that have a number older than the last acknowledged one, or no value. */
  readonly lost: readonly number[];
  /** The number of acknowledged writes that are missing. */
  readonly lostWrites: number;
  /** Keys that have a value which was never written. */
  readonly foreign: readonly number[];
  readonly keys: number;
}

/** Reads in flight at once during the final check. */
const READS_MAX = 64;

export class Ledger {
  readonly #acknowledged: Uint32Array;
  readonly #tried: Uint32Array;

  constructor(readonly keys: number) {
    this.#acknowledged = new Uint32Array(keys);
    this.#tried = new Uint32Array(keys);
  }

  /** Begins a write, and returns its number. */
  begin(key: number): number {
    const next = (this.#tried[key] ?? 0) + 1;
    this.#tried[key] = next;
    return next;
  }

  acknowledged(key: number, number: number): void {
    if (number > this.acknowledgedOf(key)) this.#acknowledged[key] = number;
  }

  /** Notes an acknowledged increment. A counter's acknowledged number is its number of acknowledged increments. */
  counted(key: number): void {
    this.#acknowledged[key] = this.acknowledgedOf(key) + 1;
  }

  /** The last acknowledged number. A read that begins now must not return an older one. */
  acknowledgedOf(key: number): number {
    return this.#acknowledged[key] ?? 0;
  }

  /** Compares the final values, after all writes have ended. */
  async judge(read: (key: number) => Promise<number | undefined>): Promise<Verdict> {
    const [lost, foreign]: [number[], number[]] = [[], []];
    let lostWrites = 0;
    await inLanes(this.#tried.keys(), READS_MAX, async (key) => {
      const found = (await read(key)) ?? 0;
      const missing = this.acknowledgedOf(key) - found;
      if (missing > 0) {
        lost.push(key);
        lostWrites += missing;
      } else if (found > (this.#tried[key] ?? 0)) foreign.push(key);
    });
    return { lost, lostWrites, foreign, keys: this.keys };
  }
}
