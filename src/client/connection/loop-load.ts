/** Whether the event loop is so busy that fewer socket writes are worth a wait. */

import { eventLoop } from '../base/timers.js';

/** Short, so that the calls after a burst are not held. */
const PERIOD_MS = 10;
/** A longer period had a callback that computes. A call that is put off would wait for the next such callback. */
const PERIOD_MS_MAX = 50;
const BUSY_SHARE_MIN = 0.7;
/** Holds make the loop less busy. */
const STILL_BUSY_SHARE_MIN = 0.5;

export class LoopLoad {
  isBusy = false;
  #activeMs = eventLoop.activeMs();
  #mayGain = false;

  constructor(private sampledAt: number) {}

  /** Hot path, once in a tick with calls. `mayGain`: a hold could save writes. A period without that is not busy. */
  tick(mayGain: boolean, nowMs: number): void {
    this.#mayGain ||= mayGain;
    const periodMs = nowMs - this.sampledAt;
    if (periodMs < PERIOD_MS) return;
    const activeMs = eventLoop.activeMs();
    const share = (activeMs - this.#activeMs) / periodMs;
    const mayHold = this.#mayGain && periodMs < PERIOD_MS_MAX;
    this.isBusy = mayHold && share >= (this.isBusy ? STILL_BUSY_SHARE_MIN : BUSY_SHARE_MIN);
    this.#activeMs = activeMs;
    this.#mayGain = false;
    this.sampledAt = nowMs;
  }
}
