/**
 * The unfinished calls on one key, in the order in which they were made.
 *
 *   started writes (started-writes.ts) ◀── this file starts them ── waiting calls (held-calls.ts)
 *
 * Calls are pipelined. They wait only while something holds the queue: holds.ts lists the reasons, and reads-behind.ts
 * says when a read stops waiting.
 */

import { Opcode, RequestFlag, Status } from '../../protocol/index.js';
import { abortError } from '../base/abort.js';
import { rejectLater } from '../base/clock.js';
import { Fifo } from '../base/fifo.js';
import { BLANK, keepShape } from '../base/shapes.js';
import { type Begun, type Call, Mark } from '../calls/call.js';
import type { Draft } from '../calls/request.js';
import { requestError } from '../calls/request-error.js';
import { errorOf } from '../calls/response.js';
import type { Clear } from './clears.js';
import { issueRun, type Run, runOf } from './coalescing.js';
import { Debts, type Ledger } from './debts.js';
import { type HeldParts, isPacedItem, levelOf } from './held-calls.js';
import { lateError } from './holds.js';
import type { KeyTable } from './key-table.js';
import { isBlind, isTake, NO_WRITE, Place, type RequestKind, signatureOf } from './place.js';
import { flagsForLeader, mayMissAtOnce, nextStepOf, ReadBehind } from './reads-behind.js';
import { WINDOW_MAX } from './started-writes.js';

export interface QueueParts extends HeldParts {
  readonly table: KeyTable<KeyQueue>;
  /** The queues that have deadlines to check. */
  readonly watched: Set<KeyQueue>;
  readonly ledger: Ledger;
}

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

export class KeyQueue extends Debts {
  nextInBucket: KeyQueue | undefined = undefined;
  /** Streams that are being read for this key. They need `overwrittenBy`. */
  observers = 0;
  #followers: Follower[] | undefined = undefined;
  /** The last call that has waited, and is no item of a bulk call. */
  #lastSingle: Place | undefined = undefined;
  /** The calls up to this sequence have waited for the window already, behind an earlier request of the key. */
  #turnUpTo = NO_WRITE;
  /** The last call that `#failsAtOnce` has judged. */
  #admitted: Place | undefined = undefined;
  #sweepAt = 0;
  #isDue = false;

  constructor(
    protected readonly parts: QueueParts,
    readonly id: string,
    readonly hash: number,
  ) {
    super();
  }

