/**
 * A plain delete or an overwrite that fails leaves a *debt*: its key must still be deleted. The debt keeps the write's
 * place in the queue, so that later calls wait for it as they would have for the write.
 *
 *   write fails ──▶ `owed`, in its place ──▶ earlier calls end ──▶ due ──▶ a late delete pays it
 *                         ▲                                                        │ fails
 *                         └────────────────────────────────────────────────────────┘
 *
 * Debts that come due together become one. Later calls are pipelined behind the late delete, and a blind write also
 * behind a failed write whose followers are still in flight. If they waited for a round trip, they could fail in turn,
 * and a busy key would never recover.
 */

import { Opcode, RequestFlag } from '../../protocol/index.js';
import { SWEEP_MS } from '../base/deadlines.js';
import { HengeError } from '../base/errors.js';
import { Fifo } from '../base/fifo.js';
import type { Key } from '../base/key.js';
import type { Draft } from '../calls/request.js';
import type { BulkList } from './bulk-list.js';
import type { CallTime } from './call-time.js';
import { HeldCalls, type HeldParts } from './held-calls.js';
import { DELETE_SIGNATURE, type Debt, NO_WRITE, Place } from './place.js';

/** Has all keys with debts, and the bulk calls whose unsent items are owed (writing/late-deletes.ts). */
export interface Ledger {
  /** See writing/stray-writes.ts. */
  readonly strays: { has(key: Key): boolean; add(key: Key): void };
  /** Whether a write that fails so leaves a debt. */
  takes(error: unknown): boolean;
  /** For a key's first debt. False: it was given up at once. */
  enter(queue: Debts): boolean;
  enterList(list: BulkList): void;
  /** The key's last debt is paid. */
  leave(queue: Debts): void;
  /** The late delete, if the key's leader can take it now. */
  draftFor(queue: Debts, debt: Debt): Draft | undefined;
  /** The late delete has failed. False: the key was given up. */
  triesAgain(queue: Debts, error: Error): boolean;
}

const FORGIVEN: Debt = { madeAs: NO_WRITE, madeAt: 0, flags: 0 };

export abstract class Debts extends HeldCalls {
  /** The late delete of the due debt, while it is open. */
  protected payment: Place | undefined = undefined;
  /** The number of debts, due or not. */
  #count = 0;
  /** When the last write ended that changed the key while others were open. */
  #ranUntil = 0;
  /** The last write that its leader has run, and that has failed for lack of replicas. */
  #unconfirmed: CallTime | undefined = undefined;
  /** The sequence of the first write that has failed, and may yet run. */
  #strayFrom = Number.POSITIVE_INFINITY;
  protected abstract override readonly parts: HeldParts & { readonly ledger: Ledger };

  protected abstract issueWrite(write: Place, draft: Draft): Promise<unknown>;

  /** Adds a debt behind all calls. `place` is a new one, of a delete. */
  owe(place: Place, debt: Debt): void {
    const last = this.waiting?.last;
    this.#noteStrays();
    if (last?.debt !== undefined && last.debt !== FORGIVEN) last.debt = merged(last.debt, debt);
    else if (this.#enter(place, debt)) {
      this.waiting ??= new Fifo();
      this.waiting.push(place);
      this.holdBehindClear(place);
    }
    this.changed();
  }

  /** Sends the late delete if it is due and can go. Resolves to whether it has run. */
  pay(): Promise<boolean> | undefined {
    const { due } = this;
    const draft = due && this.first === undefined ? this.parts.ledger.draftFor(this, due) : undefined;
    if (due === undefined || draft === undefined) return undefined;
    const payment = new Place(this, DELETE_SIGNATURE, this.dueFrom, draft.deadlineMs);
    payment.madeAs = due.madeAs;
    this.payment = payment;
    return Promise.try(() => this.issueWrite(payment, draft)).then(
      () => true,
      () => false,
    );
  }

  /** Ends all debts, which the ledger has given up. */
  forgive(): void {
    for (const place of [...this.all(), ...(this.waiting ?? [])]) if (place.debt !== undefined) place.debt = FORGIVEN;
    this.#count = 0;
    this.due = this.payment = undefined;
    this.#outdateReads();
    this.changed();
  }

  /** Whether the write is the late delete, and a later one will replace the value or else leave a debt of its own. */
  isSuperseded(write: Place): boolean {
    if (write !== this.payment) return false;
    const isOpenOverwrite = ({ owesDelete, debt, state }: Place): boolean => owesDelete && !debt && state !== 'ended';
    return [...this.all(), ...(this.waiting ?? [])].some(isOpenOverwrite);
  }

