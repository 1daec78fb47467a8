/**
 * The window of one connection: it keeps the queue on the way to the node short, and lets the rest wait in the client.
 * There a call can pass others, and failing it is free.
 *
 *   call ──▶ its lane has room? ──▶ the pipeline's batch
 *                 └ no ──▶ waits in the lane ──▶ a response makes room, or it is shed (lane.ts)
 *
 * Every call keeps to the window of its lane (window-size.ts), so a job holds up no call of another kind. A ticket
 * doubles the processor time of a small call. So while nothing waits, one ticket stands for several such calls.
 */

import { isKeyed, Opcode } from '../../../protocol/index.js';
import type { Deadlines } from '../../base/deadlines.js';
import { HengeError } from '../../base/errors.js';
import { isReserved } from '../../base/reserved.js';
import { queueMicrotask } from '../../base/timers.js';
import type { Bulk, Call, Queued } from '../../calls/call.js';
import { deadlineError, shedError } from '../../calls/response.js';
import type { SizesByPrefix, ValueSizes } from '../../calls/value-sizes.js';
import { cancelFlushAtExit, flushAtExit } from '../exit-flushes.js';
import type { Vitals } from '../health.js';
import { Lane } from './lane.js';
import { MEDIUM_BYTES, Size, sizeOfLane, Ticket } from './ticket.js';
import { WaitingCalls } from './waiting-calls.js';
import type { WaitingReads } from './waiting-reads.js';
import { BULK_QUEUE_MS, IDLE_MS } from './window-size.js';

/** A pipeline, as its window sees it. */
export interface Sender {
  readonly vitals: Vitals;
  readonly inFlight: number;
  readonly isCrowded: boolean;
  readonly isHeldBack: boolean;
  readonly lostBy: HengeError | undefined;
  isOverdue(deadlineAt: number): boolean;
  quietMs(steadyMs: number): number;
  /** Puts a call that has waited into the batch. */
  sendWaiting(call: Call): void;
  flush(nowMs: number): boolean;
}

export interface WindowSettings {
  readonly inFlightMax: number;
  readonly unsentBytesMax: number;
  readonly sizes: SizesByPrefix;
  readonly waitingReads: WaitingReads;
  /** See Routes.copiesIdOf. Default: all keys have the same copies. */
  readonly copiesIdOf?: (key: Buffer) => number;
}

/** Limits of the calls that may go without a ticket between two with one. Within `burstMs` only the bytes count. */
const UNMEASURED = { calls: 15, bytes: 16 * 1_024, burstMs: 5 };
/** A shorter silence says nothing, and a longer one fails usual calls anyway. */
const SILENCE_MS = { min: 100, max: 1_000 };
/** Bytes that count as progress. A smaller bulk call that never waits keeps its first deadline. */
const PROGRESS_BYTES = 32 * 1_024;
/** A link is full if bytes came within this time, and reads take twice as long. */
const FULL_LINK_MS = 75;
/** A sweep looks at every waiting call, so a long line gets fewer sweeps. */
const SWEPT_PER_MS_MAX = 250;

const ticketOf = (call: Call): Ticket<Lane> => call.pacing as Ticket<Lane>;

export class Window {
  /** Some lane is congested. */
  isOverloaded = false;
  /** Reads in flight whose responses may fill the link. */
  reads = 0;
  readonly waiting: WaitingCalls;
  readonly #lanes = new Map<number, Lane>();
  /** The calls since the last ticket. */
  #unmeasuredCalls = 0;
  #unmeasuredBytes = 0;
  /** The steady time of the last ticket. */
  #measuredAt = Number.NEGATIVE_INFINITY;
  /** When the latest request that has a result was sent, on the steady clock. */
  #passedAt = Number.NEGATIVE_INFINITY;
  #sweepAt = 0;
  #isDue = false;
  #isExiting = false;
  /** Made once, since each call gets a copy with its own key. */
  #shedError: HengeError | undefined;
  #lateError: HengeError | undefined;

  constructor(
    private readonly sender: Sender,
    private readonly settings: WindowSettings,
    private readonly deadlines: Deadlines,
  ) {
    this.waiting = new WaitingCalls(settings.waitingReads);
  }

