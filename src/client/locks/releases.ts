/**
 * Frees locks and places in their queues, and wakes the next waiter. Most of that happens in the background, where a
 * failure costs only time: keys expire, and waiters look again.
 */

import type { Acquisition } from './acquisition.js';
import type { LockEntries, LockEntry } from './entries.js';
import { Queue } from './queue.js';
import { type LockParts, readText } from './store.js';

const RETRY_MS = 100;

export class Releases {
  /** Cancel the timers of releases that will be tried again. Each maps to its lock's key. */
  readonly #retries = new Map<() => void, string>();
  #isClosed = false;

  constructor(
    private readonly parts: LockParts,
    private readonly entries: LockEntries,
  ) {}

  /** Whether anything is left to do for this lock. */
  isOpen(key: string): boolean {
    return (this.entries.get(key)?.tasks ?? 0) > 0 || [...this.#retries.values()].includes(key);
  }

  /**
   * Resolves after the first try; to false if the key was not the acquisition's. Tries on until the key has expired.
   * Hot path: one request if nobody queues.
   */
  release(acquisition: Acquisition, endAt = this.parts.clock.now() + acquisition.ttlMs): Promise<boolean> {
    const { key } = acquisition;
    const entry = this.#beginTask(key);
    return acquisition.release().then(
      (outcome) => {
        if (outcome !== 'released') this.#track(key, this.#wakeNext(key));
        this.#endTask(entry);
        return outcome !== 'lost';
      },
      () => {
        this.#retry(acquisition, endAt);
        this.#endTask(entry);
        // The holder's work is done, and at worst the lock expires.
        return true;
      },
    );
  }

  /** Gives up the place in the queue. A turn that was not used goes to the next waiter. */
  leave(key: string, queue: Queue, wasServed: boolean): void {
    this.#track(key, wasServed ? queue.leave(true) : this.#stepAside(key, queue));
  }

  /** Ends the retries. A later release is tried once. */
  close(): void {
    this.#isClosed = true;
    for (const cancel of this.#retries.keys()) cancel();
    this.#retries.clear();
  }

  #retry(acquisition: Acquisition, endAt: number): void {
    const { clock } = this.parts;
    if (this.#isClosed || clock.now() >= endAt) return;
    const cancel = clock.after(RETRY_MS, () => {
      this.#retries.delete(cancel);
      void this.release(acquisition, endAt);
    });
    this.#retries.set(cancel, acquisition.key);
  }

  /** A release may have chosen this client a moment ago. If the lock is held, its release will not. */
  async #stepAside(key: string, queue: Queue): Promise<void> {
    await queue.leave(false);
    if ((await readText(this.parts, key)) === undefined) await this.#wakeNext(key);
  }

  /** Only after the lock is free: whoever joins the queue later finds it so. */
  async #wakeNext(key: string): Promise<void> {
    const queue = new Queue(this.parts, key);
    const wake = (client: string): unknown =>
      client === this.parts.clientId ? this.entries.get(key)?.list?.wake() : queue.wake(client);
    await Promise.all((await queue.next()).map(wake));
  }

  #track(key: string, task: Promise<unknown>): void {
    const entry = this.#beginTask(key);
    const end = (): void => this.#endTask(entry);
    task.then(end, end);
  }

  #beginTask(key: string): LockEntry {
    const entry = this.entries.of(key);
    entry.tasks++;
    return entry;
  }

  #endTask(entry: LockEntry): void {
    entry.tasks--;
    this.entries.tidy(entry);
  }
}
