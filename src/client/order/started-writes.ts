/**
 * The front of a key's queue: the writes that have started and not ended.
 *
 * The node keeps their order. They take one connection, and each names the request that it follows. If the client has
 * to repeat or finish a write, the node refuses its followers as out of turn. When none is in flight any more, the
 * first write is sent again, and the others return to the queue.
 */

import { Opcode, RequestFlag, Status } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';
import { type Call, Mark, ResultKind } from '../calls/call.js';
import { errorOf } from '../calls/response.js';
import { isBlind, isTake, NO_WRITE, needsCopies, type Place, type WriteList } from './place.js';

/** More writes than a pipeline holds. */
export const WINDOW_MAX = 1 << 20;

/** With more, no write is pipelined until they have become one. */
const PARKED_DEBTS_MAX = 1_024;

/** A wrapper that was found valid after these writes were made. For them its item is a value, without a second step. */
interface Judged {
  readonly hash: number;
  readonly upTo: number;
  readonly isAtQuorum: boolean;
}

export abstract class StartedWrites implements WriteList {
  first: Place | undefined = undefined;
  last: Place | undefined = undefined;
  /** Counts the refusals, reroutings and further steps, after which a write may run behind a later read. */
  disturbances = 0;
  /** Counts the writes that may have changed the key. */
  effects = 0;
  /** Counts those of them that were open during a disturbance. */
  lateEffects = 0;
  /** The `sequence` of the last blind write or clear that has succeeded. */
  overwrittenBy = 0;
  /** The `sequence` of the last write that a node has run. Earlier ones may still lack their results. */
  decidedBy = NO_WRITE;
  /** The same for any write that has changed the key's value, and has succeeded. */
  protected changedBy = NO_WRITE;
  /** Nothing is pipelined behind the present writes. */
  isClosed = false;
  /**
   * Most writes in flight. It falls to one when a write halts its followers, and grows by one with each success.
   * Otherwise a key whose writes all take a second step would have its whole queue sent again for each of them.
   */
  protected window = WINDOW_MAX;
  /** The `sequence` of the last write that was made. */
  protected writtenBy = NO_WRITE;
  protected count = 0;
  protected parked = 0;
  #positions = 0;
  /** The position of the last write that has run, or may have. */
  #ranUpTo = 0;
  #disturbedUpTo = NO_WRITE;
  #judged: Judged | undefined = undefined;
  /** A new judgement lets the halted writes go together. */
  #isNewlyJudged = false;

  abstract hasIndependentWriteBehind(write: Place): boolean;
  abstract isSuperseded(write: Place): boolean;
  abstract keepsPlace(write: Place, error: Error): boolean;
  /** A write is about to end, and has changed the key's value. */
  protected abstract noteChange(write: Place): void;
  /** A write has ended, or was parked. */
  protected abstract changed(ended?: Place, error?: Error): void;
  /** Puts writes that did not run before the waiting calls. */
  protected abstract requeue(writes: readonly Place[]): void;

  start(write: Place): void {
    const { last } = this;
    write.state = 'running';
    write.position = ++this.#positions;
    write.previous = last;
    if (last === undefined) {
      this.first = write;
      this.isClosed = false;
    } else {
      last.next = write;
      write.needsOrder = true;
    }
    this.last = write;
    this.count++;
  }

  /** Whether a write may be pipelined behind the last one, which is on its connection. */
  protected admits(last: Place, window: number): boolean {
    this.isClosed = this.count >= window;
    return !this.isClosed && last.call?.pipeline?.hasRoomBehind(this.count) === true;
  }

  beginJudging(write: Place): ((hash: number) => void) | undefined {
    const upTo = this.writtenBy;
    if (upTo === write.sequence && !isTake(write)) return undefined;
    // A write that had a judgement and needs another shows that the key's wrappers vary.
    const mayHelp = write.validWrapper === 0;
    return (hash) => {
      this.#judged = { hash, upTo, isAtQuorum: needsCopies(write) };
      this.#isNewlyJudged = mayHelp;
      if (mayHelp) this.window = WINDOW_MAX;
    };
  }

  validWrapperFor(write: Place): number {
    const judged = this.#judged;
    return judged && write.sequence <= judged.upTo && (judged.isAtQuorum || !needsCopies(write)) ? judged.hash : 0;
  }

  disturb(): void {
    this.disturbances++;
    this.#disturbedUpTo = Math.max(this.#disturbedUpTo, this.last?.sequence ?? NO_WRITE);
    this.isClosed = true;
  }

  park(write: Place, send: (() => void) | undefined): void {
    write.state = 'parked';
    write.resume = send;
    if (++this.parked < this.count || send === undefined) this.changed();
    else this.resendParked();
  }

