/**
 * The requests for chunks, and for heads that have to be looked at. They are later steps of a call, and each has the
 * call's whole deadline. All large values of a client share a few requests in flight, so that a burst of them neither
 * fills the connections nor delays small requests for long.
 */

import { Encoding, META_BYTES, Opcode, RequestFlag, type ResponseFrame } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';
import type { Key } from '../base/key.js';
import { performance } from '../base/timers.js';
import { Bulk, Mark, ReadFlag, ResultKind } from '../calls/call.js';
import { putTtl, TTL_AT } from '../calls/extras.js';
import { Draft } from '../calls/request.js';
import { ValueSizes } from '../calls/value-sizes.js';
import { copiesOf } from '../routing/quorum.js';
import type { Topology } from '../routing/routes.js';
import { chunkCountOf, decodeHead, type Head } from './head.js';
import { chunkKeyOf } from './keys.js';
import { peel, type Stored } from './layout.js';

/** Chunks that one client reads at a time, and that it writes at a time: 4 MiB each. */
const TRANSFERS_MAX = 16;
/** Requests without a value that are sent at a time. A touch makes a leader send the chunk to its replicas. */
const BATCH_MAX = 32;

/** The part of the request router that large values need. */
export interface Target {
  every(ms: number, run: () => void): () => void;
  /** The nodes' `--max-value`; undefined until a node has said it. */
  readonly valueBytesMax: number | undefined;
  readonly topology?: Topology | undefined;
  issue(draft: Draft): Promise<unknown>;
  known(deadlineMs: number): Promise<void>;
}

/** The call that requests are made for. */
export interface Job {
  /** With the namespace's prefix. */
  readonly key: Key;
  readonly deadlineMs: number;
  /** The level of the call's writes, or of its reads. */
  readonly level: number;
}

/** The item that a key holds. */
export interface Present {
  /** As in a request's extras. */
  readonly version: Buffer;
  /** 0: it never expires. */
  readonly ttlMs: number;
  /** Undefined if it is not a large value. */
  readonly head: Head | undefined;
}

export class Chunks {
  readonly #reads = new Slots();
  readonly #headsBeingRead = new Map<Promise<unknown>, string>();
  readonly #writes = new Slots();
  /** Transfers share a window, except that those of one level must not wait for the copies that another needs. */
  readonly #bulks: Record<string, Bulk> = {};

  constructor(readonly router: Target) {}

  /** The bytes must not change until the promise settles. */
  async put(job: Job, key: Key, bytes: Uint8Array, life: { ttlMs: number; isProtected: boolean }): Promise<void> {
    const draft = expiring(draftFor(Opcode.SET, key, job, ResultKind.DONE), life.ttlMs);
    if (life.isProtected) draft.flags |= RequestFlag.PROTECT;
    draft.value = bytes;
    draft.bulk = this.#bulkOf('write', job);
    await this.#writes.run(() => this.send(draft));
  }

