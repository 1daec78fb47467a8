/**
 * Reads that other copies serve instead of the leader. Each copy is asked for a part of the call.
 * The rules are in copy-read.ts and health.ts; this file applies them to links.
 *
 *   call ──▶ part to a copy ─▶ response ┐
 *        └─▶ part to a copy ─▶ response ┴▶ the newest completes the call
 *
 * A part gets a response or fails once. Responses that come after the call has ended are ignored.
 */

import { Hint, type ResponseFrame } from '../../protocol/index.js';
import { slotOf } from '../../ring/index.js';
import { type Call, ReadFlag } from '../calls/call.js';
import { CopyRead, type Quota } from '../calls/copy-read.js';
import { copyResponseOf, epochOf, respondWith } from '../calls/response.js';
import { LAST_TRY_MS, type RetryReasonKind } from '../calls/retry.js';
import type { NodeLink } from '../connection/link.js';
import type { ClusterMap } from './cluster-map.js';

export interface DetourEvents {
  /** Other copies served a call instead of its leader, for so many callers. */
  degraded(reads: number): void;
  /**
   * Too few copies responded, and the call is handed back. `newer`: a copy is in an epoch that this client does not
   * know yet, so the wrong copies may have been asked.
   */
  short(call: Call, newer?: { readonly link: NodeLink; readonly epoch: number }): void;
  isOverdue(call: Call): boolean;
}

export class Detours {
  constructor(
    private readonly map: ClusterMap,
    private readonly events: DetourEvents,
  ) {}

  /** The copies that can serve the call instead of its leader; undefined if there are too few. */
  copiesFor(call: Call): readonly Quota<NodeLink>[] | undefined {
    return call.isOrdinaryRead ? this.map.detourOf(slotOf(call.key)) : undefined;
  }

  /**
   * The copies for a call that its leader refused or lost. During a graceful stop the call waits for the next leader
   * while it has time, because the other copies may lack the last writes of the stopping one.
   */
  copiesAfter(call: Call, kind: RetryReasonKind, msLeft: number): readonly Quota<NodeLink>[] | undefined {
    const mayDetour = msLeft > 0 && (kind === 'notReady' || (kind === 'lost' && call.level !== ReadFlag.NEAREST));
    if (!mayDetour || !call.isOrdinaryRead) return undefined;
    const waits = kind === 'notReady' && msLeft > LAST_TRY_MS && this.map.hasStoppingCopy(slotOf(call.key));
    return waits ? undefined : this.copiesFor(call);
  }

  /** Asks these copies and completes the call, or hands it back through `short`. No pipeline may have the call. */
  begin(call: Call, quotas: readonly Quota<NodeLink>[]): void {
    const read = new CopyRead<NodeLink, ResponseFrame>(quotas);
    const epochKnown = this.map.routes?.topology.epoch ?? 0;
    let isOver = false;
    /** The one copy that counts the read as a hit or a miss. */
    let counter: NodeLink | undefined;
    const advance = (): void => {
      // Another copy would hold an overdue call until the next look at the deadlines.
      const isOverdue = this.events.isOverdue(call);
      for (let copy = isOver || isOverdue ? undefined : read.next(); copy !== undefined; copy = read.next()) ask(copy);
      if (isOver || (read.state === 'waiting' && !isOverdue)) return;
      isOver = true;
      if (call.isSettled) return;
      if (read.newest === undefined || read.state !== 'done') {
        this.events.short(call);
        return;
      }
      this.events.degraded(1 + (call.sharers?.length ?? 0));
      respondWith(call, { ...read.newest, hints: read.newest.hints | Hint.DEGRADED });
    };
    const ask = (copy: NodeLink): void => {
      const onResponse = (frame: ResponseFrame): void => {
        const epoch = epochOf(frame);
        if (epoch > epochKnown && !isOver) {
          isOver = true;
          if (!call.isSettled) this.events.short(call, { link: copy, epoch });
          return;
        }
        read.onResponse(copy, copyResponseOf(frame));
        advance();
      };
      const failed = (): void => {
        if (counter === copy) counter = undefined;
        read.failed(copy);
        advance();
      };
      counter ??= copy;
      copy.pipeline.adopt(call.partFor(ReadFlag.DEGRADED, onResponse, failed, counter === copy));
    };
    advance();
  }
}
