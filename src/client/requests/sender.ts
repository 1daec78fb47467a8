/**
 * The way of a request for a key to the fleet. Most requests take it at once. One that needs time on the way gets a
 * draft of its own and waits in its key's queue (key-order.ts), and so do later requests for that key.
 *
 *   draft ──▶ the caller's preparation ──▶ encoder (compression) ──▶ issuer (writing/, large/) ──▶ fleet
 */

import { isWrite, Opcode } from '../../protocol/index.js';
import { abortError } from '../base/abort.js';
import { HengeError } from '../base/errors.js';
import type { Key } from '../base/key.js';
import { AnswerKind, type Bulk, copyOfDraft, type Draft } from '../calls/call.js';
import type { Fleet } from '../routing/fleet.js';
import { KeyOrder, type Sent, type Waiter } from './key-order.js';
import { Rests } from './rests.js';

/** Changes the value of a draft. */
export interface Encoder {
  /** False: the draft is unchanged, because that would take too long. */
  tryEncode(draft: Draft): boolean;
  /** For a draft that `tryEncode` has left. Never rejects. */
  encodeLater(draft: Draft): Promise<void>;
}

/** Hands requests to the fleet. */
export interface Issuer {
  /** Whether the draft takes several requests, for which later ones must wait. */
  takesSteps(draft: Draft): boolean;
  issue(draft: Draft): Promise<unknown>;
  /** Resolves when later requests for the key may be sent. */
  issueInSteps(draft: Draft): Promise<Sent>;
}

/** A call of several requests. */
export interface Turn<T> extends Pick<Waiter, 'group' | 'patienceMs'> {
  readonly prepare?: (() => Promise<void>) | undefined;
  run(waitedMs: number): Promise<T>;
}

interface Hold {
  readonly bytes: number;
  readonly prepared: Promise<void> | undefined;
  readonly signal: AbortSignal | undefined;
}

/** Roughly the memory of a waiting request besides its value. */
const REQUEST_BYTES = 1_024;
/** Writes fail with QUEUE_FULL while so many times `unsentBytesMax` wait. */
const WAITING_FACTOR = 4;

export class Sender {
  /** Requests whose turn has not ended. */
  waiting = 0;
  /** The bulk call whose requests are being drafted. */
  bulk: Bulk | undefined = undefined;
  readonly rests = new Rests();
  /** Bytes of requests that take steps or wait behind others. The encoder and the pipelines bound all other bytes. */
  #waitingBytes = 0;
  readonly #order = new KeyOrder();

  constructor(
    private readonly fleet: Pick<Fleet, 'isCrowded' | 'now' | 'msLeft'>,
    private readonly encoder: Encoder | undefined,
    private readonly issuer: Issuer,
    private readonly unsentBytesMax: number,
  ) {}

  /** Callers with many keys should wait for responses before they send more. */
  get isCrowded(): boolean {
    return this.fleet.isCrowded() || this.#waitingBytes > this.unsentBytesMax;
  }

  /** Resolves when the requests that are waiting now have been sent. */
  allSent(): Promise<void> {
    return this.#order.allSent();
  }

