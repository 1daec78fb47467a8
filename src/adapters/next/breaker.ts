/**
 * A circuit breaker, and the invalidations that the cluster has not confirmed yet. During an outage requests bypass the
 * cluster, so that none waits for a deadline. The bypass ends only after every invalidation has been delivered.
 */

import { sleep } from '../../client/base/real-time.js';
import { HengeError, type Keyspace } from '../../index.js';
import type { Journal } from '../../next-journal/journal.js';
import { ROOT_TAG, TAGS_MAX } from '../../next-journal/tags.js';
import { reasonOf } from '../../protocol/failure.js';
import { isForeign, isRefusal } from '../base/warnings.js';
import type { Log } from './log.js';

const RETRY_MS = 500;
/** Beyond this many tags, the whole app is invalidated instead. */
const PENDING_MAX = 10_000;

export class Breaker {
  /** For each tag, how long its entries may be served stale. 0: not at all. */
  #pending = new Map<string, number>();
  #sendingCount = 0;
  /** The last delivery that was scheduled, and whether it can still take more tags. */
  #delivery: Promise<void> | undefined;
  #isCollecting = false;
  #isOpen = false;
  #isPendingTold = false;

  constructor(
    private readonly journal: Journal,
    private readonly log: Log,
  ) {
    process.once('exit', () => {
      if (this.#pending.size + this.#sendingCount === 0) return;
      log.tell(
        "invalidations are lost: the process ends before the cache has them. Run revalidatePath('/', 'layout').",
      );
    });
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** Runs work on the cache, after this process's earlier invalidations. Undefined: it failed, or was not tried. */
  async attempt<T>(work: () => Promise<T>): Promise<T | undefined> {
    await this.#delivery;
    if (this.#isOpen) return undefined;
    try {
      return await work();
    } catch (error) {
      // A refused or foreign value concerns one entry, not the cluster.
      if (error instanceof HengeError && !isRefusal(error) && !isForeign(error)) this.#open(error);
      else this.log.tellRarely((error as HengeError).code, `an entry is not cached: ${reasonOf(error)}`);
      return undefined;
    }
  }

  /** Never rejects. Next tells each handler of an invalidation, and these calls become one. */
  async invalidate(tags: readonly string[], staleMs: number): Promise<void> {
    for (const tag of tags) this.#add(tag, staleMs);
    if (!this.#isOpen && !this.#isCollecting) {
      this.#isCollecting = true;
      this.#delivery = this.#deliverAfter(this.#delivery);
    }
    await this.#delivery;
    if (!this.#isOpen) return;
    if (!this.#isPendingTold) {
      this.log.tell(
        'invalidations wait in this process until the cache is back; other instances may serve old entries.',
      );
    }
    this.#isPendingTold = true;
  }

  #add(tag: string, staleMs: number): void {
    if (this.#pending.size >= PENDING_MAX) this.#pending = new Map([[ROOT_TAG, 0]]);
    this.#pending.set(tag, Math.min(staleMs, this.#pending.get(tag) ?? staleMs));
  }

  async #deliverAfter(previous: Promise<void> | undefined): Promise<void> {
    await previous;
    this.#isCollecting = false;
    if (!this.#isOpen) await this.#deliver().catch((error) => this.#open(error));
  }

  async #deliver(keys?: Keyspace): Promise<void> {
    const sending = this.#pending;
    this.#pending = new Map();
    this.#sendingCount += sending.size;
    const count = sending.size;
    try {
      for (const [staleMs, tags] of Map.groupBy(sending.keys(), (tag) => sending.get(tag) as number)) {
        while (tags.length > 0) {
          const batch = tags.splice(0, TAGS_MAX);
          await this.journal.invalidate(batch, staleMs, { keys });
          for (const tag of batch) sending.delete(tag);
        }
      }
    } finally {
      this.#sendingCount -= count;
      for (const [tag, staleMs] of sending) this.#add(tag, staleMs);
    }
  }

  #open(error: unknown): void {
    if (this.#isOpen) return;
    this.#isOpen = true;
    this.log.warnings.failed(error);
    void this.#recover();
  }

  async #recover(): Promise<void> {
    const { background } = this.journal;
    for (;;) {
      try {
        await this.journal.sync(background);
        await this.#delivery;
        while (this.#pending.size > 0) await this.#deliver(background);
        break;
      } catch {
        await sleep(RETRY_MS, { ref: false });
      }
    }
    this.#isOpen = false;
    this.#isPendingTold = false;
    this.log.recovered();
  }
}
