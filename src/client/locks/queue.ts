/**
 * The queue of the clients that wait for a lock. It makes the lock fair, and is no part of its safety: so it is written
 * at level `one`, and waiters that find it lost join it again.
 *
 *   LOCK:queue           "a.4 b.9 c.2 "   tickets in the order of arrival; each client appends its own
 *   LOCK:place:CLIENT    "b.9"            expires soon unless the client renews it; a ticket counts while it is here
 *   LOCK:bell:CLIENT                      never exists; a release deletes it, and only that client gets the event
 *
 * A waiter looks only for the nearest living ticket before its own, and a release only for the first one. So a turn
 * costs the same number of requests however long the queue is.
 */

import type { LockStore } from './store.js';

/** Longest pause between a waiter's looks. Each look renews its place. */
export const LOOK_MS_MAX = 400;
/** Longest time for which a dead waiter keeps its place. */
const PLACE_TTL_MS = 4 * LOOK_MS_MAX;
const QUEUE_TTL_MS = 10_000;
/** A queue that stands still for so long is renewed by its first waiter, who also removes dead tickets. */
const TIDY_AFTER_MS = 1_000;
/** Most places that are read at once. */
const BATCH_MAX = 128;
/** Removing tickets fails if somebody joins meanwhile. What stays is removed by a later holder. */
const REMOVE_TRIES_MAX = 3;

export const clientOf = (ticket: string): string => ticket.slice(0, ticket.indexOf('.'));
const ticketsOf = (text: string | undefined): string[] => (text ?? '').split(' ').filter((ticket) => ticket !== '');

export class Queue {
  readonly #key: string;
  /** Defined while this client waits in the queue. */
  #ticket: string | undefined;
  /** The tickets before ours at the last look. */
  #ahead: readonly string[] = [];
  #isUntidy = false;

  constructor(
    private readonly store: LockStore,
    private readonly lockKey: string,
    private readonly clientId: string,
  ) {
    this.#key = `${lockKey}:queue`;
  }

  get isJoined(): boolean {
    return this.#ticket !== undefined;
  }

  bellOf(client: string): string {
    return `${this.lockKey}:bell:${client}`;
  }

  /** The place comes first, or others would take the ticket for dead. After a failure, `look` completes the job. */
  async join(ticket: string): Promise<void> {
    this.#ticket = ticket;
    this.#ahead = [];
    await this.#renewPlace(ticket);
    await this.store.append(this.#key, `${ticket} `, QUEUE_TTL_MS);
  }

  /** Resolves to 0 if it is this client's turn, and else to about the number of waiters before it. */
  async look(): Promise<number> {
    const ticket = this.#ticket;
    const [, queue] = await Promise.all([ticket && this.#renewPlace(ticket), this.store.read(this.#key)]);
    const tickets = ticketsOf(queue?.value);
    const at = ticket === undefined ? -1 : tickets.indexOf(ticket);
    if (ticket !== undefined && at === -1) await this.join(ticket);
    this.#ahead = at === -1 ? tickets : tickets.slice(0, at);
    this.#isUntidy = queue !== undefined && queue.ttlMs < QUEUE_TTL_MS - TIDY_AFTER_MS;
    const others = this.#ahead.filter((other) => clientOf(other) !== this.clientId);
    const nearest = await this.#firstLiving(others.toReversed());
    return nearest === undefined ? 0 : others.indexOf(nearest) + 1;
  }

  /** For the first waiter, while the lock is held. */
  async tidy(): Promise<void> {
    if (!this.#isUntidy) return;
    this.#isUntidy = false;
    await this.store.touch(this.#key, QUEUE_TTL_MS);
    const tickets = await this.#tickets();
    const living = new Set(await this.#living(tickets));
    await this.#remove(tickets.filter((ticket) => !living.has(ticket)));
  }

  /** Gives up the place. `wasServed`: the client got the lock, so the tickets before its own are dead too. */
  async leave(wasServed: boolean): Promise<void> {
    const own = this.#ticket === undefined ? [] : [this.#ticket];
    const dead = wasServed ? [...this.#ahead, ...own] : [];
    this.#ticket = undefined;
    this.#ahead = [];
    await Promise.all([own.length > 0 && this.store.delete(this.#placeOf(this.clientId)), this.#remove(dead)]);
  }

  /** The ticket whose turn it is. */
  async first(): Promise<string | undefined> {
    return this.#firstLiving(await this.#tickets());
  }

  async count(): Promise<number> {
    return (await this.#living(await this.#tickets())).length;
  }

  #placeOf(client: string): string {
    return `${this.lockKey}:place:${client}`;
  }

  #renewPlace(ticket: string): Promise<unknown> {
    return this.store.set(this.#placeOf(this.clientId), ticket, { ttl: PLACE_TTL_MS });
  }

  async #tickets(): Promise<string[]> {
    return ticketsOf((await this.store.read(this.#key))?.value);
  }

  async #firstLiving(tickets: readonly string[]): Promise<string | undefined> {
    for (let at = 0, count = 2; at < tickets.length; at += count, count = Math.min(2 * count, BATCH_MAX)) {
      const [first] = await this.#living(tickets.slice(at, at + count));
      if (first !== undefined) return first;
    }
    return undefined;
  }

  async #living(tickets: readonly string[]): Promise<string[]> {
    const living: string[] = [];
    for (let at = 0; at < tickets.length; at += BATCH_MAX) {
      const batch = tickets.slice(at, at + BATCH_MAX);
      const places = await Promise.all(batch.map((ticket) => this.store.read(this.#placeOf(clientOf(ticket)))));
      living.push(...batch.filter((ticket, index) => places[index]?.value === ticket));
    }
    return living;
  }

  async #remove(tickets: readonly string[]): Promise<void> {
    const dead = new Set(tickets);
    for (let tries = 0; dead.size > 0 && tries < REMOVE_TRIES_MAX; tries++) {
      const queue = await this.store.read(this.#key);
      if (queue === undefined) return;
      const rest = ticketsOf(queue.value).filter((ticket) => !dead.has(ticket));
      const text = rest.map((ticket) => `${ticket} `).join('');
      if (await this.store.set(this.#key, text, { ifVersion: queue.version, ttl: QUEUE_TTL_MS })) return;
    }
  }
}