  /**
   * Takes a call whose frame is written. False: it waits, or was shed. `steadyMs` is a recent time, and `queuedMs` the
   * part of the deadline that the call has spent in its key's queue.
   */
  admit(call: Call, bulk: Bulk | undefined, deadlineMs: number, steadyMs: number, queuedMs = 0): boolean {
    return this.#needsNoTicket(call, bulk, steadyMs) || this.#admitMeasured(call, bulk, deadlineMs, steadyMs, queuedMs);
  }

  /** Kept apart, so that V8 can inline `admit`. */
  #admitMeasured(call: Call, bulk: Bulk | undefined, deadlineMs: number, steadyMs: number, queuedMs: number): boolean {
    if (!isKeyed(call.opcode) || this.#isExiting) return true;
    const ticket = this.#ticketFor(call, bulk, deadlineMs);
    call.pacing = ticket;
    ticket.queuedMs = queuedMs;
    if (this.sender.inFlight > 0) ticket.carried = this.#unmeasuredBytes;
    this.#unmeasuredCalls = this.#unmeasuredBytes = 0;
    this.#measuredAt = steadyMs;
    const { lane } = ticket;
    this.#openIfIdle(ticket, lane, steadyMs);
    if (queuedMs > 0 && this.#isSound && lane.refusesQueued(ticket, this.deadlines.now())) {
      this.#refuse(ticket, this.deadlines.now());
      return false;
    }
    if (!this.#mayBeShed(ticket) && lane.waiting === 0 && this.#hasRoom(ticket, steadyMs)) return true;
    const nowMs = this.deadlines.now();
    if (bulk !== undefined && lane.refusesList(ticket, nowMs)) {
      bulk.isShed = true;
      this.#noteShed(lane, nowMs);
    }
    this.waiting.add(ticket, nowMs);
    if (bulk === undefined) flushAtExit(this.#exit);
    this.deadlines.start();
    this.#sendSoon();
    return false;
  }

  /** Hot path: a read costs a hash of its key's prefix. A list's reads need fresh evidence of their size. */
  #needsNoTicket(call: Call, bulk: Bulk | undefined, steadyMs: number): boolean {
    if (this.waiting.count > 0 || this.isOverloaded) return false;
    const isBurst = bulk === undefined && steadyMs - this.#measuredAt < UNMEASURED.burstMs;
    if (this.#unmeasuredCalls >= UNMEASURED.calls && !isBurst) return false;
    let bytes = call.bytes;
    if (call.fetchesValue) {
      const sizes = bulk === undefined ? this.#sizesOf(call) : bulk.sizes;
      if (sizes === undefined || !sizes.isKnown) return false;
      bytes = Math.max(bytes, sizes.meanBytes | 0);
    }
    if (this.#unmeasuredBytes + bytes > UNMEASURED.bytes) return false;
    if (bulk !== undefined && !this.#isLightItem(call, bulk, steadyMs)) return false;
    this.#unmeasuredCalls++;
    this.#unmeasuredBytes += bytes;
    return true;
  }

  #isLightItem({ opcode }: Call, { sizes, isShed }: Bulk, steadyMs: number): boolean {
    if (opcode !== Opcode.GET || sizes === undefined || isShed || sizes.meanBytes > MEDIUM_BYTES) return false;
    return this.sender.inFlight < sizes.lightReadsMax(steadyMs) && !this.sender.isCrowded;
  }

  /** An admitted call has entered the batch. */
  charge(call: Call): void {
    const ticket = ticketOf(call);
    const { lane } = ticket;
    if (lane.inFlight++ === 0) lane.quietSince = call.batchedAt;
    ticket.cost = ticket.expectedBytes + ticket.carried;
    lane.cost += ticket.cost;
    ticket.ahead = lane.cost;
    if (!ticket.fetchesValue) return;
    lane.reads++;
    ticket.isStreamed = ticket.bulk !== undefined || (ticket.wasPaced && call.isServedAtOnce);
    if (ticket.isStreamed) this.reads++;
  }

  /** It has left the pipeline. */
  discharge(call: Call): void {
    const ticket = ticketOf(call);
    const { lane } = ticket;
    this.renew(call);
    lane.cost -= ticket.cost;
    lane.inFlight--;
    if (this.waiting.count > 0) this.#sendSoon();
    if (ticket.fetchesValue) lane.reads--;
    if (ticket.isStreamed) this.reads--;
  }

  /** A call with a ticket has got its result. */
  delivered(call: Call, responseBytes: number, wasDeferred = false): void {
    const ticket = ticketOf(call);
    const { bulk } = ticket;
    const bytes = call.bytes + responseBytes;
    const { receivedAt, silentSince: realMs } = this.sender.vitals;
    if (ticket.fetchesValue || (call.opcode === Opcode.SET && (bulk !== undefined || !ticket.sizes.isKnown)))
      ticket.sizes.record(bytes, receivedAt);
    if (bulk !== undefined) bulk.bytes += bytes + ticket.carried;
    if (bulk?.renewsDeadlines && (ticket.wasPaced || bulk.waiting > 0 || bulk.bytes >= PROGRESS_BYTES))
      bulk.progressAt = realMs;
    this.#passedAt = Math.max(this.#passedAt, call.batchedAt);
    if (wasDeferred) ticket.lane.deferredAt = realMs;
    ticket.lane.measure(ticket, bytes, this.sender.vitals, this.deadlines.slowIterationMs);
    this.isOverloaded ||= ticket.lane.isCongested(realMs);
  }

  /** The responses of all nodes share the client's link, so a read from a sound node counts their progress too. */
  renew(call: Call): void {
    const ticket = ticketOf(call);
    const { bulk, lane } = ticket;
    if (bulk === undefined) return;
    this.#fixDeadlineIfShort(ticket);
    ticket.renew(ticket.isWaiting ? lane.progressAt : Math.min(lane.progressAt, bulk.progressAt));
    if (ticket.fetchesValue && this.#isSound) ticket.renew(bulk.progressAt);
  }

  /** Whether the call has waited here for most of its deadline, and so has left its node little time. */
  hasShortened(call: Call): boolean {
    const ticket = call.pacing && ticketOf(call);
    return ticket?.wasPaced === true && 2 * (call.deadlineAt - call.issuedAt) < ticket.deadlineMs;
  }

  /** In an overload every list waits. One that is no larger than a single call keeps its deadline, also afterwards. */
  #fixDeadlineIfShort({ bulk, expectedBytes }: Ticket<Lane>): void {
    if (this.isOverloaded && bulk && bulk.size * expectedBytes < PROGRESS_BYTES) bulk.renewsDeadlines = false;
  }

  /** The waiting request holds the queue of its key. The key waits in the lane of its most pressing call. */
  holds(call: Call, behind: readonly Queued[], onLeave: (isSent: boolean) => void): void {
    const ticket = ticketOf(call);
    ticket.onLeave = onLeave;
    const { isBulk } = ticket.lane;
    const pressing = behind.find(({ request, deadlineMs }) =>
      isBulk === (request.pacing?.bulk !== undefined) ? 2 * deadlineMs < ticket.deadlineMs : isBulk,
    );
    const lane = pressing && this.#ticketFor(call, pressing.request.pacing?.bulk, pressing.deadlineMs).lane;
    if (lane === undefined || lane === ticket.lane) return;
    this.#move(ticket, lane);
    this.#sendSoon();
  }

  /** Sends the waiting calls that `isWanted` selects, whatever the room. */
  release(isWanted: (call: Call) => boolean): void {
    const nowMs = this.deadlines.now();
    for (const ticket of this.waiting.all()) {
      const hasPlace = this.sender.inFlight < this.settings.inFlightMax;
      if (hasPlace && ticket.isWaiting && ticket.bulk === undefined && isWanted(ticket.call)) this.#send(ticket, nowMs);
    }
  }

  /** The app has not awaited its calls, and no response will make room for them. */
  readonly #exit = (): void => {
    this.#isExiting = true;
    this.release(() => true);
    this.sender.flush(this.deadlines.now());
  };

  /** Removes and returns the calls that wait. */
  withdraw(): Call[] {
    cancelFlushAtExit(this.#exit);
    return this.waiting.all().flatMap((ticket) => {
      const { call } = ticket;
      this.renew(call);
      this.waiting.remove(ticket);
      return call.isSettled ? [] : call;
    });
  }

  /** Whether reads take long although bytes arrive. */
  fillsLink(calls: readonly (Call | undefined)[], steadyMs: number): boolean {
    if (this.reads === 0 || steadyMs - this.sender.vitals.receivedAt >= FULL_LINK_MS) return false;
    const isPaced = (call: Call): boolean => call.pacing?.bulk !== undefined || ticketOf(call)?.isStreamed;
    return calls.some((call) => call !== undefined && isPaced(call) && steadyMs - call.batchedAt >= 2 * FULL_LINK_MS);
  }

  sweep(): void {
    const nowMs = this.deadlines.now();
    this.isOverloaded &&= [...this.#lanes.values()].some((lane) => lane.isCongested(nowMs));
    if (this.sender.inFlight > 0 && !this.isOverloaded) this.#noteSilences(this.deadlines.steady.at(nowMs));
    if (this.waiting.count > 0) this.#expire(nowMs);
    if (this.waiting.singles === 0) cancelFlushAtExit(this.#exit);
  }

  /** A lane is silent if its node is, or if later requests pass those that await replicas. */
  #noteSilences(steadyMs: number): void {
    const quietMs = this.sender.quietMs(steadyMs);
    const passedAt = Math.max(this.#passedAt, this.sender.vitals.measuredSentAt);
    for (const lane of this.#lanes.values()) {
      if (lane.isBulk || lane.inFlight === 0) continue;
      const isPassed = lane.awaitsReplicas && passedAt > lane.quietSince;
      const ms = isPassed ? steadyMs - lane.quietSince : quietMs;
      // A write crosses a long link twice.
      if (ms < SILENCE_MS.min || ms > SILENCE_MS.max * (lane.awaitsReplicas ? 2 : 1)) continue;
      // The next request may need other replicas than those that hold the lane up.
      lane.size.noteSilence(ms, lane.awaitsReplicas ? (lane.first?.expectedBytes ?? 0) : 0);
    }
  }

  get #isSound(): boolean {
    return !this.sender.isHeldBack && this.sender.lostBy === undefined;
  }

  #sizesOf({ buffer, keyAt, keyBytes }: Call): ValueSizes {
    return this.settings.sizes.of(buffer.bytes, keyAt, keyAt + keyBytes);
  }

  #ticketFor(call: Call, bulk: Bulk | undefined, deadlineMs: number): Ticket<Lane> {
    const key = bulk === undefined ? call.key : undefined;
    const isOwn = key !== undefined && isReserved(key);
    const sizes = isOwn ? this.settings.sizes.reserved : (bulk?.sizes ?? this.#sizesOf(call));
    if (bulk !== undefined) bulk.sizes = sizes;
    const ticket = new Ticket<Lane>(call, bulk, deadlineMs, sizes);
    ticket.isUrgent = isOwn || call.opcode === Opcode.DELETE;
    if (key !== undefined && (call.isWrite || !call.isServedAtOnce))
      ticket.copiesId = this.settings.copiesIdOf?.(key) ?? 0;
    this.#fixDeadlineIfShort(ticket);
    ticket.lane = this.#laneOf(ticket);
    return ticket;
  }

  #laneOf({ laneId, bulk, call }: Ticket<Lane>): Lane {
    const lane = this.#lanes.get(laneId);
    return lane ?? this.#lanes.getOrInsert(laneId, new Lane(laneId, bulk !== undefined, !call.isServedAtOnce));
  }

  #move(ticket: Ticket<Lane>, lane: Lane): void {
    this.#openIfIdle(ticket, lane, this.deadlines.steady.now());
    this.waiting.move(ticket, lane);
  }

  /** Lists of small values inherit the window from each other: growing it anew would take much of their time. */
  #openIfIdle({ expectedBytes }: Ticket<Lane>, lane: Lane, steadyMs: number): void {
    if (lane.inFlight + lane.waiting > 0) return;
    const idleMs = steadyMs - lane.quietSince;
    if (idleMs < IDLE_MS && (!lane.isBulk || expectedBytes <= MEDIUM_BYTES)) return;
    lane.size.reopen(this.sender.vitals.leastRoundTripMs, idleMs, this.isOverloaded);
    // It would take a queue that is there already for its base.
    if (!lane.isBulk) lane.size.baseMs = 2 * lane.size.roundTripMs + BULK_QUEUE_MS;
    for (const busy of this.waiting.lanes) lane.size.baseMs = Math.min(lane.size.baseMs, busy.size.baseMs);
  }

