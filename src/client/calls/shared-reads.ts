/**
 * Lets equal reads share one request for as long as it is not sent. The node runs the request after all of them began,
 * so each gets a response that its own request could have got, at any read level. A write of the key ends the sharing.
 *
 *   hash of the key ──▶ #heads ──▶ entry ──#next──▶ older entry       entries: the reads since the last reset
 *
 * The table is not a Map, because nearly all reads are distinct: entries are places in arrays, and are dropped
 * together when the newest one is sent.
 *
 * The request has the latest deadline of its callers. Callers with an earlier one leave when it passes. A
 * request that waits for the window is shared only with callers that would wait in the same way.
 */

import { isWrite, Opcode, Purpose, REQUEST_HEADER_BYTES, RequestFlag } from '../../protocol/index.js';
import type { Deadlines } from '../base/deadlines.js';
import {
  type Begun,
  type Call,
  type FrameBuffer,
  type Pacing,
  type Reject,
  type Resolve,
  ResultKind,
  type Sharer,
} from './call.js';
import type { Draft } from './request.js';

/** As many reads as getMany has in flight. After so many distinct ones the table begins anew. */
const ENTRIES_MAX = 4_096;
/** Twice as many buckets as entries. */
const BUCKET_BITS = 13;
/** Callers of one request, as many as a node may have requests in flight. Further ones begin another request. */
const SHARERS_MAX = 65_536;

/** A feature's own table of unsent reads, whose callers share what it has made of the response. */
export interface Sharing {
  /** Gets the request that serves a read, unless the read is refused at once. */
  readonly begun: (request: { readonly isUnsent: boolean }) => void;
  /** Later callers must share no earlier read. */
  reset(): void;
}

type Joining = Pick<Draft, 'opcode' | 'flags' | 'encoding' | 'resultKind' | 'deadlineMs' | 'bulk'>;

export class SharedReads {
  /** Entries are numbered from 1; 0 ends a chain. */
  readonly #heads = new Uint16Array(1 << BUCKET_BITS);
  readonly #next = new Uint16Array(ENTRIES_MAX + 1);
  readonly #hashes = new Int32Array(ENTRIES_MAX + 1);
  #calls: (Call | undefined)[] = [undefined];
  #count = 0;
  /** Hash of the request that `join` saw last, and whether it may be shared. */
  #hash = 0;
  #isShareable = false;
  /** They are reset with this table, and by each sweep. */
  readonly sharings = new Set<Sharing>();
  /** Requests whose callers have different deadlines, by their lists of sharers. */
  readonly #uneven = new Map<Sharer[], Call>();

  /** `errorFor` makes the error of a caller whose deadline passes before that of the request. */
  constructor(
    private readonly deadlines: Deadlines,
    private readonly errorFor: (call: Call) => Error,
  ) {}

