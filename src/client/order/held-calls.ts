/**
 * The back of a key's queue: the calls that wait. This file knows why they wait (holds.ts), how long they may, and
 * which writes a read is behind. It also completes the value of a waiting set. key-queue.ts starts the calls.
 *
 * Deadlines run while calls wait for the cluster, but not while this client compresses or uploads a value of the key.
 */

import { Opcode, RequestFlag } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';
import { Fifo } from '../base/fifo.js';
import type { Key } from '../base/key.js';
import { type Call, Mark, ReadFlag, ResultKind } from '../calls/call.js';
import type { Draft } from '../calls/request.js';
import { requestError } from '../calls/request-error.js';
import { deadlineError } from '../calls/response.js';
import type { RequestRouter } from '../routing/request-router.js';
import { type Clear, clearBefore } from './clears.js';
import { HOLDS, type Hold, lateError, stopsDeadlines } from './holds.js';
import { type Ahead, type Debt, isBlind, NO_WRITE, needsCopies, type Place, type RequestKind } from './place.js';
import { StartedWrites } from './started-writes.js';

/** Hands writes to the request router. */
export interface Writer {
  /** Whether the value may have to go in chunks. */
  isUpload(draft: Draft): boolean;
  issue(draft: Draft): Promise<unknown>;
  upload(draft: Draft): Promise<unknown>;
  /** `issue` in two steps, for a write that waits between them. */
  prepare(draft: Draft): void;
  send(call: Call): void;
}

/** Changes the value of a draft. */
export interface Encoder {
  /** False: the draft is unchanged, because that would take too long. */
  tryEncode(draft: Draft): boolean;
  /** For a draft that `tryEncode` has left. Never rejects. */
  encodeLater(draft: Draft): Promise<void>;
}

export interface HeldParts {
  readonly router: RequestRouter;
  readonly writer: Writer;
  readonly encoder: Encoder | undefined;
  readonly clears: readonly Clear[];
}

type Timed = Pick<Place, 'opcode' | 'deadlineAt' | 'deadlineMs'> & Partial<Pick<Place, 'clear' | 'call'>>;

export abstract class HeldCalls extends StartedWrites {
  protected waiting: Fifo<Place> | undefined = undefined;
  /** The debt that all waiting calls are behind (debts.ts), and the first and last sequence that it stands for. */
  due: Debt | undefined = undefined;
  protected dueFrom = NO_WRITE;
  protected dueUpTo = NO_WRITE;
  /** When this client last ended work of its own on the key. */
  #progressAt = 0;
  /** When a bulk call's request last left its window. Only bulk calls without a deadline of their own count from it. */
  protected listedAt = 0;
  /** When the last stamp came. A tagged value takes a read two round trips, so its deadline begins anew then. */
  #stampedAt = 0;
  /** The sequences of the last write that is no touch, and of the last that is no delete either. */
  #lastChange = NO_WRITE;
  #createdBy = NO_WRITE;
  #lastDelete: Place | undefined = undefined;
  #keptTtl: Place | undefined = undefined;
  /** The level of the last write that has ended, if it failed because its leader was not ready. */
  #notReadyLevel = Number.POSITIVE_INFINITY;
  protected abstract readonly parts: HeldParts;
  abstract readonly id: string;
  abstract readonly hash: number;

  abstract afterClear(clear: Clear): void;
  abstract follow(sequence: number, look: () => boolean): void;

  get router(): RequestRouter {
    return this.parts.router;
  }

  get key(): Key {
    return this.hash >= 0 ? this.id : Buffer.from(this.id, 'latin1');
  }

