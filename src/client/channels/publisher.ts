/**
 * Sends a client's messages, in the order of the calls, and each at most once.
 *
 *   publish ──▶ waiting ──▶ sent ──▶ response
 *                  ▲─────────┘ refused, or outstanding at a farewell: these did not run
 *
 * One line carries messages at a time, and the next one takes over only when the first owes no response. A node that
 * has refused one message refuses all later ones of that line, so a repeated message is never overtaken.
 */

import { Opcode, RESPONSE_HEADER_BYTES, readResponse, requestFrame, Status } from '../../protocol/index.js';
import { afterReading, rejectLater } from '../base/clock.js';
import { Deadlines, SILENT_MS_MIN } from '../base/deadlines.js';
import { closedError, HengeError } from '../base/errors.js';
import { Fifo } from '../base/fifo.js';
import { eventLoop, performance } from '../base/timers.js';
import { fullError, unreachableError, unsentError } from '../calls/response.js';
import type { Encoded } from '../codec/codec.js';
import { ID_AT, STATUS_AT } from '../connection/frame-reader.js';
import { type Cluster, Dialer } from './dialer.js';
import type { Line } from './line.js';
import { refusalOf, tooLargeError } from './refusals.js';

interface Publish {
  readonly sequence: number;
  readonly frame: Buffer;
  readonly valueBytes: number;
  readonly deadlineAt: number;
  readonly resolve: (count: number) => void;
  readonly reject: (error: HengeError) => void;
  sentAt: number;
  isSettled: boolean;
}

/** Offset in a request. */
const DEADLINE_AT = 6;
/** As much as a node takes from one connection. More would only be in doubt if the line breaks. */
const SENT_MAX = 1_024;
const SENT_BYTES_MAX = 1_048_576;
/** A healthy node may hold a message for 3 s, and respond to nothing else meanwhile. */
const OWING_SILENCE_MS_MAX = 4_000;
const IDLE_SILENCE_MS_MAX = 1_500;
/** After so long without a flush this process may have slept: it reads before it writes, or it may miss a farewell. */
const UNREAD_MS_MAX = 100;

export class Publisher {
  /** Number of publishes whose callers are still waiting. */
  awaited = 0;
  readonly #dialer: Dialer;
  readonly #deadlines = new Deadlines(performance.now, () => this.#sweep());
  #line: Line | undefined;
  /** Takes over when `#line` owes no response. */
  #next: Line | undefined;
  readonly #waiting = new Fifo<Publish>();
  #awaitedBytes = 0;
  readonly #sent = new Map<number, Publish>();
  #sentBytes = 0;
  /** Messages that `#line` has refused. With any, it takes no more. */
  #refused: Publish[] = [];
  #sequence = 0;
  #isFlushDue = false;
  #flushedAt = 0;
  /** No deadline is earlier. */
  #sweepAt = Number.POSITIVE_INFINITY;
  /** Since when the client has reached no node, and why. */
  #cutOff: { readonly at: number; readonly error: HengeError } | undefined;

