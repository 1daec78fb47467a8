/**
 * The unfinished calls on one key, in the order in which they were made.
 *
 *   started writes (started-writes.ts) ◀── waiting calls
 *
 * Calls are pipelined. They wait here only behind a call that is not ready, was refused, takes several steps, or has
 * gone to another node. reads-behind.ts says when a read stops waiting.
 *
 * Deadlines run while calls wait for the cluster, but not while this client compresses or uploads a value of the key.
 * Nor does the time count that a slow event loop has added to the preparation of an earlier write.
 */

import { Encoding, Opcode, RequestFlag } from '../../protocol/index.js';
import { abortError } from '../base/abort.js';
import { HengeError, type HengeErrorCode } from '../base/errors.js';
import { Fifo } from '../base/fifo.js';
import { type Call, Mark } from '../calls/call.js';
import { type Draft, draftOf } from '../calls/request.js';
import { decodeInteger } from '../codec/codec.js';
import type { RequestRouter } from '../routing/request-router.js';
import { issueRun, type Run, runOf } from './fallback/coalescing.js';
import type { KeyTable } from './key-table.js';
import { HeldRead, nextStepOf, pipelineRead, type Read, type ReadQueue, seesTouches } from './reads-behind.js';
import { isBlind, isTake, needsCopies, type StartedWrite, signatureOf, type WriteKind } from './started-write.js';
import { StartedWrites, WINDOW_MAX } from './started-writes.js';
import {
  type Ahead,
  fail,
  lateError,
  NO_WRITE,
  noResponseError,
  type Steps,
  type Timed,
  type Waiter,
} from './waiter.js';

/** Hands writes to the request router. */
export interface Writer {
  /** Whether the value may have to go in chunks. */
  isUpload(draft: Draft): boolean;
  issue(draft: Draft): Promise<unknown>;
  upload(draft: Draft): Promise<unknown>;
}

export interface QueueParts {
  readonly router: RequestRouter;
  readonly writer: Writer;
  readonly table: KeyTable<KeyQueue>;
  /** The queues that have deadlines to check. */
  readonly watched: Set<KeyQueue>;
}

type WaitingRead = Waiter & Read & { held?: HeldRead };

/** Waits for the writes up to this sequence, and holds up nothing. `look` returns whether its wait is over. */
interface Follower {
  readonly sequence: number;
  readonly look: () => boolean;
}

/** A sweep looks at every waiting call, so a long queue gets fewer sweeps. */
const SWEPT_PER_MS_MAX = 1_000;
/** A call that waited behind such a failure would have met it too. */
const SHARED_FAILURES: readonly HengeErrorCode[] = ['NOT_READY', 'NOT_ENOUGH_REPLICAS', 'UNREACHABLE'];
/** A node copies and replicates the whole value for each append. So a longer burst of them goes as one request. */
const APPENDS_WINDOW = 256;
const NOW = Promise.resolve();

export class KeyQueue extends StartedWrites implements ReadQueue {
  nextInBucket: KeyQueue | undefined = undefined;
  /** Streams that are being read for this key, and need `overwrittenBy`. */
  streams = 0;
  #waiters: Fifo<Waiter> | undefined = undefined;
  #followers: Follower[] | undefined = undefined;
  /** The sequence of the last write that is no touch. */
  #changedBy = NO_WRITE;
  #lastDelete: StartedWrite | Waiter | undefined = undefined;
  #keptTtl: StartedWrite | undefined = undefined;
  #progressAt = 0;
  #sweepAt = 0;
  #failure: HengeErrorCode | undefined = undefined;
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

