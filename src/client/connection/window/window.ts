/**
 * The window of one connection: it keeps the queue on the way to the node short, and lets the rest wait in the client.
 * There a call can pass others, and failing it is free.
 *
 *   call ──▶ its lane has room? ──▶ the pipeline's batch
 *                 └ no ──▶ waits in the lane ──▶ a response makes room, or it is shed (lane.ts)
 *
 * Bulk calls always keep to the window. Other calls do so only in an *overload*, when a standing queue
 * (standing-queue.ts) has outgrown their deadlines: a window has to grow, and would cost a burst several round trips.
 * The lanes in which requests wait share the window equally.
 */

import { isKeyed, Opcode } from '../../../protocol/index.js';
import type { Deadlines } from '../../base/deadlines.js';
import { HengeError } from '../../base/errors.js';
import { reservedKey } from '../../base/reserved.js';
import { queueMicrotask } from '../../base/timers.js';
import { type Bulk, type Call, Mark, type Queued } from '../../calls/call.js';
import { deadlineError, shedError } from '../../calls/response.js';
import type { SizesByPrefix } from '../../calls/value-sizes.js';
import type { Vitals } from '../health.js';
import { Lane } from './lane.js';
import { StandingQueue } from './standing-queue.js';
import { Ticket, URGENT_LANE } from './ticket.js';
import { WaitingCalls } from './waiting-calls.js';
import type { WaitingReads } from './waiting-reads.js';
import { IDLE_MS, WindowSize } from './window-size.js';

/** A pipeline, as its window sees it. */
export interface Sender {
  readonly vitals: Vitals;
  readonly inFlight: number;
  readonly isCrowded: boolean;
  readonly isHeldBack: boolean;
  readonly lostBy: HengeError | undefined;
  isOverdue(deadlineAt: number): boolean;
  /** Puts a call that has waited into the batch. */
  sendWaiting(call: Call): void;
}

export interface WindowSettings {
  readonly inFlightMax: number;
  readonly unsentBytesMax: number;
  readonly sizes: SizesByPrefix;
  readonly waitingReads: WaitingReads;
}

/** An overload is over when no call has waited or been slow for this share of its deadline, or for this time. */
const CALM_SHARE = 1 / 5;
const CALM_MS_MAX = 2_000;
/** A call is slow if it queues for this share of its deadline on the way. */
const SLOW_SHARE = 1 / 2;
/** A queue that has stood for so many deadlines is no burst, and must not grow until deletes fail in it. */
const LASTING = { deadlines: 2, share: 3 / 4 };
/** Some dozens of small calls. */
const LANE_BYTES_MIN = 8 * 1_024;
/** Bytes that count as progress. A smaller bulk call that never waits keeps its first deadline. */
const PROGRESS_BYTES = 32 * 1_024;
/** Calls of smaller values inherit the window from each other: growing it anew would take much of their time. */
const SMALL_BYTES = 1_024;
/** A link is full if bytes came within this time, and reads take twice as long. */
const FULL_LINK_MS = 75;
/** A sweep looks at every waiting call, so a long line gets fewer sweeps. */
const SWEPT_PER_MS_MAX = 250;
const RESERVED_MARK = reservedKey('', '');

const ticketOf = (call: Call): Ticket<Lane> => call.pacing as Ticket<Lane>;

export class Window {
  /** Every call must ask for admission. Otherwise only those of bulk calls do. */
  isEngaged = false;
  /** Reads in flight that were admitted. */
  reads = 0;
  readonly waiting: WaitingCalls;
  readonly #size = new WindowSize();
  readonly #lanes = new Map<number, Lane>();
  /** A node can hold writes back, and serve reads at once. */
  readonly #ofReads = new StandingQueue();
  readonly #ofWrites = new StandingQueue();
  #cost = 0;
  /** Steady times. */
  #usedAt = Number.NEGATIVE_INFINITY;
  #overloadedAt = Number.NEGATIVE_INFINITY;
  #calmAt = 0;
  #sweepAt = 0;
  #isDue = false;
  /** Reads without a ticket have used up the window since it was last idle, so it may grow. */
  #isFilledByLight = false;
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

  get isOverloaded(): boolean {
    return this.#size.isOverloaded;
  }

