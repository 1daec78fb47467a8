/**
 * The client's clears that have not taken effect, and the calls behind them. A clear is a call on every key with its
 * prefix, so later writes wait for it. A read at `primary` or `nearest` is a miss instead.
 */

import { Opcode } from '../../protocol/index.js';
import { resolveLater } from '../base/clock.js';
import type { Key } from '../base/key.js';
import type { Draft } from '../calls/request.js';
import { missOf } from '../calls/response.js';
import type { RequestRouter } from '../routing/request-router.js';
import type { BulkList } from './bulk-list.js';
import { idOf } from './key-table.js';
import { isOrdinaryRead, mayMissAtOnce } from './reads-behind.js';
import { isStalled, STALLED_MS, stalledMsOf } from './stalls.js';
import { lateError, type Waiter } from './waiter.js';

interface Held {
  readonly waiter: Waiter;
  readonly isEncoded: boolean;
  readonly isBehindWrite: boolean;
}

export class Clear {
  readonly id: string;
  readonly onEnd: (() => void)[] = [];
  /** When it last waited for this client's own work on its keys. Its deadline counts from there. */
  progressAt: number;
  /** A write waits for it, or a read at `quorum`. */
  holdsOrderedCall = false;
  readonly #steadySinceMs: number;
  #beganAt = Number.POSITIVE_INFINITY;
  #held: Held[] = [];
  /** The keys to which a held write may give a value. */
  readonly #written = new Set<string>();

  constructor(
    private readonly router: RequestRouter,
    prefix: Key,
    readonly sequence: number,
    /** The earlier bulk calls that have some of its keys. */
    readonly lists: readonly BulkList[],
  ) {
    this.id = idOf(prefix);
    this.progressAt = router.now;
    this.#steadySinceMs = router.steadyAt(this.progressAt);
  }

  /** The earlier calls have ended, and it is sent. */
  begin(): void {
    this.#beganAt = this.router.now;
  }

  hold(waiter: Waiter, isEncoded: boolean): void {
    const { opcode, key } = waiter.draft;
    const held = { waiter, isEncoded, isBehindWrite: this.#written.has(idOf(key)) };
    if (opcode !== Opcode.GET && opcode !== Opcode.TOUCH && opcode !== Opcode.DELETE) this.#written.add(idOf(key));
    this.holdsOrderedCall ||= !isOrdinaryRead(waiter.draft);
    if (!this.#miss(held)) this.#held.push(held);
  }

  sweep(): void {
    this.#held = this.#held.filter((held) => !this.#miss(held) && !this.#expire(held.waiter));
  }

  /** The calls that may go on. */
  release(): readonly Held[] {
    for (const { waiter } of this.#held) waiter.sinceMs = this.#sinceMsOf(waiter);
    return this.#held;
  }

  #miss({ waiter: { draft, sinceMs, resolve }, isBehindWrite }: Held): boolean {
    if (!isOrdinaryRead(draft)) return false;
    const msLeft = sinceMs + draft.deadlineMs - this.router.now;
    const wait = { steadySinceMs: this.#steadySinceMs, msLeft, mayAwaitLostNode: true };
    if (!isStalled(this.router, draft, wait) && (isBehindWrite || this.#awaitsLease(draft, msLeft))) return false;
    if (isBehindWrite) this.router.countDegraded(1);
    resolve(resolveLater(missOf(draft.resultKind)));
    return true;
  }

  /** A read that wants a fill lease waits while it could still get one. */
  #awaitsLease(draft: Draft, msLeft: number): boolean {
    const { router } = this;
    if (mayMissAtOnce(draft) || router.now - this.#beganAt >= stalledMsOf(router, draft.key)) return false;
    return msLeft > Math.min(STALLED_MS + router.roundTripMsOf(draft.key), draft.deadlineMs / 2);
  }

  #expire(waiter: Waiter): boolean {
    const isLate = this.router.isOverdue(this.#sinceMsOf(waiter) + waiter.draft.deadlineMs);
    if (isLate) waiter.reject(lateError(waiter.draft));
    return isLate;
  }

  /** A bulk call without a deadline of its own lasts as long as there is progress. */
  #sinceMsOf({ draft, sinceMs }: Waiter): number {
    return draft.bulk?.renewsDeadlines ? Math.max(sinceMs, this.progressAt) : sinceMs;
  }
}
