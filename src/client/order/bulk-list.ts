/**
 * The items of a bulk call, which drafts them batch by batch and sends them as its window allows. All of them count as
 * made with the call. If another call comes in between, the unsent items enter their keys' queues as *deferred*, and a
 * later call on such a key sends its items first. A bulk call that runs alone pays nothing for that.
 */

import { joinKeys, type Key } from '../base/key.js';
import type { Bulk, CallObserver } from '../calls/call.js';
import type { Deferred, KeyQueue } from './key-queue.js';

export interface Listed<I, R> {
  readonly items: readonly I[];
  /** The namespace of the keys. */
  readonly prefix: string;
  readonly isWrite: boolean;
  readonly bulk: Bulk | undefined;
  keyOf(item: I): unknown;
  request(item: I): Promise<R>;
}

/** The state of order/key-queues.ts that says for which call a request is drafted. */
interface Drafting {
  sequence: number | undefined;
  bulk: Bulk | undefined;
  readonly lists: BulkList[];
  readonly isCrowded: boolean;
  queueOf(key: Key): KeyQueue;
}

export class BulkList<I = unknown, R = unknown> {
  #next = 0;
  /** Items before this one were sent. */
  #batchStart = 0;
  /** The reads of the present batch that had to wait for the window. */
  #paced: (CallObserver | undefined)[] = [];
  /** By index: the items that are deferred, and the results of those that were sent ahead of their batch. */
  #deferred: Map<number, Deferred & { readonly queue: KeyQueue }> | undefined;
  #ahead: Map<number, Promise<R>> | undefined;
  readonly #onEnd: (() => void)[] = [];

  constructor(
    private readonly drafting: Drafting,
    readonly listed: Listed<I, R>,
    readonly sequence: number,
  ) {}

  /** Sends all items, in batches of at most this size, and resolves to their results. */
  async run(batchMax: number): Promise<R[]> {
    const { items, bulk } = this.listed;
    let results: R[] = [];
    try {
      do {
        const batch: Promise<R>[] = [];
        try {
          this.#asThisCall(bulk, () => this.#fill(batch, batchMax));
        } catch (error) {
          // An item is malformed. Without a handler, a failed request of this batch would end the process.
          void Promise.allSettled(batch);
          throw error;
        }
        // Other calls can come in between from here on.
        if (this.#next === items.length && this.#paced.length === 0) this.#end();
        else if (this.#batchStart === 0) this.drafting.lists.push(this);
        const ended = await Promise.all(batch);
        if (results.length === 0) results = ended;
        else results.push(...ended);
        if (this.#deferred !== undefined) for (let at = this.#batchStart; at < this.#next; at++) this.#undefer(at);
        this.#batchStart = this.#next;
        this.#paced = [];
      } while (this.#next < items.length);
    } finally {
      this.#end();
    }
    return results;
  }

  #fill(batch: Promise<R>[], batchMax: number): void {
    const { items, isWrite, bulk, request } = this.listed;
    while (this.#next < items.length) {
      const at = this.#next++;
      if (bulk !== undefined) bulk.paced = undefined;
      if (isWrite) this.#undefer(at);
      batch.push(this.#ahead?.get(at) ?? request(items[at] as I));
      if (!isWrite && bulk?.paced !== undefined) this.#paced[at - this.#batchStart] = bulk.paced;
      if (batch.length === batchMax || this.drafting.isCrowded) return;
    }
  }

  /** Puts the unsent items into their queues, once. */
  defer(): void {
    if (this.#deferred !== undefined) return;
    this.#deferred = new Map();
    const { items, prefix, isWrite, keyOf } = this.listed;
    for (let at = isWrite ? this.#next : this.#batchStart; at < items.length; at++) {
      if (at < this.#next && this.#paced[at - this.#batchStart] === undefined) continue;
      const key = keyOf(items[at] as I);
      if (typeof key !== 'string' && !(key instanceof Uint8Array)) continue;
      const queue = this.drafting.queueOf(joinKeys(prefix, key));
      const item = { sequence: this.sequence, isWrite, queue, send: () => this.#sendAhead(at) };
      queue.deferred ??= new Set();
      queue.deferred.add(item);
      this.#deferred.set(at, item);
    }
  }

  /** Resolves when no item is left to defer. */
  ended(): Promise<void> {
    return new Promise((resolve) => this.#onEnd.push(resolve));
  }

  #end(): void {
    const { lists } = this.drafting;
    if (!lists.includes(this)) return;
    lists.splice(lists.indexOf(this), 1);
    for (const at of this.#deferred?.keys() ?? []) this.#undefer(at);
    for (const resolve of this.#onEnd) resolve();
  }

  #sendAhead(at: number): void {
    if (!this.#undefer(at)) return;
    if (at < this.#next) {
      this.#paced[at - this.#batchStart]?.expedite();
      return;
    }
    // A write keeps its place in its queue while it waits for the window, but a read would not.
    const { items, isWrite, bulk, request } = this.listed;
    const result = this.#asThisCall(isWrite ? bulk : undefined, () => request(items[at] as I));
    // Its batch may come much later, or never.
    result.catch(() => undefined);
    this.#ahead ??= new Map();
    this.#ahead.set(at, result);
  }

  #undefer(at: number): boolean {
    const item = this.#deferred?.get(at);
    if (item === undefined) return false;
    this.#deferred?.delete(at);
    const { queue } = item;
    queue.deferred?.delete(item);
    if (queue.deferred?.size === 0) queue.deferred = undefined;
    queue.release();
    return true;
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
