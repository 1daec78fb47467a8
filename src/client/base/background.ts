/**
 * The work that a call leaves behind, for the option `waitUntil`. A serverless platform freezes the process after each
 * response, unless it was given a promise to wait for.
 *
 * Platforms find the request by the async context, and some refuse promises after the response. So the promise is
 * handed over in the caller's context, just before the call settles.
 */

import { abortable } from './abort.js';
import { setTimeout } from './timers.js';

/** Keeps a serverless function running until the promise resolves. The promise never rejects. */
export type WaitUntil = (promise: Promise<void>) => unknown;

/** Longest wait for work that is retried. A serverless function must not run for a whole outage. */
const POLLED_MS_MAX = 30_000;
const POLL_MS_MAX = 250;

interface Source {
  readonly waitUntil?: WaitUntil | undefined;
}

/** Undefined if neither the call nor its client has a `waitUntil`. */
export function backgroundOf(options: Source | undefined, settings: Source): Background | undefined {
  const waitUntil = options?.waitUntil ?? settings.waitUntil;
  return waitUntil && new Background(waitUntil);
}

export class Background {
  #openCount = 0;
  #onIdle: (() => void)[] = [];

  constructor(private readonly waitUntil: WaitUntil) {}

  /** Notes work that may outlast the call, and returns it. Open work may add more. */
  add<T>(work: Promise<T>): Promise<T> {
    const end = (): void => {
      if (--this.#openCount === 0) for (const resolve of this.#onIdle.splice(0)) resolve();
    };
    this.#openCount++;
    work.then(end, end);
    return work;
  }

  /** Notes work that has no promise of its own, because calls share it. */
  addWhile(isOpen: () => boolean): void {
    const poll = async (): Promise<void> => {
      for (let waitedMs = 0; waitedMs < POLLED_MS_MAX && isOpen();) {
        const pauseMs = Math.min(waitedMs + 1, POLL_MS_MAX);
        await new Promise((resolve) => setTimeout(resolve, pauseMs));
        waitedMs += pauseMs;
      }
    };
    if (isOpen()) void this.add(poll());
  }

  /** Settles like the call. If work is open by then, `waitUntil` gets one promise for all of it. */
  after<T>(call: Promise<T>): Promise<T> {
    return call.finally(() => {
      if (this.#openCount === 0) return;
      const idle = new Promise<void>((resolve) => this.#onIdle.push(resolve));
      Promise.try(this.waitUntil, idle).catch(warnOfFailure);
    });
  }
}

/** The caller's promise for work that goes on after its signal has fired. */
export function resultOf<T>(
  work: Promise<T>,
  signal: AbortSignal | undefined,
  background: Background | undefined,
  maybeApplied = false,
): Promise<T> {
  void background?.add(work);
  const call = signal === undefined ? work : abortable(work, signal, maybeApplied);
  return background === undefined ? call : background.after(call);
}

let hasWarned = false;

/** Next's `after` throws outside a request. The work goes on, so the call need not fail. */
function warnOfFailure(error: unknown): void {
  if (hasWarned) return;
  hasWarned = true;
  const message = `Henge: waitUntil failed, so background work may be frozen before it ends: ${String(error)}`;
  process.emitWarning(message, { code: 'HENGE_WAIT_UNTIL_FAILED' });
}
