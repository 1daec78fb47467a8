/**
 * Lets a link give up a working connection without failing a call. Unsent requests are held back until all sent ones
 * have their responses, so none is in doubt and none overtakes another. If that takes too long, the connection stays.
 */

import type { Deadlines } from '../base/deadlines.js';
import { queueMicrotask } from '../base/timers.js';
import type { Pipeline } from './pipeline.js';

/** Time that a held call keeps besides its round trip. */
const RESERVE_MS = 50;

export class Drain {
  #ended: ((isDrained: boolean) => void) | undefined;
  #untilMs = 0;

  constructor(
    private readonly pipeline: Pipeline,
    private readonly deadlines: Deadlines,
    private readonly msMax: () => number,
  ) {}

  get isUnderWay(): boolean {
    return this.#ended !== undefined;
  }

  /** Replaces a drain under way. `ended` is called once, and never from within this call. */
  begin(ended: (isDrained: boolean) => void): void {
    this.end(false);
    this.#ended = ended;
    this.#untilMs = this.deadlines.steady.now() + this.msMax();
    this.pipeline.holdBack(true);
    queueMicrotask(this.look);
  }

  /** Ends the drain if it is done or overdue. The link's next sweep releases calls that are still held back. */
  readonly look = (): void => {
    if (!this.isUnderWay) return;
    const nowMs = this.deadlines.now();
    const reserveMs = RESERVE_MS + this.pipeline.vitals.roundTrip.usualMs;
    const isUrgent = this.pipeline.waiting(false).some((call) => call.deadlineAt - nowMs < reserveMs);
    if (this.pipeline.waiting(true).length === 0) this.end(true);
    else if (isUrgent || this.deadlines.steady.at(nowMs) >= this.#untilMs) this.end(false);
  };

  end(isDrained: boolean): void {
    const ended = this.#ended;
    this.#ended = undefined;
    ended?.(isDrained);
  }
}
