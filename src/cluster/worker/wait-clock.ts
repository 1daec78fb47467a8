/**
 * The clock by which a failover waits for other nodes. A process that is paused or computing reads no responses, so
 * that time says nothing about its peers. The clock moves only at ticks, and so never between responses that have
 * arrived together.
 */
import { TICK_MS } from './ticks.js';

/** Longest time between two ticks that counts as waiting. */
const STEP_MS_MAX = 300;

export class WaitClock {
  nowMs = 0;
  #tickedAtMs = 0;
  #excludedMs = 0;

  constructor(private readonly monoMs: () => number) {}

  tick(): void {
    const elapsedMs = this.monoMs() - this.#tickedAtMs;
    // A tick's usual interval always counts. Otherwise a node that is busy from tick to tick would wait for ever.
    this.nowMs += Math.min(elapsedMs, Math.max(TICK_MS, elapsedMs - this.#excludedMs), STEP_MS_MAX);
    this.#tickedAtMs += elapsedMs;
    this.#excludedMs = 0;
  }

  /** Runs work whose duration is not waiting. */
  excluding(work: () => void): void {
    const beganAtMs = this.monoMs();
    work();
    this.#excludedMs += this.monoMs() - beganAtMs;
  }
}
