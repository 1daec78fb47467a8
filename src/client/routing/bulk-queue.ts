/**
 * Holds the requests of bulk calls that exceed their node's window (bulk-window.ts), so that other calls pass them.
 *
 * A request is encoded when it is called, so later changes of its value do not reach it. Its deadline runs while it
 * waits, and only progress renews it.
 */

import type { Deadlines } from '../base/deadlines.js';
import { HengeError } from '../base/errors.js';
import type { Key } from '../base/key.js';
import { queueMicrotask } from '../base/timers.js';
import { type Bulk, FrameBuffer } from '../calls/call.js';
import type { NodeLink } from '../connection/link.js';
import { Flow, type FlowOwner, type Ticket } from './bulk-flow.js';
import { BulkWindow, SizesByPrefix, type ValueSizes } from './bulk-window.js';

/** Small frames share their memory. */
const FRAME_BUFFER_BYTES = 64 * 1_024;
/** Roughly the memory of a waiting request besides its frame. */
const TICKET_BYTES = 512;

export class BulkQueue implements FlowOwner {
  /** Requests that wait, and their memory. */
  count = 0;
  bytes = 0;
  readonly reading = new Set<Flow>();
  /** Flows whose deadlines the sweep must look at, and those that may send more. */
  readonly #watched = new Set<Flow>();
  readonly #due = new Set<Flow>();
  readonly #windows = new WeakMap<object, BulkWindow>();
  readonly #sizes = new SizesByPrefix();
  #buffer: FrameBuffer | undefined;
  /** Made once, since each call gets a copy with its own key. */
  #lateError: HengeError | undefined;
  /** The time at which the responses now being read have come; undefined between reads. */
  #nowMs: number | undefined;

  constructor(
    private readonly deadlines: Deadlines,
    private readonly send: (ticket: Ticket) => void,
  ) {}

  sizesOf(key: Key): ValueSizes {
    return this.#sizes.of(typeof key === 'string' ? key : Buffer.from(key).toString());
  }

  flowOf(bulk: Bulk, key: Key, link: NodeLink | undefined): Flow {
    const flows = bulk.flows as Flow[];
    for (const flow of flows) if (flow.link === link) return flow;
    const window = this.#windows.get(link ?? this) ?? new BulkWindow();
    this.#windows.set(link ?? this, window);
    const flow = new Flow(this, bulk, link, window, flows[0]?.sizes ?? this.sizesOf(key));
    bulk.flows = [...flows.filter((other) => !other.isIdle), flow];
    return flow;
  }

  /** Memory for the frame of a request that will wait. */
  bufferFor(room: number): FrameBuffer {
    if (2 * room > FRAME_BUFFER_BYTES) return new FrameBuffer(room);
    if (this.#buffer === undefined || this.#buffer.end + room > FRAME_BUFFER_BYTES)
      this.#buffer = new FrameBuffer(FRAME_BUFFER_BYTES);
    return this.#buffer;
  }

  hold(ticket: Ticket): void {
    ticket.wasPaced = true;
    ticket.flow.bulk.paced = ticket;
    this.count++;
    this.bytes += ticket.call.bytes + TICKET_BYTES;
    ticket.flow.add(ticket);
    this.advanced(ticket.flow);
  }

  /** Reads the clock once for all responses of a read, and lets the flows go on behind the last one. */
  now(): number {
    if (this.#nowMs === undefined) queueMicrotask(this.#sendDue);
    this.#nowMs ??= this.deadlines.now();
    return this.#nowMs;
  }

  advanced(flow: Flow): void {
    this.#due.add(flow);
    this.now();
  }

  /** Renews deadlines, so it must run before the pipelines check them. */
  sweep(): void {
    this.#noteFullLink();
    for (const flow of [...this.#due, ...this.reading]) this.#watched.add(flow);
    for (const flow of this.#watched) {
      for (const ticket of flow.prune()) {
        flow.renew(ticket);
        if (ticket.state === 'waiting' && this.deadlines.isLongOverdue(ticket.call.deadlineAt)) this.#fail(ticket);
      }
      if (flow.waiting === 0) this.#watched.delete(flow);
    }
  }

  /** On a full link, one connection can starve the others. Their silence then says little about their nodes. */
  #noteFullLink(): void {
    if (this.reading.size === 0) return;
    const [nowMs, steadyMs] = [this.deadlines.now(), this.deadlines.steady.now()];
    const flows = [...this.reading];
    if (!flows.some((flow) => flow.fillsLink(nowMs, steadyMs))) return;
    for (const { link } of flows) if (link !== undefined) link.pipeline.vitals.crowdedOutAt = steadyMs;
  }

  failAll(error: HengeError): void {
    for (const flow of [...this.#watched, ...this.#due]) {
      for (const ticket of flow.prune()) if (ticket.state === 'waiting') this.#fail(ticket, error);
    }
  }

  readonly #sendDue = (): void => {
    this.#nowMs = this.deadlines.now();
    for (const flow of this.#due) {
      this.#watched.add(flow);
      for (let next = flow.first; next && flow.hasRoom(next.call.bytes, next.fetchesValue); next = flow.first) {
        this.release(next);
      }
      this.#due.delete(flow);
    }
    this.#nowMs = undefined;
  };

  /** Sends a request that waits. */
  release(ticket: Ticket): void {
    ticket.sentAt = this.now();
    ticket.flow.renew(ticket);
    if (this.deadlines.msLeft(ticket.call.deadlineAt, ticket.sentAt) <= 0) this.#fail(ticket);
    else {
      this.#remove(ticket);
      this.send(ticket);
    }
  }

  /** The error comes behind those of the requests in flight, which say more: the caller sees only the first. */
  #fail(ticket: Ticket, reason?: HengeError): void {
    this.#lateError ??= new HengeError('DEADLINE', 'the deadline passed behind other requests of the call');
    const error = reason ?? this.#lateError;
    this.#remove(ticket);
    queueMicrotask(() => ticket.call.fail(error));
  }

  #remove(ticket: Ticket): void {
    this.count--;
    this.bytes -= ticket.call.bytes + TICKET_BYTES;
    ticket.flow.start(ticket);
  }
}
