/**
 * A call's place in the queue of its key. It waits there, and a write keeps it after its start until it has ended.
 * The request itself is the place's Call. A write that a node has not run gets its waiting place back.
 */

import { Opcode, RequestFlag } from '../../protocol/index.js';
import { BLANK, keepShape } from '../base/shapes.js';
import { type Call, type CallTracker, Mark, ResultKind } from '../calls/call.js';
import type { Draft } from '../calls/request.js';
import type { CallTime } from './call-time.js';
import type { Clear } from './clears.js';

const { IF_ABSENT, IF_VERSION, KEEP_TTL } = RequestFlag;

export type RequestKind = Readonly<Record<'opcode' | 'flags' | 'resultKind', number>>;

/** The draft of a `take` is a delete that asks for the value. */
export const isTake = ({ opcode, resultKind }: RequestKind): boolean =>
  opcode === Opcode.DELETE && resultKind === ResultKind.VALUE;

/** Whether the write replaces whatever the key has. */
export function isBlind(write: RequestKind): boolean {
  const { opcode, flags } = write;
  if (opcode === Opcode.DELETE) return (flags & IF_VERSION) === 0 && !isTake(write);
  return opcode === Opcode.SET && (flags & (IF_ABSENT | IF_VERSION | KEEP_TTL)) === 0;
}

/** Whether replicas must confirm the item that the write meets. */
export const needsCopies = (write: RequestKind): boolean =>
  (write.flags & RequestFlag.LEVEL_MASK) !== 0 && !isBlind(write);

const OWES_DELETE = Mark.OWES_DELETE << 16;

/** What a request is, without its key and its arguments, in a small integer. */
export const signatureOf = ({ flags, opcode, encoding, resultKind, marks }: Draft): number =>
  flags | (opcode << 8) | (encoding << 16) | (resultKind << 24) | ((marks << 16) & OWES_DELETE);

export const DELETE_SIGNATURE = (Opcode.DELETE << 8) | (ResultKind.DONE << 24);

/** The delete that a failed write owes (debts.ts). It spares what was written after `madeAt`. */
export interface Debt extends CallTime {
  readonly flags: number;
}

/** What a call does besides sending its request. */
export interface Steps {
  /** Completes the draft, side by side with earlier calls. */
  readonly prepare?: (() => Promise<void>) | undefined;
  /** Runs instead of the request, alone on its key. Its requests must be `isUnordered`. */
  readonly run?: ((deadlineMs: number) => Promise<unknown>) | undefined;
  /** Called if the request is sent instead of `run`. */
  readonly onSent?: (() => void) | undefined;
  /** The sequence that a stream got when it was called. A blind write since then supersedes it. */
  readonly madeAs?: number | undefined;
}

/** The sequences of the last open writes before a read. */
export interface Ahead {
  /** Of one that can change its result. */
  readonly writtenBy: number;
  readonly deletedBy: number;
  /** Of one that can give a missing key a value. */
  readonly createdBy: number;
}

export const NO_WRITE = -1;

/** The started writes of a key (started-writes.ts). */
export interface WriteList {
  hasIndependentWriteBehind(write: Place): boolean;
  isSuperseded(write: Place): boolean;
  beginJudging(write: Place): ((hash: number) => void) | undefined;
  validWrapperFor(write: Place): number;
  disturb(): void;
  park(write: Place, send: (() => void) | undefined): void;
  succeeded(write: Place, value: unknown): void;
  end(write: Place, hadEffect: boolean, error: Error | undefined): void;
  /** For a write that has failed. True: it has become a debt. */
  keepsPlace(write: Place, error: Error): boolean;
}

/**
 * `unprepared`: it needs a stamp or compression, which a clear delays. `coalesced`: an earlier write stands for it.
 * `owed`: it has failed, and left a debt.
 */
type Waiting = 'unprepared' | 'stamping' | 'compressing' | 'ready' | 'coalesced' | 'owed';
/**
 * `returned`: it did not run, and pauses. `parked`: it waits for others. `running`: it takes several requests.
 * `applied`: only its result is missing.
 */
type Started = 'sent' | 'returned' | 'parked' | 'running' | 'applied';

/** Hot path of a hot key: each field is stored once, as in Call. */
export class Place implements CallTracker, RequestKind {
  state: Waiting | Started | 'ended' = 'ready';
  /** Undefined only while a write that has not waited is handed to the request router. */
  call: Call | undefined = undefined;
  /** Its neighbours among the started writes. */
  previous: Place | undefined = undefined;
  next: Place | undefined = undefined;
  /** Counts the key's started writes, from 1; 0 while it waits. The items of a bulk call share their `sequence`. */
  position = 0;
  /** Sends a parked write. Undefined if it was out of turn. */
  resume: (() => void) | undefined = undefined;
  isUpload = false;
  /** See Mark.NEEDS_ORDER. */
  needsOrder = false;
  steps: Steps | undefined = undefined;
  signal: AbortSignal | undefined = undefined;
  /** A set whose value is not final, or may need chunks. Meanwhile the call has no frame. */
  draft: Draft | undefined = undefined;
  /** The last earlier clear of its key that has not taken effect. */
  clear: Clear | undefined = undefined;
  /** Only a place that has owed something gets this field. */
  declare debt: Debt | undefined;
  /** Only reads have it. */
  ahead: Ahead | undefined = undefined;
  /** The deadline while it waits, unless the queue's progress has moved that. */
  deadlineAt = 0;
  /** When it began to wait, on the steady clock. */
  steadySinceMs = 0;
  declare deadlineMs: number;
  /** See Steps.madeAs. */
  declare madeAs: number;
  /** As the caller made it: the frame may have further flags. */
  declare signature: number;
  declare readonly sequence: number;
  declare private readonly writes: WriteList;

