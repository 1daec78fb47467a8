/**
 * Finds the notes that nodes write for shared keys (native/commands/region_notes.h), and deletes those that are logged.
 *
 * A note's key is all of it, so events bring new notes at once. Whenever events may have been missed, as with each
 * epoch, a walk over all copies finds the rest. Between the notes stand marks: once the notes before a mark are in the
 * log, so is every change that was acknowledged before its time.
 */
import { appNow, type Moment } from '../client/base/moment.js';
import { Henge, type Version } from '../client/index.js';
import type { Watcher } from '../client/routing/watches.js';
import { EventKind } from '../protocol/index.js';
import { NOTE_PREFIX } from './keys.js';
import { Bell, Loops, nowMs, sleep, type Troubles } from './surroundings.js';
import { DEADLINE_MS, deadlineAfter } from './vault.js';
import { walkAll } from './walks.js';

const PREFIX = Buffer.from(NOTE_PREFIX);
/** A hash tag of two bytes and its brace follow the prefix. */
const BODY_AT = PREFIX.length + 3;
const RECORDS_AT = BODY_AT + 8;
const LOSS = 'L'.charCodeAt(0);
/** Notes between being found and being deleted. Further ones stay in the cluster, for a later walk. */
const KNOWN_BYTES_MAX = 8 * 2 ** 20;
const DELETES_MAX = 16_384;
/** A walk visits every key, so it pauses as long as it took. Without a cause it runs this rarely. */
const WALK_EVERY_MS = 600_000;
const WALK_PAUSE_MS_MIN = 20;
const RETRY_MS = 250;
const NO_VERSION = '0'.repeat(28) as Version;

export interface Taken {
  readonly keys: readonly Buffer[];
  /** The log records of the ordinary notes. */
  readonly records: Buffer;
  /** Some changes were not noted. */
  readonly hasGap: boolean;
  /** This cluster may have lost acknowledged writes. */
  readonly hasLoss: boolean;
  /** With these notes the log is complete up to this time. */
  readonly completeAtMs: number | undefined;
}

const isGapNote = (key: Buffer): boolean => key.length < RECORDS_AT;
const isLossNote = (key: Buffer): boolean => isGapNote(key) && key[BODY_AT] === LOSS;

export class Notes implements Watcher {
  readonly prefixes = [PREFIX];
  readonly #loops = new Loops();
  readonly #walkBell = new Bell();
  /** Notes and marks. */
  #queue: (Buffer | number)[] = [];
  /** The keys of ordinary notes until they are deleted, and of gap notes while they are in the queue. */
  readonly #known = new Set<string>();
  #knownBytes = 0;
  #deletes = 0;
  #gaps = 1;
  /** The count of gaps when the last complete walk began. */
  #gapsWalked = 0;
  #isWhole = false;
  #heardAtMs: number | undefined;

