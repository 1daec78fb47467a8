/**
 * Keeps one client's calls on a key in the order in which they were made. Every request of a public method passes here.
 *
 *   draft ──▶ behind a clear? ──▶ stamp, compression ──▶ the key's queue (key-queue.ts) ──▶ writer ──▶ request router
 *
 * Calls are numbered. A key has a queue only while calls meet on it (sole-writes.ts). A `clear` is a
 * call on every key with its prefix: it waits for their queues, and later calls wait for it.
 */

import { Opcode } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';
import type { Key } from '../base/key.js';
import { type Bulk, copyOfDraft, type Draft } from '../calls/call.js';
import type { RequestRouter } from '../routing/request-router.js';
import { BulkList, type Listed } from './bulk-list.js';
import { type Deferred, type Follower, KeyQueue, type Writer } from './key-queue.js';
import { groupOf, idOf, KeyTable } from './key-table.js';
import { SoleWrites } from './sole-writes.js';
import { heldBytesOf, lateError, type Steps, type Waiter } from './waiter.js';

/** Changes the value of a draft. */
export interface Encoder {
  /** False: the draft is unchanged, because that would take too long. */
  tryEncode(draft: Draft): boolean;
  /** For a draft that `tryEncode` has left. Never rejects. */
  encodeLater(draft: Draft): Promise<void>;
}

/** A clear that has not taken effect yet. */
interface Barrier {
  readonly id: string;
  readonly sequence: number;
  /** When it last waited for this client's own work. The deadlines of later calls count from there. */
  progressAt: number;
  held: { readonly waiter: Waiter; readonly isEncoded: boolean }[];
  readonly onEnd: (() => void)[];
}

/** Writes fail with QUEUE_FULL while so many times `unsentBytesMax` wait. */
const WAITING_FACTOR = 4;

export class KeyQueues {
  /** The bulk call whose item is being drafted, and its number. */
  bulk: Bulk | undefined = undefined;
  sequence: number | undefined = undefined;
  /** In the order of their calls. */
  readonly lists: BulkList[] = [];
  readonly #barriers: Barrier[] = [];
  readonly #table: KeyTable<KeyQueue>;
  readonly #sole: SoleWrites;
  readonly #watched = new Set<KeyQueue>();
  #calls = 0;
  /** Bytes of uploads, and of requests behind others. The encoder and the pipelines bound all other bytes. */
  #waitingBytes = 0;