  constructor(writes: WriteList, signature: number, sequence: number, deadlineMs: number) {
    this.writes = writes;
    this.signature = signature;
    this.sequence = sequence;
    this.deadlineMs = deadlineMs;
    this.madeAs = sequence;
  }

  get flags(): number {
    return this.signature & 0xff;
  }

  get opcode(): number {
    return (this.signature >> 8) & 0xff;
  }

  get resultKind(): ResultKind {
    return ((this.signature & ~OWES_DELETE) >> 24) as ResultKind;
  }

  get owesDelete(): boolean {
    return (this.signature & OWES_DELETE) !== 0;
  }

  /** For a place that waits, or has a request under way. */
  get request(): Call {
    return this.call as Call;
  }

  get encoding(): number {
    return this.request.encoding;
  }

  get extras(): Buffer {
    return this.request.extras;
  }

  get value(): Buffer | undefined {
    return this.opcode === Opcode.SET || this.opcode === Opcode.APPEND ? this.request.value : undefined;
  }

  get isRefused(): boolean {
    if (this.debt !== undefined) return true;
    return (this.state === 'returned' || this.state === 'parked') && this.call?.isSettled === false;
  }

  get isInTheWay(): boolean {
    return this.writes.hasIndependentWriteBehind(this);
  }

  get isSuperseded(): boolean {
    return this.writes.isSuperseded(this);
  }

  get isBehindWrite(): boolean {
    return this.previous !== undefined;
  }

  get follows(): Call | null | undefined {
    let { previous } = this;
    for (; previous?.debt !== undefined; previous = previous.previous) if (!isBlind(this)) return null;
    return previous?.state === 'applied' ? undefined : previous?.call;
  }

  get validWrapper(): number {
    return this.writes.validWrapperFor(this);
  }

  beginJudging(): ((hash: number) => void) | undefined {
    return this.writes.beginJudging(this);
  }

  attach(call: Call): void {
    if (this.needsOrder) call.marks |= Mark.NEEDS_ORDER;
    call.tracker = this;
    this.call = call;
    this.state = 'sent';
  }

  returned(): void {
    this.state = 'returned';
    this.writes.disturb();
  }

  resend(send: (() => void) | undefined): void {
    this.writes.park(this, send);
  }

  succeeded(value: unknown): void {
    this.writes.succeeded(this, value);
  }

  failed(error: Error): void {
    this.writes.end(this, false, error);
  }

  /** Lets a started write last until the promise settles. */
  endWith(result: Promise<unknown>, state: 'running' | 'applied' = 'running', isConditional = false): void {
    this.state = state;
    result.then(
      (value) => this.writes.end(this, !isConditional || value !== undefined, undefined),
      (error) => this.failed(error),
    );
  }

  /** Ends a waiting call with a result, or a promise of one, that does not come from its own request. */
  resolve(result: unknown): void {
    this.state = 'ended';
    this.request.succeed(result);
  }

  /** Ends a waiting call. `rejection` makes its caller's result. */
  reject(error: Error, rejection = (reason: Error): Promise<never> => Promise.reject(reason)): void {
    const { request } = this;
    if (this.state === 'ended' || this.state === 'owed') return;
    const explained = request.doubt ? request.explain(error) : error;
    this.resolve(rejection(explained));
    if (this.opcode !== Opcode.GET) this.writes.keepsPlace(this, explained);
  }

  /** Makes a failed write a waiting delete without a caller, and lets go of its value. */
  owe(debt: Debt): void {
    if (this.call !== undefined) this.call.tracker = undefined;
    this.call = this.draft = this.steps = this.signal = this.resume = undefined;
    this.signature = DELETE_SIGNATURE | (this.flags & RequestFlag.LEVEL_MASK);
    this.isUpload = false;
    this.state = 'owed';
    this.debt = debt;
  }

  /** Makes a write that did not run a waiting one. */
  waitAgain(): void {
    if (this.debt !== undefined) {
      this.state = 'owed';
      return;
    }
    const call = this.request;
    call.reset();
    call.flags &= isTake(this) ? ~RequestFlag.TAKE : 0xff;
    this.state = 'ready';
    this.needsOrder = false;
    this.resume = undefined;
    this.deadlineAt = call.deadlineAt;
  }
}

keepShape(new Place(BLANK, 0, 0, 0));
