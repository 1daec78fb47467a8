/**
 * The reads that wait in the client's windows, by key. A later write of the key waits for such a read, in the key's
 * queue. Keys are known by their hash, since a collision only costs a wait.
 */

import type { Key } from '../../base/key.js';
import { runningHashOf } from '../../base/key-hash.js';
import type { Call } from '../../calls/call.js';
import type { Ticket } from './ticket.js';

/** A small integer, which a Map takes without an allocation. */
const hashOf = (key: Key): number => runningHashOf(key) >> 2;

export class WaitingReads {
  readonly #lastByHash = new Map<number, Ticket>();

  /** Hot path of every write: one comparison while no read waits. */
  lastOf(key: Key): Call | undefined {
    return this.#lastByHash.size === 0 ? undefined : this.#lastByHash.get(hashOf(key))?.call;
  }

  add(read: Ticket): void {
    read.keyHash = hashOf(read.call.key);
    read.earlierRead = this.#lastByHash.get(read.keyHash);
    this.#lastByHash.set(read.keyHash, read);
  }

  /** For a read that waits no longer. */
  delete(read: Ticket): void {
    read.earlierRead = waitingFrom(read.earlierRead);
    if (this.#lastByHash.get(read.keyHash) !== read) return;
    if (read.earlierRead === undefined) this.#lastByHash.delete(read.keyHash);
    else this.#lastByHash.set(read.keyHash, read.earlierRead);
  }
}

function waitingFrom(last: Ticket | undefined): Ticket | undefined {
  let read = last;
  while (read?.isWaiting === false) read = read.earlierRead;
  return read;
}
