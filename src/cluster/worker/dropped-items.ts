/**
 * Counts the items that this node evicts while the members change, and those that never reached a receiver, for
 * `henge rebalance status` and the log. The count stays until the next change begins, so an operator can still see it.
 */
import type { TopologyView } from '../records.js';
import type { WorkerEnv } from './env.js';

/** Pause between two log lines: a node that evicts one item evicts many. */
const TOLD_EVERY_MS = 10_000;

export class DroppedItems {
  /** Items dropped during the present change, or else during the last one. */
  items = 0;
  #isChanging = false;
  /** The store's counter at the last look. */
  #evictions: number;
  #told = 0;
  #tellAtMs = 0;

  constructor(private readonly env: WorkerEnv) {
    this.#evictions = env.arena.evictions();
  }

  /** Called by every worker with every tick and epoch, so that the next maintenance worker has the count too. */
  look(view: TopologyView | undefined): void {
    const evictions = this.env.arena.evictions();
    // A swap of leaders moves no items, and often follows a change.
    const isChanging = view?.next !== undefined && view.isSwap !== true;
    if (isChanging && !this.#isChanging) this.items = this.#told = 0;
    if (this.#isChanging) this.items += evictions - this.#evictions;
    this.#isChanging = isChanging;
    this.#evictions = evictions;
  }

  /** Logs the count if it has grown. */
  tell(): void {
    const nowMs = this.env.monoMs();
    if (this.items === this.#told || (this.#isChanging && nowMs < this.#tellAtMs)) return;
    this.env.log('items-dropped', { items: this.items });
    this.#told = this.items;
    this.#tellAtMs = nowMs + TOLD_EVERY_MS;
  }
}