  /** Takes a call whose frame is written. False: it waits. `steadyMs` is a recent time. */
  admit(call: Call, bulk: Bulk | undefined, deadlineMs: number, steadyMs: number): boolean {
    if (this.#isLight(call, bulk, steadyMs)) return true;
    if (this.isOverloaded) this.#endOverloadIfCalm(steadyMs);
    if (!isKeyed(call.opcode) || (bulk === undefined && !this.isOverloaded)) return true;
    const ticket = this.#ticketFor(call, bulk, deadlineMs);
    call.pacing = ticket;
    if (this.#cost + this.waiting.count === 0 && !this.isOverloaded) this.#reopen(ticket, steadyMs);
    const { lane } = ticket;
    if (!this.#mayBeShed(ticket) && lane.waiting === 0 && this.#hasRoom(ticket, steadyMs)) return true;
    const nowMs = this.deadlines.now();
    if (bulk !== undefined && lane.refusesList(ticket, nowMs)) {
      bulk.isShed = true;
      lane.noteShed(nowMs);
    }
    this.waiting.add(ticket, nowMs);
    this.isEngaged = true;
    this.deadlines.start();
    this.#sendSoon();
    return false;
  }

  /**
   * A ticket adds an eighth to the processor time of a small read. So a list's reads go without one while all requests
   * in flight would fit into the window, which such values have just passed.
   */
  #isLight({ opcode }: Call, bulk: Bulk | undefined, steadyMs: number): boolean {
    if (this.isEngaged || opcode !== Opcode.GET || bulk?.sizes === undefined || bulk.isShed) return false;
    const { sizes } = bulk;
    const { inFlight } = this.sender;
    if (sizes.meanBytes > SMALL_BYTES || steadyMs - this.#usedAt >= IDLE_MS) return false;
    if (inFlight >= sizes.lightReadsMax(steadyMs) || this.sender.isCrowded) return false;
    this.#isFilledByLight ||= inFlight * sizes.meanBytes >= this.#size.bytes;
    return inFlight * sizes.meanBytes < this.#size.bytes;
  }

  /** An admitted call has entered the batch. */
  charge(call: Call): void {
    const ticket = ticketOf(call);
    const { lane } = ticket;
    ticket.cost = ticket.expectedBytes;
    lane.cost += ticket.cost;
    lane.inFlight++;
    this.#cost += ticket.cost;
    if (!ticket.fetchesValue) return;
    lane.reads++;
    this.reads++;
  }

  /** It has left the pipeline. */
  discharge(call: Call): void {
    const ticket = ticketOf(call);
    const { lane } = ticket;
    this.renew(call);
    lane.cost -= ticket.cost;
    lane.inFlight--;
    this.#cost -= ticket.cost;
    this.#isFilledByLight &&= this.#cost > 0;
    if (this.waiting.count > 0) this.#sendSoon();
    if (!ticket.fetchesValue) return;
    lane.reads--;
    this.reads--;
  }

  /** A call has got its result. Hot path: arithmetic only. */
  delivered(call: Call, responseBytes: number): void {
    const bytes = call.bytes + responseBytes;
    const latencyMs = this.sender.vitals.receivedAt - call.batchedAt;
    if (call.opcode === Opcode.GET) this.#ofReads.record(bytes, latencyMs);
    else if (call.opcode !== Opcode.NOOP) this.#ofWrites.record(bytes, latencyMs);
    if (call.pacing !== undefined) this.#measure(ticketOf(call), bytes);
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
    this.waiting.move(ticket, lane);
    this.#sendSoon();
  }

  /** Removes and returns the calls that wait. */
  withdraw(): Call[] {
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
    return calls.some((call) => call?.pacing !== undefined && steadyMs - call.batchedAt >= 2 * FULL_LINK_MS);
  }

  /** `calls`: those of the pipeline. */
  sweep(calls: readonly (Call | undefined)[]): void {
    const nowMs = this.deadlines.now();
    const steadyMs = this.deadlines.steady.at(nowMs);
    for (const queue of [this.#ofReads, this.#ofWrites]) {
      const isNews = queue.look(this.isOverloaded, steadyMs) && !this.isOverloaded;
      if (isNews && this.#outlastsDeadlines(queue, calls)) this.#beginOverload(queue, calls, steadyMs);
    }
    if (this.waiting.count > 0) this.#expire(nowMs);
    if (this.isOverloaded) this.#endOverloadIfCalm(steadyMs);
    this.isEngaged = this.isOverloaded || this.waiting.count > 0;
  }

  #queueOf({ opcode }: Call): StandingQueue {
    return opcode === Opcode.GET ? this.#ofReads : this.#ofWrites;
  }

  /** Whether a further call like those in flight would miss its deadline. A shorter queue fails nobody. */
  #outlastsDeadlines(queue: StandingQueue, calls: readonly (Call | undefined)[]): boolean {
    let [queued, deadlineMs] = [0, Infinity];
    for (const call of calls) {
      if (call === undefined || !isKeyed(call.opcode)) continue;
      if (this.#queueOf(call) === queue) queued++;
      const isWhole = call.pacing === undefined && call.attempts === 0 && !call.isPart && !call.is(Mark.SHORTENED);
      if (isWhole) deadlineMs = Math.min(deadlineMs, call.deadlineMs);
    }
    const isLasting = queue.lateForMs > LASTING.deadlines * deadlineMs;
    return queue.msBehind(queued) >= (isLasting ? LASTING.share : 1) * deadlineMs;
  }

  #noteTrouble(forMs: number, steadyMs: number): void {
    this.#calmAt = Math.max(this.#calmAt, steadyMs + Math.min(forMs, CALM_MS_MAX));
  }

  #endOverloadIfCalm(steadyMs: number): void {
    if (steadyMs <= this.#calmAt) return;
    let cost = 0;
    for (const lane of this.#lanes.values()) if (!lane.isBulk) cost += lane.waiting > 0 ? Infinity : lane.cost;
    this.#size.isOverloaded = 2 * cost > this.#size.bytes;
  }

  get #isSound(): boolean {
    return !this.sender.isHeldBack && this.sender.lostBy === undefined;
  }

  #ticketFor(call: Call, bulk: Bulk | undefined, deadlineMs: number): Ticket<Lane> {
    const key = bulk?.sizes === undefined ? call.key.toString('latin1') : '';
    const sizes = bulk?.sizes ?? this.settings.sizes.of(key);
    if (bulk !== undefined) bulk.sizes = sizes;
    const isReserved = bulk === undefined && key.includes(RESERVED_MARK);
    const ticket = new Ticket<Lane>(call, bulk, deadlineMs, isReserved ? this.settings.sizes.of('\0') : sizes);
    if (bulk === undefined && !isReserved) sizes.meanBytes ||= this.#ofReads.meanBytes;
    ticket.isUrgent = isReserved || call.opcode === Opcode.DELETE;
    this.#fixDeadlineIfShort(ticket);
    ticket.lane = this.#laneOf(ticket.laneId, bulk !== undefined);
    // A lane that begins in an overload would take the queue for its base.
    if (this.isOverloaded && ticket.lane.baseMs === Infinity) ticket.lane.baseMs = this.#queueOf(call).baseMs;
    return ticket;
  }

  #laneOf(id: number, isBulk: boolean): Lane {
    let lane = this.#lanes.get(id);
    if (lane === undefined) {
      lane = new Lane(isBulk, id === URGENT_LANE);
      this.#lanes.set(id, lane);
    }
    return lane;
  }

  #reopen(ticket: Ticket<Lane>, steadyMs: number): void {
    const idleMs = steadyMs - this.#usedAt;
    if (idleMs >= IDLE_MS) for (const lane of this.#lanes.values()) lane.baseMs = Infinity;
    this.#size.roundTripMs = Math.floor(Math.min(this.sender.vitals.roundTrip.usualMs, ticket.lane.baseMs));
    if (idleMs >= IDLE_MS || ticket.expectedBytes > SMALL_BYTES) this.#size.reopen(idleMs);
  }

  /** The calls in flight count from now on, so no further one is sent until they have arrived. */
  #beginOverload(queue: StandingQueue, calls: readonly (Call | undefined)[], steadyMs: number): void {
    const bytesPerMs = this.#ofReads.bytesPerMs + this.#ofWrites.bytesPerMs;
    this.#size.beginOverload(bytesPerMs, queue.baseMs, steadyMs);
    this.#size.roundTripMs = queue.baseMs;
    this.#overloadedAt = steadyMs;
    for (const call of calls) {
      if (call === undefined || call.pacing !== undefined || !isKeyed(call.opcode)) continue;
      const ticket = this.#ticketFor(call, undefined, call.deadlineMs);
      ticket.lane.latencyMs = 0;
      call.pacing = ticket;
      this.charge(call);
    }
  }