  keepsPlace(write: Place, error: Error): boolean {
    const { ledger } = this.parts;
    if (write === this.payment && ledger.triesAgain(this, error)) {
      write.owe(this.due as Debt);
      this.due = this.payment = undefined;
      return true;
    }
    if (!(error instanceof HengeError) || !ledger.takes(error)) return false;
    this.#noteStrays();
    if (error.maybeApplied && write.opcode !== Opcode.DELETE && write.opcode !== Opcode.TOUCH)
      this.#noteUnsure(write, error);
    if (!write.owesDelete) return false;
    // A pipeline reads the clock for several calls at once.
    const deadlineAt = write.deadlineAt || (write.call?.deadlineAt ?? Number.POSITIVE_INFINITY);
    const madeAt = Math.min(this.router.now, deadlineAt - write.deadlineMs + SWEEP_MS);
    return this.#enter(write, { madeAs: write.sequence, madeAt, flags: write.flags });
  }

  protected noteChange(write: Place): void {
    if (write === this.payment) {
      this.due = this.payment = undefined;
      this.#leave();
      return;
    }
    for (let earlier = this.parked > 0 ? write.previous : undefined; earlier !== undefined;) {
      const { debt, previous } = earlier;
      if (debt !== undefined) this.remove(earlier);
      if (debt !== undefined && debt !== FORGIVEN) this.#leave();
      earlier = previous;
    }
    if (this.waiting !== undefined) this.#ranUntil = this.router.now;
    else if (write.next !== undefined) this.#ranUntil = write.call?.pipeline?.vitals.silentSince ?? this.router.now;
  }

  /** Takes the debts at the front out of the waiting calls. They are due, unless writes are open. */
  protected collectDue(): void {
    for (let next = this.nextWaiting(); next?.debt && next.clear === undefined; next = this.nextWaiting()) {
      const { debt, sequence } = next;
      if (this.first !== undefined) {
        if (this.isClosed) return;
        this.waiting?.shift();
        this.start(next);
        this.parkDebt(next);
        continue;
      }
      next.state = 'ended';
      next.debt = undefined;
      if (debt === FORGIVEN) continue;
      // A write that was pipelined behind it has succeeded, or one that was made while its stream was read.
      if (Math.max(this.changedBy, this.overwrittenBy) > debt.madeAs) {
        this.#leave();
        continue;
      }
      const timed = { ...debt, madeAt: this.#timeOf(debt) };
      if (this.due === undefined) this.dueFrom = sequence;
      else this.#leave();
      this.dueUpTo = Math.max(this.dueUpTo, sequence);
      this.due = this.due === undefined ? timed : merged(this.due, timed);
    }
  }

  #noteUnsure({ sequence }: Place, { code }: HengeError): void {
    if (code === 'NOT_ENOUGH_REPLICAS') {
      this.#ranUntil = Math.max(this.#ranUntil, this.#unconfirmed?.madeAt ?? 0);
      this.#unconfirmed = { madeAs: sequence, madeAt: this.router.now };
    } else {
      this.#strayFrom = Math.min(this.#strayFrom, sequence);
      this.parts.ledger.strays.add(this.key);
    }
  }

  /** The debt must not spare this client's earlier writes, which may have run after its call. */
  #timeOf({ madeAs, madeAt }: Debt): number {
    if (this.#strayFrom < madeAs) return Number.POSITIVE_INFINITY;
    const unconfirmed = this.#unconfirmed;
    return Math.max(madeAt, this.#ranUntil, unconfirmed && unconfirmed.madeAs < madeAs ? unconfirmed.madeAt : 0);
  }

  #enter(place: Place, debt: Debt): boolean {
    if (this.#count === 0 && !this.parts.ledger.enter(this)) return false;
    this.#count++;
    place.owe(debt);
    this.noteWrite(place);
    return true;
  }

  /** The reads that were sent before must ask again. */
  #outdateReads(): void {
    this.effects++;
    this.lateEffects++;
  }

  #leave(): void {
    this.#outdateReads();
    if (--this.#count === 0) this.parts.ledger.leave(this);
  }

  /** Stray writes may be older than this queue, and may have settled since it learned of them. */
  #noteStrays(): void {
    const isKnown = this.#strayFrom < Number.POSITIVE_INFINITY;
    if (this.parts.ledger.strays.has(this.key) === isKnown) return;
    if (isKnown) this.#ranUntil = this.router.now;
    this.#strayFrom = isKnown ? Number.POSITIVE_INFINITY : NO_WRITE;
  }
}

/** The delete stays in its region only if both do. */
const merged = (one: Debt, other: Debt): Debt => ({
  madeAs: Math.max(one.madeAs, other.madeAs),
  madeAt: Math.max(one.madeAt, other.madeAt),
  flags: one.flags & other.flags & RequestFlag.LOCAL,
});
