/**
 * The one record of a request, from its call to its result. request.ts builds its content.
 *
 * A call's frame stays in its frame buffer until the response has come. A request that did not run can then be sent
 * again byte for byte, even if the caller has changed the value meanwhile.
 */

import {
  Feature,
  FIRST_TRY_BYTES,
  FOLLOWS,
  FOLLOWS_BYTES,
  featureFor,
  isWrite,
  Opcode,
  Purpose,
  REQUEST_HEADER_BYTES,
  RequestFlag,
  type ResponseFrame,
  type Version,
} from '../../protocol/index.js';
import type { Key } from '../base/key.js';
import { BLANK, keepShape } from '../base/shapes.js';
import type { Doubt } from './doubt.js';
import { type Destination, requestError } from './request-error.js';
import type { ValueSizes } from './value-sizes.js';

/** The result that the caller gets from a response (response.ts). */
export const ResultKind = {
  /** The value. A missing key gives undefined, or a Lease if the read asked for one. */
  VALUE: 0,
  ENTRY: 1,
  /** A value with the time until which it is fresh; a Lease if the key is missing. */
  FRESHNESS: 2,
  FOUND: 3,
  DONE: 4,
  /** The version of a conditional write; undefined if the condition did not hold. */
  STORED: 5,
  TTL: 6,
  NUMBER: 7,
  BIGINT: 8,
  LENGTH: 9,
  /** The whole response, as a ResponseFrame. */
  RAW: 10,
  /** The same, also if the key is missing: for one part of a read that asks several copies. */
  PART: 11,
  /** The result of an increment, with the key's version and remaining time to live. */
  COUNT: 12,
  /** A fill lease without the value. */
  LEASE: 13,
  /** An undecoded value for the near cache; a Lease if the key is missing. */
  KEPT: 14,
  /** The value as it is stored (Found); a Lease if the key is missing. */
  FOUND_BYTES: 15,
  /** A valid value without its tags, undecoded (Found). Only for Reads.open. */
  ENCODED: 16,
  /** The whole response, also if the key is missing or a write's condition did not hold. */
  OUTCOME: 17,
  /** As COUNT, with a bigint. */
  BIGINT_COUNT: 18,
  /** The version of a LOCK; the status EXISTS or QUEUED if it was refused. */
  LOCKED: 19,
} as const;
export type ResultKind = (typeof ResultKind)[keyof typeof ResultKind];

const OPCODE_AT = 4;
const FLAGS_AT = 5;
const DEADLINE_AT = 6;
const EXTRAS_BYTES_AT = 14;
const PURPOSE_AT = 15;
/** Most callers that one frame can stand for. */
export const CALLERS_MAX = 0x100 >> Purpose.COUNT_SHIFT;

/** Levels of a GET in a request's flags. */
export const ReadFlag = { PRIMARY: 0, QUORUM: 1, NEAREST: 2, DEGRADED: 3 } as const;

/** An undecoded value. The version and the time to live are there if the request asked for them. */
export interface Found {
  readonly encoding: number;
  /** A copy. */
  readonly bytes: Buffer;
  readonly version?: Version | undefined;
  readonly ttlMs?: number | undefined;
  readonly isDegraded?: boolean | undefined;
}

/** A read that may take further requests. */
export interface Reading {
  readonly key: Key;
  readonly level: number;
  /** Default: `value`. */
  readonly want?: 'value' | 'wrapper' | undefined;
  readonly isVersioned?: boolean;
  readonly resultKind: ResultKind;
  /** Default: OWN, which counts as neither hit nor miss. */
  readonly purpose?: number;
  /** Milliseconds on the client's clock. */
  readonly deadlineAt: number;
}

/** Makes the result of a read whose value cannot be decoded in the read buffer (reading/value-resolver.ts). */
export interface Decoder {
  /** Whether such a value takes further requests, or runs the caller's code. */
  opens(encoding: number, resultKind: ResultKind): boolean;
  open(found: Found, reading: Reading): unknown;
}

/** Makes the result of a write whose response does not decide it (writing/writes.ts). */
export interface FollowUp {
  isNeeded(call: Call, status: number, hints: number, encoding: number): boolean;
  /** The response begins at `at`, and its bytes are reused afterwards. */
  run(call: Call, bytes: Buffer, at: number): Promise<unknown>;
}