  #measure(ticket: Ticket<Lane>, bytes: number): void {
    const { call, lane, bulk } = ticket;
    const { receivedAt, silentSince: realMs } = this.sender.vitals;
    if (ticket.fetchesValue || (bulk !== undefined && call.opcode === Opcode.SET))
      ticket.sizes.record(bytes, receivedAt);
    lane.progressAt = realMs;
    this.#usedAt = receivedAt;
    if (bulk !== undefined) bulk.bytes += bytes;
    if (bulk?.renewsDeadlines && (ticket.wasPaced || bulk.waiting > 0 || bulk.bytes >= PROGRESS_BYTES))
      bulk.progressAt = realMs;
    if (call.batchedAt <= this.#overloadedAt) return;
    const latencyMs = Math.min(receivedAt - call.batchedAt, ticket.deadlineMs);
    lane.measure(latencyMs);
    if (bulk === undefined && latencyMs - this.#queueOf(call).baseMs > SLOW_SHARE * ticket.deadlineMs)
      this.#noteTrouble(ticket.deadlineMs, receivedAt);
    this.#size.isUsedUp = this.waiting.count > 0 || this.#isFilledByLight;
    this.#size.delivered(lane, bytes, call.batchedAt, receivedAt);
  }

  /** Such a request waits for the end of the tick even if it has room: another node's window may refuse its list. */
  #mayBeShed({ bulk, lane, expectedBytes, deadlineMs }: Ticket<Lane>): boolean {
    if (bulk !== undefined) return bulk.isShed || lane.isShedding(this.sender.vitals.silentSince);
    return expectedBytes > SMALL_BYTES && 2 * lane.latencyMs > deadlineMs;
  }

