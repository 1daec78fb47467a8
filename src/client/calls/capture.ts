/** One executor for all promises, so that no closure is made per request. */

import type { Reject, Resolve } from './call.js';

/** The functions of the promise that was last made with `capture`. */
export let lastResolve: Resolve;
export let lastReject: Reject;

export const capture = (resolve: Resolve, reject: Reject): void => {
  lastResolve = resolve;
  lastReject = reject;
};