/** A call with many requests, which are sent as the link has room for them (connection/window/window.ts). */
export class Bulk {
  /** When the deadlines of its requests last began anew. */
  progressAt = Number.NEGATIVE_INFINITY;
  /** The size of its requests and responses so far. */
  bytes = 0;
  /** Number of its requests that wait for a window. */
  waiting = 0;
  /** An overloaded connection has refused it, so none of its requests is of use. */
  isShed = false;
  sizes: ValueSizes | undefined = undefined;

  /** `size`: the number of its items. */
  constructor(
    public renewsDeadlines: boolean,
    readonly size = Number.POSITIVE_INFINITY,
  ) {}
}

keepShape(new Bulk(false));

/** A request's standing with the window of its pipeline. */
export interface Pacing {
  readonly bulk: Bulk | undefined;
  readonly deadlineMs: number;
  readonly isWaiting: boolean;
  /** It waits for the window, or has done so. */
  readonly wasPaced: boolean;
}

/** A call that waits in its key's queue. */
export interface Queued {
  readonly request: Call;
  readonly deadlineMs: number;
}

/** For a call that no pipeline has yet. */
export function pacingOf(request: Pick<Pacing, 'bulk' | 'deadlineMs'> | undefined): Pacing | undefined {
  return request?.bulk && { bulk: request.bulk, deadlineMs: request.deadlineMs, isWaiting: false, wasPaced: false };
}

/** A started write's place in the queue of its key (order/place.ts). */
export interface CallTracker {
  /** The write's whole deadline. It may have spent much of that in the queue. */
  readonly deadlineMs?: number;
  /** Later writes wait for it that could run without the key's absent copies. */
  readonly isInTheWay?: boolean;
  /** It is a late delete that need not last, since an overwrite of its key follows. */
  readonly isSuperseded?: boolean;
  readonly isBehindWrite?: boolean;
  /** The request that the node must have run before this one. Null: that one has failed, and is owed. */
  readonly follows?: Call | null | undefined;
  /** The hash of a wrapper whose item counts as a value for this write; 0: none. */
  readonly validWrapper?: number;
  /** Undefined unless writes wait for a judgement that begins now. The function takes a valid wrapper's hash. */
  beginJudging?(): ((hash: number) => void) | undefined;
  attach(call: Call): void;
  /** The request has left its pipeline without a result. */
  returned(): void;
  /** Repeats the write when it is its turn, by `send` or as a new request. */
  resend(send: (() => void) | undefined): void;
  succeeded(value: unknown): void;
  failed(error: Error): void;
}

/** Memory for frames, which are written one after the other. */
export class FrameBuffer {
  readonly bytes: Buffer;
  readonly view: DataView;
  /** Where the next frame goes. */
  end = 0;
  /** Calls whose frames are in this frame buffer and may be needed again. */
  live = 0;
  /** Nothing more is written here, and the garbage collector frees the frame buffer when its calls are done. */
  isRetired = false;

  constructor(size: number) {
    this.bytes = Buffer.allocUnsafe(size);
    this.view = new DataView(this.bytes.buffer, this.bytes.byteOffset, size);
  }
}

/** Takes the call that serves a request. For a read, that may be the call of an equal one. */
export type Begun = (call: Call) => void;
export type Resolve = (value: unknown) => void;
export type Reject = (error: Error) => void;

/** A further caller who waits for the response to a read (shared-reads.ts). */
export interface Sharer {
  readonly resolve: Resolve;
  readonly reject: Reject;
  /** Undefined: that of the request, which a bulk call's progress renews. */
  readonly deadlineAt: number | undefined;
}

/** A pipeline, as its calls see it. */
interface Carrier {
  /** Afterwards the deadlines of its calls are final. */
  readClock(): number;
  readonly destination: Destination | undefined;
  readonly hasReplicas: boolean;
  /** `silentSince` is no earlier than the last response. */
  readonly vitals: { readonly silentSince: number };
  hasRoomBehind(writes: number): boolean;
  readonly window: { holds(call: Call, behind: readonly Queued[], onLeave: (isSent: boolean) => void): void };
  isUnsent(call: Call): boolean;
  isOverdue(deadlineAt: number): boolean;
  report(key: Key, purpose: number, reads: number): void;
}