  /** One request of a lane may always be in flight, however large it is. */
  #hasRoom(ticket: Ticket<Lane>, steadyMs: number): boolean {
    const { lane } = ticket;
    if (this.sender.inFlight >= this.settings.inFlightMax) return false;
    if (lane.cost === 0 || !(lane.isBulk || this.isOverloaded)) return true;
    if (lane.isBulk && this.sender.isCrowded) return false;
    if (lane.isBulk && lane.reads >= ticket.sizes.readsMax(this.#size.roundTripMs, steadyMs)) return false;
    const sharers = lane.isUrgent ? 1 : this.waiting.lanes.size + +(lane.waiting === 0);
    return lane.cost + ticket.expectedBytes <= Math.max(LANE_BYTES_MIN, this.#size.bytes / sharers);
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
      if (!lane.isBulk) this.#noteTrouble(CALM_SHARE * (lane.first?.deadlineMs ?? 0), steadyMs);
      for (let ticket = lane.first; ticket !== undefined; ticket = lane.first) {
        if (this.#isTooLong(lane) || (lane.hasWaitedOut(ticket, nowMs) && this.#isSound)) this.#shed(ticket, nowMs);
        else if (this.#hasRoom(ticket, steadyMs)) this.#send(ticket, nowMs);
        else break;
      }
    }
  };

  /** Bulk calls bound their own memory. */
  #isTooLong({ isBulk, waiting, waitingBytes, first }: Lane): boolean {
    if (isBulk || waiting === 1 || first?.bulk !== undefined) return false;
    return waiting > this.settings.inFlightMax || waitingBytes > this.settings.unsentBytesMax;
  }

  #send(ticket: Ticket<Lane>, nowMs: number): void {
    const { call, lane, bulk, isUrgent } = ticket;
    this.renew(call);
    const msLeft = this.deadlines.msLeft(call.deadlineAt, nowMs);
    if (msLeft <= 0) this.#failLate(ticket, nowMs);
    else if (this.isOverloaded && !bulk && !isUrgent && msLeft < lane.neededMs(nowMs)) this.#shed(ticket, nowMs);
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
    if (lane.progressAt > ticket.sinceMs && this.#isSound) lane.noteShed(nowMs);
    this.#lateError ??= new HengeError('DEADLINE', 'the deadline passed behind other requests; this one was not sent');
    this.waiting.remove(ticket);
    const error = this.#isSound ? this.#lateError : deadlineError(call, true, this.sender.lostBy);
    // The caller of a list sees only the first error, and those of its requests in flight say more.
    queueMicrotask(() => call.fail(error));
  }

  #shed(ticket: Ticket<Lane>, nowMs: number): void {
    const { call, bulk, lane } = ticket;
    this.waiting.remove(ticket);
    if (bulk === undefined) {
      lane.noteShed(nowMs);
      // Shedding empties the line, which is no sign of calm.
      this.#noteTrouble(CALM_MS_MAX, this.deadlines.steady.at(nowMs));
    }
    this.#shedError ??= shedError();
    call.fail(this.#shedError);
  }
}
