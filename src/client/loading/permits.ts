/**
 * Limits how many loaders of one client run at once, without deadlock when loaders wait for other loads.
 *
 * A loader that waits for another load keeps its permit, and lends it to one of the loads that it waits for. So each
 * waiting loader has a load that makes progress, and top-level calls cannot use the permits of waiting loaders.
 * A load of another client cannot use the lender's permit. It takes the place of a waiting loader of its own client.
 *
 * Free permits go to nested loads first, because they finish work that has begun, and then to the others in order.
 */

import { HengeError } from '../base/errors.js';
import { LinkedMap } from '../base/linked-map.js';
import { clearTimeout, setTimeout } from '../base/timers.js';

/** Most top-level loads that wait for a permit. Nested loads have no limit but the deadlines of their waiters. */
const QUEUED_MAX = 10_000;
/** Longest time that a top-level load waits for its permit. */
const QUEUED_MS_MAX = 10_000;

/** A load as a node in the graph of who waits for whom. The graph spans clients, and has no cycles (nesting.ts). */
export class Ticket {
  /** Its loader has a permit. */
  isRunning = false;
  /** Most loads are in no edge of the graph, so these are made on first use. */
  #waiters: Set<Ticket> | undefined;
  #awaited: Map<Ticket, number> | undefined;

  constructor(readonly permits: Permits) {}

  /** The loads that wait for this one. */
  get waiters(): ReadonlySet<Ticket> {
    return this.#waiters ?? NO_WAITERS;
  }

  /** The loads that this one waits for, each with the number of waiting calls. */
  get awaited(): ReadonlyMap<Ticket, number> {
    return this.#awaited ?? NONE_AWAITED;
  }

  waitFor(inner: Ticket): void {
    this.#awaited ??= new Map();
    this.#awaited.set(inner, (this.#awaited.get(inner) ?? 0) + 1);
    inner.#waiters ??= new Set();
    inner.#waiters.add(this);
    inner.permits.promote(inner, this);
    this.permits.update(this);
  }

  stopWaitingFor(inner: Ticket): void {
    const calls = this.awaited.get(inner) ?? 0;
    if (calls > 1) this.#awaited?.set(inner, calls - 1);
    else if (calls === 1) this.detach(inner);
  }

  /** Ends all waits for `inner`. */
  detach(inner: Ticket): void {
    this.#awaited?.delete(inner);
    inner.#waiters?.delete(this);
    inner.permits.demote(inner, this);
    this.permits.update(this);
  }
}

const NO_WAITERS: ReadonlySet<Ticket> = new Set();
const NONE_AWAITED: ReadonlyMap<Ticket, number> = new Map();

export class Permits {
  #runningCount = 0;
  /** Running loaders that wait for other loads. */
  readonly #blocked = new Set<Ticket>();
  /** Running loaders that use the permit of another one. */
  readonly #borrowing = new Set<Ticket>();
  /** The borrower of each lender. */
  readonly #loans = new Map<Ticket, Ticket>();
  /** Loads that wait for a permit, in order, each with the function that begins it. */
  readonly #queued = new LinkedMap<Ticket, () => void>();
  /** The queued loads that each waiter waits for. */
  readonly #nested = new Map<Ticket, Set<Ticket>>();

  constructor(private readonly runningMax: number) {}

  get isBusy(): boolean {
    return this.#runningCount - this.#borrowing.size >= this.runningMax || !this.#hasRoom;
  }

