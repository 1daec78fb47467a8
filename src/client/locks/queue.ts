/**
 * The queue of the clients that wait for a lock. It makes the lock fair, and is no part of its safety: so it is written
 * at level `one`, and waiters that find it lost join it again.
 *
 *   LOCK:queue           "a.4 b.9 c.2 "   tickets in the order of arrival; each client appends its own
 *   LOCK:place:CLIENT    "b.9"            expires soon unless the client renews it; a ticket counts while it is here
 *   LOCK:bell:CLIENT                      the wake-up key: it never exists, and only that client hears of its delete
 *
 * A waiter looks only for the nearest living ticket before its own, and a release only for the first one. So a turn
 * costs the same number of requests however long the queue is.
 *
 * The place of a waiter that sleeps (pace.ts) lives longer. So that a dead one does not keep a free lock from others,
 * they rouse it: they shorten its place and wake it. If it lives, it renews the place.
 */

import type { Change, Write } from '../requests/cluster.js';
import { LOOK_MS } from './pace.js';
import { type LockParts, QUEUE_SUFFIX, readText } from './store.js';

/** A waiter that is later than this for its look loses its place. */
const LATE_MS_MAX = 1_200;
/** A sleeper may be later by this share of its sleep, because its client has many places to renew. */
const LATE_SHARE = 0.25;
/** Longest life of the place of a waiter that does not sleep. */
const PLACE_TTL_MS = LOOK_MS + LATE_MS_MAX;
/** A sleeper renews the queue for this many sleeps more. */
const QUEUE_SLEEPS = 8;
const QUEUE_TTL_MS = 10_000;
/** A queue that stands still for so long is renewed by its first waiter or a sleeper, who also removes dead tickets. */
const TIDY_AFTER_MS = 1_000;
/** Most places that are read at once. */
const BATCH_MAX = 128;
/** Removing tickets fails if somebody joins meanwhile. What stays is removed by a later holder. */
const REMOVE_TRIES_MAX = 3;

/** A ticket whose place exists. */
interface Living {
  readonly ticket: string;
  readonly isAsleep: boolean;
}

export const clientOf = (ticket: string): string => ticket.slice(0, ticket.indexOf('.'));
const ticketsOf = (text: string | undefined): string[] => (text ?? '').split(' ').filter((ticket) => ticket !== '');

export class Queue {
  /** The nearest waiter before this one was asleep at the last look. */
  isBehindSleeper = false;
  /** This client's wake-up key. */
  readonly wakeupKey: string;
  readonly #key: string;
  /** Defined while this client waits in the queue. */
  #ticket: string | undefined;
  /** The tickets before ours at the last look. */
  #ahead: readonly string[] = [];
  #isAheadDead = false;
  #isUntidy = false;
  /** By how much the pause after the last look may exceed LOOK_MS. */
  #sleepMs = 0;

  constructor(
    private readonly parts: LockParts,
    private readonly lockKey: string,
  ) {
    this.#key = lockKey + QUEUE_SUFFIX;
    this.wakeupKey = this.#wakeupKeyOf(parts.clientId);
  }

  get isJoined(): boolean {
    return this.#ticket !== undefined;
  }

  /** The place comes first, or others would take the ticket for dead. After a failure, `look` completes the job. */
  async join(ticket = this.parts.newId()): Promise<void> {
    this.#ticket = ticket;
    this.#ahead = [];
    await this.#renewPlace(ticket);
    await this.#write(this.#key, { kind: 'append', value: `${ticket} `, ttlMs: QUEUE_TTL_MS, isProtected: true });
  }

