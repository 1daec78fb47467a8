/**
 * Reads another region's log in order, and knows when that is impossible (docs/internals/replication.md, rule 44).
 *
 * New batches are published, and so arrive after half a round trip. The head is read four times a second; it shows
 * which batches did not arrive, and how complete the log is. Only reads of a majority can prove a gap.
 */
import { z } from 'zod';
import type { Subscription } from '../client/index.js';
import type { LogPosition } from '../cluster/index.js';
import { batchKey, LOG_PREFIX } from './keys.js';
import { type Batch, batchIn, isAt, positionAfter } from './log-records.js';
import { ORIGIN_DEADLINE_MS, type Origin } from './origin.js';
import { Loops, nowMs, sleep, type Troubles } from './surroundings.js';
import { type Head, Vault } from './vault.js';

const LOOK_MS = 250;
/** A head may overtake its last batches. Asking for them would hold up the replay for a whole round trip. */
const OVERTAKEN_MS = 50;
const LISTEN_AGAIN_MS = 1_000;
/** Published batches that wait for earlier ones. Further ones are read later. */
const PUSHED_BYTES_MAX = 16 * 2 ** 20;
/** Batches that are asked for at once, and about their bytes. */
const FETCH_MAX = 2_048;
const FETCH_BYTES = 2 ** 20;

export const Gaps = {
  TRIMMED: 'its log was full or was lost, and no longer reaches back far enough',
  MISSING: 'a part of its log is missing',
  CHANGED: 'its log was lost, or went back',
};

interface Sighting {
  readonly head: Head;
  /** The reader's position when it asked. */
  readonly from: LogPosition | undefined;
  /** The log up to the head's end has all changes that were acknowledged before this time. */
  readonly completeAtMs: number | undefined;
}

export type Reading = { readonly batches: readonly Batch[] } | { readonly gap: string };

export class LogReader {
  /** The next batch to read. Only the reader's owner moves it. */
  position: LogPosition | undefined;
  readonly #vault: Vault;
  readonly #loops = new Loops();
  readonly #pushed = new Map<number, Batch>();
  #pushedBytes = 0;
  #latest: Sighting | undefined;
  /** The oldest sighting whose end has not been reached. Under load the latest one may never be. */
  #goal: Sighting | undefined;
  #subscription: Subscription | undefined;

  constructor(
    private readonly origin: Origin,
    private readonly onNews: () => void,
    private readonly troubles: Troubles,
  ) {
    this.#vault = new Vault(origin.cache, ORIGIN_DEADLINE_MS);
    this.#loops.run(
      () => this.look(),
      { ms: LOOK_MS },
      (error) => troubles.note('head', error),
    );
    // The reads of the head report an origin that cannot be reached.
    this.#loops.run(
      () => this.#listen(),
      { ms: LISTEN_AGAIN_MS },
      () => {},
    );
  }

  close(): void {
    this.#loops.isClosed = true;
    this.#subscription?.close();
  }

  /** Bytes of the log that are known and not read yet. */
  get backlogBytes(): number {
    const [end, at] = [this.#latest?.head.end, this.position];
    return end === undefined || at === undefined ? 0 : Math.max(0, end.offset - at.offset);
  }

  /** Reads the head, and resolves to the end of the log. */
  async look(): Promise<LogPosition> {
    const [askedAtMs, from] = [nowMs(), this.position];
    const found = await this.#vault.readHead();
    if (found === undefined) throw new Error('it has no log');
    const { behindMs, end } = found.value;
    const completeAtMs = behindMs === null ? undefined : askedAtMs - found.ageMs - behindMs;
    if (from !== undefined && end.number > (this.position ?? from).number) await sleep(OVERTAKEN_MS);
    this.#latest = { head: found.value, from, completeAtMs };
    this.#goal ??= this.#latest;
    this.troubles.end('head');
    this.onNews();
    return end;
  }

  /** Goes on at another position. What was seen before says nothing about it. */
  jumpTo(position: LogPosition): void {
    this.position = position;
    this.#latest = undefined;
    this.#goal = undefined;
  }

  /** The time before which all of the origin's changes come before the position, if there is news of that. */
  takeCompleteAtMs(): number | undefined {
    const isReached = ({ head: { end }, from }: Sighting): boolean =>
      from !== undefined && this.position !== undefined && end.number <= this.position.number && fits(end, from);
    const reached = [this.#latest, this.#goal].find((one) => one !== undefined && isReached(one));
    if (reached !== undefined || this.#goal?.from === undefined) this.#goal = undefined;
    return reached?.completeAtMs;
  }

  /** The batches from the position on, as far as they can be had now. */
  async read(at: LogPosition): Promise<Reading> {
    const pushed = this.#takePushed(at);
    const latest = this.#latest;
    if (pushed.length > 0 || latest === undefined) return { batches: pushed };
    const { first, end } = latest.head;
    if (latest.from !== undefined && !fits(end, latest.from)) return { gap: Gaps.CHANGED };
    if (end.number === at.number && end.id !== at.id) return { gap: Gaps.CHANGED };
    if (end.number <= at.number) return { batches: [] };
    return first.number > at.number ? { gap: Gaps.TRIMMED } : this.#fetch(at, end);
  }

  async #fetch(at: LogPosition, end: LogPosition): Promise<Reading> {
    const behind = end.number - at.number;
    const fitting = Math.ceil((behind * FETCH_BYTES) / Math.max(1, end.offset - at.offset));
    const reads = Array.from({ length: Math.min(behind, fitting, FETCH_MAX) }, (_, index) => {
      const known = this.#pushed.get(at.number + index);
      if (known !== undefined && index > 0) return known;
      // The first one is read again below, and reports the failure.
      return this.#vault.read(batchKey(at.number + index), z.unknown(), false).then(
        (found) => batchIn(found?.value),
        () => undefined,
      );
    });
    const found = await Promise.all(reads);
    if (!isAt(found[0], at)) found[0] = batchIn((await this.#vault.read(batchKey(at.number), z.unknown()))?.value);
    const batches = chainOf(at, (number) => found[number - at.number]);
    return batches.length > 0 ? { batches } : { gap: found[0] === undefined ? Gaps.MISSING : Gaps.CHANGED };
  }

  #takePushed(at: LogPosition): Batch[] {
    for (const [number, { records }] of this.#pushed) {
      if (number >= at.number) continue;
      this.#pushed.delete(number);
      this.#pushedBytes -= records.length;
    }
    return chainOf(at, (number) => this.#pushed.get(number));
  }

  async #listen(): Promise<void> {
    this.#subscription = this.origin.cache.subscribe(LOG_PREFIX);
    for await (const event of this.#subscription) {
      const batch = event.kind === 'message' ? batchIn(event.value) : undefined;
      if (batch === undefined || this.#pushedBytes >= PUSHED_BYTES_MAX || this.#pushed.has(batch.number)) continue;
      this.#pushed.set(batch.number, batch);
      this.#pushedBytes += batch.records.length;
      this.onNews();
    }
  }
}

/** Whether a log that ends here may contain a position that was reached before the end was read. */
const fits = (end: LogPosition, from: LogPosition): boolean =>
  end.number > from.number || (end.number === from.number && end.id === from.id);

function chainOf(from: LogPosition, batchAt: (number: number) => Batch | undefined): Batch[] {
  const batches: Batch[] = [];
  for (let at = from, batch = batchAt(at.number); isAt(batch, at); batch = batchAt(at.number)) {
    batches.push(batch);
    at = positionAfter(at, batch);
  }
  return batches;
}
