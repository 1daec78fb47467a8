/**
 * The calls of one node that wait for a response, by their request ids.
 *
 *   request id = generation << 16 | index;  calls[index] is the call
 *
 * An index is reused only when its response has come or the connection is gone, not when a caller gives up. The
 * generation identifies late responses to earlier calls.
 */

import type { Call } from '../calls/call.js';

const INDEX_BITS = 16;
const INDEX_MASK = 0xffff;
const CALLS_MIN = 256;

export class PendingCalls {
  /** A free index has no call. */
  calls: (Call | undefined)[] = [];
  #generations = new Uint16Array(0);
  /** Stack of free indexes. */
  #free = new Uint16Array(0);
  #freeCount = 0;
  #added = 0;

  constructor(private readonly countMax: number) {}

  get count(): number {
    return this.calls.length - this.#freeCount;
  }

  /** Makes room for one more call. False: the limit is reached. */
  makeRoom(): boolean {
    return this.#freeCount > 0 || this.#grow();
  }

  /** The id for the call that is added next. There must be room for it. */
  nextId(): number {
    const index = this.#free[this.#freeCount - 1] as number;
    const generation = ((this.#generations[index] as number) + 1) & INDEX_MASK || 1;
    this.#generations[index] = generation;
    return (generation << INDEX_BITS) | index;
  }

  /** Adds the call that has the latest `nextId()`. */
  add(call: Call): void {
    this.#freeCount--;
    this.#added++;
    this.calls[call.id & INDEX_MASK] = call;
  }

  /**
   * Copies `calls` now and then: V8 records each store of a new object into an old array, but not into a new one. That
   * saves about 4 % of a call without the socket.
   */
  rejuvenate(): void {
    if (this.#added < 2 * this.calls.length) return;
    this.#added = 0;
    const old = this.calls;
    this.calls = old.slice();
    // In the old generation it would keep its calls and their results until a major GC.
    old.fill(undefined);
  }

  find(id: number): Call | undefined {
    const call = this.calls[id & INDEX_MASK];
    return call !== undefined && call.id === id ? call : undefined;
  }

  remove(call: Call): void {
    const index = call.id & INDEX_MASK;
    this.calls[index] = undefined;
    this.#free[this.#freeCount++] = index;
  }

  #grow(): boolean {
    const count = this.calls.length;
    if (count >= this.countMax) return false;
    const larger = Math.min(Math.max(CALLS_MIN, 2 * count), this.countMax);
    while (this.calls.length < larger) this.calls.push(undefined);
    const generations = new Uint16Array(larger);
    generations.set(this.#generations);
    this.#generations = generations;
    this.#free = new Uint16Array(larger);
    for (let index = larger - 1; index >= count; index--) this.#free[this.#freeCount++] = index;
    return true;
  }
}