  /**
   * Adds the caller to an unsent request that equals the draft, whose frame begins at `start`.
   * Undefined if there is none. Must see every request of a key, since writes end the sharing. Callers that share a
   * fill lease get the same token, and so share their load too. Of the client's own leases only a marker's is
   * shared, since its token is all that counts.
   *
   * Hot path: the key's hash and a look at its bucket, without allocation.
   */
  join(draft: Joining, buffer: FrameBuffer, start: number, begun?: Begun): Promise<unknown> | undefined {
    const isOwnLease = (draft.flags & RequestFlag.LEASE) !== 0 && draft.encoding === Purpose.OWN;
    this.#isShareable = draft.opcode === Opcode.GET && (!isOwnLease || draft.resultKind === ResultKind.VALUE);
    this.#dropSent();
    if (!this.#isShareable) {
      if (this.#count > 0 && isWrite(draft.opcode)) this.#heads[bucketOf(keyHashAt(buffer.view, start))] = 0;
      return undefined;
    }
    const hash = keyHashAt(buffer.view, start);
    this.#hash = hash;
    for (let entry = this.#heads[bucketOf(hash)] as number; entry !== 0; entry = this.#next[entry] as number) {
      if (this.#hashes[entry] !== hash) continue;
      const call = this.#calls[entry] as Call;
      if (!call.isUnsent || call.resultKind !== draft.resultKind || !call.equalsRead(buffer, start)) continue;
      const paced = call.pacing?.wasPaced ? call.pacing : undefined;
      if ((paced !== undefined && !isPacedLike(paced, draft)) || (call.sharers?.length ?? 0) >= SHARERS_MAX) continue;
      const result = this.#share(call, paced?.bulk === undefined ? draft.deadlineMs : undefined);
      begun?.(call);
      return result;
    }
    return undefined;
  }

  /** `join` and `add` for a read that has its call already. True: another call serves it. */
  joinUnsent(call: Call, begun: Begun | undefined): boolean {
    const { opcode, flags, encoding, resultKind, pacing } = call;
    const deadlineMs = pacing?.deadlineMs ?? this.deadlines.msLeft(call.deadlineAt);
    const joining = { opcode, flags, encoding, resultKind, deadlineMs, bulk: pacing?.bulk };
    const result = this.join(joining, call.buffer, call.start, begun);
    if (result === undefined) this.add(call);
    else call.succeed(result);
    return result !== undefined;
  }

  /** Takes the call that was made of the draft that `join` saw last. Hot path: five stores. */
  add(call: Call): void {
    if (!this.#isShareable) return;
    if (this.#count === ENTRIES_MAX) this.#resetEntries();
    const entry = ++this.#count;
    const bucket = bucketOf(this.#hash);
    this.#calls[entry] = call;
    this.#hashes[entry] = this.#hash;
    this.#next[entry] = this.#heads[bucket] as number;
    this.#heads[bucket] = entry;
  }

  /** `deadlineMs`: undefined if the caller's deadline is that of the request. */
  #share(call: Call, deadlineMs: number | undefined): Promise<unknown> {
    if (deadlineMs === undefined)
      return new Promise((resolve, reject) => call.share({ resolve, reject, deadlineAt: undefined }));
    return new Promise((resolve: Resolve, reject: Reject) => {
      const deadlineAt = (call.pipeline?.readClock() ?? this.deadlines.now()) + deadlineMs;
      const isUneven = deadlineAt !== call.deadlineAt;
      const sharers = call.share({ resolve, reject, deadlineAt });
      if (isUneven) this.#uneven.set(sharers, call);
    });
  }

  /** Later reads share no request with earlier ones. */
  reset(): void {
    for (const sharing of this.sharings) sharing.reset();
    this.#resetEntries();
  }

  #resetEntries(): void {
    if (this.#count === 0) return;
    for (let entry = this.#count; entry > 0; entry--) {
      this.#heads[bucketOf(this.#hashes[entry] as number)] = 0;
    }
    // A new array is as young as its calls, which saves the garbage collector some 50 ns a read.
    this.#calls = new Array(this.#count + 1);
    this.#count = 0;
  }

  /** Fails the callers whose deadlines have passed, and lets go of finished calls with their values. */
  sweep(): void {
    for (const sharing of this.sharings) sharing.reset();
    this.#dropSent();
    for (const [sharers, call] of this.#uneven) {
      let kept = 0;
      for (const sharer of sharers) {
        if (!(call.pipeline ?? this.deadlines).isOverdue(sharer.deadlineAt ?? Infinity)) sharers[kept++] = sharer;
        else sharer.reject(call.explain(this.errorFor(call)));
      }
      sharers.length = kept;
      if (kept === 0) this.#uneven.delete(sharers);
    }
  }

  #dropSent(): void {
    if (this.#count > 0 && !(this.#calls[this.#count] as Call).isUnsent) this.#resetEntries();
  }
}

/** Whether the draft would wait in the same way. */
function isPacedLike(own: Pacing, { bulk, deadlineMs }: Joining): boolean {
  const areRenewed = bulk?.renewsDeadlines === true && own.bulk?.renewsDeadlines === true;
  return deadlineMs === own.deadlineMs && (bulk === own.bulk || areRenewed);
}

/** 2^32 divided by the golden ratio, for Fibonacci hashing. */
const MIX = 0x9e3779b1 | 0;

const bucketOf = (hash: number): number => Math.imul(hash, MIX) >>> (32 - BUCKET_BITS);

/** The hash of the key in the frame at `start`. It takes four bytes a step, which a string does not allow. */
export function keyHashAt(view: DataView, start: number): number {
  let hash = view.getUint16(start + 12, true);
  let at = start + REQUEST_HEADER_BYTES + view.getUint8(start + 14);
  const end = at + hash;
  for (; at + 4 <= end; at += 4) {
    hash = Math.imul(hash ^ view.getInt32(at, true), MIX);
    hash ^= hash >>> 15;
  }
  let rest = 0;
  for (; at < end; at++) rest = (rest << 8) | view.getUint8(at);
  return hash ^ rest;
}