/** Flags that few calls have. */
export const Mark = {
  /**
   * The deadline counts from the end of a long tick, which uses up one of the event-loop iterations that a call may be
   * late.
   */
  POSTPONED: 1,
  /** The last refusal was for this key alone: the call needs its value, whose copies are away. */
  AWAITS_COPIES: 2,
  /** It fails at once instead. */
  AWAITS_NO_COPIES: 4,
  /** An earlier request of the call was on a connection that broke. */
  LOST: 8,
  /** Other copies were asked, and may serve the call. */
  HAS_PARTS: 16,
  /** It has spent most of its deadline behind other calls, so a timeout says nothing about the node. */
  SHORTENED: 32,
  /** Its frame ends with a valid wrapper and the request that it follows, so it may get OUT_OF_TURN. */
  NEEDS_ORDER: 64,
  /** Further requests follow its response, which later writes of the key must not pass. */
  HAS_STEPS: 128,
  /** A write at level 0 that must outlast a failover beside old nodes too (routing/old-nodes.ts). */
  MUST_LAST: 256,
  /** It has waited for a window behind an earlier request of its key, and so goes to the front of its lane. */
  HAS_TURN: 512,
  /** Its extras end with the time of its first try, so its node must have Feature.REPEATS. */
  HAS_FIRST_TRY: 1_024,
  /** A load's result. It fails if what refuses it may be older. */
  SUPERSEDES: 2_048,
  /** A lock's request at `quorum`, which an old sole member would refuse (routing/old-nodes.ts). */
  OF_LOCK: 4_096,
  /** A plain delete or an overwrite. If it fails, its key is deleted later (order/debts.ts). */
  OWES_DELETE: 8_192,
} as const;

/** The part of a request that is not in its frame. */
interface CallKind {
  readonly opcode: number;
  readonly resultKind: ResultKind;
  readonly decoder: Decoder | undefined;
  readonly marks: number;
  readonly followUp?: FollowUp | undefined;
  readonly tracker?: CallTracker | undefined;
}

/** Hot path: V8 inlines the constructor only while it is small. So it has few fields, and stores each of them once. */
export class Call {
  id = 0;
  /**
   * Position in the pipeline's order of writing, which tells whether the frame was handed to the socket. Wraps at 32
   * bits.
   */
  sequence = 0;
  attempts = 0;
  isSettled = false;
  start = 0;
  bytes = 0;
  /** The pipeline that took the call last. */
  pipeline: Carrier | undefined = undefined;
  /** Emptied when the call is settled. */
  sharers: Sharer[] | undefined = undefined;
  pacing: Pacing | undefined = undefined;
  /** When it entered its pipeline's batch, on the steady clock. */
  batchedAt = 0;
  /** A reading of the client's real clock from just before that. */
  issuedAt = 0;
  /** Set while an earlier request of the write may have run. */
  doubt: Doubt | undefined = undefined;
  responseEncoding = 0;
  /** Callers beyond those that the frame stands for, until a pipeline reports them. */
  private unreported = 0;
  declare marks: number;
  declare tracker: CallTracker | undefined;
  declare readonly resultKind: ResultKind;
  declare readonly opcode: number;
  declare readonly decoder: Decoder | undefined;
  declare readonly followUp: FollowUp | undefined;
  /** Milliseconds on the client's clock. */
  declare deadlineAt: number;
  declare buffer: FrameBuffer;
  declare private resolve: Resolve;
  declare private reject: Reject;

  constructor(request: CallKind, deadlineAt: number, buffer: FrameBuffer, resolve: Resolve, reject: Reject) {
    this.deadlineAt = deadlineAt;
    this.buffer = buffer;
    this.resolve = resolve;
    this.reject = reject;
    this.resultKind = request.resultKind;
    this.opcode = request.opcode;
    this.decoder = request.decoder;
    this.followUp = request.followUp;
    this.marks = request.marks;
    this.tracker = request.tracker;
  }

  is(mark: number): boolean {
    return (this.marks & mark) !== 0;
  }

  /**
   * Runs no code of the caller at once: promises continue later. After the first of succeed and fail, the other has no
   * effect.
   */
  succeed(value: unknown): void {
    this.isSettled = true;
    this.tracker?.succeeded(value);
    this.resolve(value);
  }