  /** The last open set with keepTtl. Its second step may change the expiry that a read has seen. */
  get keptTtl(): Place | undefined {
    if (this.#keptTtl?.position === 0 || this.#keptTtl?.debt) this.#keptTtl = this.all().findLast(keepsTtl);
    return this.#keptTtl;
  }

  /** The sequence of the earliest call that has started, waits or is owed. */
  get earliest(): number {
    return this.due === undefined ? this.earliestCall : this.dueFrom;
  }

  get earliestCall(): number {
    return this.first?.sequence ?? this.nextWaiting()?.sequence ?? Number.POSITIVE_INFINITY;
  }

  override start(write: Place): void {
    super.start(write);
    this.noteWrite(write);
    if (keepsTtl(write)) this.#keptTtl = write;
  }

  /** The reason why the call waits. Without a call: why the queue's first one has not ended. */
  holdOf(place?: Place): Hold {
    if (place?.clear !== undefined) return HOLDS.clear;
    const { first } = this;
    const next = this.nextWaiting();
    const inWindow = next && this.inWindowBefore(next);
    if (first === undefined && next?.state === 'compressing') return HOLDS.compression;
    if (first?.isUpload) return HOLDS.upload;
    const bulk = place?.call?.pacing?.bulk;
    const lastsWithProgress = place === undefined || bulk?.renewsDeadlines === true;
    if (inWindow === undefined ? isPacedItem(first?.call) : lastsWithProgress && isPacedItem(inWindow))
      return HOLDS.list;
    if (first?.call?.is(Mark.AWAITS_COPIES)) return HOLDS.absentCopies;
    if (this.router.isInDoubt(this.key)) return HOLDS.lostLeader;
    if (this.due !== undefined && this.router.hasRefusingNode) return HOLDS.notReady;
    if (place !== undefined && !isOrdinaryRead(place) && levelOf(place) >= this.#notReadyLevel) return HOLDS.notReady;
    if (inWindow !== undefined && bulk === undefined) return HOLDS.noRoom;
    return first === undefined && next?.state === 'stamping' ? HOLDS.stamp : HOLDS.earlierWrite;
  }

  /** The deadline counts from the end of this client's own work on the key. */
  deadlineOf({ opcode, deadlineAt, deadlineMs, clear, call }: Timed): number {
    this.#noteStamping();
    // A bulk call without a deadline of its own lasts as long as there is progress.
    const renewedAt = call?.pacing?.bulk?.renewsDeadlines ? Math.max(clear?.progressAt ?? 0, this.listedAt) : 0;
    const stampedAt = opcode === Opcode.GET ? this.#stampedAt : 0;
    return Math.max(deadlineAt, Math.max(this.#progressAt, renewedAt, stampedAt) + deadlineMs);
  }

  /** Only the steady time of a stamp counts for the calls behind it, and not what a slow event loop adds. */
  #noteStamping(): void {
    const next = this.first === undefined ? this.nextWaiting() : undefined;
    if (next?.state !== 'stamping') return;
    const nowMs = this.router.now;
    this.#progressAt = Math.max(this.#progressAt, nowMs - (this.router.steadyAt(nowMs) - next.steadySinceMs));
  }

  /** The deadline for a request that is sent now. @throws HengeError if a response could not come within it */
  timeLeftFor(place: Place, nowMs = this.router.now): Pick<Draft, 'deadlineMs' | 'marks'> {
    const { router } = this;
    const msLeft = Math.ceil(router.msLeft(this.deadlineOf(place), nowMs));
    const isShortened = 2 * msLeft < place.deadlineMs;
    if (isShortened && msLeft <= router.roundTripMsOf(this.key)) throw this.lateError(place);
    return { deadlineMs: Math.min(msLeft, place.deadlineMs), marks: isShortened ? Mark.SHORTENED : 0 };
  }

  lateError(place: Place): Error {
    // The frame of a read that was sent may hold another request by now.
    const error = lateError(this.holdOf(place), levelOf(place));
    return requestError(error, { opcode: place.opcode, key: this.key }, undefined);
  }

  /** Whether a later write would not need the key's absent copies. */
  hasIndependentWriteBehind(write: Place): boolean {
    for (let later = write.next; later !== undefined; later = later.next) if (!needsCopies(later)) return true;
    for (const place of this.waiting ?? []) if (place.state !== 'ended' && isIndependentWrite(place)) return true;
    return false;
  }

  /** All open writes before this sequence are uploads. */
  uploadsEnd(): number {
    if (!this.first?.isUpload) return 0;
    for (const place of this.waiting ?? []) {
      const isWrite = place.state !== 'ended' && place.opcode !== Opcode.GET;
      if (isWrite && place.steps?.madeAs === undefined && !this.isUpload(place)) return place.sequence;
    }
    return Number.POSITIVE_INFINITY;
  }

  protected requeue(writes: readonly Place[]): void {
    const later = this.waiting ?? [];
    this.waiting = new Fifo();
    for (const write of writes) write.waitAgain();
    for (const place of [...writes, ...later]) this.waiting.push(place);
    this.changed();
  }

  protected beginWait(place: Place): void {
    const nowMs = this.router.now;
    place.deadlineAt = nowMs + place.deadlineMs;
    place.steadySinceMs = this.router.steadyAt(nowMs);
    if (place.opcode === Opcode.GET) place.ahead = this.#aheadOf(place);
  }

  protected noteWrite(write: Place): void {
    const { sequence, opcode } = write;
    this.writtenBy = Math.max(this.writtenBy, sequence);
    if (opcode === Opcode.TOUCH) return;
    this.#lastChange = Math.max(this.#lastChange, sequence);
    if (opcode !== Opcode.DELETE) this.#createdBy = Math.max(this.#createdBy, sequence);
    else if (isBlind(write) && sequence >= (this.#lastDelete?.sequence ?? 0)) this.#lastDelete = write;
  }

  #aheadOf(read: RequestKind): Ahead {
    const last = this.#lastDelete;
    const owedBy = this.due === undefined ? NO_WRITE : this.dueUpTo;
    const deletedBy = last === undefined || last.state === 'ended' ? owedBy : last.sequence;
    return { writtenBy: seesTouches(read) ? this.writtenBy : this.#lastChange, deletedBy, createdBy: this.#createdBy };
  }

  protected noteEnd(write: Place, error: Error | undefined): void {
    const code = error instanceof HengeError && error.retryable ? error.code : undefined;
    const isNotReady = code === 'NOT_READY' || code === 'NOT_ENOUGH_REPLICAS';
    this.#notReadyLevel = isNotReady ? Math.min(levelOf(write), 1) : Number.POSITIVE_INFINITY;
    if (code === undefined && (write.isUpload || isPacedItem(write.call))) this.#progressAt = this.router.now;
  }

  protected holdBehindClear(place: Place): void {
    const clear = clearBefore(this.parts.clears, this.id, place.sequence);
    place.clear = clear;
    if (clear === undefined) return;
    clear.queues.add(this);
    clear.holdsOrderedCall ||= !isOrdinaryRead(place);
  }

  /** Begins to complete a set's value, side by side with earlier calls. A stamp must be younger than earlier clears. */
  protected prepare(place: Place): void {
    if (place.clear !== undefined || place.state !== 'unprepared') return;
    const failed = (error: Error): void => {
      place.reject(error);
      this.changed();
    };
    this.#complete(place, place.draft as Draft).catch(failed);
  }

  async #complete(place: Place, draft: Draft): Promise<void> {
    const { router, encoder, writer } = this.parts;
    place.state = 'stamping';
    if (place.steps?.prepare !== undefined) {
      await place.steps.prepare();
      this.#noteStamping();
      if (this.earliest === place.sequence) this.#stampedAt = router.now;
    }
    if (encoder?.tryEncode(draft) === false) {
      place.state = 'compressing';
      await encoder.encodeLater(draft);
      if (this.earliest === place.sequence) this.#progressAt = router.now;
    }
    place.deadlineMs = draft.deadlineMs;
    place.deadlineAt = router.now + draft.deadlineMs;
    if (!writer.isUpload(draft)) this.frame(place, draft);
    place.state = 'ready';
    this.changed();
  }

  /** @throws HengeError VALUE_TOO_LARGE */
  protected frame(place: Place, draft: Draft): void {
    this.router.frame(place.request, draft);
    place.draft = undefined;
  }

  protected isOverdue(place: Place): boolean {
    return this.router.isOverdue(this.deadlineOf(place)) && !stopsDeadlines(this.holdOf(place));
  }

  protected expire(place: Place): void {
    const call = place.request;
    place.reject(place.state === 'coalesced' ? call.explain(deadlineError(call, false)) : this.lateError(place));
  }

  protected nextWaiting(): Place | undefined {
    while (this.waiting?.first?.state === 'ended') this.waiting.shift();
    if (this.waiting?.first === undefined) this.waiting = undefined;
    return this.waiting?.first;
  }

  /** The key's request that waits for room, and that this one must not overtake. Reads may overtake each other. */
  protected inWindowBefore({ opcode }: RequestKind): Call | undefined {
    const write = this.lastOpen?.call;
    if (write?.pacing?.isWaiting) return write;
    return opcode === Opcode.GET ? undefined : this.router.waitingReads.lastOf(this.key);
  }

  protected isUpload({ draft }: Place): boolean {
    return draft !== undefined && this.parts.writer.isUpload(draft);
  }
}

/** Whether the request lasts as long as its bulk call needs to send it, rather than until a fixed deadline. */
export const isPacedItem = (call: Call | undefined): boolean =>
  call?.pacing?.bulk !== undefined && call.attempts === 0 && call.pacing.wasPaced;

export const isOrdinaryRead = ({ opcode, flags }: RequestKind): boolean =>
  opcode === Opcode.GET && (flags & RequestFlag.LEVEL_MASK) !== ReadFlag.QUORUM;

/** Whether a touch can change the result. The near cache forgets a key when its write ends. */
const seesTouches = (read: RequestKind): boolean =>
  !isOrdinaryRead(read) || ((read.flags & RequestFlag.WANT_META) !== 0 && read.resultKind !== ResultKind.KEPT);

const isIndependentWrite = (place: Place): boolean => place.opcode !== Opcode.GET && !needsCopies(place);

const keepsTtl = ({ opcode, flags }: RequestKind): boolean =>
  opcode === Opcode.SET && (flags & RequestFlag.KEEP_TTL) !== 0;

/** 0: the call needs no quorum. */
export const levelOf = (place: Place): number => (isOrdinaryRead(place) ? 0 : place.flags & RequestFlag.LEVEL_MASK);