  constructor(
    private readonly router: RequestRouter,
    private readonly encoder: Encoder | undefined,
    private readonly writer: Writer,
    private readonly unsentBytesMax: number,
  ) {
    this.#table = new KeyTable<KeyQueue>((id, hash) => new KeyQueue(parts, id, hash));
    const parts = { router, writer, table: this.#table, watched: this.#watched };
    this.#sole = new SoleWrites(this.#table);
    router.onSweep = () => this.#sweep();
  }

  /** The keys, bulk calls and clears that have unfinished calls. */
  get open(): number {
    return this.#table.size + this.#sole.count + this.lists.length + this.#barriers.length;
  }

  /** Callers with many keys should wait for responses before they send more. */
  get isCrowded(): boolean {
    return this.router.isCrowded() || this.#waitingBytes > this.unsentBytesMax;
  }

  /**
   * The draft may be reused afterwards, unless it comes with `prepare`. A call whose signal fires while it waits is not
   * sent. Hot path: a hash of the key's end, which a read needs only while some write is unfinished.
   * @throws HengeError as RequestRouter.issue does; QUEUE_FULL
   */
  send(drafted: Draft, signal?: AbortSignal, steps?: Steps): Promise<unknown> {
    const isRead = drafted.opcode === Opcode.GET;
    const sequence = this.sequence ?? ++this.#calls;
    const draft =
      this.lists.length === 0 || this.lists[0]?.sequence === sequence || drafted.isUnordered
        ? drafted
        : this.#behindLists(drafted, sequence, steps);
    const isEncoded = isRead || (steps === undefined && (this.encoder === undefined || this.encoder.tryEncode(draft)));
    if (isEncoded && (isRead || !this.writer.isUpload(draft))) {
      if (draft.isUnordered) return isRead ? this.router.issue(draft) : this.writer.issue(draft);
      if (this.#barriers.length === 0 || this.#barrierOf(draft.key, sequence) === undefined) {
        const isFree = isRead && this.#table.size + this.#sole.count === 0;
        const result = isFree ? this.router.issue(draft) : this.#trySend(draft, sequence);
        if (result !== undefined) return result;
      }
    }
    return this.#hold({ draft: steps?.prepare ? draft : copyOfDraft(draft), sequence, signal, steps }, isEncoded);
  }

  /** Whether an earlier call may still change the key, so that no value in this process may serve a read. */
  isBeingWritten(key: Key): boolean {
    if (this.open === 0) return false;
    const sequence = this.sequence ?? Number.POSITIVE_INFINITY;
    if (this.#deferredOf(key, sequence, true) !== undefined || this.#barrierOf(key, sequence)) return true;
    return (this.#find(key)?.earliest ?? sequence) < sequence;
  }

  queueOf(key: Key): KeyQueue {
    return this.#find(key) ?? this.#table.add(key);
  }

  /** Numbers a bulk call. */
  list<I, R>(listed: Listed<I, R>): BulkList<I, R> {
    return new BulkList(this, listed, ++this.#calls);
  }

  /**
   * Runs a write whose value comes from the caller's stream. That may take any time, so no call waits for it. Instead a
   * later set, delete or clear supersedes the write.
   */
  async stream(key: Key, write: (steps: Steps) => Promise<unknown>): Promise<unknown> {
    const queue = this.queueOf(key);
    const sequence = ++this.#calls;
    queue.streams++;
    try {
      return await write({ madeAs: sequence });
    } finally {
      queue.streams--;
      queue.release();
    }
  }

  /** Runs a clear of the keys that begin with `draft.key`. It may call `applied` before it ends. */
  async clear<T>(draft: Follower['draft'], run: (applied: () => void, msLeft: number) => Promise<T>): Promise<T> {
    const calledAt = this.router.now;
    const earlier = this.afterEarlier(draft);
    const barrier: Barrier = { id: idOf(draft.key), sequence: this.#calls, progressAt: calledAt, held: [], onEnd: [] };
    this.#barriers.push(barrier);
    this.router.watchDeadlines();
    try {
      await earlier;
      const msLeft = Math.ceil(this.router.msLeft(barrier.progressAt + draft.deadlineMs));
      if (msLeft <= 0) throw lateError(draft);
      const result = await run(() => this.#lift(barrier, true), msLeft);
      this.#lift(barrier, true);
      return result;
    } finally {
      this.#lift(barrier, false);
    }
  }

  /** Waits for the earlier writes of the keys that begin with `draft.key`. @throws HengeError */
  async afterEarlier(draft: Follower['draft']): Promise<void> {
    const [id, sequence] = [idOf(draft.key), ++this.#calls];
    const lists = this.#listsUnder(id);
    const calledAt = this.router.now;
    await Promise.all([this.afterClears(draft.key), ...lists.map((list) => list.ended())]);
    const sinceMs = lists.length > 0 ? this.router.now : calledAt;
    const ended = (queue: KeyQueue): Promise<void> =>
      new Promise((proceed, reject) => queue.follow({ draft, sequence, sinceMs, proceed, reject }));
    await Promise.all(
      this.#queuesUnder(id)
        .filter((queue) => queue.earliest < sequence)
        .sort((a, b) => (a.id < b.id ? -1 : 1))
        .map(ended),
    );
  }

  /** Undefined if no clear of keys with this prefix is under way. */
  afterClears(prefix: Key): Promise<unknown> | undefined {
    const barriers = this.#barriers.filter(({ id }) => overlap(id, idOf(prefix)));
    if (barriers.length === 0) return undefined;
    return Promise.all(barriers.map(({ onEnd }) => new Promise<void>((resolve) => onEnd.push(resolve))));
  }

  #trySend(draft: Draft, sequence: number): Promise<unknown> | undefined {
    const group = groupOf(draft.key);
    const queue = this.#find(draft.key, group);
    if (queue !== undefined) return queue.trySend(draft, sequence);
    if (draft.opcode === Opcode.GET) return this.router.issue(draft);
    draft.tracker = this.#sole.track(draft, group);
    return this.writer.issue(draft);
  }

  #find(key: Key, group = groupOf(key)): KeyQueue | undefined {
    this.#sole.byGroup[group]?.enqueue();
    return this.#table.groupSizes[group] === 0 ? undefined : this.#table.find(key);
  }

  #listsUnder(id: string): BulkList[] {
    return this.lists.filter(({ listed }) => overlap(id, idOf(listed.prefix)));
  }

  #queuesUnder(id: string): KeyQueue[] {
    this.#sole.enqueueAll();
    return this.#table.values().filter((queue) => queue.id.startsWith(id));
  }

  /** Sends the key's items of earlier bulk calls. Returns a draft that their drafting has not changed. */
  #behindLists(draft: Draft, sequence: number, steps: Steps | undefined): Draft {
    const items = this.#deferredOf(draft.key, sequence, draft.opcode === Opcode.GET);
    if (items === undefined) return draft;
    const own = steps?.prepare ? draft : copyOfDraft(draft);
    for (const item of items) item.send();
    return own;
  }

  #deferredOf(key: Key, sequence: number, isRead: boolean): Deferred[] | undefined {
    let isAnyEarlier = false;
    for (const list of this.lists) {
      if (list.sequence >= sequence) break;
      if (isRead && !list.listed.isWrite) continue;
      list.defer();
      isAnyEarlier = true;
    }
    const all = isAnyEarlier ? this.#find(key)?.deferred : undefined;
    const items = all && [...all].filter((item) => item.sequence < sequence && (item.isWrite || !isRead));
    return items?.length ? items : undefined;
  }

  /** The last clear of the key before this call. It ends after the others. */
  #barrierOf(key: Key, sequence: number): Barrier | undefined {
    return this.#barriers.findLast((barrier) => barrier.sequence < sequence && idOf(key).startsWith(barrier.id));
  }

