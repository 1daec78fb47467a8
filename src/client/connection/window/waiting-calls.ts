/**
 * The requests that wait for room on one connection, in their lanes.
 *
 * Lanes overtake each other. That reorders no key, because a key's next call stays in its queue (order/key-queue.ts)
 * until the request before it has left its lane. So a waiting request stands for its key.
 */

import { Opcode } from '../../../protocol/index.js';
import { Mark } from '../../calls/call.js';
import { WaitingFrames } from '../waiting-frames.js';
import type { Lane } from './lane.js';
import type { Ticket } from './ticket.js';
import type { WaitingReads } from './waiting-reads.js';

/** Roughly the memory of a waiting request besides its frame. */
const TICKET_BYTES = 512;

export class WaitingCalls {
  count = 0;
  /** The memory of those that belong to bulk calls. */
  bulkBytes = 0;
  /** The other calls, and the bytes of their frames. */
  singles = 0;
  singleBytes = 0;
  /** The lanes in which requests wait. */
  readonly lanes = new Set<Lane>();
  readonly #frames = new WaitingFrames();

  constructor(private readonly reads: WaitingReads) {}

  /** Copies the frame, so the call's buffer may be reused. */
  add(ticket: Ticket<Lane>, sinceMs: number): void {
    const { call } = ticket;
    this.#frames.keep(call);
    this.#enter(ticket, ticket.lane);
    ticket.sinceMs = sinceMs;
    ticket.isWaiting = ticket.wasPaced = true;
    if (call.opcode === Opcode.GET) this.reads.add(ticket);
    this.#count(ticket, 1);
  }

  remove(ticket: Ticket<Lane>): void {
    const { call } = ticket;
    this.#leave(ticket);
    ticket.isWaiting = false;
    if (call.opcode === Opcode.GET) this.reads.delete(ticket);
    this.#count(ticket, -1);
    ticket.onLeave?.(false);
  }

  #count({ call, bulk }: Ticket<Lane>, change: number): void {
    this.count += change;
    if (bulk === undefined) {
      this.singles += change;
      this.singleBytes += change * call.bytes;
    } else {
      bulk.waiting += change;
      this.bulkBytes += change * (call.bytes + TICKET_BYTES);
    }
  }

  move(ticket: Ticket<Lane>, lane: Lane): void {
    this.#leave(ticket);
    this.#enter(ticket, lane);
  }

  all(): Ticket<Lane>[] {
    const tickets: Ticket<Lane>[] = [];
    for (const lane of this.lanes) for (let ticket = lane.first; ticket; ticket = ticket.next) tickets.push(ticket);
    return tickets;
  }

  #enter(ticket: Ticket<Lane>, lane: Lane): void {
    if (lane.waiting === 0) this.lanes.add(lane);
    lane.push(ticket, ticket.call.is(Mark.HAS_TURN));
  }

  #leave(ticket: Ticket<Lane>): void {
    const { lane } = ticket;
    lane.remove(ticket);
    if (lane.waiting === 0) this.lanes.delete(lane);
  }
}
