/**
 * Counts one lookup of Next as one hit or miss, however many reads it takes. No single read can tell: the journal may
 * vouch for a value that its markers end, the build may have the page, or another request may load it meanwhile.
 *
 * If a local copy makes a hit likely, the node counts the first read, and hears more only if that was wrong. Otherwise
 * no read is counted, and a report follows. Nobody waits for a report.
 */
import type { Keyspace, MissCause } from '../../index.js';
import { now } from '../../next-journal/ledger.js';
import type { Copy } from './local.js';

/** Tells which values Next will refuse although it gets them. */
export interface Use<T> {
  /** A value that a tag has made stale is of no use. */
  readonly needsFresh?: boolean;
  readonly usableUntil?: (value: T) => number;
}

export class Lookup<T> {
  readonly #countsFirstRead: boolean;
  #reads = 0;
  /** Whether the deciding read has met an item, and why it could not use that. */
  #hasItem = false;
  #cause: MissCause | undefined;

  constructor(
    private readonly keys: Keyspace,
    private readonly key: string,
    private readonly use: Use<T> | undefined,
    kept: Copy<T> | undefined,
  ) {
    this.#countsFirstRead = use !== undefined && kept !== undefined && !kept.isLocal && kept.expiresAt > now();
  }

  get hasItem(): boolean {
    return this.#hasItem;
  }

  /** Returns whether the node is to count this read. */
  beginRead(): boolean {
    this.#reads++;
    // A read that finds chunks missing deletes their head, so the next one cannot see the cause.
    if (!this.#countsFirstRead && this.#cause !== 'evicted') this.#cause = undefined;
    return this.#countsFirstRead && this.#reads === 1;
  }

  /** The read has met an item. With a `cause` it was of no use. */
  noteItem(cause?: MissCause): void {
    if (this.#countsFirstRead && this.#reads > 1) return;
    this.#hasItem = true;
    this.#cause = cause;
  }

  end(found: { readonly copy: Copy<T>; readonly isStale: boolean } | undefined): void {
    if (this.use === undefined) return;
    const cause = found === undefined ? this.#cause : refusalOf(this.use, found.copy.value, found.isStale);
    if (this.#countsFirstRead && !this.#hasItem) return;
    if (!this.#countsFirstRead) {
      // A cause needs a hit to correct, and the node has no item for these.
      const lacksItem = found?.copy.isLocal || cause === 'evicted';
      this.keys.reportRead(this.key, lacksItem ? 'nearHit' : 'read');
    }
    if (cause !== undefined) this.keys.reportRead(this.key, cause);
  }
}

function refusalOf<T>({ needsFresh, usableUntil }: Use<T>, value: T, isStale: boolean): MissCause | undefined {
  if (needsFresh && isStale) return 'invalidated';
  return usableUntil !== undefined && usableUntil(value) < now() ? 'expired' : undefined;
}