  get keptTtl(): StartedWrite | undefined {
    if (this.#keptTtl?.state === 'ended') this.#keptTtl = this.all().findLast(keepsTtl);
    return this.#keptTtl;
  }

  /** The sequence of the earliest call that has started or waits. */
  get earliest(): number {
    return this.first?.sequence ?? this.#nextWaiter()?.sequence ?? Number.POSITIVE_INFINITY;
  }

  /** The calls wait for this client's own work, and not for the cluster. */
  get isOwnWork(): boolean {
    return this.first === undefined ? this.#nextWaiter()?.state === 'encoding' : isPacedHere(this.first);
  }

  /** Sends a request unless it must wait. @throws HengeError as RequestRouter.issue does */
  trySend(draft: Draft, sequence: number): Promise<unknown> | undefined {
    if (this.#waiters !== undefined || (this.last !== undefined && !this.#mayPipeline(draft))) return undefined;
    return draft.opcode === Opcode.GET ? this.#read(draft, this.#aheadOf(draft)) : this.#write(draft, sequence);
  }

  enqueue(waiter: Waiter, prepared: Promise<void> | undefined): void {
    this.#waiters ??= new Fifo();
    this.#waiters.push(waiter);
    if (waiter.draft.opcode !== Opcode.GET) this.#note(waiter.draft, waiter);
    else {
      waiter.ahead = this.#aheadOf(waiter.draft);
      this.#lookAt(waiter as WaitingRead, this.router.now);
    }
    const ready = (): void => {
      waiter.sinceMs = this.router.now;
      const isFirst = this.earliest === waiter.sequence;
      if (isFirst && waiter.state === 'encoding') this.#progressAt = waiter.sinceMs;
      else if (isFirst) this.#noteStamping(waiter);
      waiter.state = 'ready';
    };
    void prepared?.then(ready, (error) => fail(waiter, error)).then(() => this.changed());
    this.changed();
  }

  override add(signature: number, sequence: number): StartedWrite {
    const write = super.add(signature, sequence);
    this.#note(write, write);
    if (keepsTtl(write)) this.#keptTtl = write;
    return write;
  }

  follow(sequence: number, look: () => boolean): void {
    this.#followers ??= [];
    this.#followers.push({ sequence, look });
    this.changed();
  }

  /** Resolves when the calls before this sequence have ended. @throws HengeError at the call's deadline */
  reached(sequence: number, call: Timed): Promise<void> {
    return new Promise((resolve, reject) =>
      this.follow(sequence - 1, () => {
        if (sequence <= this.earliest) resolve();
        else if (!this.isOwnWork && this.router.isOverdue(this.deadlineOf(call))) reject(this.lateError(call.draft));
        else return false;
        return true;
      }),
    );
  }

  /** Whether a later write would not need the key's absent copies. */
  hasIndependentWriteBehind(write: StartedWrite): boolean {
    for (let later = write.next; later !== undefined; later = later.next) if (!needsCopies(later)) return true;
    for (const { draft, state } of this.#waiters ?? [])
      if (state !== 'gone' && draft.opcode !== Opcode.GET && !needsCopies(draft)) return true;
    return false;
  }

  /** Leaves the table if nothing is left. */
  release(): void {
    if ((this.first ?? this.#waiters ?? this.#followers) === undefined && this.streams === 0)
      this.parts.table.delete(this);
  }

  /** Fails the writes whose deadline has passed, and lets reads stop waiting. */
  sweep(): void {
    const { router } = this;
    const nowMs = router.now;
    if (nowMs < this.#sweepAt) return;
    this.#sweepAt = nowMs + ((this.#waiters?.length ?? 0) + (this.#followers?.length ?? 0)) / SWEPT_PER_MS_MAX;
    for (const { state, call } of this.parked > 0 ? this.all() : []) {
      if (state === 'parked' && call && router.isOverdue(call.deadlineAt)) call.fail(this.lateError(call));
    }
    const { isOwnWork } = this;
    for (const waiter of [...(this.#waiters ?? [])]) {
      const { draft, state } = waiter;
      if (state !== 'ready' && state !== 'coalesced') continue;
      if (draft.opcode === Opcode.GET) this.#lookAt(waiter as WaitingRead, nowMs);
      else if (!isOwnWork && router.isOverdue(this.deadlineOf(waiter)))
        fail(waiter, state === 'ready' ? this.lateError(draft) : noResponseError(draft));
    }
    this.#releaseFollowers(Number.POSITIVE_INFINITY);
    this.#advance();
  }

  protected requeue(writes: readonly StartedWrite[]): void {
    const later = this.#waiters ?? [];
    this.#waiters = new Fifo();
    for (const waiter of writes.map(waiterOf)) {
      this.#waiters.push(waiter);
      this.#note(waiter.draft, waiter);
    }
    for (const waiter of later) this.#waiters.push(waiter);
    this.changed();
  }

  /** Further requests go out in a microtask, when the connection has finished with its responses. */
  protected changed(ended?: StartedWrite, error?: Error): void {
    if (this.#waiters === undefined && this.#followers === undefined && this.parked === 0) {
      this.release();
      return;
    }
    if (ended !== undefined) this.#noteEnd(ended, error);
    if (this.#isDue) return;
    this.#isDue = true;
    void NOW.then(() => this.#advance());
  }

  #noteEnd(write: StartedWrite, error: Error | undefined): void {
    this.#failure = error instanceof HengeError && error.retryable ? error.code : undefined;
    if (this.#failure === undefined && isPacedHere(write)) this.#progressAt = this.router.now;
  }

  #advance(): void {
    this.#isDue = false;
    this.resendParked();
    this.#releaseFollowers();
    for (let next = this.#nextWaiter(); next?.state === 'ready'; next = this.#nextWaiter()) {
      if (this.last !== undefined && (this.#runsAlone(next) || !this.#mayPipeline(next.draft))) break;
      this.#start(next);
    }
    this.#releaseFollowers();
    const awaited = this.#waiters && this.#waiters.last?.draft.bulk === undefined ? this.last?.call : undefined;
    awaited?.pipeline?.window.expedite(awaited);
    if (this.#waiters ?? this.#followers ?? this.parked > 0) {
      this.parts.watched.add(this);
      this.router.watchDeadlines();
    } else {
      this.parts.watched.delete(this);
      this.release();
    }
  }

  #nextWaiter(): Waiter | undefined {
    while (this.#waiters?.first?.state === 'gone') this.#waiters.shift();
    if (this.#waiters?.first === undefined) this.#waiters = undefined;
    return this.#waiters?.first;
  }

  /** Looks at those whose writes have ended, or at all. */
  #releaseFollowers(before = this.earliest): void {
    const left = this.#followers?.filter(({ sequence, look }) => sequence >= before || !look());
    this.#followers = left?.length ? left : undefined;
  }

  #note(kind: WriteKind, write: StartedWrite | Waiter): void {
    const { sequence } = write;
    const { opcode } = kind;
    this.writtenBy = Math.max(this.writtenBy, sequence);
    if (opcode !== Opcode.TOUCH) this.#changedBy = Math.max(this.#changedBy, sequence);
    if (opcode === Opcode.DELETE && isBlind(kind) && sequence >= (this.#lastDelete?.sequence ?? 0))
      this.#lastDelete = write;
  }

  #aheadOf(read: Draft): Ahead {
    const last = this.#lastDelete;
    const deletedBy = last === undefined || last.state === 'ended' || last.state === 'gone' ? NO_WRITE : last.sequence;
    return { writtenBy: seesTouches(read) ? this.writtenBy : this.#changedBy, deletedBy };
  }

  /** All open writes before this sequence are uploads. */
  uploadsEnd(): number {
    if (!this.first?.isUpload) return 0;
    for (const { draft, state, steps, sequence } of this.#waiters ?? []) {
      const isWrite = state !== 'gone' && draft.opcode !== Opcode.GET;
      if (isWrite && steps?.madeAs === undefined && !this.parts.writer.isUpload(draft)) return sequence;
    }
    return Number.POSITIVE_INFINITY;
  }

  #runsAlone({ steps, draft }: Waiter): boolean {
    if (isTake(draft)) return !this.#mayTakeAtOnce(draft);
    return steps?.madeAs !== undefined || this.parts.writer.isUpload(draft);
  }

  /**
   * A take that is alone on its key reads first, so replicas can serve a miss, and an undecodable value stays.
   * With linked regions, a miss must cross too.
   */
  #mayTakeAtOnce({ key }: Draft): boolean {
    const { router } = this;
    const isBusy = this.count + (this.#waiters?.length ?? 0) > 1;
    return isBusy && this.window > 1 && router.keepsOrder(key) && router.topology?.sharing?.isLinked !== true;
  }

  #windowFor({ opcode }: Draft): number {
    return opcode === Opcode.APPEND ? Math.min(this.window, APPENDS_WINDOW) : this.window;
  }

  #mayPipeline(draft: Draft): boolean {
    const { last } = this;
    if (last === undefined) return true;
    if (this.isClosed || (last.state !== 'sent' && last.state !== 'applied')) return false;
    if (!this.router.isOnRoute(last.call as Call, draft.key)) return false;
    return draft.opcode === Opcode.GET || this.admits(draft, last, this.#windowFor(draft));
  }

  #start(waiter: Waiter): void {
    try {
      if (waiter.signal?.aborted) throw abortError(waiter.signal);
      if (waiter.draft.opcode === Opcode.GET) this.#startRead(waiter as WaitingRead);
      else this.#startWrite(waiter);
    } catch (error) {
      fail(waiter, error as Error);
    }
  }

  #startRead(read: WaitingRead): void {
    const { held } = read;
    read.state = 'gone';
    // It leaves this queue here, so a later clear would overtake it in its bulk call's window.
    read.draft.bulk = undefined;
    const result = (async () => this.#read(this.shorten(read), read.ahead))();
    read.resolve(held === undefined ? result : held.endWith(result));
  }

  /** Serves a read before its turn, if it need not wait for that. */
  #lookAt(read: WaitingRead, nowMs: number): void {
    if (nextStepOf(read, this, nowMs) === 'wait') return;
    read.held ??= new HeldRead(this, read);
    const result = read.held.result();
    if (result === undefined) return;
    read.state = 'gone';
    read.resolve(result);
  }

  #startWrite(waiter: Waiter): void {
    const { draft, steps, sequence } = waiter;
    const runsAlone = this.#runsAlone(waiter);
    const run = this.last === undefined ? this.#runFrom(draft, runsAlone) : undefined;
    waiter.state = 'gone';
    this.shorten(waiter);
    if (this.overwrittenBy > (steps?.madeAs ?? Infinity) && isBlind(draft)) waiter.resolve(undefined);
    else if (run !== undefined || runsAlone) this.#startAlone(waiter, run);
    else waiter.resolve(this.#write(draft, sequence, isTake(draft) ? steps : undefined));
  }

  /** The waiting writes that one request can stand for, if they are more than could be pipelined. */
  #runFrom(first: Draft, runsAlone: boolean): Run | undefined {
    const { router } = this;
    const pipelined = runsAlone || !router.keepsOrder(first.key) ? 1 : this.#windowFor(first);
    if (pipelined === WINDOW_MAX) return undefined;
    const run = runOf(this.#waiters as Fifo<Waiter>, router.now, router.valueBytesMax ?? 0);
    return run !== undefined && run.waiters.length > pipelined ? run : undefined;
  }

  #read(draft: Draft, ahead: Ahead): Promise<unknown> {
    return this.last === undefined ? this.router.issue(draft) : pipelineRead(this, draft, ahead);
  }

  #write(draft: Draft, sequence: number, take?: Steps): Promise<unknown> {
    const write = this.add(signatureOf(draft), sequence);
    if (take !== undefined) {
      write.steps = take;
      draft.flags |= RequestFlag.TAKE;
      take.onSent?.();
    }
    write.needsOrder ||= take !== undefined || (write.validWrapper !== 0 && this.router.keepsOrder(draft.key));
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

  /** Starts a write behind which nothing is pipelined. */
  #startAlone({ draft, steps, sequence, resolve }: Waiter, run: Run | undefined): void {
    const { writer } = this.parts;
    const write = this.add(signatureOf(draft), sequence);
    write.isUpload = writer.isUpload(draft);
    write.madeAs = steps?.madeAs ?? run?.waiters.findLast((waiter) => isBlind(waiter.draft))?.sequence ?? sequence;
    const issue = async (one: Draft): Promise<unknown> =>
      steps?.run?.(one.deadlineMs) ?? (write.isUpload ? writer.upload(one) : writer.issue(one));
    const result = run === undefined ? issue(draft) : issueRun(run, issue);
    write.endWith(result);
    resolve(result);
  }

  deadlineOf({ sinceMs, draft }: Timed): number {
    const next = this.first === undefined ? this.#nextWaiter() : undefined;
    if (next?.state === 'preparing') this.#noteStamping(next);
    return Math.max(sinceMs, this.#progressAt) + draft.deadlineMs;
  }

  /** Only the steady time of a stamp counts for the calls behind it. */
  #noteStamping({ steadySinceMs }: Waiter): void {
    const nowMs = this.router.now;
    this.#progressAt = Math.max(this.#progressAt, nowMs - (this.router.steadyAt(nowMs) - steadySinceMs));
  }

  /** Gives the draft the time that is left. @throws HengeError if a response could not come within it */
  shorten(waiter: Pick<Waiter, 'draft' | 'sinceMs'>): Draft {
    const { router } = this.parts;
    const { draft } = waiter;
    const msLeft = Math.ceil(router.msLeft(this.deadlineOf(waiter)));
    const isShortened = 2 * msLeft < draft.deadlineMs;
    if (isShortened) draft.marks |= Mark.SHORTENED;
    if (isShortened && msLeft <= router.roundTripMsOf(draft.key)) throw this.lateError(draft);
    draft.deadlineMs = Math.min(msLeft, draft.deadlineMs);
    return draft;
  }

  lateError(request: Pick<Draft, 'opcode' | 'key'>): Error {
    const isUnreachable = request.key.length > 0 && this.router.isInDoubt(request.key);
    return lateError(request, isUnreachable ? 'UNREACHABLE' : SHARED_FAILURES.find((code) => code === this.#failure));
  }
}

/** Whether the write lasts as long as this client needs to send it, rather than until a fixed deadline. */
const isPacedHere = ({ isUpload, call }: StartedWrite): boolean =>
  isUpload || (call?.pacing?.bulk !== undefined && call.attempts === 0 && call.pacing.wasPaced);

const keepsTtl = ({ opcode, flags }: WriteKind): boolean =>
  opcode === Opcode.SET && (flags & RequestFlag.KEEP_TTL) !== 0;

/** Makes a write that did not run a waiting call again. */
function waiterOf({ call: sent, flags, sequence, steps }: StartedWrite): Waiter {
  const call = sent as Call;
  const draft = Object.assign(draftOf(call), { flags, decoder: call.decoder });
  const value = draft.value as Buffer;
  if (draft.opcode !== Opcode.SET && draft.opcode !== Opcode.APPEND && value.length === 0) draft.value = undefined;
  else if (draft.opcode === Opcode.SET && draft.encoding === Encoding.INTEGER)
    draft.value = decodeInteger(value, 0, value.length);
  const times = { sinceMs: call.sentAt, steadySinceMs: call.batchedAt };
  return { draft, sequence, signal: undefined, steps, ...times, state: 'ready', ...call.giveUpCaller() };
}