  /** Sends a request unless it must wait. @throws HengeError as RequestRouter.issue does */
  trySend(draft: Draft, sequence: number): Promise<unknown> | undefined {
    if (this.waiting !== undefined || !this.#mayStart(draft)) return undefined;
    if (draft.opcode === Opcode.GET && this.last === undefined) return this.router.issue(draft);
    const place = new Place(this, signatureOf(draft), sequence, draft.deadlineMs);
    if (draft.opcode !== Opcode.GET) return this.issueWrite(place, draft);
    this.beginWait(place);
    draft.flags = flagsForLeader(draft.flags);
    draft.mayHedge = false;
    return new ReadBehind(this, place, draft.decoder, (begun) => this.router.issue(draft, begun)).pipeline();
  }

  /** Takes a call that must wait. */
  enqueue(place: Place): void {
    this.waiting ??= new Fifo();
    this.waiting.push(place);
    this.beginWait(place);
    this.holdBehindClear(place);
    if (place.request.pacing === undefined) this.#lastSingle = place;
    if (place.opcode === Opcode.GET) this.#lookAt(place, this.router.now, true);
    else this.noteWrite(place);
    this.prepare(place);
    this.changed();
  }

  /** Continues the calls that the clear has held. */
  afterClear(clear: Clear): void {
    for (const place of this.waiting ?? []) {
      if (place.clear !== clear || place.state === 'ended') continue;
      place.deadlineAt = this.deadlineOf(place);
      if (place.state === 'unprepared' || place.opcode === Opcode.GET)
        place.steadySinceMs = this.router.steadyAt(this.router.now);
      this.holdBehindClear(place);
      this.prepare(place);
    }
    this.changed();
  }

  follow(sequence: number, look: () => boolean): void {
    this.#followers ??= [];
    this.#followers.push({ sequence, look });
    this.changed();
  }

  /** Leaves the table if nothing is left. */
  release(): void {
    if ((this.first ?? this.waiting ?? this.#followers ?? this.due) === undefined && this.observers === 0)
      this.parts.table.delete(this);
  }

  /** Fails the writes whose deadline has passed, and lets reads stop waiting. */
  sweep(): void {
    const { router } = this;
    const nowMs = router.now;
    if (nowMs < this.#sweepAt) return;
    this.#sweepAt = nowMs + ((this.waiting?.length ?? 0) + (this.#followers?.length ?? 0)) / SWEPT_PER_MS_MAX;
    for (const write of this.parked > 0 ? this.all() : []) {
      if (write.state === 'parked' && write.debt === undefined && router.isOverdue(write.request.deadlineAt))
        write.request.fail(lateError(this.holdOf(write), levelOf(write)));
    }
    for (const place of [...(this.waiting ?? [])]) {
      if (place.state !== 'ready' && place.state !== 'coalesced' && place.state !== 'unprepared') continue;
      if (place.opcode === Opcode.GET && place.state === 'ready') this.#lookAt(place, nowMs);
      else if (this.isOverdue(place)) this.expire(place);
    }
    this.#releaseFollowers(Number.POSITIVE_INFINITY);
    this.#advance();
  }

  /** Further requests go out in a microtask, when the connection has finished with its responses. */
  protected changed(ended?: Place, error?: Error): void {
    if (this.waiting === undefined && this.#followers === undefined && this.parked === 0) {
      this.release();
      return;
    }
    if (ended !== undefined && (ended.debt === undefined || this.waiting)) this.noteEnd(ended, error);
    if (this.#isDue) return;
    this.#isDue = true;
    void NOW.then(() => this.#advance());
  }

  #advance(): void {
    this.#isDue = false;
    this.resendParked();
    this.#releaseFollowers();
    for (let next = this.#nextReady(); next !== undefined; next = this.#nextReady()) {
      if (this.#isUnpaid && this.#failsAtOnce(next)) continue;
      void this.pay();
      const needsEmptyQueue = next.draft !== undefined || this.#runsAlone(next);
      if (next.clear !== undefined || (needsEmptyQueue && this.last !== undefined) || !this.#mayStart(next)) break;
      this.#start(next);
    }
    this.#releaseFollowers();
    this.#hurry();
    if (this.waiting ?? this.#followers ?? this.parked > 0) {
      this.parts.watched.add(this);
      this.router.watchDeadlines();
    } else {
      this.#admitted = this.#lastSingle = undefined;
      this.parts.watched.delete(this);
      this.release();
    }
  }

  #nextReady(): Place | undefined {
    this.collectDue();
    const next = this.nextWaiting();
    return next?.state === 'ready' ? next : undefined;
  }

  get #isUnpaid(): boolean {
    return this.due !== undefined && this.payment === undefined;
  }

  /** A call does not wait for a debt if it would not begin to wait for the key's leader, or is too late anyway. */
  #failsAtOnce(place: Place): boolean {
    const { opcode, deadlineMs } = place;
    const error = place === this.#admitted ? undefined : this.router.whyUnreachable(this.key, deadlineMs);
    this.#admitted = place;
    try {
      if (error !== undefined) throw requestError(error, { opcode, key: this.key }, undefined);
      if (place.clear === undefined && place.draft === undefined) this.timeLeftFor(place);
      return false;
    } catch (reason) {
      place.reject(reason as Error, rejectLater);
      return true;
    }
  }

  /** Looks at those whose writes have ended, or at all. */
  #releaseFollowers(before = this.earliest): void {
    const left = this.#followers?.filter(({ sequence, look }) => sequence >= before || !look());
    this.#followers = left?.length ? left : undefined;
  }

  /** Tells the request that holds the queue from outside that others wait for it. */
  #hurry(): void {
    const next = this.nextWaiting();
    const { first } = this;
    if (this.due !== undefined && (next ?? this.#followers)) void this.pay();
    if (next === undefined) return;
    // A pause may last long, and a write that needs no absent copies need not wait for it.
    const awaitsCopies = first?.state === 'returned' && first.request.is(Mark.AWAITS_COPIES);
    if (awaitsCopies && first.isInTheWay) first.request.fail(errorOf(Status.NOT_READY, '', first.request));
    const holder = this.inWindowBefore(next);
    if (holder === undefined || next.debt !== undefined) return;
    const behind = this.#lastSingle?.state === 'ready' ? [next, this.#lastSingle] : [next];
    holder.pipeline?.window.holds(holder, behind, (isSent) => this.#takeTurn(holder, isSent));
  }

  /**
   * The key has waited for its turn in the window, also if its request was shed. Its calls follow at once, or a hot key
   * would get one a round at most.
   */
  #takeTurn(holder: Call, isSent: boolean): void {
    if (!holder.is(Mark.HAS_TURN)) this.#turnUpTo = this.waiting?.last?.sequence ?? NO_WRITE;
    if (isSent && isPacedItem(holder)) this.listedAt = this.router.now;
    if (isSent) this.#advance();
    else this.changed();
  }

  #runsAlone(place: Place): boolean {
    if (isTake(place)) return place.call?.doubt === undefined && !this.#mayTakeAtOnce();
    return place.steps?.madeAs !== undefined || this.isUpload(place);
  }

  /**
   * A take that is alone on its key reads first, so replicas can serve a miss, and an undecodable value stays.
   * With linked regions, a miss must cross too.
   */
  #mayTakeAtOnce(): boolean {
    const { router } = this;
    const isBusy = this.count + (this.waiting?.length ?? 0) > 1;
    return isBusy && this.window > 1 && router.topology?.sharing?.isLinked !== true;
  }

  #windowFor({ opcode }: RequestKind): number {
    return opcode === Opcode.APPEND ? Math.min(this.window, APPENDS_WINDOW) : this.window;
  }

  /** Whether the request can go now: alone, or pipelined behind the started writes. */
  #mayStart(request: RequestKind): boolean {
    const last = this.lastOpen;
    if (this.#isUnpaid || this.inWindowBefore(request) !== undefined) return false;
    if (last === undefined) return this.last === undefined;
    if (this.parked > 0 && !isBlind(request)) return false;
    if (this.isClosed || (last.state !== 'sent' && last.state !== 'applied')) return false;
    if (!this.router.isOnRoute(last.request, this.key)) return false;
    // A node may hold a late delete back for a slow copy. A read that waits here can become a miss instead.
    if (request.opcode === Opcode.GET) return this.payment === undefined || !mayMissAtOnce(request);
    return this.admits(last, this.#windowFor(request));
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
  #lookAt(place: Place, nowMs: number, isNew = false): void {
    const step = nextStepOf(place, this, nowMs);
    if (step !== 'wait') this.#startRead(place, (read) => read.take(step), isNew);
  }

  #startRead(place: Place, serve: (read: ReadBehind) => Promise<unknown>, isNew = false): void {
    const call = place.request;
    // Its bulk call has gone on, so a later clear would overtake it in that call's window.
    if (!isNew) call.pacing = undefined;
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
    if (place.draft !== undefined && !this.isUpload(place)) this.frame(place, place.draft);
    const run = this.last === undefined ? this.#runFrom(place, runsAlone) : undefined;
    const deadlineMs = this.#setDeadline(place);
    if (this.overwrittenBy > (place.steps?.madeAs ?? Infinity) && isBlind(place)) {
      place.resolve(undefined);
      return;
    }
    this.waiting?.shift();
    if (run !== undefined || runsAlone) this.#startAlone(place, run, deadlineMs);
    else this.#sendWrite(place);
  }

  /** The waiting writes that one request can stand for, if they are more than could be pipelined. */
  #runFrom(first: Place, runsAlone: boolean): Run | undefined {
    const { router } = this;
    const pipelined = runsAlone ? 1 : this.#windowFor(first);
    if (pipelined === WINDOW_MAX || first.draft !== undefined) return undefined;
    const run = runOf(this.waiting as Fifo<Place>, router.now);
    return run !== undefined && run.places.length > pipelined ? run : undefined;
  }

  #startInOrder(write: Place): void {
    this.start(write);
    write.needsOrder ||= isTake(write) || write.validWrapper !== 0;
  }

  protected issueWrite(write: Place, draft: Draft): Promise<unknown> {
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

keepShape(new KeyQueue(BLANK, '', 0));