  /** The caller gets the result of `step`, which takes that of the request. */
  chain(step: (result: Promise<unknown>) => Promise<unknown>): void {
    const { resolve } = this;
    const result = new Promise((succeed: Resolve, fail: Reject) => {
      this.resolve = succeed;
      this.reject = fail;
    });
    resolve(step(result));
  }

  /** Makes a write that has no result an unsent one again. Its frame must be detached. */
  reset(): void {
    this.dropFollows();
    this.tracker = this.pacing = undefined;
    this.attempts = 0;
    this.marks &= Mark.AWAITS_NO_COPIES | Mark.MUST_LAST | Mark.HAS_FIRST_TRY;
  }

  /** A further request with the same frame, which must be detached. */
  repeat(followUp: FollowUp, resolve: Resolve, reject: Reject): Call {
    const { opcode, resultKind, decoder } = this;
    const call = new Call(
      { opcode, resultKind, decoder, followUp, marks: this.marks & (Mark.HAS_FIRST_TRY | Mark.MUST_LAST) },
      this.deadlineAt,
      this.buffer,
      resolve,
      reject,
    );
    call.bytes = this.bytes;
    call.dropFollows();
    call.setFirstTry(undefined);
    return call;
  }

  /** Gives the write a frame of its own whose extras end with these bytes, or with none. */
  setFirstTry(firstTry: Buffer | undefined): void {
    if (firstTry === undefined && !this.is(Mark.HAS_FIRST_TRY)) return;
    const { buffer, start, extras, keyAt, plainBytes } = this;
    const head = buffer.bytes.subarray(start, start + REQUEST_HEADER_BYTES + extras.length);
    const rest = buffer.bytes.subarray(keyAt, start + plainBytes);
    const extrasEnd = head.length + (firstTry?.length ?? 0);
    const own = new FrameBuffer(extrasEnd + rest.length);
    head.copy(own.bytes);
    firstTry?.copy(own.bytes, head.length);
    rest.copy(own.bytes, extrasEnd);
    own.bytes[OPCODE_AT] = this.opcode;
    own.bytes[EXTRAS_BYTES_AT] = extrasEnd - REQUEST_HEADER_BYTES;
    own.view.setUint32(0, own.bytes.length - 4, true);
    own.end = this.bytes = own.bytes.length;
    own.isRetired = true;
    this.buffer = own;
    this.start = 0;
    this.marks = firstTry === undefined ? this.marks & ~Mark.HAS_FIRST_TRY : this.marks | Mark.HAS_FIRST_TRY;
  }

  private dropFollows(): void {
    this.bytes = this.plainBytes;
    this.buffer.view.setUint32(this.start, this.bytes - 4, true);
    this.buffer.view.setUint8(this.start + OPCODE_AT, this.opcode);
  }

  /** Returns a write that did not run to its key's queue. */
  handBack(): void {
    this.detach();
    this.tracker?.returned();
    this.tracker?.resend(undefined);
  }

  /** Whether the response is to the call's first request, on this pipeline. */
  wasServedBy(pipeline: Carrier | undefined): boolean {
    return this.pipeline === pipeline && this.attempts === 0 && !this.is(Mark.HAS_PARTS);
  }

  fail(reason: Error, destination = this.pipeline?.destination): void {
    if (this.isSettled) return;
    const error = this.isPart ? reason : this.explain(reason, destination);
    this.isSettled = true;
    this.tracker?.failed(error);
    this.reject(error);
    if (this.sharers !== undefined) for (const sharer of this.sharers.splice(0)) sharer.reject(error);
  }

  /** The error with this call's operation, node and key. The frame of a settled call may hold another key by now. */
  explain(error: Error, destination = this.pipeline?.destination): Error {
    const request = this.isSettled ? { opcode: this.opcode, key: '' } : this;
    return requestError(this.doubt?.explain(error) ?? error, request, destination);
  }

  /** The call will be served by a request that has not left this process yet. */
  get isUnsent(): boolean {
    return !this.isSettled && !this.is(Mark.HAS_PARTS) && (this.pipeline === undefined || this.pipeline.isUnsent(this));
  }

