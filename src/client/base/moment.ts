/**
 * A point in time on both clocks of the machine, for limits on the age of values. Neither clock is enough: the
 * monotonic one stands still while the machine is suspended, and the wall clock can be set back.
 */

export interface Moment {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

/** The monotonic clock of the app, so that its fake timers age values as its `Date` does. */
export const appNow = (): number => globalThis.performance.now();

export const momentAt = (monotonicMs: number): Moment => ({ monotonicMs, wallMs: Date.now() });

/** The time since the moment, by the clock that moved further. A step of the wall clock counts as time that passed. */
export const msSince = (moment: Moment, monotonicMs: number): number =>
  Math.max(monotonicMs - moment.monotonicMs, Math.abs(Date.now() - moment.wallMs));
