/**
 * Appends to this region's log, and trims it (docs/internals/replication.md, rule 43).
 *
 *   store batch N if it is absent ─▶ move the head on if it is unchanged ─▶ publish the batch
 *
 * Two relays may run at once. Only one of them can store a batch or move the head, and a relay that finds the batch of
 * another one adopts it. So a batch that a follower may have seen is never replaced.
 */
import { z } from 'zod';
import type { Version } from '../client/index.js';
import type { LogPosition } from '../cluster/index.js';
import { batchKey, HEAD_KEY, LOG_PREFIX } from './keys.js';
import { type Batch, batchIn, encodeBatch, isAt, positionAfter } from './log-records.js';
import { freshId, nowMs } from './surroundings.js';
import { DEADLINE_MS, Head, unchanged, type Vault } from './vault.js';
import { allEnded } from './walks.js';

/** Batches that are deleted at once. */
const TRIM_MAX = 4_096;
/** Publishing only saves time, so batches are left out while this many are under way. */
const PUBLISHING_MAX = 256;

export interface LogSurroundings {
  readonly random: () => number;
  readonly wallMs: () => number;
}

export class LogWriter {
  /** As this relay wrote it last. */
  head: Head | undefined;
  /** Undefined: the head must be read. */
  #known: { readonly head: Head; readonly version: Version } | undefined;
  /** The log has all changes that were acknowledged before this time. */
  #completeAtMs: number | undefined;
  #first: LogPosition | undefined;
  #publishing = 0;

  constructor(
    private readonly vault: Vault,
    private readonly env: LogSurroundings,
  ) {}

  /** Appends the records, if there are any, and renews the head. After an error they may have been appended. */
  async append(records: Buffer, completeAtMs: number | undefined): Promise<void> {
    try {
      let isDone = false;
      while (!isDone) {
        const head = await this.#load();
        const own = { number: head.end.number, id: freshId(this.env.random), previous: head.end.id, records };
        const batch = records.length === 0 ? undefined : await this.#store(own, head.end);
        isDone = batch === undefined || batch === own;
        await this.#commit(
          batch === undefined ? head.end : positionAfter(head.end, batch),
          isDone ? completeAtMs : undefined,
        );
        if (batch !== undefined) this.#publish(batch);
      }
    } catch (error) {
      this.#known = undefined;
      throw error;
    }
  }

  /** Deletes the batches before a position, which the next head then begins with. A crash in between does no harm. */
  async trim(until: LogPosition): Promise<void> {
    const { first, end } = this.head ?? {};
    if (first === undefined || end === undefined || until.number > end.number) return;
    for (let from = Math.max(first.number, this.#first?.number ?? 0); from < until.number; from += TRIM_MAX) {
      const numbers = Array.from({ length: Math.min(TRIM_MAX, until.number - from) }, (_, at) => from + at);
      await allEnded(numbers.map((number) => this.vault.cache.delete(batchKey(number), { deadlineMs: DEADLINE_MS })));
    }
    this.#first = until;
  }

  /** A new log begins at a number that no earlier one has reached. */
  async #load(): Promise<Head> {
    if (this.#known !== undefined) return this.#known.head;
    const askedAtMs = nowMs();
    const found = await this.vault.read(HEAD_KEY, Head);
    if (found?.value !== undefined) {
      const { behindMs } = found.value;
      this.#completeAtMs = behindMs === null ? undefined : askedAtMs - found.ageMs - behindMs;
      this.#known = { head: found.value, version: found.version };
      return found.value;
    }
    const start = { number: Math.floor(this.env.wallMs()) * 1_000, id: freshId(this.env.random), offset: 0 };
    this.#completeAtMs = undefined;
    return this.#write({ first: start, end: start, behindMs: null }, found?.version);
  }

  /** Resolves to the batch that has this position. */
  async #store(own: Batch, at: LogPosition): Promise<Batch> {
    const [key, bytes] = [batchKey(own.number), encodeBatch(own)];
    if (await this.vault.write(key, bytes, { ifAbsent: true })) return own;
    const found = await this.vault.read(key, z.unknown());
    const other = batchIn(found?.value);
    if (isAt(other, at)) return other;
    // It is left over from a log that went back, so no follower is on its chain.
    if (await this.vault.write(key, bytes, unchanged(found?.version))) return own;
    throw overtaken();
  }

  async #commit(end: LogPosition, completeAtMs: number | undefined): Promise<void> {
    const { head, version } = this.#known as { head: Head; version: Version };
    const wanted = this.#first;
    const isTrimmed = wanted !== undefined && wanted.number > head.first.number && wanted.number <= end.number;
    const atMs =
      completeAtMs === undefined ? this.#completeAtMs : Math.max(completeAtMs, this.#completeAtMs ?? completeAtMs);
    const behindMs = atMs === undefined ? null : Math.ceil(nowMs() - atMs);
    await this.#write({ first: isTrimmed ? wanted : head.first, end, behindMs }, version);
    this.#completeAtMs = atMs;
  }

  async #write(head: Head, before: Version | undefined): Promise<Head> {
    const version = await this.vault.writeTimed(HEAD_KEY, head, unchanged(before));
    if (version === undefined) throw overtaken();
    this.head = head;
    this.#known = { head, version };
    return head;
  }

  #publish(batch: Batch): void {
    if (this.#publishing >= PUBLISHING_MAX) return;
    this.#publishing++;
    const end = (): void => void this.#publishing--;
    // Followers read what they were not sent.
    this.vault.cache.publish(LOG_PREFIX, encodeBatch(batch), { deadlineMs: DEADLINE_MS }).then(end, end);
  }
}

const overtaken = (): Error => new Error('another node writes the log too');