  /**
   * Keeps the place for a pause of `pauseMs`. Resolves to 0 if it is this client's turn, and else to about the number
   * of waiters before it.
   */
  async look(pauseMs: number): Promise<number> {
    this.#sleepMs = pauseMs - LOOK_MS;
    const ticket = this.#ticket;
    const [, queue] = await Promise.all([ticket && this.#renewPlace(ticket), readText(this.parts, this.#key)]);
    const tickets = ticketsOf(queue?.value);
    const at = ticket === undefined ? -1 : tickets.indexOf(ticket);
    if (ticket !== undefined && at === -1) await this.join(ticket);
    this.#ahead = at === -1 ? tickets : tickets.slice(0, at);
    this.#isUntidy = queue !== undefined && queue.ttlMs < QUEUE_TTL_MS - TIDY_AFTER_MS;
    const others = this.#ahead.filter((other) => clientOf(other) !== this.parts.clientId);
    const [nearest] = await this.#firstLiving(others.toReversed());
    this.#isAheadDead = nearest === undefined;
    this.isBehindSleeper = nearest?.isAsleep === true;
    return nearest === undefined ? 0 : others.indexOf(nearest.ticket) + 1;
  }

  /** For a waiter that finds the lock free: rouses the sleepers before it, or only the first waiter. */
  async rouse(which: 'all' | 'first'): Promise<void> {
    const living = await (which === 'all' ? this.#living(this.#ahead) : this.#firstLiving(this.#ahead));
    const clients = living.filter(({ isAsleep }) => isAsleep).map(({ ticket }) => clientOf(ticket));
    await Promise.all(
      clients.flatMap((client) => [
        this.#write(this.#placeOf(client), { kind: 'touch', ttlMs: LATE_MS_MAX }),
        this.wake(client),
      ]),
    );
  }

  wake(client: string): Promise<unknown> {
    return this.#write(this.#wakeupKeyOf(client), { kind: 'delete' });
  }

  /** For the first waiter and for sleepers. */
  async tidy(): Promise<void> {
    if (!this.#isUntidy) return;
    this.#isUntidy = false;
    await this.#write(this.#key, { kind: 'touch', ttlMs: QUEUE_TTL_MS + QUEUE_SLEEPS * this.#sleepMs });
    const tickets = await this.#tickets();
    const living = new Set((await this.#living(tickets)).map(({ ticket }) => ticket));
    await this.#remove(tickets.filter((ticket) => !living.has(ticket)));
  }

  /** Gives up the place. `wasServed`: the client got the lock, and removes the dead tickets before its own. */
  async leave(wasServed: boolean): Promise<void> {
    const own = this.#ticket === undefined ? [] : [this.#ticket];
    const dead = wasServed ? [...(this.#isAheadDead ? this.#ahead : []), ...own] : [];
    this.#ticket = undefined;
    this.#ahead = [];
    const left = own.length > 0 && this.#write(this.#placeOf(this.parts.clientId), { kind: 'delete' });
    await Promise.all([left, this.#remove(dead)]);
  }

  /** The clients that a release wakes: the first, and the second if it sleeps, because the first may be dead. */
  async next(): Promise<string[]> {
    const living = await this.#firstLiving(await this.#tickets(), 2);
    return living.filter(({ isAsleep }, at) => at === 0 || isAsleep).map(({ ticket }) => clientOf(ticket));
  }

  async count(): Promise<number> {
    return (await this.#living(await this.#tickets())).length;
  }

  #write(key: string, change: Change, condition?: Write['if']): Promise<unknown> {
    return this.parts.cluster.write(key, change, { deadlineMs: this.parts.deadlineMs, if: condition });
  }

  #wakeupKeyOf(client: string): string {
    return `${this.lockKey}:bell:${client}`;
  }

  #placeOf(client: string): string {
    return `${this.lockKey}:place:${client}`;
  }

  #renewPlace(ticket: string): Promise<unknown> {
    const ttlMs = PLACE_TTL_MS + Math.ceil(this.#sleepMs * (1 + LATE_SHARE));
    return this.#write(this.#placeOf(this.parts.clientId), { kind: 'set', value: ticket, ttlMs, isProtected: true });
  }

  async #tickets(): Promise<string[]> {
    return ticketsOf((await readText(this.parts, this.#key))?.value);
  }

  async #firstLiving(tickets: readonly string[], wanted = 1): Promise<Living[]> {
    const living: Living[] = [];
    for (let at = 0, count = 2; at < tickets.length; at += count, count = Math.min(2 * count, BATCH_MAX)) {
      if (living.push(...(await this.#living(tickets.slice(at, at + count)))) >= wanted) break;
    }
    return living.slice(0, wanted);
  }

  async #living(tickets: readonly string[]): Promise<Living[]> {
    const living: Living[] = [];
    for (let at = 0; at < tickets.length; at += BATCH_MAX) {
      const batch = tickets.slice(at, at + BATCH_MAX);
      const places = await Promise.all(batch.map((ticket) => readText(this.parts, this.#placeOf(clientOf(ticket)))));
      for (const [index, ticket] of batch.entries()) {
        const place = places[index];
        if (place?.value === ticket) living.push({ ticket, isAsleep: place.ttlMs > PLACE_TTL_MS });
      }
    }
    return living;
  }

  async #remove(tickets: readonly string[]): Promise<void> {
    const dead = new Set(tickets);
    for (let tries = 0; dead.size > 0 && tries < REMOVE_TRIES_MAX; tries++) {
      const queue = await readText(this.parts, this.#key);
      if (queue === undefined) return;
      const rest = ticketsOf(queue.value).filter((ticket) => !dead.has(ticket));
      const value = rest.map((ticket) => `${ticket} `).join('');
      const change = { kind: 'set', value, ttlMs: QUEUE_TTL_MS, isProtected: true } as const;
      if (await this.#write(this.#key, change, { version: queue.version })) return;
    }
  }
}
