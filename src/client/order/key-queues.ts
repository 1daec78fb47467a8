/**
 * Keeps one client's calls on a key in the order in which they were made. Every request of a public method passes here.
 *
 *   draft ──▶ does something hold its key? ── no ──▶ writer ──▶ request router
 *                 └ yes ──▶ the key's queue (key-queue.ts) ──┘
 *
 * Calls are numbered. A key has a queue only while calls meet on it (sole-writes.ts). A `clear` waits for the
 * queues of its keys (clears.ts).
 */

import { Opcode } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';
import type { Key } from '../base/key.js';
import { type Bulk, Mark, ResultKind } from '../calls/call.js';
import { copyOfDraft, Draft, heldBytesOf } from '../calls/request.js';
import { requestError } from '../calls/request-error.js';
import type { RequestRouter } from '../routing/request-router.js';
import { BulkList, type Listed } from './bulk-list.js';
import type { CallTime } from './call-time.js';
import { Clear, clearBefore } from './clears.js';
import type { Ledger } from './debts.js';
import type { Encoder, Writer } from './held-calls.js';
import { HOLDS, lateError, stopsDeadlines } from './holds.js';
import { KeyQueue } from './key-queue.js';
import { groupOf, idOf, KeyTable } from './key-table.js';
import { DELETE_SIGNATURE, Place, type Steps, signatureOf } from './place.js';
import { SoleWrites } from './sole-writes.js';
import { UnsentItems } from './unsent-items.js';

/** A clear or a scan, whose key is a prefix. */
type PrefixCall = Pick<Draft, 'opcode' | 'key' | 'deadlineMs'>;

/** Writes fail with QUEUE_FULL while so many times `unsentBytesMax` wait. */
const WAITING_FACTOR = 4;

export class KeyQueues {
  /** The bulk call whose item is being drafted, and its number. */
  bulk: Bulk | undefined = undefined;
  sequence: number | undefined = undefined;
  /** The bulk calls that have unsent items. */
  readonly lists = new Set<BulkList>();
  readonly unsentWrites = new UnsentItems();
  readonly unsentReads = new UnsentItems();
  readonly #clears: Clear[] = [];
  readonly #table: KeyTable<KeyQueue>;
  readonly #sole: SoleWrites;
  readonly #watched = new Set<KeyQueue>();
  #calls = 0;
  /** Bytes of uploads, and of requests behind others. The encoder and the pipelines bound all other bytes. */
  #waitingBytes = 0;

