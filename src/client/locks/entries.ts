/** What this client is doing for each lock. A free lock has one entry from its call until its release has ended. */

import type { LockLease } from './lease.js';
import type { Caller, WaitList } from './wait-list.js';

export class LockEntry {
  /** The caller whose first attempt is under way. Such a lock has no wait list. */
  trying: Caller | undefined = undefined;
  list: WaitList | undefined = undefined;
  /** Usually one. A holder may not have noticed yet that its lock has gone to the next. */
  leases: readonly LockLease[] = NO_LEASES;
  /** Releases and wake-ups that are under way. */
  tasks = 0;

  constructor(readonly key: string) {}
}

const NO_LEASES: readonly LockLease[] = [];

export class LockEntries {
  readonly #byKey = new Map<string, LockEntry>();

  get size(): number {
    return this.#byKey.size;
  }

  all(): LockEntry[] {
    return [...this.#byKey.values()];
  }

  find(key: string): LockEntry | undefined {
    return this.#byKey.get(key);
  }

  /** The caller must give the entry something to do, and call `tidy` when that has ended. */
  of(key: string): LockEntry {
    let entry = this.#byKey.get(key);
    if (entry === undefined) {
      entry = new LockEntry(key);
      this.#byKey.set(key, entry);
    }
    return entry;
  }

  tidy({ key, trying, list, leases, tasks }: LockEntry): void {
    if (trying === undefined && list === undefined && leases.length + tasks === 0) this.#byKey.delete(key);
  }
}
