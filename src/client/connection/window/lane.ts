/**
 * Similar requests of one connection: those in flight, those that wait in line, and which of them are shed.
 *
 * At first only a request that cannot meet its deadline is shed, so a short overload costs just its excess. But then
 * every call waits for nearly all of its time, and has none left for a second request. So if shedding lasts, the wait
 * is cut to a part of the deadline, as in Facebook's variant of CoDel ("Fail at Scale", Maurer, 2015).
 */

import type { Ticket } from './ticket.js';

/** Shedding lasts if it goes on for so long, without a gap of the second length. */
const LASTING_MS = 1_000;
const GAP_MS = 500;
const WAIT_SHARE = 1 / 4;
/** A longer list is a job. It waits as long as there is progress. */
const SHED_LIST_MAX = 4_096;
/** Lists whose deadlines are renewed never miss them. They are too many if the line grows so many seconds in a row. */
const GROWN_SECONDS = 3;
const LATENCY_GAIN = 1 / 4;

export class Lane {
  first: Ticket<Lane> | undefined = undefined;
  waiting = 0;
  waitingBytes = 0;
  /** Requests in flight, their cost, and the reads among them. */
  inFlight = 0;
  cost = 0;
  reads = 0;
  baseMs = Number.POSITIVE_INFINITY;
  latencyMs = 0;
  /** The real times of the last result, and of the last request that was shed. */
  progressAt = Number.NEGATIVE_INFINITY;
  shedAt = Number.NEGATIVE_INFINITY;
  #last: Ticket<Lane> | undefined = undefined;
  #sheddingSince = 0;
  #growth = { at: 0, waiting: 0, seconds: 0 };

  constructor(
    readonly isBulk: boolean,
    readonly isUrgent: boolean,
  ) {}

  push(ticket: Ticket<Lane>, isFirst: boolean): void {
    const next = isFirst ? this.first : undefined;
    ticket.lane = this;
    this.#link(isFirst ? undefined : this.#last, ticket);
    this.#link(ticket, next);
    this.waiting++;
    this.waitingBytes += ticket.call.bytes;
  }

  remove(ticket: Ticket<Lane>): void {
    this.#link(ticket.previous, ticket.next);
    ticket.previous = ticket.next = undefined;
    this.waiting--;
    this.waitingBytes -= ticket.call.bytes;
  }

  #link(previous: Ticket<Lane> | undefined, next: Ticket<Lane> | undefined): void {
    if (previous === undefined) this.first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
  }

  measure(latencyMs: number): void {
    // The mean would remember a stall for long, since few requests are sent while it is high.
    this.latencyMs = Math.min(this.latencyMs + LATENCY_GAIN * (latencyMs - this.latencyMs), 2 * latencyMs);
  }

  noteShed(nowMs: number): void {
    if (!this.isShedding(nowMs)) this.#sheddingSince = nowMs;
    this.shedAt = nowMs;
  }

  /**
   * The time that a request needs if it is sent now. While others can take its place, it must have a margin. The time
   * falls while nothing is in flight, so clients that overload a node with one request each send in turns.
   */
  neededMs(nowMs: number): number {
    const queueMs = this.isShedding(nowMs) ? Math.max(0, this.latencyMs - this.baseMs) : 0;
    return this.latencyMs + queueMs - (this.cost === 0 ? nowMs - this.progressAt : 0);
  }

  /** Whether the request has waited too long for a lasting overload, or its list was refused. */
  hasWaitedOut({ bulk, call, deadlineMs, isUrgent, sinceMs }: Ticket<Lane>, nowMs: number): boolean {
    if (bulk !== undefined) return bulk.isShed && call.sharers === undefined;
    if (isUrgent || call.attempts > 0 || !this.#isLasting(nowMs)) return false;
    const lastCalledAt = call.sharers === undefined ? sinceMs : call.deadlineAt - deadlineMs;
    return nowMs - lastCalledAt > deadlineMs * WAIT_SHARE;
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
    return nowMs - this.shedAt < (this.isBulk ? 2 * LASTING_MS : GAP_MS);
  }
}
