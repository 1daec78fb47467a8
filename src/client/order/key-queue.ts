/**
 * The unfinished calls on one key, in the order in which they were made.
 *
 *   started writes (started-writes.ts) ◀── waiting calls
 *
 * Calls are pipelined. They wait here only while something holds the queue: holds.ts lists the reasons, and
 * reads-behind.ts says when a read stops waiting.
 */

import { Opcode, RequestFlag, Status } from '../../protocol/index.js';
import { abortError } from '../base/abort.js';
import { HengeError } from '../base/errors.js';
import { Fifo } from '../base/fifo.js';
import type { Key } from '../base/key.js';
import { type Begun, type Call, Mark } from '../calls/call.js';
import type { Draft } from '../calls/request.js';
import { requestError } from '../calls/request-error.js';
import { deadlineError, errorOf } from '../calls/response.js';
import type { RequestRouter } from '../routing/request-router.js';
import { type Clear, clearBefore } from './clears.js';
import { issueRun, type Run, runOf } from './coalescing.js';
import { HOLDS, type Hold, lateError, stopsDeadlines } from './holds.js';
import type { KeyTable } from './key-table.js';
import {
  type Ahead,
  type Candidate,
  isBlind,
  isTake,
  NO_WRITE,
  needsCopies,
  Place,
  type RequestKind,
  signatureOf,
} from './place.js';
import { flagsForLeader, isOrdinaryRead, nextStepOf, ReadBehind, type ReadQueue, seesTouches } from './reads-behind.js';
import { StartedWrites, WINDOW_MAX } from './started-writes.js';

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

export interface QueueParts {
  readonly router: RequestRouter;
  readonly writer: Writer;
  readonly encoder: Encoder | undefined;
  readonly table: KeyTable<KeyQueue>;
  readonly clears: readonly Clear[];
  /** The queues that have deadlines to check. */
  readonly watched: Set<KeyQueue>;
}

type Timed = Pick<Place, 'opcode' | 'deadlineAt' | 'deadlineMs'> & Partial<Pick<Place, 'clear' | 'call'>>;

/** Waits for the writes up to this sequence, and holds up nothing. `look` returns whether its wait is over. */
interface Follower {
  readonly sequence: number;
  readonly look: () => boolean;
}

/** A sweep looks at every waiting call, so a long queue gets fewer sweeps. */
const SWEPT_PER_MS_MAX = 1_000;
/** A node copies and replicates the whole value for each append. So a longer burst of them goes as one request. */
const APPENDS_WINDOW = 256;
const NOW = Promise.resolve();

export class KeyQueue extends StartedWrites implements ReadQueue {
  nextInBucket: KeyQueue | undefined = undefined;
  /** Streams that are being read for this key, and need `overwrittenBy`. */
  streams = 0;
  #waiting: Fifo<Place> | undefined = undefined;
  #followers: Follower[] | undefined = undefined;
  /** The sequences of the last write that is no touch, and of the last that is no delete either. */
  #changedBy = NO_WRITE;
  #createdBy = NO_WRITE;
  #lastDelete: Place | undefined = undefined;
  #keptTtl: Place | undefined = undefined;
  /** The last waiting call that is no item of a bulk call. */
  #lastSingle: Place | undefined = undefined;
  /** The calls up to this sequence have waited for the window already, behind an earlier request of the key. */
  #turnUpTo = NO_WRITE;
  #progressAt = 0;
  /** When the last stamp came. A tagged value takes a read two round trips, so its deadline begins anew then. */
  #stampedAt = 0;
  #sweepAt = 0;
  /** The level of the last write that has ended, if it failed because its leader was not ready. */
  #notReadyLevel = Number.POSITIVE_INFINITY;
  #isDue = false;

  constructor(
    private readonly parts: QueueParts,
    readonly id: string,
    readonly hash: number,
  ) {
    super();
  }

  get router(): RequestRouter {
    return this.parts.router;
  }

  get key(): Key {
    return this.hash >= 0 ? this.id : Buffer.from(this.id, 'latin1');
  }

