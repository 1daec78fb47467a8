/**
 * Similar requests of one connection: those in flight, their window, those that wait in line, and which are shed.
 *
 * At first only a request that cannot meet its deadline is shed, so a short overload costs just its excess. But then
 * every call waits for nearly all of its time, and has none left for a second request. So if shedding lasts, the wait
 * is cut to a part of the deadline, as in Facebook's variant of CoDel ("Fail at Scale", Maurer, 2015).
 */

import type { Vitals } from '../health.js';
import { MEDIUM_BYTES, Size, sizeOfLane, type Ticket } from './ticket.js';
import { BULK_QUEUE_MS, distanceOf, SHORT_QUEUE_MS, WindowSize } from './window-size.js';

/** Shedding lasts if it goes on for so long, without a gap of the second length. */
const LASTING_MS = 1_000;
const GAP_MS = 1_000;
const WAIT_SHARE = 1 / 4;
/** A longer list is a job. It waits as long as there is progress. */
const SHED_LIST_MAX = 4_096;
/** Lists whose deadlines are renewed never miss them. They are too many if the line grows so many seconds in a row. */
const GROWN_SECONDS = 3;
const LATENCY_GAIN = 1 / 4;
/** Responses that are slow for a shorter time are those of a stall, and say nothing about the next call. */
const SLOW = { share: 1 / 2, forMs: 250 };
/** A lane is overloaded for so long after a call was shed or deferred. */
const OVERLOAD_MS = 2_000;
/** Calls with such a deadline have the time to wait here. */
const PATIENT_MS = 2_048;
/** Other calls may queue on the way for this share of their deadline. Large ones so yield to small ones. */
const QUEUE_SHARE = { small: 1 / 2, large: 1 / 4 };

/** Waiting doubles the processor time of a tiny call, and few calls are smaller and could pass it. */
const FIRST_BYTES: Readonly<Record<number, number>> = { [Size.TINY]: 10_000_000, [Size.SMALL]: 256 * 1_024 };

export class Lane {
  readonly size: WindowSize;
  first: Ticket<Lane> | undefined = undefined;
  waiting = 0;
  /** Requests in flight, their cost, and the reads among them. */
  inFlight = 0;
  cost = 0;
  reads = 0;
  latencyMs = 0;
  /** The real times of the last result, and of the last request that was shed or that its leader deferred. */
  progressAt = Number.NEGATIVE_INFINITY;
  shedAt = Number.NEGATIVE_INFINITY;
  deferredAt = Number.NEGATIVE_INFINITY;
  /** The steady time of the last result, or of the first request after a pause. */
  quietSince = Number.NEGATIVE_INFINITY;
  /** The real time of the last response that was late while calls waited. */
  #lateAt = Number.NEGATIVE_INFINITY;
  #slowSince = Number.POSITIVE_INFINITY;
  #last: Ticket<Lane> | undefined = undefined;
  #sheddingSince = 0;
  #growth = { at: 0, waiting: 0, seconds: 0 };

  constructor(
    readonly id: number,
    readonly isBulk: boolean,
    readonly awaitsReplicas: boolean,
  ) {
    this.size = new WindowSize(isBulk ? undefined : FIRST_BYTES[sizeOfLane(id)]);
  }

  push(ticket: Ticket<Lane>, isFirst: boolean): void {
    const next = isFirst ? this.first : undefined;
    ticket.lane = this;
    this.#link(isFirst ? undefined : this.#last, ticket);
    this.#link(ticket, next);
    this.waiting++;
  }

  remove(ticket: Ticket<Lane>): void {
    this.#link(ticket.previous, ticket.next);
    ticket.previous = ticket.next = undefined;
    this.waiting--;
  }

