/**
 * The further steps of a write that has met an item with a wrapper. The value resolver judges that item as it does for
 * reads.
 *
 *   ifAbsent, increment, append   refused   no value: delete that version of the item, and write again
 *   ifVersion, take               refused   a value: write again, now with that judgement
 *   keepTtl                       applied   no value: write that version again, with the call's own ttl
 *   touch, delete                 applied   no value: the result is false. Chunks follow their head
 *
 * An item that is no value never becomes one again. So deleting it by its version changes nothing for other callers,
 * and the node still decides between concurrent writes. A wrapper that is found valid is so for all writes of the key
 * that were made before, so those take no further step.
 */

import { Encoding, IF_UNWRAPPED_AT, Opcode, RequestFlag, readVersion } from '../../protocol/index.js';
import { parseVersion } from '../base/call-options.js';
import { msLeft } from '../base/deadlines.js';
import { HengeError, reported } from '../base/errors.js';
import type { Key } from '../base/key.js';
import { runningHashOf } from '../base/key-hash.js';
import { type Call, type FollowUp, type Found, ReadFlag, ResultKind } from '../calls/call.js';
import { putVersion } from '../calls/extras.js';
import { Draft } from '../calls/request.js';
import { hasWrapper, innerOf } from '../codec/codec.js';
import { headIn, type Job } from '../large/chunks.js';
import type { LargeValues } from '../large/large-values.js';
import type { Question, ValueResolver } from '../reading/value-resolver.js';
import type { RequestRouter } from '../routing/request-router.js';

export interface FollowUpParts {
  readonly router: RequestRouter;
  readonly large: LargeValues;
  readonly resolver: ValueResolver;
}

/** A write with its response. */
export interface Write {
  /** Its frame is detached. */
  readonly call: Call;
  readonly key: Buffer;
  readonly deadlineAt: number;
  readonly repeats: number;
  /** Reads the response to its next request. */
  readonly followUp: FollowUp;
  /** The wrapper of the item that it met; empty if the user may not read. Undefined: a take must read it first. */
  readonly met: Found | undefined;
  /** The extras of the response. */
  readonly meta: Buffer;
}

/** What a key holds. */
export interface Look {
  readonly item: Found | undefined;
  readonly isValue: boolean;
}

/** Each repeat means that another caller has changed the item, and has left no value again. */
const REPEATS_MAX = 64;
/** A region that lags hides items from reads, while they still refuse writes. */
const UNSEEN_REPEATS_MAX = 2;
const FNV_BASIS = 0x811c9dc5;

export class FollowUps {
  constructor(readonly parts: FollowUpParts) {}

  /** What the key of a write that is not sent yet holds. Undefined: this client cannot tell. */
  lookBefore(draft: Draft): Promise<Look | undefined> {
    const question = questionOf(draft, this.parts.router.now + draft.deadlineMs);
    return this.#look(question).catch(ignoreUnreadable);
  }

