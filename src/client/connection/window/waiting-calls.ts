/**
 * The requests that wait for room on one connection, in their lanes.
 *
 * Lanes overtake each other, and requests of one key must not. So if a key has a waiting write, all its waiting
 * requests are in one lane: that of the most pressing one. Keys are known by their hash; a collision only costs a wait.
 */

import { type Call, FrameBuffer } from '../../calls/call.js';
import { keyHashAt } from '../../calls/shared-reads.js';
import type { Lane, Place } from './lane.js';
import type { Ticket } from './ticket.js';

/** Small frames share their memory. */
const FRAME_BUFFER_BYTES = 64 * 1_024;
/** Roughly the memory of a waiting request besides its frame. */
const PLACE_BYTES = 512;

interface KeyedPlace extends Place {
  readonly hash: number;
  /** The key's other waiting requests. */
  earlier: KeyedPlace | undefined;
  later: KeyedPlace | undefined;
  /** It is a write or behind one, so all earlier ones are before it in its lane. */
  readonly isOrdered: boolean;
}

/** A small integer, which a Map takes without an allocation. */
const hashOf = ({ buffer, start }: Call): number => Math.imul(keyHashAt(buffer.view, start), 0x9e3779b1) >> 2;

export class WaitingCalls {
  count = 0;
  /** The memory of those that belong to bulk calls. */
  bulkBytes = 0;
  /** The lanes in which requests wait. */
  readonly lanes = new Set<Lane>();
  readonly #lastOfKey = new Map<number, KeyedPlace>();
  #buffer: FrameBuffer | undefined;

  /** Whether the call must go behind a waiting one. */
  holdsUp(call: Call): boolean {
    const last = this.count === 0 ? undefined : this.#lastOfKey.get(hashOf(call));
    return last !== undefined && (last.isOrdered || call.isWrite);
  }

  /** Copies the frame, so the call's buffer may be reused. */
  add(ticket: Ticket<Lane>, sinceMs: number): void {
    const { call, bulk } = ticket;
    const hash = hashOf(call);
    const earlier = this.#lastOfKey.get(hash);
    const isOrdered = call.isWrite || earlier?.isOrdered === true;
    const place = { ticket, sinceMs, previous: undefined, next: undefined, hash, earlier, later: undefined, isOrdered };
    if (earlier !== undefined) {
      earlier.later = place;
      if (isOrdered && !isMorePressing(ticket, earlier.ticket)) ticket.lane = earlier.ticket.lane;
      if (isOrdered) this.#gather(earlier, ticket.lane);
    }
    this.#lastOfKey.set(hash, place);
    this.#keepFrame(call);
    this.#enter(place, ticket.lane);
    ticket.isWaiting = ticket.wasPaced = true;
    this.count++;
    if (bulk === undefined) return;
    bulk.waiting++;
    this.bulkBytes += call.bytes + PLACE_BYTES;
  }

  remove(place: Place): void {
    const { ticket, hash, earlier, later } = place as KeyedPlace;
    if (earlier !== undefined) earlier.later = later;
    if (later !== undefined) later.earlier = earlier;
    else if (earlier === undefined) this.#lastOfKey.delete(hash);
    else this.#lastOfKey.set(hash, earlier);
    this.#leave(place);
    ticket.isWaiting = false;
    this.count--;
    if (ticket.bulk === undefined) return;
    ticket.bulk.waiting--;
    this.bulkBytes -= ticket.call.bytes + PLACE_BYTES;
  }

  /** Moves the waiting requests of the call's key. */
  move(call: Call, lane: Lane): void {
    this.#gather(this.#lastOfKey.get(hashOf(call)), lane);
  }

  /** In each key's order. */
  all(): Place[] {
    const places: Place[] = [];
    for (const lane of this.lanes) for (let place = lane.first; place; place = place.next) places.push(place);
    return places;
  }

  #gather(last: KeyedPlace | undefined, lane: Lane): void {
    const strays: Place[] = [];
    for (let place = last; place !== undefined; place = place.earlier) {
      if (place.ticket.lane !== lane) strays.push(place);
      else if (place.isOrdered) break;
    }
    for (const place of strays.reverse()) {
      this.#leave(place);
      this.#enter(place, lane);
    }
  }

  #enter(place: Place, lane: Lane): void {
    if (lane.waiting === 0) this.lanes.add(lane);
    lane.push(place);
  }

  #leave(place: Place): void {
    const { lane } = place.ticket;
    lane.remove(place);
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

function isMorePressing(ticket: Ticket<Lane>, than: Ticket<Lane>): boolean {
  return ticket.lane.isBulk === than.lane.isBulk ? 2 * ticket.deadlineMs < than.deadlineMs : than.lane.isBulk;
}
