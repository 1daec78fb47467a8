/** One run of a loader, for one key or for a batch: its permit, its deadline, its async context and its report. */

import { HengeError } from '../base/errors.js';
import { appNow } from '../base/moment.js';
import { limitAppTime } from '../base/timers.js';
import type { Load } from './nesting.js';

/** One run of a loader of getOrSet or getOrSetMany. */
export interface LoaderRun {
  /** Start time, as of performance.now(). */
  readonly startedAt: number;
  /** How long the loader ran. */
  readonly seconds: number;
  /** It ran in the background, behind a stale value. */
  readonly isRefresh: boolean;
  /** What the loader threw, or LOAD_DEADLINE. The property exists only if it failed. */
  readonly error?: unknown;
}

/** The flight or the batch for which a loader runs. */
export interface Runner {
  readonly load: Load;
  readonly loadDeadlineMs: number;
  readonly isRefresh: boolean;
  readonly isAborted: boolean;
  readonly signal: AbortSignal;
  abort(reason: unknown): void;
  callLoader(): unknown;
  loaderEnded(run: LoaderRun): void;
}

/** Hot path of a miss: with a free permit, one promise and one timer. */
export function runLoader(runner: Runner): Promise<unknown> {
  const permit = runner.load.permits.acquire(runner.load);
  return permit === undefined ? runWithPermit(runner) : permit.then(() => runWithPermit(runner));
}

/** When the deadline passes, the loader's signal fires and the callers get an error. */
function runWithPermit(runner: Runner): Promise<unknown> {
  const { load, loadDeadlineMs, isRefresh } = runner;
  // All callers may have left while the loader waited for its permit.
  if (runner.isAborted) {
    load.permits.release(load);
    return Promise.reject(runner.signal.reason);
  }
  const startedAt = appNow();
  return new Promise((resolve, reject) => {
    let endOverdue: (() => void) | undefined;
    const end = (hasFailed: boolean, result: unknown): void => {
      endOverdue?.();
      if (!load.isRunning) return;
      cancelLimit();
      const run = { startedAt, seconds: (appNow() - startedAt) / 1_000, isRefresh };
      load.endIfAborted = undefined;
      load.permits.release(load);
      if (hasFailed) reject(result);
      else resolve(result);
      runner.loaderEnded(hasFailed ? { ...run, error: result } : run);
    };
    const cancelLimit = limitAppTime(() => {
      const message = `the loader did not end within ${loadDeadlineMs} ms`;
      const error = new HengeError('LOAD_DEADLINE', message, { key: load.task.key });
      runner.abort(error);
      const onEnd = load.permits.countOverdue(loadDeadlineMs);
      end(true, error);
      endOverdue = onEnd;
    }, loadDeadlineMs);
    load.endIfAborted = () => {
      if (runner.isAborted) end(true, runner.signal.reason);
    };
    const fail = (error: unknown): void => end(true, error);
    // A query builder runs when its `then` is called, so that happens in the load's async context too.
    load.enter(() => {
      try {
        Promise.resolve(runner.callLoader()).then((value) => end(false, value), fail);
      } catch (error) {
        fail(error);
      }
    });
  });
}
