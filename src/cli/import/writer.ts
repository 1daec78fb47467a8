/**
 * Makes one key in Henge equal to the source's, unless an app has written or deleted it there.
 *
 * Every write in Henge gives its key a higher version, and a delete leaves its version behind for an hour. A key is the
 * import's own as long as its version is not above that of the import's last write: a lower one is an earlier write of
 * the import, which a failover has brought back. Writes and deletes are conditional on the version that was judged. A
 * missing key gets one from a fill lease, so that an app's delete at the last moment wins too.
 *
 * The answer to a write may be lost, with the connection or with this process. So the write's checksum, its *intent*,
 * goes into the state file first, and an unknown version with that checksum is the import's own.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { HengeError } from '../../client/base/errors.js';
import { Limit, type Version } from '../../protocol/index.js';
import type { Value } from './items.js';
import type { Journal } from './journal.js';
import { type Entry, type Ledger, NO_VERSION } from './ledger.js';
import type { Held, Target } from './target.js';

export interface Item {
  readonly value: Value;
  /** On the clock of performance.now(); Infinity: never. */
  readonly expiresAt: number;
}

export type Outcome = 'equal' | 'written' | 'deleted' | 'conflict';

interface Wish {
  readonly entry: Entry;
  readonly key: string | Buffer;
  /** Undefined: the key is to be absent. */
  readonly item: Item | undefined;
}

export interface WriterParts {
  readonly target: Target;
  readonly ledger: Ledger;
  readonly journal: Journal;
  readonly isDryRun: boolean;
  /** How long a key is tried again. */
  readonly retryMs: number;
}

/** How long Henge remembers a delete. */
export const TOMBSTONE_MS = 3_600_000;
/** The tombstone of a lease lives for 10 s. One with more than this left is that of a delete. */
const LEASE_MS_MAX = 15_000;
/** Lifetimes that differ by less are equal: both were measured over a network. */
const TTL_TOLERANCE_MS = 250;
const RETRY_PAUSE_MS = 100;
const NO_INTENT = 0;
const DELETION = 1;

export const millisecondsOf = (version: Version): number => Number.parseInt(version.slice(8, 20), 16);
const intentOf = ({ encoding, bytes }: Pick<Value, 'encoding' | 'bytes'>): number =>
  Math.max(crc32(bytes, encoding), DELETION + 1);

export class Writer {
  constructor(private readonly parts: WriterParts) {}

  /** Two calls for one key must not overlap. @throws HengeError, Failure */
  async apply(wish: Wish): Promise<Outcome> {
    for (let giveUpAt: number | undefined; ; ) {
      let failure: HengeError | undefined;
      try {
        const outcome = await this.#attempt(wish);
        if (outcome === 'conflict') this.#yield(wish.entry);
        if (outcome !== undefined) return outcome;
      } catch (error) {
        if (!(error instanceof HengeError && error.retryable)) throw error;
        failure = error;
      }
      // The first lost race is usual, such as with the key's own expiry.
      if (giveUpAt !== undefined || failure !== undefined) await sleep(RETRY_PAUSE_MS);
      giveUpAt ??= performance.now() + this.parts.retryMs;
      if (performance.now() > giveUpAt) throw failure ?? new HengeError('NOT_READY', 'a node keeps refusing a write');
    }
  }

  /** Undefined: the key changed in Henge between the read and the write. */
  async #attempt({ entry, key, item: wished }: Wish): Promise<Outcome | undefined> {
    const held = await this.parts.target.read(key);
    const item = wished !== undefined && wished.expiresAt > performance.now() ? wished : undefined;
    const wish = { entry, key, item };
    return await (held.isPresent ? this.#replace(wish, held) : this.#create(wish, held));
  }

  async #replace(wish: Wish, held: Held): Promise<Outcome | undefined> {
    const { ledger, target, isDryRun } = this.parts;
    const { entry, key, item } = wish;
    const intent = ledger.intentOf(entry);
    if (intent > DELETION && intent === intentOf(held)) this.#confirm(entry, held.version);
    if (item !== undefined && isEqual(item, held)) return 'equal';
    if (held.version > ledger.versionOf(entry)) return 'conflict';
    const outcome = item === undefined ? 'deleted' : 'written';
    if (isDryRun) return outcome;
    await this.#intend(wish);
    const version = await (item === undefined
      ? target.delete(key, held.version)
      : target.write(key, held.version, item.value, ttlOf(item)));
    return version && this.#confirm(entry, version, outcome);
  }

  async #create(wish: Wish, held: Held): Promise<Outcome | undefined> {
    const { ledger, target, isDryRun } = this.parts;
    const { entry, key, item } = wish;
    if (ledger.intentOf(entry) === DELETION) this.#confirm(entry, held.version);
    if (item === undefined) return 'equal';
    // After an intent, the trace may be that of the import's own lease or write. The lease below tells a delete apart.
    const isTrace = held.version > ledger.versionOf(entry) && ledger.intentOf(entry) === NO_INTENT;
    const isRecent = isTrace && millisecondsOf(held.version) > Date.now() - TOMBSTONE_MS;
    if (isRecent && !(await target.wasCleared(key, held.version))) return 'conflict';
    if (isDryRun) return 'written';
    await this.#intend(wish);
    const lease = await target.lease(key);
    if (lease.isPresent) return undefined;
    if (lease.ttlMs > LEASE_MS_MAX && lease.version > ledger.versionOf(entry)) {
      await target.giveBack(key);
      return 'conflict';
    }
    const version = await target.write(key, lease.version, item.value, ttlOf(item));
    return version && this.#confirm(entry, version, 'written');
  }

  #intend({ entry, item }: Wish): Promise<void> {
    this.parts.ledger.setIntent(entry, item === undefined ? DELETION : intentOf(item.value));
    this.parts.journal.note(entry);
    return this.parts.journal.flushed();
  }

  #confirm(entry: Entry, version: Version, outcome?: Outcome): Outcome | undefined {
    const { ledger, journal } = this.parts;
    if (outcome !== undefined || version > ledger.versionOf(entry)) ledger.setVersion(entry, version);
    ledger.setIntent(entry, NO_INTENT);
    journal.note(entry);
    return outcome;
  }

  /** The key stays the app's, also when Henge has forgotten the app's write. */
  #yield(entry: Entry): void {
    const { ledger, journal } = this.parts;
    ledger.setConflict(entry, true);
    ledger.setIntent(entry, NO_INTENT);
    ledger.setVersion(entry, NO_VERSION);
    journal.note(entry);
  }
}

function ttlOf({ expiresAt }: Item): number {
  if (expiresAt === Number.POSITIVE_INFINITY) return 0;
  return Math.min(Math.max(1, Math.round(expiresAt - performance.now())), Limit.TTL_MS_MAX);
}

function isEqual(item: Item, held: Held): boolean {
  if (item.value.encoding !== held.encoding || !item.value.bytes.equals(held.bytes)) return false;
  const ttlMs = ttlOf(item) || Number.POSITIVE_INFINITY;
  return ttlMs === held.ttlMs || Math.abs(ttlMs - held.ttlMs) < TTL_TOLERANCE_MS;
}
