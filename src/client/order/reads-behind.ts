/**
 * Reads behind the client's own unfinished writes of their key. Such a read is pipelined if it can be, and its response
 * stands unless a write was disturbed meanwhile. Otherwise it waits for the writes, and asks again.
 *
 * At `primary` and `nearest` it need not always wait:
 *
 *   the writes cannot change its result          it is sent at once
 *   the last one is a delete or a clear          it is a miss
 *   its queue's hold lets reads pass (holds.ts)  it goes without them, as a degraded read
 */

import { Opcode, RequestFlag, type Version } from '../../protocol/index.js';
import { resolveLater } from '../base/clock.js';
import { BLANK, keepShape } from '../base/shapes.js';
import { type Begun, type Call, type Decoder, Mark, ReadFlag } from '../calls/call.js';
import { Draft } from '../calls/request.js';
import { asDegraded, type Lease, missOf, tokenOf } from '../calls/response.js';
import { hasWrapper } from '../codec/codec.js';
import type { Clear } from './clears.js';
import { type HeldCalls, isOrdinaryRead } from './held-calls.js';
import { HOLDS, type Hold, stopsDeadlines } from './holds.js';
import { type Ahead, isBlind, NO_WRITE, type Place, type RequestKind } from './place.js';
import { isStalled } from './stalls.js';

const { LEASE, LEVEL_MASK, WANT_META } = RequestFlag;

/** `degradedMiss`: the read goes without a write that follows a clear. */
export type Step = 'ask' | 'miss' | 'degradedMiss' | 'pass' | 'fail' | 'wait';

/** A request of a read, and the state of its queue when it was sent. */
interface Attempt {
  readonly response: Promise<unknown>;
  /** The call that serves it, which may be that of an equal read. */
  readonly call: Call | undefined;
  readonly effects: number;
  /** Undefined unless it went behind all earlier writes. */
  lateEffects: number | undefined;
}

/** Sends a read, and tells `begun` which call serves it. */
type Send = (begun: Begun) => Promise<unknown>;

/** A miss that no node has given lacks the fill lease, so getOrSet could not store what it loads. */
export const mayMissAtOnce = (read: RequestKind): boolean => isOrdinaryRead(read) && (read.flags & LEASE) === 0;

/** Replicas may lack the writes before a read. */
export const flagsForLeader = (flags: number): number =>
  (flags & LEVEL_MASK) === ReadFlag.NEAREST ? flags & ~LEVEL_MASK : flags;

export function nextStepOf(read: Place, queue: HeldCalls, nowMs: number): Step {
  const { writtenBy, deletedBy } = read.ahead as Ahead;
  const hold = queue.holdOf(read);
  if (hold !== HOLDS.clear && queue.earliest > writtenBy) return 'ask';
  if (hold !== HOLDS.clear && deletedBy === writtenBy && mayMissAtOnce(read)) return 'miss';
  // An upload may take any time, so the deadlines of reads run on.
  const deadlineAt = stopsDeadlines(hold) && hold !== HOLDS.upload ? Infinity : queue.deadlineOf(read);
  const msLeft = deadlineAt - nowMs;
  const step = hold.readsPass === 'asMiss' ? missBehindClear(read, queue, msLeft) : passOf(read, queue, hold, msLeft);
  return step ?? (queue.router.isOverdue(deadlineAt) ? 'fail' : 'wait');
}

function passOf(read: Place, queue: HeldCalls, { readsPass }: Hold, msLeft: number): Step | undefined {
  const { router, key } = queue;
  const { deadlineMs, steadySinceMs } = read;
  const { writtenBy, deletedBy } = read.ahead as Ahead;
  const isHalfway = readsPass === 'halfway' && 2 * msLeft <= deadlineMs;
  const owedMs = queue.due === undefined ? 0 : router.now - queue.due.madeAt;
  const mayPass = (): boolean =>
    readsPass === 'atOnce' ||
    (router.hasLostNode && router.hasDetour(key)) ||
    ((readsPass === 'ifStalled' || isHalfway) && isStalled(router, key, { steadySinceMs, deadlineMs, msLeft, owedMs }));
  if (isOrdinaryRead(read) && mayPass())
    return queue.due !== undefined || deletedBy >= Math.max(queue.earliest, queue.decidedBy) ? 'miss' : 'pass';
  return isHalfway && writtenBy < queue.uploadsEnd() ? 'pass' : undefined;
}

function missBehindClear(read: Place, queue: HeldCalls, msLeft: number): Step | undefined {
  if (!isOrdinaryRead(read)) return undefined;
  const clear = read.clear as Clear;
  const wait = { steadySinceMs: clear.steadySinceMs, deadlineMs: read.deadlineMs, msLeft };
  const isHeldUp = isStalled(queue.router, queue.key, wait);
  if ((read.ahead as Ahead).createdBy > clear.sequence) return isHeldUp ? 'degradedMiss' : undefined;
  return isHeldUp || mayMissAtOnce(read) || !clear.leavesTimeForLease(queue.key, wait) ? 'miss' : undefined;
}

