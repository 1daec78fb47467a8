/**
 * Keeps the requests for a key in the order of their calls while a write waits, as a tagged one does for its stamp.
 * Otherwise a delete could overtake the write that was called before it.
 */

import type { Key } from '../options.js';

export class KeyOrder {
  /** By key: resolves when the key's last waiting request has been issued, or has failed. */
  readonly #queues = new Map<string, Promise<unknown>>();

  get isEmpty(): boolean {
    return this.#queues.size === 0;
  }

  has(key: Key): boolean {
    return this.#queues.has(idOf(key));
  }

  /** Resolves when the requests that are waiting now have been issued. */
  async passedOn(): Promise<void> {
    await Promise.all(this.#queues.values());
  }

  /** Calls `issue` after the key's earlier requests, and after `ready`. Rejects without that if `ready` does. */
  add(key: Key, ready: Promise<unknown> | undefined, issue: () => Promise<unknown>): Promise<unknown> {
    const id = idOf(key);
    const turn = Promise.allSettled([ready, this.#queues.get(id)]);
    const answer = turn.then(([own]) => (own.status === 'rejected' ? Promise.reject(own.reason) : issue()));
    // Callbacks of a promise run in order, so this one runs after the request has been issued.
    const queue: Promise<unknown> = turn.then(() => this.#queues.get(id) === queue && this.#queues.delete(id));
    this.#queues.set(id, queue);
    return answer;
  }
}

/** The same for a key as text and as bytes. */
export const idOf = (key: Key): string => Buffer.from(key as string).toString('latin1');
