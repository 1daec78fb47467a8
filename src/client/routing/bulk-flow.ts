/** The requests of one bulk call for the keys of one leader: those in flight, and those that wait for the window. */

import { Opcode, RequestFlag } from '../../protocol/index.js';
import type { Slot } from '../../ring/index.js';
import type { Bulk, Call, CallObserver, Draft } from '../calls/call.js';
import type { NodeLink } from '../connection/link.js';
import type { BulkWindow, ValueSizes } from './bulk-window.js';

/** So many bytes are progress. A smaller call that never waits keeps its first deadline. */
const PROGRESS_BYTES = 32 * 1_024;
/** A request that was refused more often waits for the cluster, and not for the link. */
const RENEWED_ATTEMPTS_MAX = 3;
/** A link is full if bytes came within this time, and a read has waited for twice as long. */
const FULL_LINK_MS = 75;

const fetchesValue = ({ opcode, flags }: Draft): boolean =>
  opcode === Opcode.GET && (flags & RequestFlag.NO_VALUE) === 0;

export interface FlowOwner {
  now(): number;
  release(ticket: Ticket): void;
  /** The flow has made progress, or has room for a request that waits. */
  advanced(flow: Flow): void;
  /** The flows that have reads in flight. */
  readonly reading: Set<Flow>;
}

/** One request of a flow. */
export class Ticket implements CallObserver {
  state: 'waiting' | 'sent' | 'ended' = 'waiting';
  sentAt: number;
  wasPaced = false;
  readonly deadlineMs: number;
  readonly fetchesValue: boolean;
  readonly mayHedge: boolean;

  constructor(
    readonly flow: Flow,
    public call: Call,
    draft: Draft,
    readonly slot: Slot,
  ) {
    this.deadlineMs = draft.deadlineMs;
    this.sentAt = call.deadlineAt - draft.deadlineMs;
    this.fetchesValue = fetchesValue(draft);
    this.mayHedge = draft.mayHedge;
    call.observer = this;
  }

  isPacedLike({ bulk, deadlineMs }: Draft): boolean {
    const own = this.flow.bulk;
    return deadlineMs === this.deadlineMs && (bulk === own || (bulk?.renewsDeadlines === true && own.renewsDeadlines));
  }

  expedite(): void {
    this.wasPaced = false;
    if (this.state === 'waiting') this.flow.owner.release(this);
  }

  ended(responseBytes: number): void {
    if (this.state === 'sent') this.flow.end(this, responseBytes);
  }
}

export class Flow {
  /** Number of requests that wait. */
  waiting = 0;
  /** In the order of their calls. None before `#next` waits. */
  #tickets: Ticket[] = [];
  #next = 0;
  #requestBytes = 0;
  #reads = 0;
  #deliveredBytes = 0;
  #progressAt = Number.NEGATIVE_INFINITY;

  /** `link`: undefined while the leader is not known. */
  constructor(
    readonly owner: FlowOwner,
    readonly bulk: Bulk,
    readonly link: NodeLink | undefined,
    private readonly window: BulkWindow,
    readonly sizes: ValueSizes,
  ) {}

  get isIdle(): boolean {
    return this.#requestBytes === 0 && this.waiting === 0;
  }

  /** The request that has waited longest. */
  get first(): Ticket | undefined {
    if (this.waiting === 0) return undefined;
    while (this.#tickets[this.#next]?.state !== 'waiting') this.#next++;
    return this.#tickets[this.#next];
  }

  /** Whether the request may be sent at once. */
  admits(draft: Draft): boolean {
    const { value } = draft;
    const bytes = typeof value === 'object' || typeof value === 'string' ? value.length : 0;
    return this.waiting === 0 && this.hasRoom(bytes, fetchesValue(draft));
  }

  /** One request may always be in flight, however large it is. */
  hasRoom(requestBytes: number, isRead: boolean): boolean {
    if (this.#requestBytes === 0) return true;
    const { window, sizes, link } = this;
    if (this.waiting > 0 && link?.pipeline.isCrowded) return false;
    const reads = this.#reads + (isRead ? 1 : 0);
    if (reads > sizes.readsMax(link?.latencyMs ?? 0)) return false;
    const sharers = window.sharers + (this.waiting === 0 ? 1 : 0);
    return (this.#requestBytes + requestBytes + reads * sizes.meanBytes) * sharers <= window.bytes;
  }

  add(ticket: Ticket): void {
    if (this.isIdle) this.window.open(ticket.sentAt, this.link?.latencyMs ?? 0);
    this.#tickets.push(ticket);
    if (this.waiting++ === 0) this.window.sharers++;
  }

  /** The request waits no longer. */
  start(ticket: Ticket): void {
    if (--this.waiting === 0) this.window.sharers--;
    ticket.state = 'sent';
    this.#requestBytes += ticket.call.bytes;
    if (ticket.fetchesValue && this.#reads++ === 0) this.owner.reading.add(this);
  }

  end(ticket: Ticket, responseBytes: number): void {
    ticket.state = 'ended';
    this.#requestBytes -= ticket.call.bytes;
    if (ticket.fetchesValue && --this.#reads === 0) this.owner.reading.delete(this);
    if (responseBytes > 0) this.#delivered(ticket, ticket.call.bytes + responseBytes);
    if (this.waiting > 0) this.owner.advanced(this);
    else if (this.isIdle) this.#keep([]);
  }

  /**
   * The deadline counts from the flow's last progress. Callers that share the request did not ask for that. The
   * responses of all nodes share the client's link, so a read from a sound node also counts the progress of the others.
   */
  renew({ call, deadlineMs, fetchesValue }: Ticket): void {
    if (call.sharers?.at(-1)?.deadlineAt !== undefined || call.attempts > RENEWED_ATTEMPTS_MAX) return;
    const progressAt = fetchesValue && this.link?.isDoubtful === false ? this.bulk.progressAt : this.#progressAt;
    call.deadlineAt = Math.max(call.deadlineAt, progressAt + deadlineMs);
  }

  /** Whether a read has been in flight for long, although bytes arrive from its node. */
  fillsLink(nowMs: number, steadyMs: number): boolean {
    if (this.link === undefined || steadyMs - this.link.pipeline.vitals.receivedAt >= FULL_LINK_MS) return false;
    return this.#tickets.some(({ state, sentAt }) => state === 'sent' && nowMs - sentAt >= 2 * FULL_LINK_MS);
  }

  /** Forgets the requests that have ended, and returns the others. */
  prune(): readonly Ticket[] {
    this.#keep(this.#tickets.filter(({ state }) => state !== 'ended'));
    return this.#tickets;
  }

  #keep(tickets: Ticket[]): void {
    this.#tickets = tickets;
    this.#next = 0;
  }

  #delivered({ call, sentAt, fetchesValue }: Ticket, bytes: number): void {
    if (fetchesValue || call.opcode === Opcode.SET) this.sizes.record(bytes);
    this.bulk.responses++;
    this.bulk.bytes += bytes;
    this.#deliveredBytes += bytes;
    if (this.waiting === 0 && this.#deliveredBytes < PROGRESS_BYTES) return;
    this.#deliveredBytes = 0;
    const nowMs = this.owner.now();
    if (this.window.sharers > 0 && call.attempts === 0) this.window.delivered(bytes, sentAt, nowMs);
    if (!this.bulk.renewsDeadlines) return;
    this.#progressAt = this.bulk.progressAt = nowMs;
    this.owner.advanced(this);
  }
}
