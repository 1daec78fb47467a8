/**
 * Decides when the keys of one list go to its loader: as soon as none of them is *pending*, that is, in a round trip
 * after which it may need the loader.
 *
 *   pending ──▶ a hit, or it joins another call's flight
 *      │ ▲ ───▶ another process has its lease: it pauses with all such keys, and they are pending again together
 *      └──────▶ it has the lease: ready
 *
 * A key that waits for another loader is not pending. So no batch waits for another to begin.
 */

import type { Key } from '../base/key.js';
import { BLANK, keepShape } from '../base/shapes.js';
import { eventLoop, setTimeout } from '../base/timers.js';
import { Batch, type Batched, type Member } from './batch.js';
import type { BatchLoader } from './loader.js';
import { OpenKeys } from './open-keys.js';

/** The keys that wait for other processes are read again at this rate. */
const POLLS_PER_MS_MAX = 10;

/** One key's standing with its batcher. It begins as pending. */
export class BatchEntry {
  /** The key's own flight is under way, and decides whether it is pending. */
  #hasFlight = false;
  #isPending = false;

  constructor(
    readonly batcher: Batcher,
    readonly key: Key,
    readonly index: number,
  ) {
    this.setPending(true);
  }

  setPending(isPending: boolean): void {
    if (isPending !== this.#isPending) this.batcher.addPending(isPending ? 1 : -1);
    this.#isPending = isPending;
  }

  /** The call needs nothing more of the loader for now. */
  leave(): void {
    if (!this.#hasFlight) this.setPending(false);
  }

  setFlight(hasFlight: boolean): void {
    this.#hasFlight = hasFlight;
    this.setPending(hasFlight);
  }

  /** The same key among the list's refreshes. */
  forRefresh(): BatchEntry {
    return new BatchEntry(this.batcher.refreshes, this.key, this.index);
  }

  /** Resolves to the loader's value for this key. */
  load(flight: Batched, addTags: Member['addTags']): Promise<unknown> {
    this.setPending(false);
    const { key, index } = this;
    return new Promise((resolve, reject) => this.batcher.add({ flight, key, index, addTags, resolve, reject }));
  }
}

export class Batcher {
  readonly open = new OpenKeys();
  #pausedCount = 0;
  #pendingCount = 0;
  #ready: Member[] = [];
  #isDue = false;
  #pause: Promise<void> | undefined;
  /** Set when the time of the pause is over. */
  #endPause: (() => void) | undefined;
  #refreshes: Batcher | undefined;

  /** `reads`: a batcher whose pending keys may yet come to this one. */
  constructor(
    private readonly loader: BatchLoader<Key, unknown>,
    private readonly batchMax: number,
    private readonly reads?: Batcher,
  ) {}

  /** Stale keys have their own batches, for which the caller does not wait. */
  get refreshes(): Batcher {
    this.#refreshes ??= new Batcher(this.loader, this.batchMax, this);
    return this.#refreshes;
  }

  /** The keys that are open, or wait for the batch of their refresh. */
  get keyCount(): number {
    const refreshes = this.#refreshes;
    return this.open.count + (refreshes === undefined ? 0 : refreshes.#pendingCount + refreshes.#ready.length);
  }

  addPending(count: number): void {
    this.#pendingCount += count;
    this.#dispatchSoon();
  }

  add(member: Member): void {
    this.#ready.push(member);
    this.#dispatchSoon();
  }

  /** A pause before the next read. It is shared, so the keys that another process gives up make one batch again. */
  pause(ms: number): Promise<void> {
    this.#pause ??= new Promise((resolve) => {
      setTimeout(
        () => {
          this.#endPause = resolve;
          this.#dispatchSoon();
        },
        Math.max(ms, this.#pausedCount / POLLS_PER_MS_MAX),
      );
      this.#pausedCount = 0;
    });
    this.#pausedCount++;
    return this.#pause;
  }

  /** At the end of the tick, since a key may be pending again a few microtasks later. */
  #dispatchSoon(): void {
    if (this.#pendingCount > 0 || this.#isDue) return;
    this.#isDue = true;
    eventLoop.nextTick(() => this.#dispatch());
  }

  #dispatch(): void {
    this.#isDue = false;
    if (this.#pendingCount > 0 || (this.reads !== undefined && this.reads.#pendingCount > 0)) return;
    const ready = this.#ready.sort((a, b) => a.index - b.index);
    this.#ready = [];
    for (let at = 0; at < ready.length; at += this.batchMax)
      void new Batch(this.loader, ready.slice(at, at + this.batchMax)).run();
    if (this.#refreshes !== undefined) this.#refreshes.#dispatch();
    if (this.#endPause === undefined) return;
    this.#endPause();
    this.#pause = this.#endPause = undefined;
  }
}

keepShape(new BatchEntry(new Batcher(BLANK, 0), '', 0));
