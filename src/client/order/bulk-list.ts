/**
 * The items of a bulk call, which hands them to their pipelines batch by batch. All of them count as
 * made with the call, so a later call on a key first sends that key's unsent items. It finds them with one lookup,
 * however many and long the lists are (unsent-items.ts).
 */

import { joinKeys, type Key } from '../base/key.js';
import { runningHashOf } from '../base/key-hash.js';
import { BLANK, keepShape } from '../base/shapes.js';
import type { Bulk } from '../calls/call.js';
import type { CallTime } from './call-time.js';
import { idOf } from './key-table.js';
import type { ItemList, UnsentItems } from './unsent-items.js';

/** A batch takes at least so long to draft and to decode. */
const BATCH_MS_MIN = 8;
/** A slow handshake or a busy process looks like a long link, so no round trip counts for more. */
const ROUND_TRIP_MS_MAX = 60;

export interface Listed<I, R> {
  readonly items: readonly I[];
  /** The namespace of the keys. */
  readonly prefix: string;
  readonly isWrite: boolean;
  readonly bulk: Bulk | undefined;
  keyOf(item: I): unknown;
  request(item: I): Promise<R>;
  readonly owed?: Owed<I> | undefined;
}

/** What the items owe that are never requested, because an earlier one has failed (owed-lists.ts). */
export interface Owed<I> {
  readonly flags: number;
  isDueTo(error: unknown): boolean;
  /** Undefined if the item owes nothing. */
  keyOf(item: I): unknown;
}

/** The state of order/key-queues.ts that says for which call a request is drafted. */
interface Drafting {
  sequence: number | undefined;
  bulk: Bulk | undefined;
  readonly lists: Set<BulkList>;
  readonly unsentWrites: UnsentItems;
  readonly unsentReads: UnsentItems;
  readonly isCrowded: boolean;
  readonly router: { readonly now: number; readonly quickestMs: number };
  readonly ledger: { enterList(list: BulkList): void };
  hasWriteBefore(sequence: number): boolean;
  owe(key: Key, time: CallTime, flags: number): void;
}

export class BulkList<I = unknown, R = unknown> implements ItemList {
  /** The call has failed, and its unsent items are keys that are owed. */
  isOwed = false;
  #next = 0;
  /** Items before this one were sent. */
  #batchStart = 0;
  #prefixHash: number | undefined;
  /** The results of the items that were sent ahead of their batch. */
  #ahead: Map<number, Promise<R> | undefined> | undefined;
  #ended: PromiseWithResolvers<void> | undefined;

  constructor(
    private readonly drafting: Drafting,
    public listed: Listed<I, R>,
    readonly sequence: number,
    /** See CallTime. */
    public madeAt: number,
  ) {}