  constructor(private readonly cluster: Cluster) {
    this.#dialer = new Dialer(cluster, {
      wants: () => this.#wants(),
      found: (line) => this.#found(line),
    });
  }

  /** Copies the value's bytes before it returns. */
  publish(key: Buffer, { encoding, bytes }: Encoded, deadlineMs: number): Promise<number> {
    const refusal = this.#refusalOf(deadlineMs);
    if (refusal !== undefined) return rejectLater(refusal);
    const frame = requestFrame({ opcode: Opcode.PUBLISH, id: 0, encoding, key, value: bytes as Buffer });
    this.#deadlines.start();
    const deadlineAt = performance.now() + deadlineMs;
    this.#sweepAt = Math.min(this.#sweepAt, deadlineAt);
    this.awaited++;
    this.#awaitedBytes += frame.length;
    this.#flushSoon();
    return new Promise((resolve, reject) => {
      const sequence = this.#sequence++;
      const valueBytes = bytes.length;
      this.#waiting.push({ sequence, frame, valueBytes, deadlineAt, resolve, reject, sentAt: 0, isSettled: false });
    });
  }

  look(error?: HengeError): void {
    if (!this.cluster.router.isCutOff) this.#cutOff = undefined;
    else if (error !== undefined) this.#cutOff = { at: this.#cutOff?.at ?? performance.now(), error };
    this.#dialer.look();
  }

  close(): void {
    this.#dialer.close();
    this.#next?.close();
    this.#next = undefined;
    this.#deadlines.stop();
    const error = closedError();
    this.#dropLine(error);
    for (const publish of this.#waiting.takeAll()) this.#settle(publish, error);
  }

  #refusalOf(deadlineMs: number): HengeError | undefined {
    const { inFlightMax, unsentBytesMax } = this.cluster.settings;
    if (this.awaited >= inFlightMax) return fullError('requests in flight');
    if (this.#awaitedBytes - this.#sentBytes >= unsentBytesMax) return fullError('bytes unsent');
    const cutOff = this.#line === undefined ? this.#cutOff : undefined;
    return cutOff && performance.now() - cutOff.at >= deadlineMs ? unreachableError(cutOff.error) : undefined;
  }

  #wants(): 'none' | 'any' | 'better' {
    if (this.#next !== undefined) return 'none';
    if (this.#line === undefined || this.#refused.length > 0) return this.awaited > 0 ? 'any' : 'none';
    return this.#dialer.isLeaving(this.#line) ? 'better' : 'none';
  }

  #found(line: Line): void {
    line.owner = {
      take: (id, bytes, view, at) => this.#take(line, id, bytes, view, at),
      silenceMsMax: () => (line === this.#line && this.#sent.size > 0 ? OWING_SILENCE_MS_MAX : IDLE_SILENCE_MS_MAX),
      beat: () => this.#dialer.look(),
      lost: (error, isDismissed) => {
        if (line === this.#next) this.#next = undefined;
        else this.#dropLine(isDismissed ? undefined : error);
        this.#dialer.shun(line, error);
      },
    };
    this.#next = line;
    this.#flushSoon();
  }

  #flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    eventLoop.nextTick(() => {
      const isIdle = performance.now() - this.#flushedAt >= UNREAD_MS_MAX;
      if (isIdle) afterReading(() => this.#flush());
      else this.#flush();
    });
  }

  #flush(): void {
    this.#isFlushDue = false;
    this.#flushedAt = performance.now();
    const isDone = this.#sent.size === 0 && (this.#next !== undefined || this.#refused.length > 0);
    if (isDone) {
      this.#dropLine(undefined);
      this.#line = this.#next;
      this.#next = undefined;
    }
    if (this.#line === undefined) this.#dialer.look();
    else if (this.#line.isOpen && this.#next === undefined && this.#refused.length === 0) this.#send(this.#line);
  }

  #send(line: Line): void {
    const frames: Buffer[] = [];
    const nowMs = performance.now();
    const { valueBytesMax } = line.welcome;
    while (this.#sent.size < SENT_MAX && this.#sentBytes < SENT_BYTES_MAX) {
      const publish = this.#waiting.shift();
      if (publish === undefined) break;
      if (publish.valueBytes > valueBytesMax) this.#settle(publish, tooLargeError(publish.valueBytes, valueBytesMax));
      if (publish.isSettled) continue;
      const { frame } = publish;
      const id = line.nextId();
      frame.writeUInt32LE(id, ID_AT);
      const msLeft = Math.ceil(this.#deadlines.msLeft(publish.deadlineAt, nowMs));
      frame.writeUInt16LE(Math.min(0xffff, Math.max(1, msLeft)), DEADLINE_AT);
      publish.sentAt = nowMs;
      this.#sent.set(id, publish);
      this.#sentBytes += frame.length;
      frames.push(frame);
    }
    line.write(frames);
  }

  #take(line: Line, id: number, bytes: Buffer, view: DataView, at: number): boolean {
    const publish = this.#sent.get(id);
    if (publish === undefined || line !== this.#line) return id === 0;
    const status = bytes[at + STATUS_AT] as number;
    if (status === Status.OK) this.#settle(publish, view.getUint32(at + RESPONSE_HEADER_BYTES, true));
    else if (status !== Status.NOT_READY && status !== Status.EXPIRED) {
      this.#settle(publish, refusalOf(readResponse(bytes, at)));
    } else if (this.#refused.push(publish) === 1) {
      const why = `node '${line.welcome.nodeName}' takes no messages: it stops, or reaches too few other nodes`;
      this.#dialer.shun(line, new HengeError('NOT_READY', why));
    }
    this.#sent.delete(id);
    this.#sentBytes -= publish.frame.length;
    if (this.#waiting.length > 0 || this.#next !== undefined || this.#refused.length > 0) this.#flushSoon();
    return true;
  }

  /** Fails the sent messages, which may have run. Without an error they did not, and wait again like refused ones. */
  #dropLine(error: HengeError | undefined): void {
    this.#line?.close();
    this.#line = undefined;
    const sent = [...this.#sent.values()];
    if (error !== undefined) {
      const code = error.code === 'CLOSED' ? 'CLOSED' : 'CONNECTION_LOST';
      const lost = new HengeError(code, error.message, { maybeApplied: true, cause: error.cause });
      for (const publish of sent) this.#settle(publish, lost);
    }
    const again = [...this.#refused, ...sent].sort((a, b) => a.sequence - b.sequence);
    this.#keepWaiting([...again, ...this.#waiting.takeAll()]);
    this.#refused = [];
    this.#sent.clear();
    this.#sentBytes = 0;
    if (this.#next !== undefined) this.#flushSoon();
  }

  #keepWaiting(publishes: readonly Publish[]): void {
    for (const publish of publishes) if (!publish.isSettled) this.#waiting.push(publish);
  }

  #settle(publish: Publish, outcome: number | HengeError): void {
    if (publish.isSettled) return;
    publish.isSettled = true;
    this.awaited--;
    this.#awaitedBytes -= publish.frame.length;
    if (typeof outcome === 'number') publish.resolve(outcome);
    else publish.reject(outcome);
  }

  #sweep(): boolean {
    if (this.#deadlines.polledAt >= this.#sweepAt) this.#expire();
    return this.awaited > 0;
  }

  /** A message that was sent long ago needs no grace period. */
  #isOverdue({ deadlineAt, sentAt }: Publish): boolean {
    const { polledAt } = this.#deadlines;
    return sentAt > 0 && polledAt - sentAt >= SILENT_MS_MIN
      ? deadlineAt <= polledAt
      : this.#deadlines.isLongOverdue(deadlineAt);
  }

  #expire(): void {
    this.#sweepAt = Number.POSITIVE_INFINITY;
    const expire = (publish: Publish, errorOf: () => HengeError): void => {
      if (publish.isSettled) return;
      if (this.#isOverdue(publish)) this.#settle(publish, errorOf());
      else this.#sweepAt = Math.min(this.#sweepAt, publish.deadlineAt);
    };
    const waiting = this.#waiting.takeAll();
    for (const publish of this.#sent.values()) expire(publish, lateError);
    for (const publish of [...this.#refused, ...waiting]) expire(publish, () => this.#unsentError());
    this.#keepWaiting(waiting);
  }

  #unsentError(): HengeError {
    const isServed = this.#line !== undefined && this.#refused.length === 0;
    const cause = isServed ? undefined : (this.#cutOff?.error ?? this.#dialer.lastError);
    const code = cause?.code === 'NOT_READY' ? 'NOT_READY' : 'UNREACHABLE';
    return unsentError('the message could not be published within the deadline', cause, code);
  }
}

const lateError = (): HengeError =>
  new HengeError('DEADLINE', 'no answer came within the deadline (publish)', {
    maybeApplied: true,
    operation: 'publish',
  });
