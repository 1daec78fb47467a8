/**
 * Reads behind the client's own unfinished writes of their key. Such a read is pipelined if it can be, and its response
 * stands unless a write was disturbed meanwhile. Otherwise it waits for the writes, and asks again.
 *
 * At `primary` and `nearest` it need not always wait:
 *
 *   the writes cannot change its result          it is sent at once
 *   the last one is a delete                     it is a miss
 *   they wait for a lost or overloaded node      it passes them, as a degraded read (stalls.ts)
 */

import { Opcode, Purpose, RequestFlag, type Version } from '../../protocol/index.js';
import { resolveLater } from '../base/clock.js';
import { type Call, Mark, ReadFlag, ResultKind } from '../calls/call.js';
import { copyOfDraft, Draft } from '../calls/request.js';
import { asDegraded, type Lease, missOf, tokenOf } from '../calls/response.js';
import { hasWrapper } from '../codec/codec.js';
import type { RequestRouter } from '../routing/request-router.js';
import { isStalled } from './stalls.js';
import { isBlind, type StartedWrite } from './started-write.js';
import { type Ahead, NO_WRITE, type Timed } from './waiter.js';

const { LEASE, LEVEL_MASK, WANT_META } = RequestFlag;

/** A key's queue, as its reads see it (key-queue.ts). */
export interface ReadQueue {
  readonly router: RequestRouter;
  readonly first: StartedWrite | undefined;
  readonly last: StartedWrite | undefined;
  /** The last open set with keepTtl. Its second step may change the expiry that a read has seen. */
  readonly keptTtl: StartedWrite | undefined;
  readonly earliest: number;
  readonly decidedBy: number;
  readonly effects: number;
  readonly lateEffects: number;
  readonly disturbances: number;
  readonly isClosed: boolean;
  readonly isOwnWork: boolean;
  uploadsEnd(): number;
  deadlineOf(call: Timed): number;
  shorten(read: Read): Draft;
  lateError(draft: Draft): Error;
  follow(sequence: number, look: () => boolean): void;
}

export interface Read {
  readonly draft: Draft;
  readonly sinceMs: number;
  readonly steadySinceMs: number;
  readonly ahead: Ahead;
}

/** A request of a read, and the state of its queue when it was sent. */
interface Attempt {
  readonly response: Promise<unknown>;
  readonly call: Call | undefined;
  readonly effects: number;
  /** Undefined unless it went behind all earlier writes. */
  readonly lateEffects?: number | undefined;
}

export const isOrdinaryRead = ({ opcode, flags }: Draft): boolean =>
  opcode === Opcode.GET && (flags & LEVEL_MASK) !== ReadFlag.QUORUM;

/** Whether a touch can change the result. The near cache forgets a key when its write ends. */
export const seesTouches = (draft: Draft): boolean =>
  !isOrdinaryRead(draft) || ((draft.flags & WANT_META) !== 0 && draft.resultKind !== ResultKind.KEPT);

/** A miss that no node has given lacks the fill lease, so getOrSet could not store what it loads. */
export const mayMissAtOnce = (draft: Draft): boolean => isOrdinaryRead(draft) && (draft.flags & LEASE) === 0;

export function nextStepOf(read: Read, queue: ReadQueue, nowMs: number): 'ask' | 'miss' | 'pass' | 'fail' | 'wait' {
  const { draft, ahead } = read;
  const { earliest, first, isOwnWork, router } = queue;
  if (earliest > ahead.writtenBy) return 'ask';
  if (ahead.deletedBy === ahead.writtenBy && mayMissAtOnce(draft)) return 'miss';
  const deadlineAt = isOwnWork && !first?.isUpload ? nowMs + draft.deadlineMs : queue.deadlineOf(read);
  if (isOrdinaryRead(draft) && awaitsTroubledNode(read, queue, deadlineAt - nowMs))
    return ahead.deletedBy >= Math.max(earliest, queue.decidedBy) ? 'miss' : 'pass';
  if (2 * (deadlineAt - nowMs) <= draft.deadlineMs && ahead.writtenBy < queue.uploadsEnd()) return 'pass';
  return router.isOverdue(deadlineAt) ? 'fail' : 'wait';
}

function awaitsTroubledNode({ draft, steadySinceMs }: Read, queue: ReadQueue, msLeft: number): boolean {
  const { router, first, isOwnWork } = queue;
  if (first?.call?.is(Mark.AWAITS_COPIES)) return true;
  if (router.hasLostNode && router.isInDoubt(draft.key) && router.hasDetour(draft.key)) return true;
  // An upload takes long on sound nodes too.
  const mayAwaitLostNode = (!isOwnWork || 2 * msLeft <= draft.deadlineMs) && !router.isInDoubt(draft.key);
  return isStalled(router, draft, { steadySinceMs, msLeft, mayAwaitLostNode });
}

