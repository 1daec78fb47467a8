/** A write that has left its key's queue for the request router, and has not ended. */

import { Opcode, RequestFlag } from '../../protocol/index.js';
import { type Call, type CallTracker, Mark, ResultKind } from '../calls/call.js';
import type { Draft } from '../calls/request.js';
import type { Steps } from './waiter.js';

const { IF_ABSENT, IF_VERSION, KEEP_TTL } = RequestFlag;

export type WriteKind = Readonly<Record<'opcode' | 'flags' | 'resultKind', number>>;

/** The draft of a `take` is a delete that asks for the value. */
export const isTake = ({ opcode, resultKind }: WriteKind): boolean =>
  opcode === Opcode.DELETE && resultKind === ResultKind.VALUE;

/** Whether the write replaces whatever the key has. */
export function isBlind(write: WriteKind): boolean {
  const { opcode, flags } = write;
  if (opcode === Opcode.DELETE) return (flags & IF_VERSION) === 0 && !isTake(write);
  return opcode === Opcode.SET && (flags & (IF_ABSENT | IF_VERSION | KEEP_TTL)) === 0;
}

/** Whether replicas must confirm the item that the write meets. */
export const needsCopies = (write: WriteKind): boolean =>
  (write.flags & RequestFlag.LEVEL_MASK) !== 0 && !isBlind(write);

/** What a write is, without its key and its arguments, in a small integer. */
export const signatureOf = ({ flags, opcode, encoding, resultKind }: Draft): number =>
  flags | (opcode << 8) | (encoding << 16) | (resultKind << 24);

/** The list that a write is in (started-writes.ts). */
export interface WriteList {
  readonly last: StartedWrite | undefined;
  hasIndependentWriteBehind(write: StartedWrite): boolean;
  beginJudging(write: StartedWrite): ((hash: number) => void) | undefined;
  validWrapperFor(write: StartedWrite): number;
  disturb(): void;
  park(write: StartedWrite, send: (() => void) | undefined): void;
  succeeded(write: StartedWrite, value: unknown): unknown;
  end(write: StartedWrite, hadEffect: boolean, error: Error | undefined): void;
}

/** Hot path of a hot key: each field is stored once, as in Call. */
export class StartedWrite implements CallTracker, WriteKind {
  /**
   * `returned`: it did not run, and pauses. `parked`: it waits for others. `running`: it takes several requests.
   * `applied`: only its result is missing.
   */
  state: 'sent' | 'returned' | 'parked' | 'running' | 'applied' | 'ended' = 'running';
  next: StartedWrite | undefined = undefined;
  call: Call | undefined = undefined;
  /** Sends a parked write. Undefined if it was out of turn. */
  resume: (() => void) | undefined = undefined;
  isUpload = false;
  /** Only a node with Feature.ORDER may get it. */
  needsOrder = false;
  /** The steps that a `take` falls back on if its single request is refused. */
  steps: Steps | undefined = undefined;
  declare previous: StartedWrite | undefined;
  declare readonly isBehindSet: boolean;
  /** Counts the key's writes. The items of a bulk call share their `sequence`. */
  declare readonly position: number;
  /** See Steps.madeAs. */
  declare madeAs: number;
  declare readonly signature: number;
  declare readonly sequence: number;
  declare private readonly writes: WriteList;

  constructor(writes: WriteList, signature: number, sequence: number, position: number) {
    this.writes = writes;
    this.signature = signature;
    this.sequence = sequence;
    this.position = position;
    this.previous = writes.last;
    this.isBehindSet = writes.last?.opcode === Opcode.SET;
    this.madeAs = sequence;
  }

  get flags(): number {
    return this.signature & 0xff;
  }

  get opcode(): number {
    return (this.signature >> 8) & 0xff;
  }

  get resultKind(): number {
    return this.signature >> 24;
  }

  get isRefused(): boolean {
    return this.state !== 'sent' && this.call?.isSettled === false;
  }

  get isInTheWay(): boolean {
    return this.writes.hasIndependentWriteBehind(this);
  }

  get follows(): Call | undefined {
    return this.previous?.state === 'applied' ? undefined : this.previous?.call;
  }

  get validWrapper(): number {
    return this.writes.validWrapperFor(this);
  }

  beginJudging(): ((hash: number) => void) | undefined {
    return this.writes.beginJudging(this);
  }

  attach(call: Call): void {
    if (this.needsOrder) call.marks |= Mark.NEEDS_ORDER;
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

  succeeded(value: unknown): unknown {
    return this.writes.succeeded(this, value);
  }

  failed(error: Error): void {
    this.writes.end(this, false, error);
  }

  /** Lets the write last until the promise settles. */
  endWith(result: Promise<unknown>, state: 'running' | 'applied' = 'running', isConditional = false): void {
    this.state = state;
    result.then(
      (value) => this.writes.end(this, !isConditional || value !== undefined, undefined),
      (error) => this.failed(error),
    );
  }
}
