/** A request's place in the window of one connection, from its arrival until it leaves the pipeline. */

import { Opcode } from '../../../protocol/index.js';
import { BLANK, keepShape } from '../../base/shapes.js';
import type { Bulk, Call, Pacing } from '../../calls/call.js';
import type { ValueSizes } from '../../calls/value-sizes.js';

/** Requests of different sizes are in different lanes, and so are single reads of unknown size. */
export const Size = { TINY: 0, SMALL: 1, MEDIUM: 2, LARGE: 3, UNKNOWN: 4 } as const;
const SMALL_BYTES = 256;
export const MEDIUM_BYTES = 1_024;
const LARGE_BYTES = 32_768;
/** So are those of short, medium and long lists. */
const SHORT_LIST = 64;
const MEDIUM_LIST = 1_024;
/** So are writes for different replicas. Each lane has a window, and those add up, so some replicas share one. */
const COPIES_LANES = 4;
const USUAL_DEADLINE_MS = 1_000;

export const sizeOfLane = (laneId: number): number => (laneId >> 3) & 7;

export class Ticket<Lane = unknown> implements Pacing {
  isWaiting = false;
  wasPaced = false;
  /** The bytes that it holds of the window; 0 while it is not in flight. */
  cost = 0;
  /** The bytes of the calls before it that went without a ticket. It stands for them. */
  carried = 0;
  /** Its lane's cost when it was sent. */
  ahead = 0;
  /** Deletes, invalidations and locks fail only at their deadline. */
  isUrgent = false;
  /** It is in flight, and one of many reads whose responses may fill the link. */
  isStreamed = false;
  /** Names the replicas for which a single call may have to wait. */
  copiesId = 0;
  /** The part of its deadline that it has spent in its key's queue. */
  queuedMs = 0;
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
    this.fetchesValue = call.fetchesValue;
  }

  /** The size of the request with its response. */
  get expectedBytes(): number {
    return Math.ceil(Math.max(this.call.bytes, this.fetchesValue ? this.sizes.meanBytes : 0));
  }

  /** Requests share a lane if they cost about the same, wait for the same, and have about as much time. */
  get laneId(): number {
    const { call, bulk, expectedBytes } = this;
    const list = bulk === undefined ? 0 : 1 + +(bulk.size > SHORT_LIST) + +(bulk.size > MEDIUM_LIST);
    const kind = +(call.opcode === Opcode.GET) | (+call.isServedAtOnce << 1) | (+this.isUrgent << 2);
    const isUnknown = bulk === undefined && this.fetchesValue && !this.isUrgent && !this.sizes.isKnown;
    const isAboveTiny = expectedBytes >= SMALL_BYTES || bulk !== undefined;
    const size = isUnknown
      ? Size.UNKNOWN
      : +isAboveTiny + +(expectedBytes >= MEDIUM_BYTES) + +(expectedBytes >= LARGE_BYTES);
    // Deadlines within a factor of four. Repeated requests must not open further lanes, and their windows.
    const isRepeated = call.attempts > 0 || call.isPart;
    const deadlineMs = isRepeated ? Math.max(this.deadlineMs, USUAL_DEADLINE_MS) : this.deadlineMs;
    const time = ((Math.clz32(deadlineMs) + 1) & ~1) | +(bulk?.renewsDeadlines === true);
    return kind | (size << 3) | (list << 6) | ((this.copiesId % COPIES_LANES) << 8) | (time << 10);
  }

  /** The deadline of a bulk call counts from its last progress. Callers that share the request did not ask for that. */
  renew(progressAt: number): void {
    const { call } = this;
    if (this.bulk?.renewsDeadlines && call.sharers?.at(-1)?.deadlineAt === undefined)
      call.deadlineAt = Math.max(call.deadlineAt, progressAt + this.deadlineMs);
  }
}

keepShape(new Ticket(BLANK, BLANK, 0, BLANK));