  /** Whether this read has the flags, the purpose and the key of the read that starts there. */
  equalsRead({ bytes, view }: FrameBuffer, start: number): boolean {
    const own = this.buffer.bytes;
    if (own[this.start + FLAGS_AT] !== bytes[start + FLAGS_AT] || this.bytes !== view.getUint32(start, true) + 4) {
      return false;
    }
    if (this.purpose !== bytes[start + PURPOSE_AT]) return false;
    for (let at = REQUEST_HEADER_BYTES; at < this.bytes; at++)
      if (own[this.start + at] !== bytes[start + at]) return false;
    return true;
  }

  /** Adds a caller to an unsent call. The call itself stays with the caller whose deadline is the latest. */
  share(sharer: Sharer): Sharer[] {
    this.sharers ??= [];
    this.countCaller();
    const { resolve, reject, deadlineAt } = this;
    if (sharer.deadlineAt === undefined || sharer.deadlineAt <= deadlineAt) this.sharers.push(sharer);
    else {
      this.sharers.push({ resolve, reject, deadlineAt });
      const deadlineMs = Math.min(sharer.deadlineAt - this.sentAt, 0xffff);
      this.buffer.view.setUint16(this.start + DEADLINE_AT, deadlineMs, true);
      Object.assign(this, sharer);
    }
    return this.sharers;
  }

  /** Makes the node count this unsent read once more. The frame's count wraps, and a report carries the rest. */
  private countCaller(): void {
    if (this.purpose !== Purpose.APP && this.purpose !== Purpose.APP_STALE) return;
    const byte = this.buffer.view.getUint8(this.start + PURPOSE_AT) + (1 << Purpose.COUNT_SHIFT);
    this.buffer.view.setUint8(this.start + PURPOSE_AT, byte);
    if (byte > 0xff) this.unreported += CALLERS_MAX;
    this.reportCallers();
  }

  reportCallers(): void {
    if (this.unreported === 0 || this.pipeline === undefined) return;
    const purpose = this.purpose === Purpose.APP ? Purpose.SHARED : Purpose.SHARED_STALE;
    this.pipeline.report(this.key, purpose, this.unreported);
    this.unreported = 0;
  }

  get purpose(): number {
    return this.buffer.view.getUint8(this.start + PURPOSE_AT) & Purpose.MASK;
  }

  /** The time that the frame gives its node; 65 seconds at most. */
  get deadlineMs(): number {
    return this.buffer.view.getUint16(this.start + DEADLINE_AT, true);
  }

  /** When the frame was handed to a pipeline, to the millisecond; wrong for deadlines beyond 65 seconds. */
  get sentAt(): number {
    return this.deadlineAt - this.deadlineMs;
  }

  get isWrite(): boolean {
    return isWrite(this.opcode);
  }

  get flags(): number {
    return this.buffer.view.getUint8(this.start + FLAGS_AT);
  }

  set flags(flags: number) {
    this.buffer.view.setUint8(this.start + FLAGS_AT, flags);
  }

  get encoding(): number {
    return this.buffer.view.getUint8(this.start + PURPOSE_AT);
  }

  /** The bit of `Feature` that its node needs; 0: none. */
  get feature(): number {
    return this.is(Mark.HAS_FIRST_TRY) ? Feature.REPEATS : featureFor(this.opcode, this.flags);
  }

  /** The call is a part of a read that asks several copies. If the part fails, the read goes on without it. */
  get isPart(): boolean {
    return this.resultKind === ResultKind.PART;
  }

  /**
   * The two bits of the frame's flags that say how many copies must acknowledge a write, or which copies may serve a
   * read.
   */
  get level(): number {
    return this.flags & RequestFlag.LEVEL_MASK;
  }

  set level(level: number) {
    this.flags = (this.flags & ~RequestFlag.LEVEL_MASK) | level;
  }

  get fetchesValue(): boolean {
    return this.opcode === Opcode.GET && (this.flags & RequestFlag.NO_VALUE) === 0;
  }

  /** A read that other copies may serve if the leader cannot. A read at `quorum` is always served by the leader. */
  get isOrdinaryRead(): boolean {
    return this.opcode === Opcode.GET && !this.isPart && this.level !== ReadFlag.QUORUM;
  }

