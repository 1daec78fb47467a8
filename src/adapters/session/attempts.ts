/**
 * Repeats the write of a session that a failover has interrupted, within one deadline.
 *
 * No write can undo a logout that absent nodes hold. A write that rests on a read has a condition, so a node stores it
 * provisionally (native/store/provisional.h). Only new sessions and logouts may be written without one.
 */

import { uptimeMs } from '../../client/base/real-time.js';
import { BLANK, keepShape } from '../../client/base/shapes.js';
import { HengeError } from '../../index.js';

/**
 * The client repeats a lost write itself if the next leader can judge it. A second attempt is for the rest; the third
 * is for a second node.
 */
const ATTEMPTS_MAX = 3;

/** A request gets so long even if a blocked event loop has used up the deadline of its write. */
const REQUEST_MS_MIN = 100;

/** One deadline for all that a write waits for: earlier writes, and its own requests. */
export class WriteDeadline {
  readonly #beganAt = uptimeMs();

  /** A client that is still connecting learns the time of a failover, and so the default deadline, during the write. */
  constructor(private readonly deadlineMs: () => number) {}

  get hasPassed(): boolean {
    return uptimeMs() - this.#beganAt >= this.deadlineMs();
  }

  /** The deadline of the next request. */
  get msLeft(): number {
    const wholeMs = this.deadlineMs();
    return Math.max(wholeMs - Math.floor(uptimeMs() - this.#beganAt), Math.min(wholeMs, REQUEST_MS_MIN));
  }
}

keepShape(new WriteDeadline(BLANK));

/** One attempt at a write. `mayHaveRun`: an earlier one failed with `maybeApplied`. */
export type Attempt<T> = (deadline: WriteDeadline, mayHaveRun: boolean) => Promise<T>;

/** Runs `write`, which must be safe to repeat. */
export async function inAttempts<T>(write: Attempt<T>, deadline: WriteDeadline): Promise<T> {
  let mayHaveRun = false;
  for (let attempt = 1; ; attempt++) {
    try {
      return await write(deadline, mayHaveRun);
    } catch (error) {
      mayHaveRun ||= error instanceof HengeError && error.maybeApplied;
      if (attempt === ATTEMPTS_MAX || !wasInterrupted(error, deadline)) throw mayHaveRun ? afterDoubt(error) : error;
    }
  }
}

/** Whether the request has lost its leader or its replicas, so that another one may succeed. */
export function wasInterrupted(error: unknown, deadline: WriteDeadline): boolean {
  return (
    hasCode(error, 'CONNECTION_LOST') || (hasCode(error, 'NOT_ENOUGH_REPLICAS') && deadline.msLeft > REQUEST_MS_MIN)
  );
}

/** The error of a write of which an earlier request may have run. */
export function afterDoubt(error: unknown): unknown {
  if (!(error instanceof HengeError) || error.maybeApplied) return error;
  const message = `${error.message}; an earlier request of this call may have run`;
  return new HengeError(error.code, message, { maybeApplied: true, cause: error });
}

export function hasCode(error: unknown, code: HengeError['code']): boolean {
  return error instanceof HengeError && error.code === code;
}
