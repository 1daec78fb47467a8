/**
 * The unfinished calls on one key, in the order in which they were made.
 *
 *   started writes ◀── waiting calls ◀── deferred items of bulk calls
 *   (started-writes.ts)                  (bulk-list.ts)
 *
 * A write starts when the earlier ones have ended, or if it may be pipelined behind them. A read is pipelined behind
 * any write, since it can be repeated: if a write may have run after it, it waits for that write's end and asks again.
 *
 * Deadlines run while calls wait for the cluster, but not while they wait for this client's own work: compression, an
 * upload, or a bulk call's window.
 */

import { Opcode, Purpose, RequestFlag } from '../../protocol/index.js';
import { abortError } from '../base/abort.js';
import { HengeError, type HengeErrorCode } from '../base/errors.js';
import { Fifo } from '../base/fifo.js';
import { type Call, Draft, Mark, ReadFlag, type Reject } from '../calls/call.js';
import { hasWrapper } from '../codec/codec.js';
import type { RequestRouter } from '../routing/request-router.js';
import { issueRun, type Run, runOf } from './coalescing.js';
import type { KeyTable } from './key-table.js';
import { isBlind, type StartedWrite, StartedWrites, signatureOf } from './started-writes.js';
import { fail, lateError, noResponseError, type Waiter } from './waiter.js';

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

/** An item of a bulk call that is not sent yet. */
export interface Deferred {
  readonly sequence: number;
  readonly isWrite: boolean;
  send(): void;
}

/** Waits for the end of the writes before it, and holds up nothing. */
export interface Follower {
  readonly draft: Pick<Draft, 'opcode' | 'key' | 'deadlineMs'>;
  readonly sequence: number;
  readonly sinceMs: number;
  proceed(): void;
  readonly reject: Reject;
}

/** A call that waited behind such a failure would have met it too. */
const SHARED_FAILURES: readonly HengeErrorCode[] = ['NOT_READY', 'NOT_ENOUGH_REPLICAS', 'UNREACHABLE'];
const NOW = Promise.resolve();

export class KeyQueue extends StartedWrites {
  nextInBucket: KeyQueue | undefined = undefined;
  deferred: Set<Deferred> | undefined = undefined;
  /** Streams that are being read for this key, and need `overwrittenBy`. */
  streams = 0;
  #waiters: Fifo<Waiter> | undefined = undefined;
  #followers: Follower[] | undefined = undefined;
  #progressAt = 0;
  #failure: HengeErrorCode | undefined = undefined;
  #isDue = false;

  constructor(
    private readonly parts: QueueParts,
    readonly id: string,
    readonly hash: number,
  ) {
    super();
  }

  /** The sequence of the earliest call that has started or waits. */
  get earliest(): number {
    return this.first?.sequence ?? this.#nextWaiter()?.sequence ?? Number.POSITIVE_INFINITY;
  }

  /** The calls wait for this client's own work, and not for the cluster. */
  get isOwnWork(): boolean {
    return this.first === undefined ? this.#nextWaiter()?.state === 'preparing' : isPacedHere(this.first);
  }