  succeeded(write: Place, value: unknown): void {
    const call = write.call as Call;
    this.#ranUpTo = Math.max(this.#ranUpTo, write.position);
    this.decidedBy = Math.max(this.decidedBy, write.sequence);
    const hasSteps = call.is(Mark.HAS_STEPS);
    if (hasSteps) this.disturb();
    this.window = hasSteps ? 1 : Math.min(this.window + 1, WINDOW_MAX);
    if (value instanceof Promise)
      write.endWith(value, hasSteps ? 'running' : 'applied', call.resultKind === ResultKind.STORED);
    else this.end(write, (value ?? false) !== false || hidesEffect(write), undefined);
  }

  end(write: Place, hadEffect: boolean, error: Error | undefined): void {
    if (write.position === 0 || write.debt !== undefined) return;
    if (error instanceof HengeError && write.call !== undefined && (error.maybeApplied || !error.retryable))
      this.#ranUpTo = Math.max(this.#ranUpTo, write.position);
    const wasParked = write.state === 'parked';
    if (error !== undefined && this.keepsPlace(write, error)) {
      if (wasParked) this.parked--;
      this.parkDebt(write);
      this.changed(write, error);
      return;
    }
    if (hadEffect && replacesForGood(write)) {
      this.changedBy = Math.max(this.changedBy, write.madeAs);
      this.noteChange(write);
    }
    this.remove(write);
    if (hadEffect) this.effects++;
    if (hadEffect && write.sequence <= this.#disturbedUpTo) this.lateEffects++;
    if (hadEffect && write.madeAs > this.overwrittenBy && isBlind(write)) this.overwrittenBy = write.madeAs;
    this.changed(write, error);
  }

  /** A debt among the started writes returns to the waiting calls with them, unless one behind it succeeds. */
  protected parkDebt(debt: Place): void {
    const { isClosed } = this;
    debt.state = 'parked';
    this.disturb();
    this.isClosed = ++this.parked >= PARKED_DEBTS_MAX || isClosed;
  }

  /** The last started write that is no debt. */
  protected get lastOpen(): Place | undefined {
    let { last } = this;
    while (last?.debt !== undefined) last = last.previous;
    return last;
  }

  protected all(): Place[] {
    const writes: Place[] = [];
    for (let write = this.first; write !== undefined; write = write.next) writes.push(write);
    return writes;
  }

  protected resendParked(): void {
    if (this.parked === 0 || this.parked < this.count) return;
    this.#keepFirst();
    const writes = this.all();
    this.parked = 0;
    for (const write of writes) write.state = write.call?.isSettled ? 'running' : 'sent';
    for (const { resume } of writes) resume?.();
  }

  /** A repeated write may have to wait in a pause or a window, and those keep no order. */
  #keepFirst(): void {
    // A write whose condition did not hold is refused late if no replica confirms that. Its followers have run by then.
    for (const write of this.all()) {
      // So may those of a write in doubt, if it was waiting for replicas.
      const isPassed = write.resume !== undefined && (needsCopies(write) || write.call?.doubt !== undefined);
      if (write.position < this.#ranUpTo && isPassed) write.call?.fail(errorOf(Status.NOT_READY, '', write.call));
    }
    const { first } = this;
    const others = this.all().filter((write) => write.isRefused && (write !== first || write.resume === undefined));
    if (others.length === 0) return;
    if (first?.resume === undefined && first?.debt === undefined && !this.#isNewlyJudged) this.window = 1;
    this.#isNewlyJudged = false;
    // After one redirect they follow at once. Behind further refusals they would only add load.
    this.isClosed = !first?.isRefused || (first.call?.attempts ?? 0) > 1;
    for (const write of others) this.remove(write);
    // Its followers will get the next positions.
    if (this.first !== undefined) this.first.position = ++this.#positions;
    this.requeue(others);
  }

  protected remove(write: Place): void {
    const { previous, next } = write;
    if (write.state === 'parked') this.parked--;
    write.state = 'ended';
    write.position = 0;
    this.count--;
    if (previous === undefined) this.first = next;
    else previous.next = next;
    if (next === undefined) this.last = previous;
    else next.previous = previous;
    write.previous = write.next = undefined;
  }
}

/** Whether the write may have changed its key although its result is empty or false. */
const hidesEffect = (write: Place): boolean => write.resultKind === ResultKind.DONE || isBlind(write) || isTake(write);

/** A touch keeps the old value. A take that misses, and a loaded value, may wait for no replica. */
function replacesForGood(write: Place): boolean {
  const isLoaded = write.resultKind === ResultKind.STORED && (write.flags & RequestFlag.LOCAL) !== 0;
  return write.opcode !== Opcode.TOUCH && !isTake(write) && !isLoaded;
}