  /** The result of a write that the node has applied. */
  applied(write: Write): Promise<unknown> {
    const { opcode } = write.call;
    return this.#later(() => {
      if (opcode === Opcode.TOUCH) return this.#touched(write);
      return opcode === Opcode.DELETE ? this.#deleted(write) : this.#keptTtl(write);
    });
  }

  /** The result of a write that the node has refused. `refusal` makes the result if the node was right. */
  refused(write: Write, refusal: () => undefined): Promise<unknown> {
    const { call } = write;
    return this.#later(async () => {
      const isCompared = (call.flags & RequestFlag.IF_VERSION) !== 0;
      const look = await (isCompared ? this.#lookAtMet(write) : this.#lookAgain(write)).catch(ignoreUnreadable);
      if (isCompared ? look?.isValue === false : isRefusedRightly(write, look)) return refusal();
      if (isCompared) call.extras[IF_UNWRAPPED_AT] = 0;
      else if (look?.item !== undefined && !look.isValue) {
        if (call.opcode !== Opcode.SET && (call.flags & RequestFlag.NO_CREATE) !== 0) return undefined;
        await this.#remove(write, look.item);
      }
      return this.#repeat(write);
    });
  }

  takeIfValue(write: Write): Promise<unknown> {
    return this.#later(async () => ((await this.#judge(write)) ? this.#repeat(write) : undefined));
  }

  /** The value inside a wrapper that was judged before. */
  taken({ call: { decoder, resultKind }, met, key, deadlineAt }: Write): Promise<unknown> {
    return this.#later(() => decoder?.open(innerOf(met as Found) as Found, { key, level: 0, resultKind, deadlineAt }));
  }

  #repeat({ call, deadlineAt, followUp }: Write): Promise<unknown> {
    const { router } = this.parts;
    const { tracker } = call;
    const send = (): Promise<unknown> =>
      new Promise((resolve, reject) => {
        msLeft(router, deadlineAt);
        const again = call.repeat(followUp, resolve, reject);
        tracker?.attach(again);
        router.send(again);
      });
    // The writes that were pipelined with this one must have their responses first.
    return tracker === undefined ? send() : new Promise((resolve) => tracker.resend(() => resolve(send())));
  }

  /** Judges the item that the write has met, if it is a take or other writes wait behind it. */
  async #judge({ call, met, deadlineAt }: Write, endsAt = deadlineAt): Promise<boolean> {
    const share = call.tracker?.beginJudging?.();
    if (share === undefined || met === undefined || met.bytes.length === 0 || headIn(met)) return false;
    const isValue = await this.parts.resolver.isValue(met, questionOf(call, endsAt));
    if (isValue) share(wrapperHashOf(met));
    return isValue;
  }

  /** Runs in a microtask, when the connection has finished with its responses. `close()` waits for it. */
  #later(step: () => unknown): Promise<unknown> {
    return this.parts.large.during(Promise.resolve().then(step));
  }

  /** Other regions hear of the write that follows, and not of this. */
  async #remove(write: Write, item: Found): Promise<void> {
    const job = jobOf(write.call);
    const draft = new Draft().begin(Opcode.DELETE, write.key, ResultKind.FOUND, 0);
    draft.flags = job.level | RequestFlag.LOCAL;
    putVersion(draft, parseVersion(item.version));
    const isRemoved = await this.#send(draft, write).catch((error) => Promise.reject(reported(error, false)));
    if (isRemoved) void this.parts.large.during(this.#deleteChunks(job, item));
  }

  async #deleted(write: Write): Promise<boolean> {
    const { call, met } = write;
    const wasValue = await this.#wasValue(write, met, { mayBeStale: (call.flags & RequestFlag.IF_VERSION) !== 0 });
    await this.#deleteChunks(jobOf(call), met);
    return wasValue;
  }

  async #keptTtl(write: Write): Promise<void> {
    const { call, met } = write;
    // Without this judgement, the waiting writes take their own second steps.
    const judged = this.#judge(write, (this.parts.router.now + write.deadlineAt) / 2).catch(() => false);
    const [wasValue] = await Promise.all([this.#wasValue(write, met), judged]);
    if (!wasValue) {
      await this.#send(withOwnTtl(write), write).catch((error) => Promise.reject(reported(error, true)));
    }
    await this.#deleteChunks(jobOf(call), met);
  }

  /** A touch that asks for the version is one of the item, whether that is a value or not. */
  async #touched(write: Write): Promise<unknown> {
    const { large } = this.parts;
    const { call, met } = write;
    try {
      const head = met && headIn(met);
      const isOfItem = call.resultKind === ResultKind.STORED;
      const [isWhole, isValid] = await Promise.all([
        head === undefined || large.followTouch(jobOf(call), head, Number(call.extras.readBigUInt64LE(0))),
        isOfItem || this.#wasValue(write, met, { trustsChunks: true }),
      ]);
      return isOfItem ? readVersion(write.meta, 0) : isWhole && isValid;
    } catch (error) {
      throw reported(error, true);
    }
  }

  /** The write is done, and must not fail for want of a marker: after half of the time left, the item counts. */
  async #wasValue({ key, deadlineAt }: Write, met: Found | undefined, how?: Partial<Question>): Promise<boolean> {
    const { router, resolver } = this.parts;
    if (met === undefined || met.bytes.length === 0) return true;
    const question = { key, level: ReadFlag.PRIMARY, deadlineAt: (router.now + deadlineAt) / 2, ...how };
    return resolver.isValue(met, question).catch(() => true);
  }

  async #lookAgain({ call, deadlineAt }: Write): Promise<Look> {
    const share = call.tracker?.beginJudging?.();
    const { item, isValue } = await this.#look(questionOf(call, deadlineAt));
    if (isValue && item !== undefined && hasWrapper(item.encoding) && !headIn(item)) share?.(wrapperHashOf(item));
    return { item, isValue };
  }

  async #look(question: Question): Promise<Look> {
    const { resolver } = this.parts;
    const item = await resolver.wrapperOf(question);
    return { item, isValue: item !== undefined && (await resolver.isValue(item, question)) };
  }

  /** `getEntry` can give the version of a stale value, so that version still matches. */
  async #lookAtMet({ call, deadlineAt, met }: Write): Promise<Look> {
    const question = { ...questionOf(call, deadlineAt), mayBeStale: true };
    return { item: met, isValue: met !== undefined && (await this.parts.resolver.isValue(met, question)) };
  }

  async #deleteChunks(job: Job, item: Found | undefined): Promise<void> {
    const head = item && headIn(item);
    if (head !== undefined) await this.parts.large.discard(job, head);
  }

  async #send(draft: Draft, { deadlineAt }: Write): Promise<unknown> {
    draft.deadlineMs = msLeft(this.parts.router, deadlineAt);
    return this.parts.router.issue(draft);
  }
}