  /** Sends a request unless it must wait. @throws HengeError as RequestRouter.issue does */
  trySend(draft: Draft, sequence: number): Promise<unknown> | undefined {
    if (this.#waiters !== undefined || (this.last !== undefined && !this.#mayPipeline(draft))) return undefined;
    return this.#send(draft, sequence);
  }

  enqueue(waiter: Waiter, prepared: Promise<void> | undefined): void {
    this.#waiters ??= new Fifo();
    this.#waiters.push(waiter);
    if (waiter.draft.opcode !== Opcode.GET) this.flags |= waiter.draft.flags;
    if (prepared !== undefined) waiter.state = 'preparing';
    const ready = (): void => {
      waiter.state = 'ready';
      waiter.sinceMs = this.parts.router.now;
      if (this.earliest === waiter.sequence) this.#progressAt = waiter.sinceMs;
    };
    void prepared?.then(ready, (error) => fail(waiter, error)).then(() => this.#advance());
    this.changed();
  }

  follow(follower: Follower): void {
    this.#followers ??= [];
    this.#followers.push(follower);
    this.changed();
  }

  hasIndependentWaiter(): boolean {
    for (const { draft, state } of this.#waiters ?? []) {
      const isAtOne = draft.opcode !== Opcode.GET && (draft.flags & RequestFlag.LEVEL_MASK) === 0;
      if (state !== 'gone' && (isAtOne || isBlind(draft))) return true;
    }
    return false;
  }

  /** Leaves the table if nothing is left. */
  release(): void {
    const isUsed = this.first ?? this.#waiters ?? this.#followers ?? this.deferred;
    if (isUsed === undefined && this.streams === 0) this.parts.table.delete(this);
  }

  /** Fails the calls whose deadline has passed, and lets reads go ahead after half of theirs. */
  sweep(): void {
    const { router } = this.parts;
    for (const { state, call } of this.parked > 0 ? this.all() : []) {
      if (state === 'parked' && call && router.isOverdue(call.deadlineAt)) call.fail(this.#lateError(call));
    }
    const { isOwnWork } = this;
    if (isOwnWork && !this.first?.isUpload) return;
    const nowMs = router.now;
    for (const waiter of [...(this.#waiters ?? [])]) {
      const { draft, state } = waiter;
      if (state === 'coalesced' && router.isOverdue(this.#deadlineOf(waiter))) fail(waiter, noResponseError(draft));
      if (state !== 'ready') continue;
      if (draft.opcode === Opcode.GET) {
        if (nowMs >= this.#deadlineOf(waiter) - draft.deadlineMs / 2) this.#start(waiter);
      } else if (!isOwnWork && router.isOverdue(this.#deadlineOf(waiter))) fail(waiter, this.#lateError(draft));
    }
    this.#advance();
    const late = this.#takeFollowers(
      (follower) =>
        (!isOwnWork || follower.draft.opcode === Opcode.GET) && router.isOverdue(this.#deadlineOf(follower)),
    );
    for (const { reject, draft } of late) reject(this.#lateError(draft));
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
    if (this.#failure === undefined && isPacedHere(write)) this.#progressAt = this.parts.router.now;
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
    if (this.#waiters !== undefined && this.#waiters.last?.draft.bulk === undefined)
      this.last?.call?.observer?.expedite();
    if (this.#waiters ?? this.#followers ?? this.parked > 0) {
      this.parts.watched.add(this);
      this.parts.router.watchDeadlines();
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

  #releaseFollowers(): void {
    const { earliest } = this;
    const passedUntil = this.#followers === undefined ? 0 : this.#uploadsEnd();
    const isFree = ({ sequence, draft }: Follower) =>
      sequence <= earliest || (sequence < passedUntil && draft.opcode === Opcode.GET);
    for (const follower of this.#takeFollowers(isFree)) follower.proceed();
  }

  /** Reads before this sequence wait only for uploads, and may pass them. No read passes another write. */
  #uploadsEnd(): number {
    if (!this.first?.isUpload) return 0;
    for (const { draft, state, steps, sequence } of this.#waiters ?? []) {
      const isWrite = state !== 'gone' && draft.opcode !== Opcode.GET;
      if (isWrite && steps?.madeAs === undefined && !this.parts.writer.isUpload(draft)) return sequence;
    }
    return Number.POSITIVE_INFINITY;
  }

  #takeFollowers(isWanted: (follower: Follower) => boolean): Follower[] {
    const [taken, left]: [Follower[], Follower[]] = [[], []];
    for (const follower of this.#followers ?? []) (isWanted(follower) ? taken : left).push(follower);
    this.#followers = left.length > 0 ? left : undefined;
    return taken;
  }

  #runsAlone({ steps, draft }: Waiter): boolean {
    return (steps?.run ?? steps?.madeAs) !== undefined || this.parts.writer.isUpload(draft);
  }

  #mayPipeline(draft: Draft): boolean {
    if (draft.bulk === undefined) this.last?.call?.observer?.expedite();
    const { last } = this;
    if (last === undefined) return true;
    if (this.isDisturbed || last.state !== 'sent' || !this.parts.router.isOnRoute(last.call as Call, draft.key))
      return false;
    return draft.opcode === Opcode.GET || last.admits(draft);
  }

  #start(waiter: Waiter): void {
    const { draft, signal, steps, sequence } = waiter;
    const isInTurn = waiter === this.#nextWaiter();
    try {
      if (signal?.aborted) throw abortError(signal);
      const isAlone = draft.opcode !== Opcode.GET && this.last === undefined;
      const run = isAlone
        ? runOf(this.#waiters as Fifo<Waiter>, this.parts.router.now, this.parts.router.valueBytesMax ?? 0)
        : undefined;
      waiter.state = 'gone';
      this.#shorten(waiter);
      // A read leaves this queue here, so later calls would overtake it in its bulk call's window.
      if (draft.opcode === Opcode.GET) draft.bulk = undefined;
      if (this.overwrittenBy > (steps?.madeAs ?? Infinity) && isBlind(draft)) waiter.resolve(undefined);
      else if (run !== undefined || this.#runsAlone(waiter)) this.#startAlone(waiter, run);
      else if (draft.opcode !== Opcode.GET || (isInTurn && this.#mayPipeline(draft)))
        waiter.resolve(this.#send(draft, sequence));
      else
        waiter.resolve(
          sequence < this.#uploadsEnd() ? this.parts.router.issue(draft) : this.#readBehind(draft, sequence, false),
        );
    } catch (error) {
      fail(waiter, error as Error);
    }
  }

  #send(draft: Draft, sequence: number): Promise<unknown> {
    // A bulk call's window would take the request out of its place on the connection.
    if (this.last !== undefined) draft.bulk = undefined;
    if (draft.opcode === Opcode.GET)
      return this.last === undefined ? this.parts.router.issue(draft) : this.#readBehind(draft, sequence, true);
    const write = this.add(signatureOf(draft), sequence);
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

  /**
   * Sends a read while earlier writes are open. If they all fail, its response stands: so replicas still respond within
   * the deadline while a write waits in vain for the leader.
   */
  #readBehind(draft: Draft, sequence: number, isPipelined: boolean): Promise<unknown> {
    const { router } = this.parts;
    const { disturbances, effects, last } = this;
    if ((draft.flags & RequestFlag.LEVEL_MASK) === ReadFlag.NEAREST) draft.flags &= ~RequestFlag.LEVEL_MASK;
    draft.mayHedge = false;
    const { opcode, flags, resultKind, decoder, deadlineMs } = draft;
    const key = typeof draft.key === 'string' ? draft.key : Buffer.from(draft.key);
    const issuedAt = router.now;
    const response = router.issue(draft);
    const call = router.sharedReads.last;
    const settle = (result: unknown): unknown => {
      // A write that meets a wrapper may take a second step, and its response may still wait for a quorum.
      const isBehind =
        call?.wasServedBy(last?.call?.pipeline) &&
        !last?.mayCorrectTtl(flags) &&
        (last?.isBlind || last?.state === 'ended' || !hasWrapper(call.responseEncoding));
      if (isPipelined && isBehind && disturbances === this.disturbances) return result;
      const again = Object.assign(new Draft(), {
        opcode,
        key,
        flags,
        resultKind,
        decoder,
        deadlineMs,
        mayHedge: false,
      });
      again.encoding = Purpose.OWN;
      // A shared request has the latest deadline of its callers.
      const sinceMs = call === undefined || call.sharers !== undefined ? issuedAt : call.deadlineAt - deadlineMs;
      const current = this.#readAgain({ draft: again, sequence, sinceMs }, effects, response);
      // Replicas must respond in a failover, and a degraded read may lack a write at `one`.
      const mayLack = call?.is(Mark.HAS_PARTS) && (this.flags & RequestFlag.LEVEL_MASK) === 0;
      return mayLack ? current.catch((error) => (error?.retryable ? response : current)) : current;
    };
    return response.then(settle, (error) => (error?.retryable ? response : settle(response)));
  }

  /** Waits for the earlier writes. The first response stands unless they have had more than so many effects. */
  #readAgain(
    read: Pick<Waiter, 'draft' | 'sequence' | 'sinceMs'>,
    effects: number,
    first: Promise<unknown>,
  ): Promise<unknown> {
    const { router } = this.parts;
    const issue = async (): Promise<unknown> => {
      const { last, effects: effectsBefore } = this;
      const response = router.issue(this.#shorten(read));
      if (!last?.mayCorrectTtl(read.draft.flags)) return response;
      // The read may see this later write, but not half of it.
      const behind = { draft: read.draft, sequence: last.sequence + 1, sinceMs: router.now };
      return response.then(() => this.#readAgain(behind, effectsBefore, response).catch(() => response));
    };
    return new Promise((resolve, reject) => {
      this.follow({ ...read, proceed: () => resolve(effects === this.effects ? first : issue()), reject });
    });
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

  #deadlineOf({ sinceMs, draft }: Pick<Follower, 'draft' | 'sinceMs'>): number {
    return Math.max(sinceMs, this.#progressAt) + draft.deadlineMs;
  }

  /** Gives the draft the time that is left. @throws HengeError if a response could not come within it */
  #shorten(waiter: Pick<Waiter, 'draft' | 'sinceMs'>): Draft {
    const { router } = this.parts;
    const { draft } = waiter;
    const msLeft = Math.ceil(router.msLeft(this.#deadlineOf(waiter)));
    const isShortened = 2 * msLeft < draft.deadlineMs;
    if (isShortened) draft.marks |= Mark.SHORTENED;
    if (isShortened && msLeft <= router.roundTripMsOf(draft.key)) throw this.#lateError(draft);
    draft.deadlineMs = Math.min(msLeft, draft.deadlineMs);
    return draft;
  }

  #lateError(request: Pick<Draft, 'opcode' | 'key'>): Error {
    const isUnreachable = request.key.length > 0 && this.parts.router.isInDoubt(request.key);
    return lateError(request, isUnreachable ? 'UNREACHABLE' : SHARED_FAILURES.find((code) => code === this.#failure));
  }
}

/** Whether the write lasts as long as this client needs to send it, rather than until a fixed deadline. */
const isPacedHere = ({ isUpload, call }: StartedWrite): boolean =>
  isUpload || (call?.observer !== undefined && call.attempts === 0 && call.observer.wasPaced);