  get keptTtl(): Place | undefined {
    if (this.#keptTtl?.position === 0) this.#keptTtl = this.all().findLast(keepsTtl);
    return this.#keptTtl;
  }

  /** The sequence of the earliest call that has started or waits. */
  get earliest(): number {
    return this.first?.sequence ?? this.#nextWaiting()?.sequence ?? Number.POSITIVE_INFINITY;
  }

  /** Sends a request unless it must wait. @throws HengeError as RequestRouter.issue does */
  trySend(draft: Draft, sequence: number): Promise<unknown> | undefined {
    if (this.#waiting !== undefined || !this.#mayStart(draft)) return undefined;
    if (draft.opcode === Opcode.GET && this.last === undefined) return this.router.issue(draft);
    const place = new Place(this, signatureOf(draft), sequence, draft.deadlineMs);
    if (draft.opcode !== Opcode.GET) return this.#issueWrite(place, draft);
    this.#beginWait(place);
    draft.flags = flagsForLeader(draft.flags);
    draft.mayHedge = false;
    return new ReadBehind(this, place, draft.decoder, (begun) => this.router.issue(draft, begun)).pipeline();
  }

  /** Takes a call that must wait. */
  enqueue(place: Place): void {
    this.#waiting ??= new Fifo();
    this.#waiting.push(place);
    this.#beginWait(place);
    this.#holdBehindClear(place);
    if (place.request.pacing === undefined) this.#lastSingle = place;
    if (place.opcode === Opcode.GET) this.#lookAt(place, this.router.now);
    else this.#noteWrite(place);
    this.#prepare(place);
    this.changed();
  }

  /** Continues the calls that the clear has held. */
  afterClear(clear: Clear): void {
    for (const place of this.#waiting ?? []) {
      if (place.clear !== clear || place.state === 'ended') continue;
      place.deadlineAt = this.deadlineOf(place);
      if (place.state === 'unprepared') place.steadySinceMs = this.router.steadyAt(this.router.now);
      this.#holdBehindClear(place);
      this.#prepare(place);
    }
    this.changed();
  }

  override start(write: Place): void {
    super.start(write);
    this.#noteWrite(write);
    if (keepsTtl(write)) this.#keptTtl = write;
  }

  follow(sequence: number, look: () => boolean): void {
    this.#followers ??= [];
    this.#followers.push({ sequence, look });
    this.changed();
  }

  /** The reason why the call waits. Without a call: why the queue's first one has not ended. */
  holdOf(place?: Place): Hold {
    if (place?.clear !== undefined) return HOLDS.clear;
    const { first } = this;
    const next = this.#nextWaiting();
    const inWindow = next && this.#inWindowBefore(next);
    if (first === undefined && next?.state === 'compressing') return HOLDS.compression;
    if (first?.isUpload) return HOLDS.upload;
    if (isPacedItem(first === undefined ? inWindow : first.call)) return HOLDS.list;
    if (first?.call?.is(Mark.AWAITS_COPIES)) return HOLDS.absentCopies;
    if (this.router.isInDoubt(this.key)) return HOLDS.lostLeader;
    if (place !== undefined && !isOrdinaryRead(place) && levelOf(place) >= this.#notReadyLevel) return HOLDS.notReady;
    if (inWindow !== undefined) return HOLDS.noRoom;
    return first === undefined && next?.state === 'stamping' ? HOLDS.stamp : HOLDS.earlierWrite;
  }

  /** The deadline counts from the end of this client's own work on the key. */
  deadlineOf({ opcode, deadlineAt, deadlineMs, clear, call }: Timed): number {
    this.#noteStamping();
    // A bulk call without a deadline of its own lasts as long as there is progress.
    const clearedAt = call?.pacing?.bulk?.renewsDeadlines ? (clear?.progressAt ?? 0) : 0;
    const stampedAt = opcode === Opcode.GET ? this.#stampedAt : 0;
    return Math.max(deadlineAt, Math.max(this.#progressAt, clearedAt, stampedAt) + deadlineMs);
  }

  /** Only the steady time of a stamp counts for the calls behind it, and not what a slow event loop adds. */
  #noteStamping(): void {
    const next = this.first === undefined ? this.#nextWaiting() : undefined;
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
    for (const place of this.#waiting ?? []) if (place.state !== 'ended' && isIndependentWrite(place)) return true;
    return false;
  }

  /** All open writes before this sequence are uploads. */
  uploadsEnd(): number {
    if (!this.first?.isUpload) return 0;
    for (const place of this.#waiting ?? []) {
      const isWrite = place.state !== 'ended' && place.opcode !== Opcode.GET;
      if (isWrite && place.steps?.madeAs === undefined && !this.#isUpload(place)) return place.sequence;
    }
    return Number.POSITIVE_INFINITY;
  }

  /** Leaves the table if nothing is left. */
  release(): void {
    if ((this.first ?? this.#waiting ?? this.#followers) === undefined && this.streams === 0)
      this.parts.table.delete(this);
  }

  /** Fails the writes whose deadline has passed, and lets reads stop waiting. */
  sweep(): void {
    const { router } = this;
    const nowMs = router.now;
    if (nowMs < this.#sweepAt) return;
    this.#sweepAt = nowMs + ((this.#waiting?.length ?? 0) + (this.#followers?.length ?? 0)) / SWEPT_PER_MS_MAX;
    for (const write of this.parked > 0 ? this.all() : []) {
      if (write.state === 'parked' && router.isOverdue(write.request.deadlineAt))
        write.request.fail(lateError(this.holdOf(write), levelOf(write)));
    }
    for (const place of [...(this.#waiting ?? [])]) {
      if (place.state !== 'ready' && place.state !== 'coalesced' && place.state !== 'unprepared') continue;
      if (place.opcode === Opcode.GET && place.state === 'ready') this.#lookAt(place, nowMs);
      else if (this.#isOverdue(place)) this.#expire(place);
    }
    this.#releaseFollowers(Number.POSITIVE_INFINITY);
    this.#advance();
  }

  protected requeue(writes: readonly Place[]): void {
    const later = this.#waiting ?? [];
    this.#waiting = new Fifo();
    for (const write of writes) write.waitAgain();
    for (const place of [...writes, ...later]) this.#waiting.push(place);
    this.changed();
  }

  /** Further requests go out in a microtask, when the connection has finished with its responses. */
  protected changed(ended?: Place, error?: Error): void {
    if (this.#waiting === undefined && this.#followers === undefined && this.parked === 0) {
      this.release();
      return;
    }
    if (ended !== undefined) this.#noteEnd(ended, error);
    if (this.#isDue) return;
    this.#isDue = true;
    void NOW.then(() => this.#advance());
  }

  #beginWait(place: Place): void {
    const nowMs = this.router.now;
    place.deadlineAt = nowMs + place.deadlineMs;
    place.steadySinceMs = this.router.steadyAt(nowMs);
    if (place.opcode === Opcode.GET) place.ahead = this.#aheadOf(place);
  }

  #noteWrite(write: Place): void {
    const { sequence, opcode } = write;
    this.writtenBy = Math.max(this.writtenBy, sequence);
    if (opcode === Opcode.TOUCH) return;
    this.#changedBy = Math.max(this.#changedBy, sequence);
    if (opcode !== Opcode.DELETE) this.#createdBy = Math.max(this.#createdBy, sequence);
    else if (isBlind(write) && sequence >= (this.#lastDelete?.sequence ?? 0)) this.#lastDelete = write;
  }

  #aheadOf(read: RequestKind): Ahead {
    const last = this.#lastDelete;
    const deletedBy = last === undefined || last.state === 'ended' ? NO_WRITE : last.sequence;
    return { writtenBy: seesTouches(read) ? this.writtenBy : this.#changedBy, deletedBy, createdBy: this.#createdBy };
  }

  #noteEnd(write: Place, error: Error | undefined): void {
    const code = error instanceof HengeError && error.retryable ? error.code : undefined;
    const isNotReady = code === 'NOT_READY' || code === 'NOT_ENOUGH_REPLICAS';
    this.#notReadyLevel = isNotReady ? Math.min(levelOf(write), 1) : Number.POSITIVE_INFINITY;
    if (code === undefined && (write.isUpload || isPacedItem(write.call))) this.#progressAt = this.router.now;
  }

  #holdBehindClear(place: Place): void {
    const clear = clearBefore(this.parts.clears, this.id, place.sequence);
    place.clear = clear;
    if (clear === undefined) return;
    clear.queues.add(this);
    clear.holdsOrderedCall ||= !isOrdinaryRead(place);
  }

  /** Begins to complete a set's value, side by side with earlier calls. A stamp must be younger than earlier clears. */
  #prepare(place: Place): void {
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
    if (!writer.isUpload(draft)) this.#frame(place, draft);
    place.state = 'ready';
    this.changed();
  }

  /** @throws HengeError VALUE_TOO_LARGE */
  #frame(place: Place, draft: Draft): void {
    this.router.frame(place.request, draft);
    place.draft = undefined;
  }

  #isOverdue(place: Place): boolean {
    return this.router.isOverdue(this.deadlineOf(place)) && !stopsDeadlines(this.holdOf(place));
  }

  #expire(place: Place): void {
    const call = place.request;
    place.reject(place.state === 'coalesced' ? call.explain(deadlineError(call, false)) : this.lateError(place));
  }

  #advance(): void {
    this.#isDue = false;
    this.resendParked();
    this.#releaseFollowers();
    for (let next = this.#nextWaiting(); next?.state === 'ready'; next = this.#nextWaiting()) {
      const needsEmptyQueue = next.draft !== undefined || this.#runsAlone(next);
      if (next.clear !== undefined || (needsEmptyQueue && this.last !== undefined) || !this.#mayStart(next)) break;
      this.#start(next);
    }
    this.#releaseFollowers();
    this.#hurry();
    if (this.#waiting ?? this.#followers ?? this.parked > 0) {
      this.parts.watched.add(this);
      this.router.watchDeadlines();
    } else {
      this.parts.watched.delete(this);
      this.release();
    }
  }

  #nextWaiting(): Place | undefined {
    while (this.#waiting?.first?.state === 'ended') this.#waiting.shift();
    if (this.#waiting?.first === undefined) this.#waiting = this.#lastSingle = undefined;
    return this.#waiting?.first;
  }

  /** Looks at those whose writes have ended, or at all. */
  #releaseFollowers(before = this.earliest): void {
    const left = this.#followers?.filter(({ sequence, look }) => sequence >= before || !look());
    this.#followers = left?.length ? left : undefined;
  }

  /** The key's request that waits for room, and that this one must not overtake. Reads may overtake each other. */
  #inWindowBefore({ opcode }: RequestKind): Call | undefined {
    const write = this.last?.call;
    if (write?.pacing?.isWaiting) return write;
    return opcode === Opcode.GET ? undefined : this.router.waitingReads.lastOf(this.key);
  }

  /** Tells the request that holds the queue from outside that others wait for it. */
  #hurry(): void {
    const next = this.#nextWaiting();
    const { first } = this;
    if (next === undefined) return;
    // A pause may last long, and a write that needs no absent copies need not wait for it.
    const awaitsCopies = first?.state === 'returned' && first.request.is(Mark.AWAITS_COPIES);
    if (awaitsCopies && isIndependentWrite(this.#waiting?.last as Place))
      first.request.fail(errorOf(Status.NOT_READY, '', first.request));
    const holder = this.#inWindowBefore(next);
    if (holder === undefined) return;
    const behind = [next, this.#lastSingle ?? next].filter(({ state }) => state !== 'ended');
    holder.pipeline?.window.holds(holder, behind, (isSent) => (isSent ? this.#takeTurn(holder) : this.changed()));
  }

  /** The key has had its turn in the window. Its calls follow at once, or else a hot key would get one in each round. */
  #takeTurn(sent: Call): void {
    if (!sent.is(Mark.HAS_TURN)) this.#turnUpTo = this.#waiting?.last?.sequence ?? NO_WRITE;
    if (isPacedItem(sent)) this.#progressAt = this.router.now;
    this.#advance();
  }

  #isUpload({ draft }: Place): boolean {
    return draft !== undefined && this.parts.writer.isUpload(draft);
  }

  #runsAlone(place: Place): boolean {
    if (isTake(place)) return !this.#mayTakeAtOnce();
    return place.steps?.madeAs !== undefined || this.#isUpload(place);
  }

  /**
   * A take that is alone on its key reads first, so replicas can serve a miss, and an undecodable value stays.
   * With linked regions, a miss must cross too.
   */
  #mayTakeAtOnce(): boolean {
    const { router } = this;
    const isBusy = this.count + (this.#waiting?.length ?? 0) > 1;
    return isBusy && this.window > 1 && router.keepsOrder(this.key) && router.topology?.sharing?.isLinked !== true;
  }

  #windowFor({ opcode }: RequestKind): number {
    return opcode === Opcode.APPEND ? Math.min(this.window, APPENDS_WINDOW) : this.window;
  }

  /** Whether the request can go now: alone, or pipelined behind the started writes. */
  #mayStart(request: Candidate): boolean {
    const { last } = this;
    if (this.#inWindowBefore(request) !== undefined) return false;
    if (last === undefined) return true;
    if (this.isClosed || (last.state !== 'sent' && last.state !== 'applied')) return false;
    if (!this.router.isOnRoute(last.request, this.key)) return false;
    return request.opcode === Opcode.GET || this.admits(request, last, this.#windowFor(request));
  }

  #start(place: Place): void {
    try {
      if (place.signal?.aborted) throw abortError(place.signal);
      if (place.opcode !== Opcode.GET) this.#startWrite(place);
      else this.#startRead(place, (read) => (this.last === undefined ? read.take('ask') : read.pipeline()));
    } catch (error) {
      place.reject(error as Error);
    }
  }

  /** Serves a read before its turn, if it need not wait for that. */
  #lookAt(place: Place, nowMs: number): void {
    const step = nextStepOf(place, this, nowMs);
    if (step !== 'wait') this.#startRead(place, (read) => read.take(step));
  }

  #startRead(place: Place, serve: (read: ReadBehind) => Promise<unknown>): void {
    const call = place.request;
    // Its bulk call has gone on, so a later clear would overtake it in that call's window.
    if (this.parts.watched.has(this)) call.pacing = undefined;
    call.flags = flagsForLeader(call.flags);
    place.state = 'ended';
    call.chain(async (response) => {
      const send = (begun: Begun): Promise<unknown> => {
        this.#setDeadline(place);
        this.router.send(call, begun);
        return response;
      };
      return serve(new ReadBehind(this, place, call.decoder, send));
    });
  }

  /** @throws HengeError if it is too late */
  #setDeadline(place: Place): number {
    const nowMs = this.router.now;
    const { deadlineMs, marks } = this.timeLeftFor(place, nowMs);
    place.request.deadlineAt = nowMs + deadlineMs;
    place.request.marks |= marks | (place.sequence <= this.#turnUpTo ? Mark.HAS_TURN : 0);
    return deadlineMs;
  }

  #startWrite(place: Place): void {
    const runsAlone = this.#runsAlone(place);
    if (place.draft !== undefined && !this.#isUpload(place)) this.#frame(place, place.draft);
    const run = this.last === undefined ? this.#runFrom(place, runsAlone) : undefined;
    const deadlineMs = this.#setDeadline(place);
    if (this.overwrittenBy > (place.steps?.madeAs ?? Infinity) && isBlind(place)) {
      place.resolve(undefined);
      return;
    }
    this.#waiting?.shift();
    if (run !== undefined || runsAlone) this.#startAlone(place, run, deadlineMs);
    else this.#sendWrite(place);
  }

  /** The waiting writes that one request can stand for, if they are more than could be pipelined. */
  #runFrom(first: Place, runsAlone: boolean): Run | undefined {
    const { router } = this;
    const pipelined = runsAlone || !router.keepsOrder(this.key) ? 1 : this.#windowFor(first);
    if (pipelined === WINDOW_MAX) return undefined;
    const run = runOf(this.#waiting as Fifo<Place>, router.now);
    return run !== undefined && run.places.length > pipelined ? run : undefined;
  }

  #startInOrder(write: Place): void {
    this.start(write);
    write.needsOrder ||= isTake(write) || (write.validWrapper !== 0 && this.router.keepsOrder(this.key));
  }

  #issueWrite(write: Place, draft: Draft): Promise<unknown> {
    this.#startInOrder(write);
    draft.tracker = write;
    try {
      const result = this.parts.writer.issue(draft);
      // The request router has refused it without making a call.
      if (write.call === undefined) write.endWith(result);
      return result;
    } catch (error) {
      write.failed(error as Error);
      throw error;
    } finally {
      draft.tracker = undefined;
    }
  }

  #sendWrite(write: Place): void {
    const call = write.request;
    this.#startInOrder(write);
    write.attach(call);
    if (isTake(write)) {
      call.flags |= RequestFlag.TAKE;
      write.steps?.onSent?.();
    }
    this.parts.writer.send(call);
  }

  /** Starts a write behind which nothing is pipelined. */
  #startAlone(write: Place, run: Run | undefined, deadlineMs: number): void {
    const { writer } = this.parts;
    const { request: call, draft, steps, sequence } = write;
    this.start(write);
    write.isUpload = draft !== undefined;
    write.madeAs = steps?.madeAs ?? run?.places.findLast(isBlind)?.sequence ?? sequence;
    call.chain((response) => {
      const timed = (one: Draft): Draft => Object.assign(one, { deadlineMs, marks: call.marks });
      const issueOwn = async (): Promise<unknown> => {
        if (steps?.run !== undefined) return steps.run(deadlineMs);
        if (draft !== undefined) return writer.upload(timed(draft));
        writer.send(call);
        return response;
      };
      const result = run === undefined ? issueOwn() : issueRun(run, issueOwn, async (one) => writer.issue(timed(one)));
      write.endWith(result);
      return result;
    });
  }
}

/** Whether the request lasts as long as its bulk call needs to send it, rather than until a fixed deadline. */
const isPacedItem = (call: Call | undefined): boolean =>
  call?.pacing?.bulk !== undefined && call.attempts === 0 && call.pacing.wasPaced;

const isIndependentWrite = (place: Place): boolean => place.opcode !== Opcode.GET && !needsCopies(place);

const keepsTtl = ({ opcode, flags }: RequestKind): boolean =>
  opcode === Opcode.SET && (flags & RequestFlag.KEEP_TTL) !== 0;

/** 0: the leader alone serves the call. */
const levelOf = (place: Place): number => (isOrdinaryRead(place) ? 0 : place.flags & RequestFlag.LEVEL_MASK);
