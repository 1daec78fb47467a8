/**
 * The front of a key's queue: the writes that have started and not ended.
 *
 * A node may refuse one request and run the next. So a write is pipelined behind others only if it takes their
 * connection, and if the order can still be restored should it overtake them:
 *
 *   a plain set or delete behind a plain set   It *supersedes* the refused write, which succeeds without being repeated
 *   an equal request, as of a hot counter      The two swap callers: the earlier caller gets the earlier result
 *
 * A refused write is sent again when none of the others is in flight any more, and then all go in their order.
 */

import { Opcode, REQUEST_HEADER_BYTES, RequestFlag } from '../../protocol/index.js';
import { type Call, type CallTracker, type Draft, ResultKind } from '../calls/call.js';

const { IF_ABSENT, IF_VERSION, KEEP_TTL, LEVEL_MASK, LOCAL, WANT_META } = RequestFlag;

/** Whether the write replaces whatever the key has. */
export function isBlind({ opcode, flags, resultKind }: Record<'opcode' | 'flags' | 'resultKind', number>): boolean {
  // The draft of a `take` is a delete that asks for the value.
  if (opcode === Opcode.DELETE) return (flags & IF_VERSION) === 0 && resultKind !== ResultKind.VALUE;
  return opcode === Opcode.SET && (flags & (IF_ABSENT | IF_VERSION | KEEP_TTL)) === 0;
}

/** What a write is, without its key and its arguments, in a small integer. */
export const signatureOf = ({ flags, opcode, encoding, resultKind }: Draft): number =>
  flags | (opcode << 8) | (encoding << 16) | (resultKind << 24);

/** Hot path of a hot key: each field is stored once, as in Call. */
export class StartedWrite implements CallTracker {
  /** `returned`: it did not run, and pauses. `parked`: it waits for others. `running`: it takes several requests. */
  state: 'sent' | 'returned' | 'parked' | 'running' | 'ended' = 'running';
  declare previous: StartedWrite | undefined;
  next: StartedWrite | undefined = undefined;
  call: Call | undefined = undefined;
  /** Sends a parked write. */
  resume: (() => void) | undefined = undefined;
  isUpload = false;
  /** It is blind, and its result is known without a response: that of a delete from the write before it. */
  declare readonly mayBeSuperseded: boolean;
  declare readonly result: boolean | undefined;
  /** Counts the key's writes. The items of a bulk call share their `sequence`. */
  declare readonly position: number;
  declare readonly isBlind: boolean;
  /** See Steps.madeAs. */
  declare madeAs: number;
  declare readonly signature: number;
  declare readonly sequence: number;
  declare private readonly writes: StartedWrites;

  constructor(writes: StartedWrites, signature: number, sequence: number) {
    this.writes = writes;
    this.signature = signature;
    this.sequence = sequence;
    const previous = writes.last;
    const opcode = (signature >> 8) & 0xff;
    const isSet = opcode === Opcode.SET;
    this.previous = previous;
    this.madeAs = sequence;
    this.isBlind = isBlind({ opcode, flags: signature & 0xff, resultKind: signature >> 24 });
    this.mayBeSuperseded = this.isBlind && (isSet || previous?.mayBeSuperseded === true);
    this.result = isSet ? undefined : previous?.result === undefined;
    this.position = ++writes.positions;
  }

  get isRefused(): boolean {
    return this.state !== 'sent' && this.call?.isSettled === false;
  }

  get isInTheWay(): boolean {
    return this.writes.hasIndependentWaiter();
  }

  attach(call: Call): void {
    this.call = call;
    this.state = 'sent';
  }

  returned(): void {
    this.state = 'returned';
    this.writes.disturb();
  }

  resend(send: () => void): void {
    this.writes.park(this, send);
  }

  succeeded(value: unknown): unknown {
    return this.writes.succeeded(this, value);
  }

  failed(error: Error): void {
    this.writes.end(this, false, error);
  }

  /** Lets the write last until the promise settles. */
  endWith(result: Promise<unknown>): void {
    this.state = 'running';
    result.then(
      () => this.writes.end(this, true, undefined),
      (error) => this.failed(error),
    );
  }

  /** Whether a second step may change the expiry that a read with these flags sees: `keepTtl` on a missing value. */
  mayCorrectTtl(readFlags: number): boolean {
    const keepsTtl = ((this.signature >> 8) & 0xff) === Opcode.SET && (this.signature & KEEP_TTL) !== 0;
    return keepsTtl && this.state !== 'ended' && (readFlags & WANT_META) !== 0;
  }

