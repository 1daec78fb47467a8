/**
 * The requests that wait for room on one connection, in their lanes.
 *
 * Lanes overtake each other. That reorders no key, because a key's next call stays in its queue (order/key-queue.ts)
 * until the request before it has left its lane. So a waiting request stands for its key.
 */

import { Opcode } from '../../../protocol/index.js';
import { type Call, FrameBuffer, Mark } from '../../calls/call.js';
import type { Lane } from './lane.js';
import type { Ticket } from './ticket.js';
import type { WaitingReads } from './waiting-reads.js';

/** Small frames share their memory. */
const FRAME_BUFFER_BYTES = 64 * 1_024;
/** Roughly the memory of a waiting request besides its frame. */
const TICKET_BYTES = 512;

export class WaitingCalls {
  count = 0;
  /** The memory of those that belong to bulk calls. */
  bulkBytes = 0;
  /** The lanes in which requests wait. */
  readonly lanes = new Set<Lane>();
  #buffer: FrameBuffer | undefined;

  constructor(private readonly reads: WaitingReads) {}

  /** Copies the frame, so the call's buffer may be reused. */
  add(ticket: Ticket<Lane>, sinceMs: number): void {
    const { call, bulk } = ticket;
    this.#keepFrame(call);
    this.#enter(ticket, ticket.lane);
    ticket.sinceMs = sinceMs;
    ticket.isWaiting = ticket.wasPaced = true;
    if (call.opcode === Opcode.GET) ticket.keyHash = this.reads.add(call);
    this.count++;
    if (bulk === undefined) return;
    bulk.waiting++;
    this.bulkBytes += call.bytes + TICKET_BYTES;
  }

  remove(ticket: Ticket<Lane>): void {
    const { call, bulk } = ticket;
    this.#leave(ticket);
    ticket.isWaiting = false;
    if (call.opcode === Opcode.GET) this.reads.delete(call, ticket.keyHash);
    ticket.onLeave?.(false);
    this.count--;
    if (bulk === undefined) return;
    bulk.waiting--;
    this.bulkBytes -= call.bytes + TICKET_BYTES;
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

  #keepFrame(call: Call): void {
    const { bytes, start } = call;
    if (2 * bytes > FRAME_BUFFER_BYTES) {
      call.detach();
      return;
    }
    if (this.#buffer === undefined || this.#buffer.end + bytes > FRAME_BUFFER_BYTES)
      this.#buffer = new FrameBuffer(FRAME_BUFFER_BYTES);
    const buffer = this.#buffer;
    call.buffer.bytes.copy(buffer.bytes, buffer.end, start, start + bytes);
    call.buffer = buffer;
    call.start = buffer.end;
    buffer.end += bytes;
  }
}
