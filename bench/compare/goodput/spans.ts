/** The figures of a step of the load, from the times at which calls began and ended. Pure. */

export interface Span {
  readonly fromMs: number;
  /** Infinity while a call is under way. */
  readonly toMs: number;
}

/** A call counts when it ends, so that a queue which drains later adds nothing to the step. */
export function timelyPerSecond(successes: readonly Span[], step: Span, deadlineMs: number): number {
  const ended = successes.filter(({ toMs }) => toMs >= step.fromMs && toMs < step.toMs);
  return (1_000 * ended.filter(({ fromMs, toMs }) => toMs - fromMs <= deadlineMs).length) / (step.toMs - step.fromMs);
}

/** The greatest age that a call had during the step, even if it began earlier or has not ended. */
export function longestWaitMs(calls: readonly Span[], step: Span): number {
  const waiting = calls.filter(({ toMs }) => toMs >= step.fromMs);
  return Math.max(0, ...waiting.map(({ fromMs, toMs }) => Math.min(toMs, step.toMs) - fromMs));
}
