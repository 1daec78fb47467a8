/**
 * The bulk calls that have failed before all their items were sent. Such a list keeps only its keys, and its place
 * among the calls on them (bulk-list.ts). Its keys become debts batch by batch, as the earlier ones are paid.
 */

import type { BulkList } from './bulk-list.js';

const BATCH_MAX = 4_096;
/** Besides its text, a key in a list takes about 40 bytes. The app had the first list in its memory anyway. */
const KEYS_MAX = 2_000_000;

export class OwedLists {
  readonly #lists = new Set<BulkList>();

  get keys(): number {
    return this.#lists.values().reduce((keys, { rest }) => keys + rest, 0);
  }

  /** False: there is no room. A short list becomes debts at once. */
  add(list: BulkList): boolean {
    if (list.rest < BATCH_MAX) list.oweNext(list.rest);
    else if (this.#lists.size > 0 && this.keys + list.rest > KEYS_MAX) return false;
    else {
      this.#lists.add(list);
      list.oweNext(0);
    }
    return true;
  }

  /** Makes debts of one batch. */
  oweNext(): void {
    const [first] = this.#lists;
    for (const list of this.#lists) {
      list.oweNext(list === first ? BATCH_MAX : 0);
      if (list.rest === 0) this.#lists.delete(list);
    }
  }

  takeAll(): BulkList[] {
    const lists = [...this.#lists];
    this.#lists.clear();
    return lists;
  }
}