  constructor(
    readonly router: RequestRouter,
    private readonly encoder: Encoder | undefined,
    private readonly writer: Writer,
    private readonly unsentBytesMax: number,
    readonly ledger: Ledger,
  ) {
    this.#table = new KeyTable<KeyQueue>((id, hash) => new KeyQueue(parts, id, hash));
    const parts = { router, writer, encoder, ledger, table: this.#table, clears: this.#clears, watched: this.#watched };
    this.#sole = new SoleWrites(this.#table);
    router.onSweep = () => this.#sweep();
  }

  /** The keys, bulk calls and clears that have unfinished calls. */
  get open(): number {
    return this.#table.size + this.#sole.count + this.lists.size + this.#clears.length;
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
    const draft = this.lists.size === 0 || drafted.isUnordered ? drafted : this.#behindLists(drafted, sequence, steps);
    const isEncoded = isRead || (steps === undefined && (this.encoder === undefined || this.encoder.tryEncode(draft)));
    if (isEncoded && (isRead || !this.writer.isUpload(draft))) {
      if (draft.isUnordered) return isRead ? this.router.issue(draft) : this.writer.issue(draft);
      if (this.#clearOf(draft.key, sequence) === undefined) {
        const isFree = isRead && this.#table.size + this.#sole.count === 0;
        const result = isFree ? this.router.issue(draft) : this.#trySend(draft, sequence);
        if (result !== undefined) return result;
      }
    }
    return this.#hold(draft, { sequence, signal, steps, isEncoded });
  }

  /** Whether an earlier call may still change the key, so that no value in this process may serve a read. */
  isBeingWritten(key: Key): boolean {
    if (this.open === 0) return false;
    const sequence = this.sequence ?? Number.POSITIVE_INFINITY;
    if (this.unsentWrites.first(key, sequence) || this.#clearOf(key, sequence)) return true;
    return (this.#find(key)?.earliest ?? sequence) < sequence;
  }

  /** Whether a write before this sequence is open on any key. Looks at every queue. */
  hasWriteBefore(sequence: number): boolean {
    const isEarlier = (list: BulkList): boolean => list.listed.isWrite && !list.isOwed && list.sequence < sequence;
    if (this.lists.values().some(isEarlier)) return true;
    return this.#queuesUnder('').some((queue) => queue.earliestCall < sequence);
  }

  /** Numbers an overwrite that takes its place in the queue only when it has its value. */
  timeOfCall(key: Key): CallTime {
    return { madeAt: this.isBeingWritten(key) ? Number.POSITIVE_INFINITY : this.router.now, madeAs: ++this.#calls };
  }

  /** Adds the debt of a write that has failed without a place in the queue. */
  owe(key: Key, { madeAs, madeAt }: CallTime, flags: number): void {
    const sequence = this.sequence ?? ++this.#calls;
    if (this.lists.size > 0) this.#behindLists(new Draft().begin(Opcode.DELETE, key, ResultKind.DONE, 0), sequence);
    const queue = this.#queueOf(key);
    const debt = { madeAs, madeAt: Math.min(madeAt, this.router.now), flags };
    queue.owe(new Place(queue, DELETE_SIGNATURE, sequence, 0), debt);
  }

  #queueOf(key: Key): KeyQueue {
    return this.#find(key) ?? this.#table.add(key);
  }

  /** Numbers a bulk call. */
  list<I, R>(listed: Listed<I, R>): BulkList<I, R> {
    const madeAt = listed.owed !== undefined && this.open === 0 ? this.router.now : Number.POSITIVE_INFINITY;
    return new BulkList(this, listed, ++this.#calls, madeAt);
  }

  /**
   * Runs a write whose value comes from the caller's stream. That may take any time, so no call waits for it. Instead a
   * later set, delete or clear supersedes the write. Without `owedFlags` its failure leaves no debt.
   */
  async stream(key: Key, write: (steps: Steps) => Promise<unknown>, owedFlags?: number): Promise<unknown> {
    const time = this.timeOfCall(key);
    const queue = this.#queueOf(key);
    queue.observers++;
    try {
      return await write({ madeAs: time.madeAs });
    } catch (error) {
      if (owedFlags !== undefined && this.ledger.takes(error)) this.owe(queue.key, time, owedFlags);
      throw error;
    } finally {
      queue.observers--;
      queue.release();
    }
  }

  /** Runs a clear of the keys that begin with `draft.key`. It may call `applied` before it ends. */
  async clear<T>(draft: PrefixCall, run: (applied: () => void, msLeft: number) => Promise<T>): Promise<T> {
    const lists = this.#listsUnder(draft.key);
    // Clears commute, unless a call lies between them.
    const awaitsClears = lists.length > 0 || this.#clears.some(({ holdsOrderedCall }) => holdsOrderedCall);
    const earlier = this.afterEarlier(draft, lists, awaitsClears);
    const clear = new Clear(this.router, draft.key, this.#calls, lists);
    this.#clears.push(clear);
    this.router.watchDeadlines();
    try {
      await earlier;
      const msLeft = Math.ceil(this.router.msLeft(clear.progressAt + draft.deadlineMs));
      if (msLeft <= 0) throw requestError(lateError(HOLDS.earlierWrite), draft, undefined);
      clear.beganAt = this.router.now;
      const result = await run(() => this.#lift(clear, true), msLeft);
      this.#lift(clear, true);
      return result;
    } finally {
      this.#lift(clear, false);
    }
  }

  /** Waits for the earlier writes of the keys that begin with `draft.key`. @throws HengeError */
  async afterEarlier(draft: PrefixCall, lists = this.#listsUnder(draft.key), awaitsClears = true): Promise<void> {
    const sequence = ++this.#calls;
    const calledAt = this.router.now;
    await Promise.all([awaitsClears && this.afterClears(draft.key), ...lists.map((list) => list.ended())]);
    const deadlineAt = (lists.length > 0 ? this.router.now : calledAt) + draft.deadlineMs;
    const queues = this.#queuesUnder(idOf(draft.key)).sort((a, b) => (a.id < b.id ? -1 : 1));
    await Promise.all(queues.flatMap((queue) => this.#reached(queue, sequence, { ...draft, deadlineAt }) ?? []));
  }

  /** Undefined if the key's calls before this sequence have ended. @throws HengeError at the deadline */
  #reached(queue: KeyQueue, sequence: number, call: PrefixCall & { deadlineAt: number }): Promise<void> | undefined {
    // A clear that is still open holds only reads, which may see later writes.
    const before = this.#clears.find((clear) => queue.id.startsWith(clear.id) && clear.sequence < sequence)?.sequence;
    const isReached = (): boolean => (before ?? sequence) <= queue.earliest;
    if (isReached()) return undefined;
    return new Promise((resolve, reject) =>
      queue.follow((before ?? sequence) - 1, () => {
        const hold = queue.holdOf();
        if (isReached()) resolve();
        else if (stopsDeadlines(hold) || !this.router.isOverdue(queue.deadlineOf(call))) return false;
        else reject(requestError(lateError(hold), call, undefined));
        return true;
      }),
    );
  }

  /** Undefined if no clear of keys with this prefix is under way. */
  afterClears(prefix: Key): Promise<unknown> | undefined {
    const clears = this.#clears.filter(({ id }) => overlap(id, idOf(prefix)));
    if (clears.length === 0) return undefined;
    return Promise.all(clears.map(({ onEnd }) => new Promise<void>((resolve) => onEnd.push(resolve))));
  }

  #trySend(draft: Draft, sequence: number): Promise<unknown> | undefined {
    const group = groupOf(draft.key);
    const queue = this.#find(draft.key, group);
    if (queue !== undefined) return queue.trySend(draft, sequence);
    if (draft.opcode === Opcode.GET) return this.router.issue(draft);
    if (this.router.waitingReads.lastOf(draft.key) !== undefined) return undefined;
    const tracker = this.#sole.track(draft, group, sequence);
    draft.tracker = tracker;
    const result = this.writer.issue(draft);
    if (tracker.call === undefined && (draft.marks & Mark.OWES_DELETE) !== 0) this.#addRefused(draft, sequence, result);
    return result;
  }

  /** Takes a write that the request router has refused without making a call. */
  #addRefused(draft: Draft, sequence: number, result: Promise<unknown>): void {
    const queue = this.#queueOf(draft.key);
    const write = new Place(queue, signatureOf(draft), sequence, draft.deadlineMs);
    queue.start(write);
    write.endWith(result);
  }

  #find(key: Key, group = groupOf(key)): KeyQueue | undefined {
    this.#sole.byGroup[group]?.enqueue();
    return this.#table.groupSizes[group] === 0 ? undefined : this.#table.find(key);
  }

  #listsUnder(prefix: Key): BulkList[] {
    return [...this.lists].filter((list) => !list.isOwed && list.hasUnsentUnder(prefix));
  }

  #queuesUnder(id: string): KeyQueue[] {
    this.#sole.enqueueAll();
    return this.#table.values().filter((queue) => queue.id.startsWith(id));
  }

  /** Sends the key's items of earlier bulk calls. Returns a draft that their drafting has not changed. */
  #behindLists(draft: Draft, sequence: number, steps?: Steps): Draft {
    let own: Draft | undefined;
    for (;;) {
      const { key, opcode } = own ?? draft;
      const write = this.unsentWrites.first(key, sequence);
      const read = opcode === Opcode.GET ? undefined : this.unsentReads.first(key, write?.list.sequence ?? sequence);
      const item = read ?? write;
      if (item === undefined) return own ?? draft;
      own ??= steps?.prepare ? draft : copyOfDraft(draft);
      item.list.sendAhead(item.at);
    }
  }

  /** The last clear of the key before this call. */
  #clearOf(key: Key, sequence: number): Clear | undefined {
    return this.#clears.length === 0 ? undefined : clearBefore(this.#clears, idOf(key), sequence);
  }

