/**
 * Rejects calls that were never accepted, in a later iteration as `rejectLater` does. Only the first call of a burst
 * gets its error at once, with its caller's stack. The others get theirs in slices, so that the errors die young.
 */

import { rejectLater } from '../base/clock.js';
import type { HengeError } from '../base/errors.js';
import { eventLoop, queueMicrotask } from '../base/timers.js';
import type { Reject } from './call.js';
import type { Draft } from './request.js';
import { type Destination, requestError } from './request-error.js';

/** The errors of a slice fit into the garbage collector's young generation. */
const SLICE_CALLS = 4_096;

interface Refused extends Pick<Draft, 'opcode' | 'key'> {
  readonly error: HengeError;
  readonly destination: Destination | undefined;
  readonly reject: Reject;
}

export class Refusals {
  #burst: Refused[] | undefined;

  add(error: HengeError, draft: Draft, destination: Destination | undefined): Promise<never> {
    const burst = this.#burst;
    if (burst !== undefined) {
      // The caller may reuse its buffer.
      const key = typeof draft.key === 'string' ? draft.key : Buffer.from(draft.key);
      return new Promise((_, reject) => burst.push({ opcode: draft.opcode, key, error, destination, reject }));
    }
    const first = rejectLater(requestError(error, draft, destination));
    const others: Refused[] = [];
    this.#burst = others;
    eventLoop.setImmediate(() => {
      this.#burst = undefined;
      rejectInSlices(others.reverse());
    });
    return first;
  }
}

function rejectInSlices(lastFirst: Refused[]): void {
  for (const call of lastFirst.splice(-SLICE_CALLS).reverse()) {
    call.reject(requestError(call.error, call, call.destination));
  }
  if (lastFirst.length > 0) queueMicrotask(() => rejectInSlices(lastFirst));
}