  /**
   * Sends all items, in batches of at most this size, and resolves to their results. On a long link several batches go
   * together, until drafting them has blocked the event loop for a round trip.
   */
  async run(batchMax: number): Promise<R[]> {
    const { items, isWrite, bulk } = this.listed;
    let results: R[] = [];
    const isLong = items.length > batchMax;
    const draftMsMax = isLong ? Math.min(this.drafting.router.quickestMs, ROUND_TRIP_MS_MAX) : 0;
    if (isLong) this.#enter(true);
    try {
      do {
        const batch: Promise<R>[] = [];
        try {
          this.#asThisCall(bulk, () => this.#fill(batch, batchMax, draftMsMax));
        } catch (error) {
          // An item is malformed. Without a handler, a failed request of this batch would end the process.
          void Promise.allSettled(batch);
          throw error;
        }
        // Other calls can come in between from here on. A clear must not overtake reads that wait for a window.
        if (this.#next === items.length && (isWrite || !bulk?.waiting)) this.#end();
        else this.#enter(false);
        const ended = await Promise.all(batch);
        if (results.length === 0) results = ended;
        else results.push(...ended);
        this.#batchStart = this.#next;
      } while (this.#next < items.length);
    } catch (error) {
      if (this.rest > 0 && this.listed.owed?.isDueTo(error)) this.owe();
      throw error;
    } finally {
      if (!this.isOwed) this.#end();
    }
    return results;
  }

  /** Keeps the keys of the unsent items, and hands them to the ledger. */
  owe(): void {
    const owed = this.listed.owed as Owed<I>;
    const items = this.listed.items.map((item, at) => (this.isSent(at) ? undefined : ownKey(owed.keyOf(item)))) as I[];
    this.listed = { ...this.listed, items, keyOf: (key) => key };
    this.isOwed = true;
    this.#enter(true);
    this.#ended?.resolve();
    this.drafting.ledger.enterList(this);
  }

  /** The number of items that are no debts yet. */
  get rest(): number {
    return this.length - this.#next;
  }

  /** Also notes the time at which the writes before the list have ended. */
  oweNext(count: number): void {
    const isTimed = this.madeAt < Number.POSITIVE_INFINITY || count >= this.rest;
    if (!isTimed && !this.drafting.hasWriteBefore(this.sequence)) this.madeAt = this.drafting.router.now;
    for (const end = Math.min(this.#next + count, this.length); this.#next < end;) {
      const at = this.#next++;
      if (!this.#ahead?.delete(at)) this.#oweAt(at);
    }
    if (this.rest === 0) this.#end();
  }

  /** Ends the list, and returns the keys of its rest. */
  giveUp(): Key[] {
    const keys: Key[] = [];
    for (; this.rest > 0; this.#next++) {
      const key = this.#keyAt(this.#next);
      if (key.length > 0 && !this.isSent(this.#next)) keys.push(joinKeys(this.listed.prefix, key));
    }
    this.#end();
    return keys;
  }

  #oweAt(at: number): void {
    const { listed, sequence, madeAt } = this;
    const key = this.#keyAt(at);
    const time = { madeAs: sequence, madeAt };
    if (key.length === 0) return;
    this.#asThisCall(undefined, () => this.drafting.owe(joinKeys(listed.prefix, key), time, listed.owed?.flags ?? 0));
  }

  #fill(batch: Promise<R>[], batchMax: number, draftMsMax: number): void {
    const { items, request } = this.listed;
    const { router } = this.drafting;
    const beganAt = draftMsMax > 0 ? router.now : 0;
    let batches = 1;
    while (this.#next < items.length) {
      const at = this.#next++;
      batch.push(this.#ahead?.get(at) ?? request(items[at] as I));
      this.#ahead?.delete(at);
      if (this.drafting.isCrowded) return;
      if (batch.length < batches * batchMax) continue;
      if (batches * BATCH_MS_MIN > draftMsMax || router.now - beganAt > draftMsMax) return;
      batches++;
    }
  }

  get length(): number {
    return this.listed.items.length;
  }

  hashAt(at: number): number {
    this.#prefixHash ??= runningHashOf(this.listed.prefix);
    return runningHashOf(this.#keyAt(at), this.#prefixHash);
  }

  hasKeyAt(at: number, key: Key): boolean {
    const own = joinKeys(this.listed.prefix, this.#keyAt(at));
    return own === key || idOf(own) === idOf(key);
  }

  isSent(at: number): boolean {
    return at < this.#next || this.#ahead?.has(at) === true;
  }

  /** Looks at each item if the prefix is longer than that of the list. */
  hasUnsentUnder(prefix: Key): boolean {
    const [id, ownId] = [idOf(prefix), idOf(this.listed.prefix)];
    if (ownId.startsWith(id) || !id.startsWith(ownId)) return ownId.startsWith(id);
    const rest = id.slice(ownId.length);
    const isAscii = idOf(rest) === rest;
    for (let at = this.#batchStart; at < this.listed.items.length; at++) {
      const key = this.#keyAt(at);
      if ((isAscii && typeof key === 'string' ? key : idOf(key)).startsWith(rest)) return true;
    }
    return false;
  }

  /** A malformed item fails when its batch is sent. */
  #keyAt(at: number): Key {
    const key = this.listed.keyOf(this.listed.items[at] as I);
    return typeof key === 'string' || key instanceof Uint8Array ? key : '';
  }

  /** Resolves when no item is unsent, or the call has failed. */
  ended(): Promise<void> {
    this.#ended ??= Promise.withResolvers();
    return this.#ended.promise;
  }

  get #unsent(): UnsentItems {
    return this.listed.isWrite ? this.drafting.unsentWrites : this.drafting.unsentReads;
  }

  /** A short read is over before most writes could meet it, so it leaves its index to the first one that does. */
  #enter(isLong: boolean): void {
    if (this.drafting.lists.has(this)) return;
    this.drafting.lists.add(this);
    this.#unsent.add(this);
    if (isLong || this.listed.isWrite) this.#unsent.index();
  }

  #end(): void {
    if (!this.drafting.lists.delete(this)) return;
    this.#unsent.delete(this);
    this.#ended?.resolve();
  }

  sendAhead(at: number): void {
    const { items, bulk, request } = this.listed;
    this.#ahead ??= new Map();
    // The value's toJSON may call the client, which must not find the item again.
    this.#ahead.set(at, undefined);
    if (this.isOwed) {
      this.#oweAt(at);
      return;
    }
    const result = this.#asThisCall(bulk, async () => request(items[at] as I));
    // Its batch may come much later, or never.
    result.catch(() => undefined);
    this.#ahead.set(at, result);
  }

  #asThisCall<T>(bulk: Bulk | undefined, draft: () => T): T {
    const { drafting } = this;
    const { sequence: outerSequence, bulk: outerBulk } = drafting;
    drafting.sequence = this.sequence;
    drafting.bulk = bulk;
    try {
      return draft();
    } finally {
      drafting.sequence = outerSequence;
      drafting.bulk = outerBulk;
    }
  }
}

keepShape(new BulkList(BLANK, BLANK, 0, 0));

/** The caller may reuse its buffer. */
const ownKey = (key: unknown): unknown => (key instanceof Uint8Array ? Buffer.from(key) : key);