  /** Undefined if the chunk is missing. @throws HengeError CORRUPT_VALUE if it has another size than the head says */
  async get(job: Job, head: Head, index: number): Promise<Buffer | undefined> {
    const bulk = this.#bulkOf('read', job);
    // Reads of an unknown size would wait in another lane, and later chunks would pass them.
    if (bulk.sizes?.meanBytes === 0) bulk.sizes.meanBytes = head.chunkBytes;
    const reading = this.#reads.run(() => this.#read(job, chunkKeyOf(job.key, head, index), 0, bulk));
    this.#headsBeingRead.set(reading, head.id);
    const frame = await reading.finally(() => this.#headsBeingRead.delete(reading));
    const bytes = Math.min(head.chunkBytes, head.bytes - index * head.chunkBytes);
    if (frame === undefined || frame.value.length === bytes) return frame?.value;
    throw new HengeError('CORRUPT_VALUE', `a chunk of a large value has ${frame.value.length} bytes, not ${bytes}`);
  }

  hasAll(job: Job, head: Head): Promise<boolean> {
    return forAll(job, head, async (key) => (await this.#read(job, key, RequestFlag.NO_VALUE)) !== undefined);
  }

  /** False if a chunk is missing. */
  touchAll(job: Job, head: Head, ttlMs: number): Promise<boolean> {
    return forAll(job, head, (key) => this.send(expiring(draftFor(Opcode.TOUCH, key, job, ResultKind.FOUND), ttlMs)));
  }

  /** Ends the protection of the chunks, and gives them this time to live. False if a chunk is missing. */
  unprotectAll(job: Job, head: Head, ttlMs: number): Promise<boolean> {
    return forAll(job, head, async (key) => {
      const touch = (ms: number) => this.send(expiring(draftFor(Opcode.TOUCH, key, job, ResultKind.FOUND), ms));
      return (await touch(0)) && (ttlMs === 0 || touch(ttlMs));
    });
  }

  /** Never fails: a chunk that cannot be deleted expires, or is evicted, since nobody reads it. */
  async deleteAll(job: Job, head: Head): Promise<void> {
    const reads = [...this.#headsBeingRead].flatMap(([reading, id]) => (id === head.id ? [reading] : []));
    if (reads.length > 0) await Promise.allSettled(reads);
    const atOne = { ...job, level: 0 };
    const endAt = performance.now() + job.deadlineMs;
    await forAll(job, head, (key) =>
      this.send(draftFor(Opcode.DELETE, key, atOne, ResultKind.FOUND)).then(
        () => true,
        () => performance.now() < endAt,
      ),
    );
  }

  /** Asks the leader for the key's item. The request is issued before this returns. */
  async present(job: Job): Promise<Present | undefined> {
    const frame = await this.#read({ ...job, level: ReadFlag.PRIMARY }, job.key, RequestFlag.WANT_META);
    if (frame === undefined) return undefined;
    const { encoding, extras, value } = frame;
    if (extras.length < META_BYTES) throw new HengeError('PROTOCOL', 'an answer lacks the version that was asked for');
    return {
      version: extras.subarray(0, 16),
      ttlMs: Number(extras.readBigUInt64LE(16)),
      head: headIn({ encoding, bytes: value }),
    };
  }

  /** Deletes the chunks of a head, unless the key may still hold it: then the result is false. Never fails. */
  async release(job: Job, head: Head): Promise<boolean> {
    const isGone = await this.#isReplaced(job, head).catch(() => false);
    if (isGone) await this.deleteAll(job, head);
    return isGone;
  }

  /**
   * Deletes a value that has lost a chunk, so that the key is missing for every kind of call. Never fails. False: the
   * value is whole after all, and the miss was that of a replica.
   */
  async drop(job: Job, head: Head): Promise<boolean> {
    try {
      const present = await this.present(job);
      if (present?.head?.id !== head.id) return true;
      if (await forAll(job, head, async (key) => (await this.#confirm(job, key)) !== undefined)) return false;
      const draft = draftFor(Opcode.DELETE, job.key, { ...job, level: 0 }, ResultKind.FOUND);
      draft.flags |= RequestFlag.IF_VERSION;
      draft.extrasBytes = present.version.copy(draft.extras);
      if (await this.send(draft)) await this.deleteAll(job, head);
    } catch {
      // The user may only read, or copies are away. The value is a miss all the same.
    }
    return true;
  }

  async send<T = boolean>(draft: Draft): Promise<T> {
    return this.router.issue(draft) as Promise<T>;
  }

  /** Fetches no value that cannot be a head. */
  async #isReplaced(job: Job, head: Head): Promise<boolean> {
    const item = await this.#read({ ...job, level: ReadFlag.PRIMARY }, job.key, RequestFlag.NO_VALUE);
    if (item === undefined) return (await this.#confirm(job, job.key)) === undefined;
    const mayBeLarge = item.encoding === Encoding.CHUNKED || item.encoding === Encoding.TAGGED;
    return !mayBeLarge || (await this.present(job))?.head?.id !== head.id;
  }

  /**
   * Asks whether a key is really missing, before something is deleted for that reason. Any other miss may be that of a
   * replica that is behind, or of a stand-in for copies that will return.
   * @throws HengeError NOT_ENOUGH_REPLICAS
   */
  async #confirm(job: Job, key: Key): Promise<ResponseFrame | undefined> {
    const copies = copiesOf(this.router.topology);
    if (copies === 'short') throw new HengeError('NOT_ENOUGH_REPLICAS', 'too few copies are there to confirm a miss');
    const level = copies === 'alone' ? ReadFlag.PRIMARY : ReadFlag.QUORUM;
    const draft = draftFor(Opcode.GET, key, { ...job, level }, ResultKind.RAW);
    draft.flags |= RequestFlag.NO_VALUE;
    draft.marks |= Mark.AWAITS_NO_COPIES;
    return this.send(draft);
  }

  #bulkOf(direction: 'read' | 'write', { level }: Job): Bulk {
    const name = `${direction} ${level}`;
    // Chunks say nothing about the values whose keys have the same prefix.
    this.#bulks[name] ??= Object.assign(new Bulk(true), { sizes: new ValueSizes() });
    return this.#bulks[name];
  }

  async #read(job: Job, key: Key, flags: number, bulk?: Bulk): Promise<ResponseFrame | undefined> {
    const draft = draftFor(Opcode.GET, key, job, ResultKind.RAW);
    draft.flags |= flags;
    draft.bulk = bulk;
    const frame = await this.send<ResponseFrame | undefined>(draft);
    // A replica may have the head before it has the chunks.
    if (frame !== undefined || job.level !== ReadFlag.NEAREST) return frame;
    return this.#read({ ...job, level: ReadFlag.PRIMARY }, key, flags, bulk);
  }
}

/** It may wait for its turn, so it has a draft of its own. It is not hedged: a replica's miss is no lost chunk. */
function draftFor(opcode: number, key: Key, { deadlineMs, level }: Job, resultKind: ResultKind): Draft {
  const draft = new Draft().begin(opcode, key, resultKind, deadlineMs);
  draft.flags = level;
  return draft;
}

function expiring(draft: Draft, ttlMs: number): Draft {
  draft.extrasBytes = 8;
  putTtl(draft, TTL_AT, ttlMs);
  return draft;
}

/** Asks for every chunk, batch by batch, until a result is false. No request is in flight when it settles. */
async function forAll(job: Job, head: Head, ask: (key: Key) => Promise<boolean>): Promise<boolean> {
  const count = chunkCountOf(head);
  for (let from = 0; from < count; from += BATCH_MAX) {
    const length = Math.min(BATCH_MAX, count - from);
    const responses = Array.from({ length }, (_, i) => ask(chunkKeyOf(job.key, head, from + i)));
    await Promise.allSettled(responses);
    if ((await Promise.all(responses)).includes(false)) return false;
  }
  return true;
}

/** The head in an item or its wrapper; undefined if it is not a large value. */
export function headIn(item: Stored): Head | undefined {
  try {
    const { inner } = peel(item);
    return inner.encoding === Encoding.CHUNKED ? decodeHead(inner.bytes) : undefined;
  } catch {
    // A corrupt value names no chunks, and must not keep its key from being written or deleted.
    return undefined;
  }
}

/** Runs at most TRANSFERS_MAX requests at a time, in the order of their arrival. */
class Slots {
  #running = 0;
  readonly #waiting: (() => void)[] = [];

  async run<T>(request: () => Promise<T>): Promise<T> {
    if (this.#running < TRANSFERS_MAX) this.#running++;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      return await request();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#running--;
      else next();
    }
  }
}