  get #hasRoom(): boolean {
    return this.#runningCount - this.#blocked.size < this.runningMax;
  }

  /** The load waits for a permit, and all loaders that have one wait for other loads. */
  isStuck(ticket: Ticket): boolean {
    return this.#queued.has(ticket) && this.#blocked.size === this.#runningCount;
  }

  /** Gives the load a permit: at once if it returns nothing. Rejects with LOADS_FULL. */
  acquire(ticket: Ticket): Promise<void> | undefined {
    if (this.isBusy || ticket.waiters.size > 0) return this.#awaitPermit(ticket);
    this.#setRunning(ticket, true);
    return undefined;
  }

  release(ticket: Ticket): void {
    this.#setRunning(ticket, false);
    if (ticket.waiters.size + ticket.awaited.size > 0) {
      for (const waiter of ticket.waiters) this.#endLoan(waiter, ticket);
      for (const inner of ticket.awaited.keys()) ticket.detach(inner);
    }
    this.update(ticket);
  }

  /** `waiter` has begun to wait for a load of this client. */
  promote(ticket: Ticket, waiter: Ticket): void {
    if (!this.#queued.has(ticket)) return;
    this.#nest(ticket, waiter);
    this.#admit();
  }

  /** `waiter` has stopped waiting for a load of this client. */
  demote(ticket: Ticket, waiter: Ticket): void {
    this.#unnest(ticket, waiter);
    if (this.#endLoan(waiter, ticket)) this.#admit();
  }

  /** A load of this client has begun or stopped waiting for others. */
  update(ticket: Ticket): void {
    if (ticket.isRunning && ticket.awaited.size > 0) this.#blocked.add(ticket);
    else if (this.#blocked.size > 0) this.#blocked.delete(ticket);
    this.#admit();
  }

  #awaitPermit(ticket: Ticket): Promise<void> {
    const message = `${this.runningMax} loaders are running and ${this.#queued.size} wait`;
    const isFull = this.#queued.size >= QUEUED_MAX && ticket.waiters.size === 0;
    if (isFull) return Promise.reject(new HengeError('LOADS_FULL', message));
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        if (ticket.waiters.size > 0) return void timer.refresh();
        this.#queued.delete(ticket);
        reject(new HengeError('LOADS_FULL', `${message}; no turn came within ${QUEUED_MS_MAX} ms`));
      }, QUEUED_MS_MAX);
      this.#queued.set(ticket, () => {
        clearTimeout(timer);
        resolve();
      });
      for (const waiter of ticket.waiters) this.#nest(ticket, waiter);
      this.#admit();
    });
  }

  /** Begins the queued loads that may run. */
  #admit(): void {
    if (this.#queued.size === 0) return;
    for (const [waiter, [ticket]] of this.#nested) {
      if (!this.#hasRoom) return;
      if (ticket === undefined || this.#loans.has(waiter)) continue;
      this.#loans.set(waiter, ticket);
      if (waiter.isRunning) this.#borrowing.add(ticket);
      this.#begin(ticket);
    }
    while (!this.isBusy) {
      const [nested] = this.#nested.values();
      const [ticket] = nested ?? [this.#queued.oldestKey];
      if (ticket === undefined) return;
      this.#begin(ticket);
    }
  }

  #begin(ticket: Ticket): void {
    this.#queued.get(ticket)?.();
    this.#queued.delete(ticket);
    for (const waiter of ticket.waiters) this.#unnest(ticket, waiter);
    this.#setRunning(ticket, true);
  }

  #setRunning(ticket: Ticket, isRunning: boolean): void {
    this.#runningCount += Number(isRunning) - Number(ticket.isRunning);
    ticket.isRunning = isRunning;
  }

  #endLoan(lender: Ticket, borrower: Ticket): boolean {
    if (this.#loans.get(lender) !== borrower) return false;
    this.#borrowing.delete(borrower);
    return this.#loans.delete(lender);
  }

  #nest(ticket: Ticket, waiter: Ticket): void {
    this.#nested.set(waiter, (this.#nested.get(waiter) ?? new Set<Ticket>()).add(ticket));
  }

  #unnest(ticket: Ticket, waiter: Ticket): void {
    const tickets = this.#nested.get(waiter);
    if (tickets?.delete(ticket) && tickets.size === 0) this.#nested.delete(waiter);
  }
}