  /** A node responds to this request without waiting for another node, so its latency is the node's own. */
  get isServedAtOnce(): boolean {
    const { opcode } = this;
    if (opcode === Opcode.GET) return this.level !== ReadFlag.QUORUM;
    return isWrite(opcode) ? this.level === 0 && this.pipeline?.hasReplicas !== true : opcode === Opcode.NOOP;
  }

  /** A read that gets a Lease if the key is missing. Only the leader can give leases. */
  get wantsLease(): boolean {
    const isValueToo = this.resultKind !== ResultKind.LEASE && !this.isPart && this.opcode === Opcode.GET;
    const { flags } = this;
    return isValueToo && (flags & (RequestFlag.LEASE | RequestFlag.LEVEL_MASK)) === RequestFlag.LEASE;
  }

  /** Makes a part of this read for one copy, with the given level and a frame of its own. */
  partFor(level: number, onResponse: (response: ResponseFrame) => void, failed: Reject, isCounted = false): Call {
    this.marks |= Mark.HAS_PARTS;
    // Progress may renew the deadline of a bulk call's part.
    const ending =
      <T>(end: (outcome: T) => void) =>
      (outcome: T): void => {
        this.deadlineAt = Math.max(this.deadlineAt, part.deadlineAt);
        end(outcome);
      };
    const request = { resultKind: ResultKind.PART, opcode: this.opcode, decoder: undefined, marks: 0 };
    const part: Call = new Call(request, this.deadlineAt, this.buffer, ending(onResponse) as Resolve, ending(failed));
    part.pacing = pacingOf(this.pacing);
    part.start = this.start;
    part.bytes = this.bytes;
    part.detach();
    part.level = level;
    if (!isCounted) part.buffer.view.setUint8(PURPOSE_AT, Purpose.OWN);
    const forComparison = level === ReadFlag.DEGRADED ? RequestFlag.COMPARED : 0;
    part.flags |= RequestFlag.WANT_META | forComparison;
    return part;
  }

  /** Makes a new call of this one, to be sent to another node. Late responses to this one are ignored. */
  takeOver(): Call {
    const heir = new Call(this, this.deadlineAt, this.buffer, this.resolve, this.reject);
    heir.tracker?.attach(heir);
    heir.attempts = this.attempts;
    heir.doubt = this.doubt;
    heir.sharers = this.sharers;
    heir.pacing = pacingOf(this.pacing);
    heir.start = this.start;
    heir.bytes = this.bytes;
    heir.detach();
    this.marks |= Mark.HAS_PARTS;
    this.isSettled = true;
    return heir;
  }

  /** The extras, the key and the value are views of the frame, not copies. */
  get extras(): Buffer {
    const end = this.keyAt - (this.is(Mark.HAS_FIRST_TRY) ? FIRST_TRY_BYTES : 0);
    return this.buffer.bytes.subarray(this.start + REQUEST_HEADER_BYTES, end);
  }

  get key(): Buffer {
    const { keyAt } = this;
    return this.buffer.bytes.subarray(keyAt, keyAt + this.keyBytes);
  }

  get keyBytes(): number {
    return this.buffer.view.getUint16(this.start + 12, true);
  }

  get value(): Buffer {
    const end = this.start + this.plainBytes;
    return this.buffer.bytes.subarray(end - this.valueBytes, end);
  }

  get keyAt(): number {
    return this.start + REQUEST_HEADER_BYTES + this.buffer.view.getUint8(this.start + EXTRAS_BYTES_AT);
  }

  /** The frame's length without what FOLLOWS adds. */
  get plainBytes(): number {
    return this.bytes - (this.buffer.view.getUint8(this.start + OPCODE_AT) < FOLLOWS ? 0 : FOLLOWS_BYTES);
  }

  get valueBytes(): number {
    return this.start + this.plainBytes - this.keyAt - this.keyBytes;
  }

  /** Copies the frame to memory of its own, so that the call can wait while its frame buffer is reused. */
  detach(): void {
    const own = new FrameBuffer(this.bytes);
    this.buffer.bytes.copy(own.bytes, 0, this.start, this.start + this.bytes);
    own.end = this.bytes;
    own.isRetired = true;
    this.buffer = own;
    this.start = 0;
  }
}

keepShape(new Call({ opcode: 0, resultKind: 0, decoder: undefined, marks: 0 }, 0, new FrameBuffer(0), BLANK, BLANK));
