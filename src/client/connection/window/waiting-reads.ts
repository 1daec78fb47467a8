/**
 * The reads that wait in the client's windows, by key. A later write of the key waits for such a read, in the key's
 * queue. Keys are known by their hash, since a collision only costs a wait.
 */

import type { Key } from '../../base/key.js';
import { runningHashOf } from '../../base/key-hash.js';
import type { Call } from '../../calls/call.js';

/** A small integer, which a Map takes without an allocation. */
const hashOf = (key: Key): number => runningHashOf(key) >> 2;

export class WaitingReads {
  readonly #lastByHash = new Map<number, Call>();

  /** Hot path of every write: one comparison while no read waits. */
  lastOf(key: Key): Call | undefined {
    return this.#lastByHash.size === 0 ? undefined : this.#lastByHash.get(hashOf(key));
  }

  /** Returns the hash for `delete`. */
  add(read: Call): number {
    const hash = hashOf(read.key);
    this.#lastByHash.set(hash, read);
    return hash;
  }

  delete(read: Call, hash: number): void {
    if (this.#lastByHash.get(hash) === read) this.#lastByHash.delete(hash);
  }
}