/** Sends a read on the connection of the writes before it. The draft may be reused afterwards. */
export function pipelineRead(queue: ReadQueue, draft: Draft, ahead: Ahead): Promise<unknown> {
  const { router, disturbances, effects, lateEffects, last, keptTtl } = queue;
  const { opcode, flags, resultKind, decoder, deadlineMs } = forLeader(draft);
  const key = typeof draft.key === 'string' ? draft.key : Buffer.from(draft.key);
  const issuedAt = router.now;
  const steadySinceMs = router.steadyAt(issuedAt);
  const response = router.issue(draft);
  const call = router.sharedReads.last;
  const settle = (result: unknown): unknown => {
    const isBehind = call?.wasServedBy(last?.call?.pipeline) === true;
    // A write that meets a wrapper may take a second step, and its response may still wait for a quorum.
    const isDecided =
      isBehind &&
      (last?.state !== 'sent' || !hasWrapper(call.responseEncoding) || isBlind(last)) &&
      (keptTtl?.state !== 'sent' || (flags & WANT_META) === 0);
    if (isDecided && disturbances === queue.disturbances) return result;
    const again = Object.assign(new Draft(), { opcode, key, flags, resultKind, decoder, deadlineMs });
    again.encoding = Purpose.OWN;
    // A shared request has the latest deadline of its callers.
    const sinceMs = call === undefined || call.sharers !== undefined ? issuedAt : call.deadlineAt - deadlineMs;
    const attempt = { response, call, effects, lateEffects: isBehind ? lateEffects : undefined };
    return holdRead(queue, { draft: again, sinceMs, steadySinceMs, ahead }, attempt);
  };
  return response.then(settle, (error) => (error?.retryable ? response : settle(response)));
}

/** Serves a read that has no place among the key's waiting calls any more. */
function holdRead(queue: ReadQueue, read: Read, attempt: Attempt): Promise<unknown> {
  const held = new HeldRead(queue, read, attempt);
  return new Promise((resolve) => {
    const look = (): boolean => {
      const result = held.result();
      if (result !== undefined) resolve(result);
      return result !== undefined;
    };
    if (!look()) queue.follow(read.ahead.writtenBy, look);
  });
}

/** Replicas may lack the writes. */
function forLeader(draft: Draft): Draft {
  if ((draft.flags & LEVEL_MASK) === ReadFlag.NEAREST) draft.flags &= ~LEVEL_MASK;
  draft.mayHedge = false;
  return draft;
}

/** A read that waits for writes. */
export class HeldRead {
  /** The token of the last fill lease that one of its requests was granted. */
  #granted: Version | undefined;

  constructor(
    private readonly queue: ReadQueue,
    private readonly read: Read,
    private attempt?: Attempt,
  ) {
    forLeader(read.draft).bulk = undefined;
    if (attempt !== undefined) this.#watch(attempt.response);
  }

  /** Undefined: the read waits on. */
  result(): Promise<unknown> | undefined {
    const { queue, read } = this;
    const step = nextStepOf(read, queue, queue.router.now);
    if (step === 'wait') return undefined;
    if (step === 'miss') return resolveLater(missOf(read.draft.resultKind));
    return step === 'fail' ? Promise.reject(queue.lateError(read.draft)) : this.endWith(this.#ask(step === 'pass'));
  }

  async #ask(isPassing: boolean): Promise<unknown> {
    const { queue, read, attempt: earlier } = this;
    const { keptTtl, lateEffects } = queue;
    if (isPassing) return this.#degraded(this.#current());
    const attempt = this.#current();
    if (attempt === earlier || keptTtl === undefined || (read.draft.flags & WANT_META) === 0) return attempt.response;
    // The read may see this later write, but not half of it.
    const behind = { ...read, ahead: { writtenBy: keptTtl.sequence, deletedBy: NO_WRITE } };
    const isQuiet = !queue.isClosed && keptTtl.state === 'sent';
    await attempt.response;
    return holdRead(queue, behind, isQuiet ? { ...attempt, lateEffects } : attempt).catch(() => attempt.response);
  }

  /** A request that has seen all writes which have ended. @throws HengeError if it is too late for one */
  #current(): Attempt {
    const { queue, read } = this;
    const { router, effects } = queue;
    if (this.attempt?.effects === effects || this.attempt?.lateEffects === queue.lateEffects) return this.attempt;
    const response = router.issue(queue.shorten({ ...read, draft: copyOfDraft(read.draft) }));
    this.#watch(response);
    read.draft.encoding = Purpose.OWN;
    this.attempt = { response, call: router.sharedReads.last, effects };
    return this.attempt;
  }

  /** A later request may replace this one. */
  #watch(response: Promise<unknown>): void {
    const note = (result: unknown): void => {
      if (this.#isLease(result) && !result.isTaken) this.#granted = tokenOf(result) ?? this.#granted;
    };
    response.then(note, () => undefined);
  }

  /** The result of its last request. To that one, a lease that an earlier one was granted looks like another's. */
  endWith(response: Promise<unknown>): Promise<unknown> {
    const withOwnLease = (result: unknown): unknown =>
      this.#granted !== undefined && this.#isLease(result) && tokenOf(result) === this.#granted
        ? { ...result, isTaken: false }
        : result;
    return response.then(withOwnLease);
  }

  #isLease(result: unknown): result is Lease {
    return (this.read.draft.flags & LEASE) !== 0 && (result as Partial<Lease> | undefined)?.isTaken !== undefined;
  }

  async #degraded({ response, call }: Attempt): Promise<unknown> {
    const result = await response;
    if (!call?.is(Mark.HAS_PARTS)) this.queue.router.countDegraded(1);
    return asDegraded(this.read.draft.resultKind, result);
  }
}
