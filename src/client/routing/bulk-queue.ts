/**
 * Holds the requests of bulk calls that exceed their node's window (bulk-window.ts), so that other calls pass them.
 *
 * A request is encoded when it is called, so later changes of its value do not reach it. A later request for its key
 * takes it along, which keeps the order of calls. Its deadline runs while it waits, and only progress renews it.
 */

import type { Deadlines } from '../base/deadlines.js';
import { HengeError } from '../base/errors.js';
import type { Key } from '../base/key.js';
import { queueMicrotask } from '../base/timers.js';
import { type Bulk, Chunk, type Draft } from '../calls/call.js';
import type { NodeLink } from '../connection/link.js';
import { Flow, type FlowOwner, fetchesValue, type Ticket } from './bulk-flow.js';
import { BulkWindow, SizesByPrefix, type ValueSizes } from './bulk-window.js';

/** Small frames share their memory. */
const CHUNK_BYTES = 64 * 1_024;
/** Roughly the memory of a waiting request besides its frame. */
const TICKET_BYTES = 512;

/** Keys that are not UTF-8 may get the same text. Then a request is only sent earlier than it had to be. */
const textOf = (key: Key): string => (typeof key === 'string' ? key : Buffer.from(key).toString());

export class BulkQueue implements FlowOwner {
  /** Requests that wait, and their memory. */
  count = 0;
  bytes = 0;
  readonly reading = new Set<Flow>();
  /** The last waiting request of each key. */
  readonly #lastOf = new Map<string, Ticket>();
  /** Flows whose deadlines the sweep must look at, and those that may send more. */
  readonly #watched = new Set<Flow>();
  readonly #due = new Set<Flow>();
  readonly #windows = new WeakMap<object, BulkWindow>();
  readonly #sizes = new SizesByPrefix();
  #barriers: { readonly tickets: readonly Ticket[]; resolve(): void }[] = [];
  #chunk: Chunk | undefined;
  /** Made once, since each call gets a copy with its own key. */
  #lateError: HengeError | undefined;
  /** The time at which the responses now being read have come; undefined between reads. */
  #nowMs: number | undefined;

  constructor(
    private readonly deadlines: Deadlines,
    private readonly send: (ticket: Ticket) => void,
  ) {}

  sizesOf(key: Key): ValueSizes {
    return this.#sizes.of(textOf(key));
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

  /** Whether the request may be sent at once. */
  admits(flow: Flow, draft: Draft): boolean {
    const { value, key } = draft;
    const bytes = typeof value === 'object' || typeof value === 'string' ? value.length : 0;
    if (flow.waiting > 0 || !flow.hasRoom(bytes, fetchesValue(draft))) return false;
    return this.count === 0 || !this.#lastOf.has(textOf(key));
  }

  /** Memory for the frame of a request that will wait. */
  chunkFor(room: number): Chunk {
    if (2 * room > CHUNK_BYTES) return new Chunk(room);
    if (this.#chunk === undefined || this.#chunk.end + room > CHUNK_BYTES) this.#chunk = new Chunk(CHUNK_BYTES);
    return this.#chunk;
  }

  hold(ticket: Ticket, key: Key): void {
    ticket.key = textOf(key);
    ticket.earlier = this.#lastOf.get(ticket.key);
    if (ticket.earlier !== undefined) ticket.earlier.mayHaveLater = true;
    this.#lastOf.set(ticket.key, ticket);
    this.count++;
    this.bytes += ticket.call.bytes + TICKET_BYTES;
    ticket.flow.add(ticket);
    this.advanced(ticket.flow);
  }

  /** Sends the waiting requests for the key, because another one follows. */
  flush(key: Key): void {
    const last = this.#lastOf.get(textOf(key));
    if (last !== undefined) this.#release(last);
  }

  /** Resolves when the requests that are waiting now have been sent, or have failed. */
  allSent(): Promise<void> {
    const tickets = [...this.#watched, ...this.#due].flatMap((flow) => flow.prune());
    return new Promise((resolve) => (tickets.length === 0 ? resolve() : this.#barriers.push({ tickets, resolve })));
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
    this.#passBarriers();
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
    this.#passBarriers();
  }

  readonly #sendDue = (): void => {
    this.#nowMs = this.deadlines.now();
    for (const flow of this.#due) {
      this.#watched.add(flow);
      for (let next = flow.first; next && flow.hasRoom(next.call.bytes, next.fetchesValue); next = flow.first) {
        this.#release(this.#lastEqualOf(next));
      }
      this.#due.delete(flow);
    }
    this.#nowMs = undefined;
  };

  /** The key's last request, if only equal reads wait behind this one. They can share its response. */
  #lastEqualOf(first: Ticket): Ticket {
    if (!first.mayHaveLater) return first;
    const last = this.#lastOf.get(first.key) ?? first;
    let ticket: Ticket | undefined = last;
    while (ticket !== undefined && ticket !== first && first.equals(ticket)) ticket = ticket.earlier;
    return ticket === first ? last : first;
  }

  /** Sends the request, behind the earlier ones for its key. */
  #release(last: Ticket): void {
    let sent: Ticket | undefined;
    const tickets = [last];
    for (let ticket = last.earlier; ticket !== undefined; ticket = ticket.earlier) tickets.push(ticket);
    for (let ticket = tickets.pop(); ticket !== undefined; ticket = tickets.pop()) {
      ticket.earlier = undefined;
      if (ticket.state !== 'waiting') continue;
      ticket.sentAt = this.now();
      ticket.flow.renew(ticket);
      if (this.deadlines.msLeft(ticket.call.deadlineAt, ticket.sentAt) <= 0) {
        this.#fail(ticket);
        continue;
      }
      this.#remove(ticket);
      if (sent?.call.isUnsent && sent.equals(ticket)) ticket.join(sent.call);
      else {
        sent = ticket;
        this.send(ticket);
      }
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
    if (ticket.mayHaveLater && this.#lastOf.get(ticket.key) !== ticket) return;
    let { earlier } = ticket;
    while (earlier !== undefined && earlier.state !== 'waiting') earlier = earlier.earlier;
    if (earlier === undefined) this.#lastOf.delete(ticket.key);
    else this.#lastOf.set(ticket.key, earlier);
  }

  #passBarriers(): void {
    if (this.#barriers.length === 0) return;
    const closed = this.#barriers.filter(({ tickets }) => tickets.some(({ state }) => state === 'waiting'));
    for (const barrier of this.#barriers) if (!closed.includes(barrier)) barrier.resolve();
    this.#barriers = closed;
  }
}