  /** Whether the draft may be pipelined behind this write. */
  admits(draft: Draft): boolean {
    const { signature } = this;
    const { flags, value, extrasView, extrasBytes } = draft;
    if (this.mayBeSuperseded) {
      // It must reach all copies and regions that this write would.
      return (
        isBlind(draft) && (flags & LEVEL_MASK) >= (signature & LEVEL_MASK) && (flags & LOCAL) <= (signature & LOCAL)
      );
    }
    if (signature !== signatureOf(draft) || value !== undefined) return false;
    const { buffer, start } = this.call as Call;
    for (let at = 0; at < extrasBytes; at += 4)
      if (buffer.view.getInt32(start + REQUEST_HEADER_BYTES + at, true) !== extrasView.getInt32(at, true)) return false;
    return true;
  }
}

export abstract class StartedWrites {
  first: StartedWrite | undefined = undefined;
  last: StartedWrite | undefined = undefined;
  positions = 0;
  /** Counts the refusals, reroutings and further steps, after which a write may run behind a later read. */
  disturbances = 0;
  /** Counts the writes that may have changed the key. */
  effects = 0;
  /** The `sequence` of the last blind write or clear that has succeeded. */
  overwrittenBy = 0;
  /** One of the present writes was disturbed, so nothing is pipelined behind them. */
  protected isDisturbed = false;
  protected parked = 0;
  /** The flags of all writes that the queue has had. */
  protected flags = 0;
  #count = 0;
  #supersededBefore = 0;

  /** Whether a write waits that would not need the key's absent copies. */
  abstract hasIndependentWaiter(): boolean;
  /** A write has ended, or was parked. */
  protected abstract changed(ended?: StartedWrite, error?: Error): void;

  add(signature: number, sequence: number): StartedWrite {
    const write = new StartedWrite(this, signature, sequence);
    if (this.last === undefined) {
      this.first = write;
      this.isDisturbed = false;
    } else this.last.next = write;
    this.last = write;
    this.#count++;
    this.flags |= signature & 0xff;
    return write;
  }

  disturb(): void {
    this.disturbances++;
    this.isDisturbed = true;
  }

  park(write: StartedWrite, send: () => void): void {
    if (write.position < this.#supersededBefore) write.call?.succeed(write.result, 0);
    else {
      write.state = 'parked';
      write.resume = send;
      if (++this.parked < this.#count) this.changed();
      else this.resendParked();
    }
  }

  /** Returns the result for the caller that the write's call has then. */
  succeeded(write: StartedWrite, response: unknown): unknown {
    const call = write.call as Call;
    let value = response;
    let ended = write;
    if (write.state === 'sent' && write.previous !== undefined) {
      if (!write.mayBeSuperseded) ended = this.#swapWithRefused(write);
      else if (this.#supersede(write) && call.opcode === Opcode.DELETE) value = write.result;
    }
    if (value instanceof Promise) {
      // The further steps of a delete do not change its key.
      if (call.opcode !== Opcode.DELETE) this.disturb();
      ended.endWith(value);
    } else
      this.end(ended, ended.isBlind || call.resultKind === ResultKind.DONE || (value ?? false) !== false, undefined);
    return value;
  }

  end(write: StartedWrite, hadEffect: boolean, error: Error | undefined): void {
    const { previous, next, state } = write;
    if (state === 'ended') return;
    if (state === 'parked') this.parked--;
    write.state = 'ended';
    this.#count--;
    if (previous === undefined) this.first = next;
    else previous.next = next;
    if (next === undefined) this.last = previous;
    else next.previous = previous;
    write.previous = write.next = undefined;
    if (hadEffect) this.effects++;
    if (hadEffect && write.isBlind && write.madeAs > this.overwrittenBy) this.overwrittenBy = write.madeAs;
    this.changed(write, error);
  }

  protected all(): StartedWrite[] {
    const writes: StartedWrite[] = [];
    for (let write = this.first; write !== undefined; write = write.next) writes.push(write);
    return writes;
  }

  protected resendParked(): void {
    if (this.parked === 0 || this.parked < this.#count) return;
    const writes = this.all();
    this.parked = 0;
    for (const write of writes) write.state = write.call?.isSettled ? 'running' : 'sent';
    for (const { resume } of writes) resume?.();
  }

  /** Ends the refused writes before this one. Returns whether the one right before it was among them. */
  #supersede(write: StartedWrite): boolean {
    const { position } = write;
    const hasOvertaken = write.previous?.position === position - 1 && write.previous.isRefused;
    this.#supersededBefore = Math.max(this.#supersededBefore, position);
    for (let it = write.previous; it?.isRefused; it = write.previous) it.call?.succeed(it.result, 0);
    return hasOvertaken;
  }

  /** Gives the call that has its response to the earliest write that was refused, and returns that write. */
  #swapWithRefused(write: StartedWrite): StartedWrite {
    if (!this.isDisturbed) return write;
    let other = this.first as StartedWrite;
    while (other !== write && !other.isRefused) other = other.next as StartedWrite;
    if (other === write) return write;
    const [responded, refused] = [write.call as Call, other.call as Call];
    responded.swapCallers(refused);
    Object.assign(write, { call: refused, state: other.state, resume: other.resume });
    other.attach(responded);
    return other;
  }
}
