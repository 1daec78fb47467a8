/**
 * The client's clears that have not taken effect. A clear is a call on every key with its prefix, so it holds the
 * queues of those keys. A read at `primary` or `nearest` is a miss instead of waiting, unless a write lies between.
 */

import type { Key } from '../base/key.js';
import type { RequestRouter } from '../routing/request-router.js';
import type { BulkList } from './bulk-list.js';
import { idOf } from './key-table.js';
import { STALLED_MS, stalledMsOf } from './stalls.js';

/** A key's queue, as a clear sees it. */
export interface ClearedQueue {
  afterClear(clear: Clear): void;
}

export class Clear {
  readonly id: string;
  readonly onEnd: (() => void)[] = [];
  /** The queues that it holds. */
  readonly queues = new Set<ClearedQueue>();
  /** When it was called, on the steady clock. */
  readonly steadySinceMs: number;
  /** When it last waited for this client's own work on its keys. Its deadline counts from there. */
  progressAt: number;
  /** A write waits for it, or a read at `quorum`. */
  holdsOrderedCall = false;
  /** When the earlier calls had ended, and it was sent. */
  beganAt = Number.POSITIVE_INFINITY;

  constructor(
    private readonly router: RequestRouter,
    prefix: Key,
    readonly sequence: number,
    /** The earlier bulk calls that have some of its keys. */
    readonly lists: readonly BulkList[],
  ) {
    this.id = idOf(prefix);
    this.progressAt = router.now;
    this.steadySinceMs = router.steadyAt(this.progressAt);
  }

  /** Whether a read behind it could still get a fill lease. */
  leavesTimeForLease(key: Key, { msLeft, deadlineMs }: Record<'msLeft' | 'deadlineMs', number>): boolean {
    const { router } = this;
    if (router.now - this.beganAt >= stalledMsOf(router, key)) return false;
    return msLeft > Math.min(STALLED_MS + router.roundTripMsOf(key), deadlineMs / 2);
  }
}

/** The last of these clears that comes before the call. `id`: see idOf. */
export const clearBefore = (clears: readonly Clear[], id: string, sequence: number): Clear | undefined =>
  clears.findLast((clear) => clear.sequence < sequence && id.startsWith(clear.id));
