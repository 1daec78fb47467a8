/**
 * Tells whether the writes before a read wait for a lost or overloaded node. Only then may the read go without them.
 *
 * A write may need other nodes than its key's leader: for its replicas, tags or chunks, or for a clear before it. So
 * the evidence is that some node is in trouble, and that the write takes longer than it would on sound nodes. That time
 * is measured on the steady clock, which a slow event loop does not advance.
 */

import type { Key } from '../base/key.js';
import { LAST_TRY_MS } from '../calls/retry.js';
import type { RequestRouter } from '../routing/request-router.js';

/** On the steady clock this is at least seven iterations of the event loop, more than any write needs. */
export const STALLED_MS = 100;
const STALLED_ROUND_TRIPS = 4;
/** The longer refusals have lasted, the more writes go at their end, and delay a read that is sent then. */
const LAST_TRY_SHARE = 0.2;

/** A read's wait. */
export interface Wait {
  /** When it began, on the steady clock. */
  readonly steadySinceMs: number;
  readonly deadlineMs: number;
  readonly msLeft: number;
  /** The time since the call of a failed write of the key, whose late delete has not run. */
  readonly owedMs?: number;
}

export const stalledMsOf = (router: RequestRouter, key: Key): number =>
  STALLED_MS + STALLED_ROUND_TRIPS * router.roundTripMsOf(key);

export function isStalled(router: RequestRouter, key: Key, wait: Wait): boolean {
  const { steadySinceMs, deadlineMs, msLeft, owedMs = 0 } = wait;
  // An overload may pass, and refusals usually end with a hand-over. So the read waits for those while it has time.
  const isLate = 2 * msLeft <= deadlineMs;
  const isLastTry = msLeft <= Math.max(LAST_TRY_MS, LAST_TRY_SHARE * deadlineMs);
  const stalledMs = stalledMsOf(router, key);
  const isHeldUp = isLate && (router.hasOverloadedNode || awaitsReplica(router, stalledMs, deadlineMs));
  // Its key may have waited that long already. Thousands of reads that each wait anew would overload this process.
  const hasKeyWaited = owedMs > Math.max(deadlineMs / 2, deadlineMs - LAST_TRY_MS);
  const isRefused = (hasKeyWaited || (isLate && isLastTry)) && router.hasRefusingNode;
  const hasTrouble = router.hasLostNode || isHeldUp || isRefused;
  return hasTrouble && router.steadyAt(router.now) - steadySinceMs >= Math.min(stalledMs, deadlineMs / 2);
}

/**
 * Only its leader may notice that a replica is silent. The round trips of another, slower node are no sign of that,
 * unless they leave the read no time.
 */
function awaitsReplica(router: RequestRouter, stalledMs: number, deadlineMs: number): boolean {
  const slowestMs = STALLED_MS + STALLED_ROUND_TRIPS * router.roundTripMsMax;
  return router.replicaWaitMs >= Math.max(stalledMs, Math.min(slowestMs, deadlineMs / 2));
}
