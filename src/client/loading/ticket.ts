/** A load as a node in the graph of who waits for whom. The graph spans clients, and has no cycles (nesting.ts). */

import type { Key } from '../base/key.js';

/** The call that began a load, as far as permits depend on it. */
export interface LoadCall {
  readonly key: Key;
  readonly id: string;
  readonly scope: string;
  readonly load: object;
}

/** The permits of a client, which hear of each change in the graph. */
interface GraphListener {
  promote(ticket: Ticket, waiter: Ticket): void;
  demote(ticket: Ticket, waiter: Ticket): void;
  update(ticket: Ticket): void;
}

const NO_WAITERS: ReadonlySet<Ticket> = new Set();
const NONE_AWAITED: ReadonlyMap<Ticket, number> = new Map();

export class Ticket {
  /** Its loader has a permit. */
  isRunning = false;
  /** How often Permits.tick has seen it run. */
  ticks = 0;
  /** The ticket of the loader that serves this load: its own, or that of its batch. */
  runner: this = this;
  /** Most loads are in no edge of the graph, so these are made on first use. */
  #waiters: Set<Ticket> | undefined;
  #awaited: Map<Ticket, number> | undefined;

  /** `isBackground`: its callers can do with a stale value. */
  constructor(
    readonly permits: GraphListener,
    readonly task: LoadCall,
    public isBackground: boolean,
  ) {}

  /** The loads that wait for this one. */
  get waiters(): ReadonlySet<Ticket> {
    return this.#waiters ?? NO_WAITERS;
  }

  /** The loads that this one waits for, each with the number of waiting calls. */
  get awaited(): ReadonlyMap<Ticket, number> {
    return this.#awaited ?? NONE_AWAITED;
  }

  waitFor({ runner: inner }: Ticket, calls = 1): void {
    this.#awaited ??= new Map();
    this.#awaited.set(inner, (this.#awaited.get(inner) ?? 0) + calls);
    inner.#waiters ??= new Set();
    inner.#waiters.add(this);
    inner.permits.promote(inner, this);
    this.permits.update(this);
  }

  stopWaitingFor({ runner: inner }: Ticket): void {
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

  /** Lets the loader of another load serve this one too. Neither may have asked for its permit. */
  mergeInto(runner: this): void {
    this.runner = runner;
    runner.isBackground &&= this.isBackground;
    for (const waiter of this.waiters) {
      waiter.waitFor(runner, waiter.awaited.get(this));
      waiter.detach(this);
    }
  }
}
