/** A request's place in the window of one connection, from its arrival until it leaves the pipeline. */

import { Opcode, RequestFlag } from '../../../protocol/index.js';
import type { Bulk, Call, Pacing } from '../../calls/call.js';
import type { ValueSizes } from '../../calls/value-sizes.js';

/** Small, medium and large requests are in different lanes. */
const MEDIUM_BYTES = 1_024;
const LARGE_BYTES = 32_768;
/** So are those of short, medium and long lists. */
const SHORT_LIST = 64;
const MEDIUM_LIST = 1_024;
/** Deletes, and the requests of tags and locks. */
export const URGENT_LANE = 0;

export class Ticket<Lane = unknown> implements Pacing {
  isWaiting = false;
  wasPaced = false;
  /** The bytes that it holds of the window; 0 while it is not in flight. */
  cost = 0;
  /** Deletes, invalidations and locks fail only at their deadline. */
  isUrgent = false;
  /** Set by the window before any use. */
  lane!: Lane;
  /** While it waits: since when, in real time, and its neighbours in the lane. */
  sinceMs = 0;
  previous: Ticket<Lane> | undefined = undefined;
  next: Ticket<Lane> | undefined = undefined;
  /** Only a waiting read has it: see WaitingReads. */
  keyHash = 0;
  earlierRead: Ticket | undefined = undefined;
  /** Continues the queue of its key, if further calls wait there. */
  onLeave: ((isSent: boolean) => void) | undefined = undefined;
  readonly fetchesValue: boolean;

  constructor(
    readonly call: Call,
    readonly bulk: Bulk | undefined,
    readonly deadlineMs: number,
    readonly sizes: ValueSizes,
  ) {
    this.fetchesValue = call.opcode === Opcode.GET && (call.flags & RequestFlag.NO_VALUE) === 0;
  }

  /** The size of the request with its response. */
  get expectedBytes(): number {
    return Math.ceil(Math.max(this.call.bytes, this.fetchesValue ? this.sizes.meanBytes : 0));
  }

  /** Requests share a lane if they cost about the same, wait for the same, and have about as much time. */
  get laneId(): number {
    const { call, bulk, expectedBytes } = this;
    if (bulk === undefined && this.isUrgent) return URGENT_LANE;
    const list = bulk === undefined ? 0 : 1 + +(bulk.size > SHORT_LIST) + +(bulk.size > MEDIUM_LIST);
    const kind = +(call.opcode === Opcode.GET) | (+call.isServedAtOnce << 1) | (+this.isUrgent << 2);
    const size = +(expectedBytes >= MEDIUM_BYTES) + +(expectedBytes >= LARGE_BYTES);
    // Deadlines within a factor of four.
    const time = ((Math.clz32(this.deadlineMs) + 1) & ~1) | +(bulk?.renewsDeadlines === true);
    return 1 + (kind | (size << 3) | (list << 5) | (time << 7));
  }

  /** The deadline of a bulk call counts from its last progress. Callers that share the request did not ask for that. */
  renew(progressAt: number): void {
    const { call } = this;
    if (this.bulk?.renewsDeadlines && call.sharers?.at(-1)?.deadlineAt === undefined)
      call.deadlineAt = Math.max(call.deadlineAt, progressAt + this.deadlineMs);
  }
}