/** Rejects where the request router would throw. */
export const issueAsync = async ({ router }: FollowUpParts, draft: Draft): Promise<unknown> => router.issue(draft);

export const jobOf = ({ key, deadlineMs, flags }: Draft | Call): Job => ({
  key: typeof key === 'string' ? key : Buffer.from(key),
  deadlineMs,
  level: flags & RequestFlag.LEVEL_MASK,
});

/** Stores the value of a set with keepTtl once more, over its own version, and with the time to live of its call. */
function withOwnTtl({ call, key, meta, followUp }: Write): Draft {
  const draft = new Draft().begin(Opcode.SET, key, ResultKind.STORED, 0);
  draft.flags = call.flags & ~RequestFlag.KEEP_TTL;
  draft.encoding = call.encoding;
  draft.value = call.value;
  draft.extrasBytes = call.extras.copy(draft.extras);
  draft.followUp = followUp;
  putVersion(draft, readVersion(meta, 0));
  return draft;
}

/** FNV-1a, without the inner encoding at the wrapper's end. */
const wrapperHashOf = ({ bytes }: Found): number => runningHashOf(bytes.subarray(0, -1), FNV_BASIS);

/** For a write that would create a missing key. */
function isRefusedRightly({ call, repeats }: Write, look: Look | undefined): boolean {
  if (look === undefined || repeats >= (look.item === undefined ? UNSEEN_REPEATS_MAX : REPEATS_MAX)) return true;
  return look.item !== undefined && look.isValue && !accepts(call.opcode, look.item.encoding);
}

/** A write that needs a majority is decided by what a majority has. */
function questionOf({ key, flags }: { key: Key; flags: number }, deadlineAt: number): Question {
  return { key, level: (flags & RequestFlag.LEVEL_MASK) === 0 ? ReadFlag.PRIMARY : ReadFlag.QUORUM, deadlineAt };
}

/** Whether a write that creates a missing key also works on a value of this encoding. */
function accepts(opcode: number, encoding: number): boolean {
  if (opcode === Opcode.INCREMENT) return encoding === Encoding.INTEGER || encoding === Encoding.BIGINT;
  return opcode === Opcode.APPEND && encoding <= Encoding.UTF8;
}

/** For a user who may not read, and for a corrupt item, the node's response is the result. */
function ignoreUnreadable(error: unknown): undefined {
  if (!(error instanceof HengeError) || (error.code !== 'REFUSED' && error.code !== 'CORRUPT_VALUE')) throw error;
}
