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

  /** Drafts the next item. */
  next(): Promise<R> {
    const at = this.#next++;
    const { isWrite, bulk } = this.listed;
    if (bulk !== undefined) bulk.paced = undefined;
    if (isWrite) this.#undefer(at);
    const result = this.#ahead?.get(at) ?? this.#draft(at, bulk);
    if (!isWrite && bulk?.paced !== undefined) this.#paced[at - this.#batchStart] = bulk.paced;
    return result;
  }

  /** The call is about to wait for its batch, so other calls can come in between. */
  pause(): void {
    const { lists } = this.drafting;
    if (this.#next === this.listed.items.length && this.#paced.length === 0) this.end();
    else if (this.#batchStart === 0) lists.push(this);
  }

  endBatch(): void {
    if (this.#deferred !== undefined) for (let at = this.#batchStart; at < this.#next; at++) this.#undefer(at);
    this.#batchStart = this.#next;
    this.#paced = [];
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

  end(): void {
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
    const result = this.#draft(at, this.listed.isWrite ? this.listed.bulk : undefined);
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

  #draft(at: number, bulk: Bulk | undefined): Promise<R> {
    const { drafting, listed } = this;
    const { sequence: outerSequence, bulk: outerBulk } = drafting;
    drafting.sequence = this.sequence;
    drafting.bulk = bulk;
    try {
      return listed.request(listed.items[at] as I);
    } finally {
      drafting.sequence = outerSequence;
      drafting.bulk = outerBulk;
    }
  }
}