  constructor(
    private readonly cache: Henge,
    private readonly onNews: () => void,
    private readonly troubles: Troubles,
  ) {
    Henge.routerOf(cache).watches.add(this);
    this.#loops.run(
      () => this.#walk(),
      { ms: 0, failedMs: 4 * RETRY_MS },
      (error) => troubles.note('walk', error),
    );
  }

  close(): void {
    this.#loops.isClosed = true;
    this.#walkBell.ring();
    Henge.routerOf(this.cache).watches.remove(this);
  }

  get hasMore(): boolean {
    return this.#queue.length > 0;
  }

  /** Too many deletes are under way to take more notes. */
  get isCongested(): boolean {
    return this.#deletes >= DELETES_MAX;
  }

  /** Takes the oldest notes, until they have this many bytes. */
  take(bytesMax: number): Taken {
    if (this.#heardAtMs !== undefined && this.#gapsWalked === this.#gaps) this.#queue.push(this.#heardAtMs);
    this.#heardAtMs = undefined;
    const keys: Buffer[] = [];
    let [count, bytes] = [0, 0];
    let completeAtMs: number | undefined;
    for (; count < this.#queue.length && bytes < bytesMax; count++) {
      const item = this.#queue[count] as Buffer | number;
      if (typeof item === 'number') completeAtMs = Math.max(completeAtMs ?? item, item);
      else bytes += keys[keys.push(item) - 1]?.length ?? 0;
    }
    this.#queue = this.#queue.slice(count);
    const gapNotes = keys.filter(isGapNote);
    for (const key of gapNotes) this.#forget(key);
    const hasLoss = gapNotes.some(isLossNote);
    const records = Buffer.concat(keys.map((key) => key.subarray(RECORDS_AT)));
    return { keys, records, hasGap: gapNotes.length > 0, hasLoss, completeAtMs };
  }

  /**
   * Call this before the notes are logged, and the function that it gives afterwards. A gap note is written again for
   * each change that it stands for, so only the version from before may be deleted.
   */
  async prepareToDelete({ keys }: Taken): Promise<() => void> {
    const versionOf = async (key: Buffer): Promise<Version> =>
      (await this.cache.getEntry(key, { deadlineMs: DEADLINE_MS, uncounted: true }))?.version ?? NO_VERSION;
    const gapNotes = keys.filter(isGapNote);
    const versions = await Promise.all(gapNotes.map(versionOf));
    return () => {
      for (const key of keys) if (!isGapNote(key)) this.#delete(key, {});
      for (const [at, key] of gapNotes.entries()) this.#delete(key, { ifVersion: versions[at] as Version });
    };
  }

  /** False if the loss notes are deleted by now: during a hand-over, another relay may have acted on them. */
  async hasOpenLoss({ keys }: Taken): Promise<boolean> {
    return (await Promise.all(keys.filter(isLossNote).map((key) => this.#mayExist(key)))).includes(true);
  }

  happened(kind: number, key: Buffer): void {
    if (kind !== EventKind.WRITTEN) return;
    if (this.#knownBytes < KNOWN_BYTES_MAX) this.#add(key);
    else this.gap(this.#isWhole);
  }

  heard({ monotonicMs }: Moment): void {
    this.#heardAtMs = nowMs() - (appNow() - monotonicMs);
    this.onNews();
  }

  gap(isWhole: boolean): void {
    this.#isWhole = isWhole;
    this.#heardAtMs = undefined;
    this.#gaps++;
    this.#walkBell.ring();
  }

  ended(): void {
    this.#isWhole = false;
  }

  #add(key: Buffer): void {
    const name = key.toString('latin1');
    if (this.#known.has(name)) return;
    this.#known.add(name);
    this.#knownBytes += key.length;
    this.#queue.push(Buffer.from(key));
    this.onNews();
  }

  /**
   * A former stand-in keeps its items for a while, and gets no deletes. Its loss note would clear the regions after
   * each walk. Skipping is safe only for these notes, since a leader that may have lost one writes another (rule 42).
   */
  async #addUnlessDeleted(key: Buffer): Promise<void> {
    if (await this.#mayExist(key)) this.#add(key);
  }

  #mayExist(key: Buffer): Promise<boolean> {
    const read = this.cache.getEntry(key, { read: 'quorum', deadlineMs: DEADLINE_MS, uncounted: true });
    // A failed read proves nothing.
    return read.then(Boolean, () => true);
  }

  #forget(key: Buffer): void {
    if (this.#known.delete(key.toString('latin1'))) this.#knownBytes -= key.length;
  }

  #delete(key: Buffer, condition: { readonly ifVersion?: Version }, deadlineMs = DEADLINE_MS): void {
    const beganAtMs = nowMs();
    this.#deletes++;
    const end = (): void => {
      this.#deletes--;
      if (!isGapNote(key)) this.#forget(key);
    };
    // The slot's leader is failing. Otherwise a walk would find the note, and it would cross twice.
    const again = async (): Promise<void> => {
      const tookMs = nowMs() - beganAtMs;
      await sleep(RETRY_MS);
      this.#deletes--;
      if (!this.#loops.isClosed) this.#delete(key, condition, deadlineAfter(tookMs));
    };
    this.cache.delete(key, { ...condition, deadlineMs }).then(end, again);
  }

  /** While some node sends no events, only walks find its notes. A node that does not respond fails the walk. */
  async #walk(): Promise<void> {
    if (this.#gapsWalked === this.#gaps) await this.#walkBell.wait(this.#isWhole ? WALK_EVERY_MS : 4 * RETRY_MS);
    if (this.#loops.isClosed) return;
    const router = Henge.routerOf(this.cache);
    await router.known(DEADLINE_MS);
    const [gaps, isWhole, beganAtMs, epoch] = [this.#gaps, this.#isWhole, nowMs(), router.topology?.epoch];
    await walkAll(this.cache, PREFIX, async (keys) => {
      while (this.#knownBytes >= KNOWN_BYTES_MAX && !this.#loops.isClosed) await sleep(WALK_PAUSE_MS_MIN);
      for (const key of keys) if (!isLossNote(key)) this.#add(key);
      await Promise.all(keys.filter(isLossNote).map((key) => this.#addUnlessDeleted(key)));
    });
    // In another epoch a note may have moved from a node that was not walked yet to one that was.
    if (isWhole && this.#isWhole && router.topology?.epoch === epoch) this.#queue.push(beganAtMs);
    if (isWhole) this.#gapsWalked = gaps;
    this.troubles.end('walk');
    this.onNews();
    await sleep(Math.max(isWhole ? WALK_PAUSE_MS_MIN : RETRY_MS, nowMs() - beganAtMs));
  }
}
