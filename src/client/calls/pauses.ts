/**
 * The pauses before retries. Each timer costs a write to a socket, and a thousand retries would take the processor from
 * the hand-over that they wait for. So in a crowd, pauses that end at about the same time share their timer.
 */

import { setTimeout } from '../base/timers.js';

const CROWD = 32;
/** Less than the margin that a retry keeps to its deadline. */
const SHARED_MS = 5;

export class Pauses {
  /** By the time of their end. */
  readonly #shared = new Map<number, Promise<unknown>>();

  /** `waiting`: the number of calls that pause. */
  wait(ms: number, { nowMs, waiting }: { readonly nowMs: number; readonly waiting: number }): Promise<unknown> {
    if (waiting < CROWD) return after(ms);
    const endMs = Math.ceil((nowMs + ms) / SHARED_MS) * SHARED_MS;
    const pause = this.#shared.get(endMs) ?? after(endMs - nowMs).then(() => this.#shared.delete(endMs));
    this.#shared.set(endMs, pause);
    return pause;
  }
}

const after = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