  #hold(draft: Draft, call: Pick<Place, 'sequence' | 'signal' | 'steps'> & { isEncoded: boolean }): Promise<unknown> {
    const { sequence, signal, steps, isEncoded } = call;
    const isBehind = this.#clearOf(draft.key, sequence) !== undefined || this.#find(draft.key) !== undefined;
    const isUpload = this.writer.isUpload(draft);
    const bytes = isBehind || isUpload ? heldBytesOf(draft) : 0;
    if (bytes > 0 && this.#waitingBytes > WAITING_FACTOR * this.unsentBytesMax && draft.opcode !== Opcode.GET) {
      const what = `${this.#waitingBytes} bytes of large values, and of writes behind others, wait; nothing was sent`;
      const error = new HengeError('QUEUE_FULL', what);
      if ((draft.marks & Mark.OWES_DELETE) !== 0 && this.ledger.takes(error))
        this.owe(draft.key, { madeAs: sequence, madeAt: this.router.now }, draft.flags);
      throw error;
    }
    const { key, deadlineMs } = draft;
    const signature = signatureOf(draft);
    if (draft.opcode !== Opcode.GET) this.writer.prepare(draft);
    const isUnprepared = draft.opcode === Opcode.SET && !isEncoded;
    // Such a call gets its frame when its value is final.
    const kept = isUnprepared || isUpload ? (steps?.prepare ? draft : copyOfDraft(draft)) : undefined;
    const { call: request, result } = this.router.callOf(draft, kept === undefined);
    const queue = this.#queueOf(key);
    const place = new Place(queue, signature, sequence, deadlineMs);
    place.call = request;
    place.draft = kept;
    // A plain delete runs although its caller has stopped waiting.
    place.signal = place.owesDelete && place.opcode === Opcode.DELETE ? undefined : signal;
    place.steps = steps;
    if (isUnprepared) place.state = 'unprepared';
    queue.enqueue(place);
    if (bytes === 0) return result;
    this.#waitingBytes += bytes;
    return result.finally(() => {
      this.#waitingBytes -= bytes;
    });
  }

  #lift(clear: Clear, isApplied: boolean): void {
    if (!this.#clears.includes(clear)) return;
    this.#clears.splice(this.#clears.indexOf(clear), 1);
    this.router.sharedReads.reset();
    for (const queue of isApplied ? this.#queuesUnder(clear.id) : [])
      queue.overwrittenBy = Math.max(queue.overwrittenBy, clear.sequence);
    for (const queue of clear.queues) queue.afterClear(clear);
    for (const resolve of clear.onEnd) resolve();
  }

  #awaitsOwnWork({ id, sequence, lists }: Clear): boolean {
    const isAwaited = (queue: KeyQueue): boolean =>
      queue.earliest < sequence && queue.id.startsWith(id) && stopsDeadlines(queue.holdOf());
    return lists.some((list) => this.lists.has(list) && !list.isOwed) || [...this.#watched].some(isAwaited);
  }

  #sweep(): boolean {
    for (const clear of this.#clears) if (this.#awaitsOwnWork(clear)) clear.progressAt = this.router.now;
    for (const queue of this.#watched) queue.sweep();
    return this.#watched.size + this.#clears.length > 0;
  }
}

const overlap = (prefix: string, other: string): boolean => prefix.startsWith(other) || other.startsWith(prefix);
