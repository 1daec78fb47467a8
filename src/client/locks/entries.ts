/** What this client is doing for each lock. A free lock has one entry from its call until its release has ended. */

import { keepShape } from '../base/shapes.js';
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
const newEntry = (key: string): LockEntry => new LockEntry(key);

/** By the lock's key. */
export class LockEntries extends Map<string, LockEntry> {
  /** The caller must give the entry something to do, and call `tidy` when that has ended. */
  of(key: string): LockEntry {
    return this.getOrInsertComputed(key, newEntry);
  }

  tidy({ key, trying, list, leases, tasks }: LockEntry): void {
    if (trying === undefined && list === undefined && leases.length + tasks === 0) this.delete(key);
  }
}

keepShape(new LockEntry(''));
