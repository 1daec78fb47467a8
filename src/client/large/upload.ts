/**
 * Writes the chunks of one value. They get a short life at first, so that a writer that dies leaves nothing for long.
 * Just before the head is written, `seal` gives them their real life, and thereby checks that all are still there.
 *
 * A full node keeps an item until other writes have taken a tenth of its memory. An upload that is larger or slower
 * than that needs a guard: its chunks are protected until they are sealed. The protected share is meant for items such
 * as sessions, so an upload that finds it full gives back what it holds, and goes on without a guard.
 */

import { randomBytes } from 'node:crypto';
import { Limit } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';
import { type Chunks, type Job, WINDOW } from './chunks.js';
import { chunkCountOf, type Head, ID_BYTES } from './head.js';
import { chunkKeyOf, hasHashTag } from './keys.js';

/** The largest chunk: a request for it takes about a millisecond, and leaves room for others. */
export const CHUNK_BYTES_MAX = 262_144;
/** The life of a chunk that has no head yet, and the pause between its renewals. */
const UNSEALED_MS = 600_000;
const RENEW_MS = 180_000;
const TIMEOUTS: ReadonlySet<unknown> = new Set(['DEADLINE', 'UNREACHABLE', 'NOT_READY', 'NOT_ENOUGH_REPLICAS']);
/** Chunks outlive their head by this time and a deadline: they are sealed before it, and read after it. */
const GRACE_MS = 10_000;

/** `always`: the caller asked for protection. `guard`: until the chunks are sealed, if the nodes can. */
export type Protection = 'always' | 'guard' | 'none';

/** The time to live of the chunks of a head that has this one. */
export const chunkTtlMsOf = (ttlMs: number, { deadlineMs }: Job): number =>
  ttlMs === 0 ? 0 : Math.min(ttlMs + GRACE_MS + deadlineMs, Limit.TTL_MS_MAX);

export class Upload {
  /** The upload could not be sealed, because a chunk was evicted. */
  hasLostChunks = false;
  /** The head was written, or may have been. */
  mayHaveHead = false;
  /** The head of the chunks so far. */
  head: Head;
  #protection: Protection;
  /** Some chunks may have a protection that has to end. */
  #isGuarded = false;
  #isShareFull = false;
  #hasTimedOut = false;
  readonly #inFlight: Promise<void>[] = [];
  #renewing: Promise<unknown> | undefined;
  readonly #endRenewal: () => void;

  constructor(
    private readonly chunks: Chunks,
    private readonly job: Job,
    shape: Pick<Head, 'chunkBytes' | 'encoding' | 'freshUntil'>,
    protection: Protection,
  ) {
    this.head = { ...shape, id: randomBytes(ID_BYTES).toString('hex'), bytes: 0, isSpread: hasHashTag(job.key) };
    this.#protection = protection;
    this.#endRenewal = chunks.cluster.clock.every(RENEW_MS, () => this.#renew());
  }

  /** Sends the next chunk, which must not change afterwards. Resolves when there is room for another one. */
  async add(bytes: Uint8Array): Promise<void> {
    const index = chunkCountOf(this.head);
    this.head = { ...this.head, bytes: this.head.bytes + bytes.length };
    if (index === 0 && this.head.isSpread) return this.#putFirst(bytes);
    const put = this.#put(index, bytes);
    // The error is reported when this chunk's turn to be awaited comes.
    put.catch(() => undefined);
    this.#inFlight.push(put);
    if (this.#inFlight.length >= WINDOW) await this.#inFlight.shift();
    if (!this.#isShareFull) return;
    await this.#flush();
    this.#isShareFull = false;
    if (this.#isGuarded && !(await this.#endGuard(UNSEALED_MS))) throw evictedError();
  }

  async addAll(bytes: Uint8Array): Promise<void> {
    const { chunkBytes } = this.head;
    try {
      for (let at = 0; at < bytes.length; at += chunkBytes) await this.add(bytes.subarray(at, at + chunkBytes));
    } catch (error) {
      throw unapplied(error);
    }
  }

  /** Makes the chunks outlive a head with this time to live. @throws HengeError OUT_OF_MEMORY if one is missing */
  async seal(ttlMs: number): Promise<void> {
    this.#endRenewal();
    await this.#flush();
    const chunkTtlMs = chunkTtlMsOf(ttlMs, this.job);
    const sealing = this.#isGuarded
      ? this.#endGuard(chunkTtlMs)
      : this.chunks.touchAll(this.job, this.head, chunkTtlMs);
    this.hasLostChunks = !(await sealing);
    if (this.hasLostChunks) throw evictedError();
  }

  /** Deletes the chunks, unless a head may name them. Never fails. */
  async end(): Promise<void> {
    this.#endRenewal();
    if (this.mayHaveHead) return;
    const ended = Promise.allSettled(this.#inFlight.splice(0));
    const deleted = ended.then(() => this.chunks.deleteAll(this.job, this.head));
    // The caller must not wait for a second deadline. Chunks that stay behind expire.
    if (!this.#hasTimedOut) await deleted;
  }

  async #flush(): Promise<void> {
    while (this.#inFlight.length > 0) await this.#inFlight.shift();
    await this.#renewing;
  }

  #endGuard(ttlMs: number): Promise<boolean> {
    this.#isGuarded = false;
    return this.chunks.unprotectAll(this.job, this.head, ttlMs);
  }

  #renew(): void {
    // The last chunks may be on their way, and `seal` finds out whether any is missing.
    this.#renewing = this.chunks.touchAll(this.job, this.head, UNSEALED_MS).catch(() => undefined);
  }

  /** A user whose prefix contains the hash tag has no right to keys without it. */
  async #putFirst(bytes: Uint8Array): Promise<void> {
    try {
      await this.#put(0, bytes);
    } catch (error) {
      if (!(error instanceof HengeError) || error.code !== 'REFUSED') throw error;
      this.head = { ...this.head, isSpread: false };
      await this.#put(0, bytes);
    }
  }

  async #put(index: number, bytes: Uint8Array): Promise<void> {
    const protection = this.#protection;
    const life = { ttlMs: UNSEALED_MS, isProtected: protection !== 'none' };
    try {
      await this.chunks.put(this.job, chunkKeyOf(this.job.key, this.head, index), bytes, life);
      if (protection === 'guard') this.#isGuarded = true;
    } catch (error) {
      const code = error instanceof HengeError ? error.code : undefined;
      this.#hasTimedOut ||= TIMEOUTS.has(code);
      if (protection !== 'guard' || code !== 'PROTECTED_FULL') throw error;
      this.#protection = 'none';
      this.#isShareFull = true;
      await this.#put(index, bytes);
    }
  }
}

export const evictedError = (): HengeError =>
  new HengeError(
    'OUT_OF_MEMORY',
    'a node lost chunks of a large value before all were written, so the value was not stored. ' +
      'A clear may have deleted them. If the nodes are full, raise --memory or --max-protected',
  );

/** The error of a step before the head was written: whatever became of that step, the key has its old value. */
export function unapplied(error: unknown): unknown {
  if (!(error instanceof HengeError) || !error.maybeApplied) return error;
  return new HengeError(error.code, `${error.message}; the large value was not stored`, { cause: error });
}
