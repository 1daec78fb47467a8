/**
 * A map for caches and queues: it finds its oldest key, and moves a key to the end, in constant time.
 *
 * V8's Map does neither. It keeps deleted entries until its table is full. A new iterator walks all of those at the
 * front, and a key that is deleted and set again and again makes its bucket ever longer. So the order is in a linked
 * list, and the entry of a deleted key stays for a while, in case the key returns.
 */

interface Link<K, V> {
  readonly key: K;
  /** Undefined: the key was deleted, and the link is not in the list. */
  value: V | undefined;
  older: Link<K, V> | undefined;
  newer: Link<K, V> | undefined;
}

/** Deletions after which their entries leave the Map. */
const VACATED_MAX = 64;

export class LinkedMap<K, V extends object | number> {
  readonly #links = new Map<K, Link<K, V>>();
  #vacated: Link<K, V>[] = [];
  #oldest: Link<K, V> | undefined;
  #newest: Link<K, V> | undefined;
  #size = 0;
  #bytes = 0;

  /** `bytesOf` must always give the same size for a value. */
  constructor(private readonly bytesOf: (value: V) => number = () => 0) {}

  get size(): number {
    return this.#size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get oldestKey(): K | undefined {
    return this.#oldest?.key;
  }

  get(key: K): V | undefined {
    return this.#links.get(key)?.value;
  }

  has(key: K): boolean {
    return this.get(key) !== undefined;
  }

  /** Makes the key the newest, also if it was there. */
  set(key: K, value: V): void {
    let link = this.#links.get(key);
    if (link === undefined) {
      link = { key, value: undefined, older: undefined, newer: undefined };
      this.#links.set(key, link);
    } else if (link.value !== undefined) this.#unlink(link);
    link.value = value;
    link.older = this.#newest;
    if (this.#newest === undefined) this.#oldest = link;
    else this.#newest.newer = link;
    this.#newest = link;
    this.#size++;
    this.#bytes += this.bytesOf(value);
  }

  delete(key: K): void {
    const link = this.#links.get(key);
    if (link?.value === undefined) return;
    this.#unlink(link);
    if (this.#vacated.push(link) < VACATED_MAX) return;
    for (const vacated of this.#vacated) if (vacated.value === undefined) this.#links.delete(vacated.key);
    this.#vacated = [];
  }

  /** Deletes the oldest keys until both limits hold. */
  trim({ sizeMax = Number.POSITIVE_INFINITY, bytesMax = Number.POSITIVE_INFINITY }): void {
    while (this.#oldest && (this.#size > sizeMax || this.#bytes > bytesMax)) this.delete(this.#oldest.key);
  }

  /** A copy, oldest first. */
  keys(): K[] {
    const keys: K[] = [];
    for (let link = this.#oldest; link !== undefined; link = link.newer) keys.push(link.key);
    return keys;
  }

  clear(): void {
    this.#links.clear();
    this.#vacated = [];
    this.#oldest = undefined;
    this.#newest = undefined;
    this.#size = 0;
    this.#bytes = 0;
  }

  #unlink(link: Link<K, V>): void {
    const { older, newer } = link;
    if (older === undefined) this.#oldest = newer;
    else older.newer = newer;
    if (newer === undefined) this.#newest = older;
    else newer.older = older;
    this.#size--;
    this.#bytes -= this.bytesOf(link.value as V);
    link.value = undefined;
    link.older = undefined;
    link.newer = undefined;
  }
}