  #link(previous: Ticket<Lane> | undefined, next: Ticket<Lane> | undefined): void {
    if (previous === undefined) this.first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
  }

  /** One request may always be in flight, however large it is. */
  hasRoomFor({ sizes, expectedBytes }: Ticket<Lane>, steadyMs: number): boolean {
    const { bytes, roundTripMs, stallMs } = this.size;
    if (this.cost === 0) return steadyMs >= this.quietSince + this.size.pauseMsFor(expectedBytes, this.latencyMs);
    if (this.cost + expectedBytes > bytes) return false;
    if (this.isBulk) return this.reads < sizes.readsMax(roundTripMs, steadyMs);
    return (
      sizeOfLane(this.id) !== Size.UNKNOWN || this.reads < sizes.singlesMax(distanceOf(Math.max(roundTripMs, stallMs)))
    );
  }

  /** The request has got its result, of so many bytes with itself. See Delivery for `iterationMs`. */
  measure(ticket: Ticket<Lane>, bytes: number, { receivedAt, silentSince: nowMs }: Vitals, iterationMs: number): void {
    const { call, deadlineMs } = ticket;
    const slowMs = SLOW.share * deadlineMs;
    this.#slowSince = receivedAt - call.batchedAt > slowMs ? Math.min(this.#slowSince, receivedAt) : Infinity;
    const latencyMs = Math.min(
      receivedAt - call.batchedAt,
      receivedAt - this.#slowSince < SLOW.forMs ? slowMs : deadlineMs,
    );
    // The mean would remember a stall for long, since few requests are sent while it is high.
    this.latencyMs = Math.min(this.latencyMs + LATENCY_GAIN * (latencyMs - this.latencyMs), 2 * latencyMs);
    this.progressAt = nowMs;
    this.quietSince = receivedAt;
    this.size.delivered({
      bytes: bytes + ticket.carried,
      sentAt: call.batchedAt,
      receivedAt,
      targetMs: this.#targetMsOf(ticket, nowMs),
      deadlineMs: this.isBulk ? Infinity : deadlineMs,
      isUsedUp: this.waiting > 0 || 2 * this.cost > this.size.bytes,
      aheadBytes: ticket.ahead,
      isOverloaded: this.#isOverloaded(nowMs),
      iterationMs,
    });
    if (this.waiting > 0 && this.size.isLate) this.#lateAt = nowMs;
  }

  /** Delay may have other causes than this lane. So calls in a hurry accept more of it, until some are shed anyway. */
  #targetMsOf({ deadlineMs, expectedBytes }: Ticket<Lane>, nowMs: number): number {
    if (this.#isOverloaded(nowMs)) return SHORT_QUEUE_MS;
    if (this.isBulk) return BULK_QUEUE_MS;
    const share = expectedBytes < MEDIUM_BYTES ? QUEUE_SHARE.small : QUEUE_SHARE.large;
    if (deadlineMs >= PATIENT_MS && expectedBytes >= MEDIUM_BYTES) return SHORT_QUEUE_MS;
    return Math.max(SHORT_QUEUE_MS, share * Math.min(deadlineMs, PATIENT_MS));
  }

  /** Whether single calls have lately been more than the node or its links can take. */
  isCongested(nowMs: number): boolean {
    return !this.isBulk && (this.#isOverloaded(nowMs) || nowMs - this.#lateAt < OVERLOAD_MS);
  }

  #isOverloaded(nowMs: number): boolean {
    return nowMs - Math.max(this.shedAt, this.deferredAt) < OVERLOAD_MS;
  }

  noteShed(nowMs: number): void {
    if (!this.isShedding(nowMs)) this.#sheddingSince = nowMs;
    this.shedAt = nowMs;
  }

  /** The time that a request needs if it is sent now. While others can take its place, it must have a wide margin. */
  neededMs({ deadlineMs, queuedMs }: Ticket<Lane>, nowMs: number): number {
    const slowMs = SLOW.share * (deadlineMs - queuedMs);
    const ms = this.isShedding(nowMs) ? Math.max(2 * this.latencyMs - this.size.baseMs, slowMs) : this.latencyMs;
    // An idle lane must find out whether it is still slow.
    return this.cost === 0 ? Math.min(ms, slowMs) : ms;
  }

  /** Whether the request has waited too long for a lasting overload, or its list was refused. */
  hasWaitedOut({ bulk, call, deadlineMs, isUrgent, sinceMs }: Ticket<Lane>, nowMs: number): boolean {
    if (bulk !== undefined) return bulk.isShed && call.sharers === undefined;
    if (isUrgent || call.attempts > 0 || !this.#isLasting(nowMs)) return false;
    const lastCalledAt = call.sharers === undefined ? sinceMs : call.deadlineAt - deadlineMs;
    return nowMs - lastCalledAt > deadlineMs * WAIT_SHARE;
  }

  /** The same for a wait in the key's queue. A hot key's writes would otherwise all go in their last moment. */
  refusesQueued({ bulk, deadlineMs, isUrgent, queuedMs }: Ticket<Lane>, nowMs: number): boolean {
    return bulk === undefined && !isUrgent && queuedMs > deadlineMs * WAIT_SHARE && this.#isLasting(nowMs);
  }

  /** A list is of use only as a whole. So it is judged when it is made, before any busy node has worked for it. */
  refusesList({ bulk, call, deadlineMs, isUrgent }: Ticket<Lane>, nowMs: number): boolean {
    if (bulk === undefined || !this.#isLasting(nowMs) || isUrgent || bulk.size > SHED_LIST_MAX) return false;
    const isNew = bulk.bytes === 0 && call.attempts === 0 && bulk !== this.#last?.bulk;
    const aheadMs = (this.latencyMs * (this.waiting + this.inFlight)) / Math.max(1, this.inFlight);
    return isNew && this.waiting > 0 && aheadMs > deadlineMs * WAIT_SHARE;
  }

  /** Called at each sweep while lists wait. */
  watchGrowth(nowMs: number): void {
    const { first, waiting } = this;
    const before = this.#growth;
    if (first === undefined || nowMs < before.at + 1_000) return;
    const isLate = nowMs - first.sinceMs > first.deadlineMs;
    const hasGrown = waiting > before.waiting + Math.min(first.bulk?.size ?? 0, SHED_LIST_MAX) / 2;
    this.#growth = { at: nowMs, waiting, seconds: hasGrown && nowMs < before.at + 2_000 ? before.seconds + 1 : 0 };
    if (!isLate || this.#growth.seconds < GROWN_SECONDS) return;
    this.shedAt = nowMs;
    this.#sheddingSince = nowMs - LASTING_MS;
  }

  #isLasting(nowMs: number): boolean {
    return this.isShedding(nowMs) && this.shedAt - this.#sheddingSince >= LASTING_MS;
  }

  isShedding(nowMs: number): boolean {
    return nowMs - this.shedAt < (this.isBulk ? OVERLOAD_MS : GAP_MS);
  }
}
