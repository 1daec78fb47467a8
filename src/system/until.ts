/** Waits for conditions, and gives up waiting. */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';

/** Checks a condition every `pauseMs`. Resolves to false if it does not hold within `msMax`. */
export async function until(holds: () => boolean | Promise<boolean>, pauseMs: number, msMax: number): Promise<boolean> {
  const endMs = performance.now() + msMax;
  while (!(await holds())) {
    if (performance.now() >= endMs) return false;
    await sleep(pauseMs);
  }
  return true;
}

/** Resolves like `run`, or rejects with the reason of `signal` as soon as that is aborted. */
export async function unless<T>(signal: AbortSignal, run: () => Promise<T>): Promise<T> {
  signal.throwIfAborted();
  return Promise.race([run(), once(signal, 'abort').then(() => Promise.reject(signal.reason))]);
}
