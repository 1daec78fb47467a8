/**
 * A map for entries that last only as long as a call.
 *
 * When V8 resizes a Map, the old table keeps its entries and links to the new one. Once a table is in the old
 * generation, it keeps all later tables and their values alive until a major GC. So this map moves to a new Map now and
 * then, which ends the chain, and its values die young.
 */

/** Deletions after which the entries move, besides one for each entry: a move costs constant time per deletion. */
const DELETIONS_MIN = 64;

export class TransientMap<K, V> {
  #entries = new Map<K, V>();
  #deletions = 0;

  get size(): number {
    return this.#entries.size;
  }

  get(key: K): V | undefined {
    return this.#entries.get(key);
  }

  set(key: K, value: V): void {
    this.#entries.set(key, value);
  }

  delete(key: K): boolean {
    if (!this.#entries.delete(key)) return false;
    if (++this.#deletions >= DELETIONS_MIN + this.#entries.size) {
      this.#entries = new Map(this.#entries);
      this.#deletions = 0;
    }
    return true;
  }

  /** The keys that the map has now. Entries may be deleted during the loop. */
  keys(): K[] {
    return [...this.#entries.keys()];
  }
}