  #hold(call: Pick<Waiter, 'draft' | 'sequence' | 'signal' | 'steps'>, isEncoded: boolean): Promise<unknown> {
    const { draft, sequence, signal, steps } = call;
    const barrier = this.#barrierOf(draft.key, sequence);
    const isBehind = barrier !== undefined || this.#find(draft.key) !== undefined;
    const bytes = isBehind || this.writer.isUpload(draft) ? heldBytesOf(draft) : 0;
    if (bytes > 0 && this.#waitingBytes > WAITING_FACTOR * this.unsentBytesMax && draft.opcode !== Opcode.GET) {
      const what = `${this.#waitingBytes} bytes of large values, and of writes behind others, wait; nothing was sent`;
      throw new HengeError('QUEUE_FULL', what);
    }
    const result = new Promise((resolve, reject) => {
      const sinceMs = this.router.now;
      const waiter: Waiter = { draft, sequence, signal, steps, resolve, reject, sinceMs, state: 'ready' };
      if (barrier === undefined) this.#enqueue(waiter, isEncoded);
      else barrier.held.push({ waiter, isEncoded });
    });
    if (bytes === 0) return result;
    this.#waitingBytes += bytes;
    return result.finally(() => {
      this.#waitingBytes -= bytes;
    });
  }

  #enqueue(waiter: Waiter, isEncoded: boolean): void {
    const { draft, steps } = waiter;
    const { encoder } = this;
    const encode = () => (isEncoded || !encoder || encoder.tryEncode(draft) ? undefined : encoder.encodeLater(draft));
    this.queueOf(draft.key).enqueue(waiter, steps?.prepare ? steps.prepare().then(encode) : encode());
  }

  #lift(barrier: Barrier, isApplied: boolean): void {
    if (!this.#barriers.includes(barrier)) return;
    this.#barriers.splice(this.#barriers.indexOf(barrier), 1);
    this.router.sharedReads.reset();
    for (const queue of isApplied ? this.#queuesUnder(barrier.id) : []) queue.overwrittenBy = barrier.sequence;
    for (const { waiter, isEncoded } of barrier.held) {
      waiter.sinceMs = Math.max(waiter.sinceMs, barrier.progressAt);
      this.#enqueue(waiter, isEncoded);
    }
    for (const resolve of barrier.onEnd) resolve();
  }

  #awaitsOwnWork({ id, sequence }: Barrier): boolean {
    const isAwaited = (queue: KeyQueue): boolean =>
      queue.isOwnWork && queue.earliest < sequence && queue.id.startsWith(id);
    return this.#listsUnder(id).some((list) => list.sequence < sequence) || [...this.#watched].some(isAwaited);
  }

  #sweep(): boolean {
    for (const queue of this.#watched) queue.sweep();
    for (const barrier of this.#barriers) {
      if (this.#awaitsOwnWork(barrier)) barrier.progressAt = this.router.now;
      barrier.held = barrier.held.filter(({ waiter: { draft, sinceMs, reject } }) => {
        const isLate = this.router.isOverdue(Math.max(sinceMs, barrier.progressAt) + draft.deadlineMs);
        if (isLate) reject(lateError(draft));
        return !isLate;
      });
    }
    return this.#watched.size + this.#barriers.length > 0;
  }
}

const overlap = (prefix: string, other: string): boolean => prefix.startsWith(other) || other.startsWith(prefix);