  /** Such a request waits for the end of the tick even if it has room: another node's window may refuse its list. */
  #mayBeShed({ bulk, lane, expectedBytes, deadlineMs }: Ticket<Lane>): boolean {
    if (bulk !== undefined) return bulk.isShed || lane.isShedding(this.sender.vitals.silentSince);
    return expectedBytes > MEDIUM_BYTES && 2 * lane.latencyMs > deadlineMs;
  }

  #hasRoom(ticket: Ticket<Lane>, steadyMs: number): boolean {
    const { lane } = ticket;
    if (this.sender.inFlight >= this.settings.inFlightMax) return false;
    return !(lane.isBulk && lane.cost > 0 && this.sender.isCrowded) && lane.hasRoomFor(ticket, steadyMs);
  }

  /** Behind the last response of a read, or the last call of a tick. */
  #sendSoon(): void {
    if (!this.#isDue) queueMicrotask(this.#sendDue);
    this.#isDue = true;
  }

  readonly #sendDue = (): void => {
    this.#isDue = false;
    const nowMs = this.deadlines.now();
    const steadyMs = this.deadlines.steady.at(nowMs);
    for (const lane of [...this.waiting.lanes]) {
      for (let ticket = lane.first; ticket !== undefined; ticket = lane.first) {
        if (lane.hasWaitedOut(ticket, nowMs) && this.#isSound) this.#shed(ticket, nowMs);
        else if (this.#hasLearnedSize(ticket)) this.#move(ticket, this.#laneOf(ticket));
        else if (this.#hasRoom(ticket, steadyMs)) this.#send(ticket, nowMs);
        else break;
      }
    }
    if (this.waiting.singles === 0) cancelFlushAtExit(this.#exit);
  };

  /** Reads of another unknown size must not wait behind it. */
  #hasLearnedSize(ticket: Ticket<Lane>): boolean {
    const isLearned = sizeOfLane(ticket.lane.id) === Size.UNKNOWN && ticket.laneId !== ticket.lane.id;
    if (isLearned) this.#sendSoon();
    return isLearned;
  }

  #send(ticket: Ticket<Lane>, nowMs: number): void {
    const { call, lane, bulk, isUrgent } = ticket;
    this.renew(call);
    const msLeft = this.deadlines.msLeft(call.deadlineAt, nowMs);
    if (msLeft <= 0) this.#failLate(ticket, nowMs);
    else if (!bulk && !isUrgent && msLeft < lane.neededMs(ticket, nowMs)) this.#shed(ticket, nowMs);
    else {
      this.waiting.remove(ticket);
      if (call.isSettled) return;
      this.sender.sendWaiting(call);
      ticket.onLeave?.(true);
    }
  }

  #expire(nowMs: number): void {
    for (const lane of this.waiting.lanes) if (lane.isBulk) lane.watchGrowth(nowMs);
    this.#sendSoon();
    if (nowMs < this.#sweepAt) return;
    this.#sweepAt = nowMs + this.waiting.count / SWEPT_PER_MS_MAX;
    for (const ticket of this.waiting.all()) {
      const { call } = ticket;
      if (ticket.isWaiting && this.#isSound && ticket.lane.hasWaitedOut(ticket, nowMs)) this.#shed(ticket, nowMs);
      if (!ticket.isWaiting || call.deadlineAt > nowMs) continue;
      this.renew(call);
      if (this.sender.isOverdue(call.deadlineAt)) this.#failLate(ticket, nowMs);
    }
  }

  #failLate(ticket: Ticket<Lane>, nowMs: number): void {
    const { call, bulk, lane } = ticket;
    if (bulk === undefined && this.#isSound) {
      this.#shed(ticket, nowMs);
      return;
    }
    if (lane.progressAt > ticket.sinceMs && this.#isSound) this.#noteShed(lane, nowMs);
    this.#lateError ??= new HengeError('DEADLINE', 'the deadline passed behind other requests; this one was not sent');
    this.waiting.remove(ticket);
    const error = this.#isSound ? this.#lateError : deadlineError(call, true, this.sender.lostBy);
    // The caller of a list sees only the first error, and those of its requests in flight say more.
    queueMicrotask(() => call.fail(error));
  }

  #shed(ticket: Ticket<Lane>, nowMs: number): void {
    this.waiting.remove(ticket);
    this.#refuse(ticket, nowMs);
  }

  #refuse({ call, bulk, lane }: Ticket<Lane>, nowMs: number): void {
    if (bulk === undefined) this.#noteShed(lane, nowMs);
    this.#shedError ??= shedError();
    call.fail(this.#shedError);
  }

  #noteShed(lane: Lane, nowMs: number): void {
    lane.noteShed(nowMs);
    this.isOverloaded ||= lane.isCongested(nowMs);
  }
}
