/** Support for AbortSignal. Calls without a signal never come here. */

import { setMaxListeners } from 'node:events';
import { HengeError } from './errors.js';

/** Rejects with ABORTED when the signal fires. The work behind the promise goes on, and its outcome is ignored. */
export function abortable<T>(promise: Promise<T>, signal: AbortSignal, maybeApplied = false): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(abortError(signal, maybeApplied));
    if (signal.aborted) abort();
    // Any number of calls may share a signal. Node would suspect a leak.
    setMaxListeners(0, signal);
    signal.addEventListener('abort', abort, { once: true });
    promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort));
  });
}

export function abortError(signal: AbortSignal, maybeApplied = false): HengeError {
  return new HengeError('ABORTED', 'the call was aborted', { cause: signal.reason, maybeApplied });
}
