/**
 * Tells whether the writes before a read wait for a lost or overloaded node. Only then may the read go without them.
 *
 * A write may need other nodes than its key's leader: for its replicas, tags or chunks, or for a clear before it. So
 * the evidence is that some node is in trouble, and that the write takes longer than it would on sound nodes. That time
 * is measured on the steady clock, which a slow event loop does not advance.
 */

import type { Key } from '../base/key.js';
import type { Draft } from '../calls/request.js';
import { LAST_TRY_MS } from '../calls/retry.js';
import type { RequestRouter } from '../routing/request-router.js';

/** On the steady clock this is at least seven iterations of the event loop, more than any write needs. */
export const STALLED_MS = 100;
const STALLED_ROUND_TRIPS = 4;

export interface Wait {
  /** When it began, on the steady clock. */
  readonly steadySinceMs: number;
  /** The time until the read's deadline. */
  readonly msLeft: number;
  /** False if the writes wait for something else, or if no copy could serve the read. */
  readonly mayAwaitLostNode: boolean;
}

export const stalledMsOf = (router: RequestRouter, key: Key): number =>
  STALLED_MS + STALLED_ROUND_TRIPS * router.roundTripMsOf(key);

export function isStalled(router: RequestRouter, { key, deadlineMs }: Draft, wait: Wait): boolean {
  const waitedMs = router.steadyAt(router.now) - wait.steadySinceMs;
  if (waitedMs < Math.min(stalledMsOf(router, key), deadlineMs / 2)) return false;
  if (wait.mayAwaitLostNode && router.hasLostNode) return true;
  // An overload may pass, and refusals usually end with a hand-over. So the read waits while it has time.
  if (2 * wait.msLeft > deadlineMs) return false;
  return router.hasOverloadedNode || (wait.msLeft <= LAST_TRY_MS && router.hasRefusingNode);
}