  /**
   * The draft may be reused afterwards. A request whose signal fires before its turn is not sent.
   *
   * Hot path: four checks, and no allocation.
   * @throws HengeError as Fleet.issue does; QUEUE_FULL, CLOSED
   */
  send(drafted: Draft, signal: AbortSignal | undefined): Promise<unknown> {
    const draft = this.rests.isEmpty ? drafted : this.#behindRests(drafted);
    const isEncoded = this.encoder === undefined || this.encoder.tryEncode(draft);
    if (isEncoded && !this.#order.has(draft.key) && !this.issuer.takesSteps(draft)) return this.issuer.issue(draft);
    const bytes = this.#admit(draft);
    const own = copyOfDraft(draft);
    const prepared = isEncoded ? undefined : this.encoder?.encodeLater(own);
    return this.#hold(own, { bytes, prepared, signal });
  }

  /** Sends a draft that nobody reuses, once `prepare` has completed it. @throws HengeError QUEUE_FULL, CLOSED */
  sendPrepared(draft: Draft, prepare: () => Promise<void>, signal: AbortSignal | undefined): Promise<unknown> {
    this.rests.take(draft.key);
    const bytes = this.#admit(draft);
    const { encoder } = this;
    const encode = () => (encoder === undefined || encoder.tryEncode(draft) ? undefined : encoder.encodeLater(draft));
    return this.#hold(draft, { bytes, prepared: prepare().then(encode), signal });
  }

  /**
   * Gives the key's turn to a call of several requests. It must send them by another Sender, since this one holds later
   * requests until the call has ended. @throws HengeError QUEUE_FULL, CLOSED
   */
  inTurn<T>(drafted: Draft, { run, ...turn }: Turn<T>): Promise<T> {
    const draft = this.#behindRests(drafted);
    const bytes = this.#admit(draft);
    const { deadlineMs } = draft;
    const whole = async (waitedMs: number): Promise<Sent> => {
      const usedMs = deadlineMs - this.#msLeft(deadlineMs, waitedMs);
      return { answer: await run(usedMs) };
    };
    return this.#enqueue(draft.key, bytes, { ...turn, prepared: turn.prepare?.(), run: whole }) as Promise<T>;
  }

  /** Later requests for the key wait for the promise, which must not reject. */
  holdUntil(key: Key, ended: Promise<void>): void {
    void this.#enqueue(key, 0, { prepared: undefined, patienceMs: 0, run: async () => ({ answer: await ended }) });
  }

  /** Sends the key's writes that earlier calls have yet to draft. Returns a draft that they have not changed. */
  #behindRests(draft: Draft): Draft {
    if (!this.rests.has(draft.key)) return draft;
    const own = copyOfDraft(draft);
    this.rests.take(own.key);
    return own;
  }

  /** The bytes that count against the limit while the request waits. */
  #admit(draft: Draft): number {
    if (!this.#order.has(draft.key) && !this.issuer.takesSteps(draft)) return 0;
    if (this.#waitingBytes <= WAITING_FACTOR * this.unsentBytesMax || !isWrite(draft.opcode)) return heldBytesOf(draft);
    const what = `${this.#waitingBytes} bytes of large values, and of writes behind them, wait; nothing was sent`;
    throw new HengeError('QUEUE_FULL', what);
  }

  #hold(draft: Draft, { bytes, prepared, signal }: Hold): Promise<unknown> {
    const { issuer } = this;
    const run = (waitedMs: number): Sent | Promise<Sent> => {
      if (signal?.aborted) throw abortError(signal);
      draft.deadlineMs = this.#msLeft(draft.deadlineMs, waitedMs);
      return issuer.takesSteps(draft) ? issuer.issueInSteps(draft) : { answer: issuer.issue(draft) };
    };
    return this.#enqueue(draft.key, bytes, { prepared, patienceMs: patienceMsOf(draft), run });
  }

  /** @throws HengeError DEADLINE */
  #msLeft(deadlineMs: number, waitedMs: number): number {
    if (waitedMs < deadlineMs) return deadlineMs - waitedMs;
    const graceMs = Math.ceil(this.fleet.msLeft(this.fleet.now + deadlineMs - waitedMs));
    if (graceMs > 0) return Math.min(graceMs, deadlineMs);
    throw new HengeError('DEADLINE', 'the deadline passed behind an earlier call on the key; nothing was sent');
  }

  #enqueue(key: Key, bytes: number, waiter: Waiter): Promise<unknown> {
    this.waiting++;
    this.#waitingBytes += bytes;
    return this.#order
      .add(key, waiter)
      .finally(() => {
        this.waiting--;
        this.#waitingBytes -= bytes;
      })
      .then(({ answer }) => answer);
  }
}

export const heldBytesOf = ({ value }: Draft): number =>
  REQUEST_BYTES + (typeof value === 'object' || typeof value === 'string' ? value.length : 0);

/** How long a request waits for the upload of an earlier one before it goes ahead. */
function patienceMsOf({ opcode, answer, deadlineMs }: Draft): number {
  if (opcode !== Opcode.GET) return Number.POSITIVE_INFINITY;
  // The upkeep of a fill lease must go on while the loaded value is being stored.
  return answer === AnswerKind.LEASE ? 0 : Math.max(1, deadlineMs >> 1);
}