/** The requests of one read. The first is its own; it asks again if a write has run behind that. */
export class ReadBehind {
  #attempt: Attempt | undefined;
  /** The token of the last fill lease that one of its requests was granted. */
  #granted: Version | undefined;

  constructor(
    private readonly queue: HeldCalls,
    private readonly read: Place,
    private readonly decoder: Decoder | undefined,
    private readonly sendFirst: Send,
  ) {}

  /** Sends it on the connection of the writes before it. */
  pipeline(): Promise<unknown> {
    const { queue, read } = this;
    const { disturbances, lateEffects, last, keptTtl } = queue;
    const attempt = this.#current();
    const { response, call } = attempt;
    const settle = (result: unknown): unknown => {
      const isBehind = call?.wasServedBy(last?.call?.pipeline) === true;
      // A write that meets a wrapper may take a second step, and its response may still wait for a quorum.
      const isDecided =
        isBehind &&
        (last?.state !== 'sent' || !hasWrapper(call.responseEncoding) || isBlind(last)) &&
        (keptTtl?.state !== 'sent' || (read.flags & WANT_META) === 0);
      if (isDecided && disturbances === queue.disturbances) return result;
      // A shared request has the latest deadline of its callers.
      if (call !== undefined && call.sharers === undefined) read.deadlineAt = call.deadlineAt;
      if (isBehind) attempt.lateEffects = lateEffects;
      return this.#follow();
    };
    return response.then(settle, (error) => (error?.retryable ? response : settle(response)));
  }

  /** The result of a read that waits no longer. */
  take(step: Exclude<Step, 'wait'>): Promise<unknown> {
    const { queue, read } = this;
    if (step === 'fail') return Promise.reject(queue.lateError(read));
    if (step === 'degradedMiss') queue.router.countDegraded(1);
    if (step !== 'ask' && step !== 'pass') return resolveLater(missOf(read.resultKind));
    return (step === 'ask' ? this.#ask() : this.#pass()).then((result) => this.#withOwnLease(result));
  }

  /** Waits for the writes before it, and holds up nothing. */
  #follow(): Promise<unknown> {
    const { queue, read } = this;
    return new Promise((resolve) => {
      const look = (): boolean => {
        const step = nextStepOf(read, queue, queue.router.now);
        if (step !== 'wait') resolve(this.take(step));
        return step !== 'wait';
      };
      if (!look()) queue.follow((read.ahead as Ahead).writtenBy, look);
    });
  }

  async #ask(): Promise<unknown> {
    const { queue, read } = this;
    const { keptTtl, lateEffects } = queue;
    const earlier = this.#attempt;
    const attempt = this.#current();
    if (attempt === earlier || keptTtl === undefined || (read.flags & WANT_META) === 0) return attempt.response;
    // The read may see this later write, but not half of it.
    read.ahead = { writtenBy: keptTtl.sequence, deletedBy: NO_WRITE, createdBy: NO_WRITE };
    if (!queue.isClosed && keptTtl.state === 'sent') attempt.lateEffects = lateEffects;
    await attempt.response;
    return this.#follow().catch(() => attempt.response);
  }

  async #pass(): Promise<unknown> {
    const { response, call } = this.#current();
    const result = await response;
    if (!call?.is(Mark.HAS_PARTS)) this.queue.router.countDegraded(1);
    return asDegraded(this.read.resultKind, result);
  }

  /** A request that has seen all writes which have ended. @throws HengeError if it is too late for one */
  #current(): Attempt {
    const { effects, lateEffects } = this.queue;
    const known = this.#attempt;
    if (known !== undefined && (known.effects === effects || known.lateEffects === lateEffects)) return known;
    let call: Call | undefined;
    const begun = (serving: Call): void => {
      call = serving;
    };
    const response = known === undefined ? this.sendFirst(begun) : this.#askAgain(begun);
    if ((this.read.flags & LEASE) !== 0) response.then(this.#noteLease.bind(this), () => undefined);
    this.#attempt = { response, call, effects, lateEffects: undefined };
    return this.#attempt;
  }

  #askAgain(begun: Begun): Promise<unknown> {
    const { queue, read } = this;
    const { deadlineMs, marks } = queue.timeLeftFor(read);
    const draft = new Draft().begin(Opcode.GET, queue.key, read.resultKind, deadlineMs);
    draft.flags = flagsForLeader(read.flags);
    draft.marks = marks;
    draft.decoder = this.decoder;
    return queue.router.issue(draft, begun);
  }

  #noteLease(result: unknown): void {
    if (isLease(result) && !result.isTaken) this.#granted = tokenOf(result) ?? this.#granted;
  }

  /** To its last request, a lease that an earlier one was granted looks like another's. */
  #withOwnLease(result: unknown): unknown {
    const isOwn = this.#granted !== undefined && isLease(result) && tokenOf(result) === this.#granted;
    return isOwn ? { ...result, isTaken: false } : result;
  }
}

keepShape(new ReadBehind(BLANK, BLANK, BLANK, BLANK));

const isLease = (result: unknown): result is Lease => (result as Partial<Lease> | undefined)?.isTaken !== undefined;
