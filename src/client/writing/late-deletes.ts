/**
 * Delivers the deletes that failed writes owe (order/debts.ts). The app has changed its database by then, and can do
 * nothing but log the error, so the old value would stay until it expires.
 *
 * A late delete tells its node when it was called, and the node spares what was written since
 * (native/commands/repeats.h). So it may be sent at any time, and any number of times. It has the default level.
 */

import { Opcode, RequestFlag } from '../../protocol/index.js';
import { type Slot, slotOf } from '../../ring/index.js';
import { closedError, HengeError } from '../base/errors.js';
import type { Key } from '../base/key.js';
import { eventLoop, setTimeout } from '../base/timers.js';
import { Mark, ResultKind } from '../calls/call.js';
import { firstTryBytes } from '../calls/doubt.js';
import { Draft } from '../calls/request.js';
import type { NodeLink } from '../connection/link.js';
import type { BulkList } from '../order/bulk-list.js';
import type { Debts, Ledger } from '../order/debts.js';
import { OwedLists } from '../order/owed-lists.js';
import type { Debt } from '../order/place.js';
import type { RequestRouter } from '../routing/request-router.js';
import { cancelWaitAtExit, type Debtor, waitAtExit } from './exit-wait.js';
import { Readings } from './readings.js';
import { StrayWrites } from './stray-writes.js';

/** The option of a client for writes that fail. */
export interface LateDeleteOptions {
  /** Whether the client deletes a key later if a plain delete or an overwrite of it has failed. Default true. */
  readonly lateDeletes?: boolean | undefined;
}

/** Counts of keys whose deletes or overwrites have failed. */
export interface DeleteCounts {
  /** The client has yet to delete them. */
  readonly waiting: number;
  /** Their deletes have run since. */
  readonly delivered: number;
  /** See the event `undeleted`. */
  readonly givenUp: number;
}

/** The bounds of the keys that have queues, which then take some 80 MiB. Lists may fill a quarter. */
const KEYS_MAX = 100_000;
const KEY_BYTES_MAX = 16 * 2 ** 20;
const LIST_SHARE = 1 / 4;
const ROUND_MS = 100;
/** Late deletes in flight to one node. The app's calls have just got it back too. */
const BATCH_MAX = 512;
/** The rest of a crowded pipeline is for the app. */
const CROWDED_BATCH_MAX = 4;
const DEADLINE_MS = 2_000;
const EXIT_FAILOVERS_MAX = 2;

interface LateDeleteParts {
  readonly router: RequestRouter;
  /** Drops what this process holds of the key. */
  forget(key: Key): void;
}

export class LateDeletes implements Ledger, Debtor {
  readonly strays: StrayWrites;
  readonly #lists = new OwedLists();
  readonly #bySlot = new Map<Slot, Set<Debts>>();
  readonly #counts = { waiting: 0, delivered: 0, givenUp: 0 };
  #keyBytes = 0;
  readonly #readings: Readings;
  /** A link whose batch has failed rests until all batches have ended, so that the event loop can run empty. */
  readonly #busyLinks = new Set<NodeLink>();
  #batches = 0;
  #enteredAt = 0;
  /** Keys for the next event, by the message of their error. */
  readonly #untold = new Map<string, Key[]>();
  #endRounds: (() => void) | undefined;
  #isClosed = false;

  constructor(
    private readonly parts: LateDeleteParts,
    private readonly isOn: boolean,
    private readonly undeleted: (keys: readonly Key[], error: HengeError) => void,
  ) {
    this.strays = new StrayWrites(parts.router, () => this.#lists.keys > 0);
    this.#readings = new Readings(parts.router, () => this.deliver());
  }

  get counts(): DeleteCounts {
    return { ...this.#counts, waiting: this.#counts.waiting + this.#lists.keys };
  }

  get exitWaitMs(): number {
    const { failoverMs, now } = this.parts.router;
    // The client's search for its nodes may have kept the process alive since a write has last failed.
    return Math.max(this.#enteredAt + EXIT_FAILOVERS_MAX * failoverMs - now, failoverMs);
  }

  takes(error: unknown): boolean {
    if (!this.isOn || !(error instanceof HengeError)) return false;
    return error.retryable || error.code === 'ABORTED' || error.code === 'CLOSED';
  }

  enter(queue: Debts): boolean {
    const { key, id } = queue;
    this.parts.forget(key);
    if (this.#isClosed || !this.#hasRoom(1)) {
      this.#tell([key], this.#isClosed ? closedError() : fullError());
      return false;
    }
    this.#bySlot.getOrInsertComputed(slotOf(key), () => new Set()).add(queue);
    this.#counts.waiting++;
    this.#keyBytes += id.length;
    this.#beginRounds();
    return true;
  }

  enterList(list: BulkList): void {
    if (this.#isClosed || !this.#lists.add(list))
      this.#tell(list.giveUp(), this.#isClosed ? closedError() : fullError());
    else this.#beginRounds();
  }

  leave(queue: Debts): void {
    this.parts.forget(queue.key);
    if (this.#remove(queue)) this.#counts.delivered++;
  }

  draftFor(queue: Debts, { madeAt, flags }: Debt): Draft | undefined {
    const { router } = this.parts;
    const link = router.soundLeaderOf(slotOf(queue.key));
    if (link !== undefined && link.clock === undefined)
      this.#giveUp(queue, new HengeError('UNSUPPORTED', 'the in-memory node of henge dev takes no late deletes'));
    const reading = link?.clock && this.#readings.of(link.clock);
    if (reading === undefined) return undefined;
    const draft = new Draft().begin(Opcode.DELETE, queue.key, ResultKind.FOUND, DEADLINE_MS);
    draft.flags = flags & RequestFlag.LOCAL;
    draft.marks = Mark.HAS_FIRST_TRY | Mark.MUST_LAST;
    draft.extrasBytes = firstTryBytes(reading.boundsOf(Math.min(madeAt, router.now)), true).copy(draft.extras);
    return draft;
  }

  triesAgain(queue: Debts, error: Error): boolean {
    // The node may have refused the reading. A new one also spaces the tries.
    this.#readings.forget();
    const slot = slotOf(queue.key);
    const queues = this.#bySlot.get(slot);
    // A slot that is not ready must not hold up the other slots of its node.
    if (queues !== undefined && this.#bySlot.delete(slot)) this.#bySlot.set(slot, queues);
    if (!this.takes(error)) this.#giveUp(queue, error as HengeError);
    return this.takes(error);
  }

  /** Sends one batch to each node that can take it. */
  deliver(): void {
    if (this.#hasRoom(LIST_SHARE)) this.#lists.oweNext();
    if (this.counts.waiting === 0) this.#stopRounds();
    const batches = new Map<NodeLink, Debts[]>();
    for (const [slot, queues] of this.#bySlot) {
      const link = this.parts.router.soundLeaderOf(slot);
      if (link === undefined || this.#busyLinks.has(link) || (link.clock && !this.#readings.of(link.clock))) continue;
      const batch = batches.getOrInsert(link, []);
      for (const queue of queues) {
        if (batch.length === BATCH_MAX) break;
        if (queue.due !== undefined && queue.first === undefined) batch.push(queue);
      }
    }
    for (const [link, batch] of batches) if (batch.length > 0) void this.#runBatch(link, batch);
  }

  /** Reports all keys, and returns their number. */
  giveUpAll(error: HengeError): number {
    const { waiting } = this.counts;
    for (const queues of this.#bySlot.values()) for (const queue of queues) this.#giveUp(queue, error);
    for (const list of this.#lists.takeAll()) this.#tell(list.giveUp(), error);
    this.#stopRounds();
    return waiting;
  }

  close(): void {
    this.#isClosed = true;
    this.strays.close();
    this.giveUpAll(closedError());
  }

  #hasRoom(share: number): boolean {
    return this.#counts.waiting < share * KEYS_MAX && this.#keyBytes < share * KEY_BYTES_MAX;
  }

  #beginRounds(): void {
    this.#enteredAt = this.parts.router.now;
    if (this.#endRounds !== undefined) return;
    this.#endRounds = this.parts.router.every(ROUND_MS, () => this.deliver());
    waitAtExit(this);
  }

  #stopRounds(): void {
    this.#endRounds?.();
    this.#endRounds = undefined;
    cancelWaitAtExit(this);
  }

  async #runBatch(link: NodeLink, batch: readonly Debts[]): Promise<void> {
    this.#busyLinks.add(link);
    this.#batches++;
    const payments = batch.map((queue, at) => (at < CROWDED_BATCH_MAX || !link.pipeline.isCrowded) && queue.pay());
    const hasProgress = (await Promise.all(payments)).includes(true);
    if (--this.#batches === 0) this.#busyLinks.clear();
    if (!hasProgress) return;
    this.#busyLinks.delete(link);
    this.deliver();
  }

  #giveUp(queue: Debts, error: HengeError): void {
    if (this.#remove(queue)) this.#tell([queue.key], error);
    queue.forgive();
  }

  #remove(queue: Debts): boolean {
    const slot = slotOf(queue.key);
    const queues = this.#bySlot.get(slot);
    if (!queues?.delete(queue)) return false;
    if (queues.size === 0) this.#bySlot.delete(slot);
    this.#keyBytes -= queue.id.length;
    this.#counts.waiting--;
    return true;
  }

  /** Keys that are given up together share an event. */
  #tell(keys: readonly Key[], error: HengeError): void {
    this.#counts.givenUp += keys.length;
    const untold = this.#untold.getOrInsert(error.message, []);
    const isFirst = untold.length === 0;
    for (const key of keys) untold.push(key);
    if (!isFirst || keys.length === 0) return;
    const tell = (): void => {
      this.#untold.delete(error.message);
      this.undeleted(untold, error);
    };
    // Under a steady load, writes fail one by one.
    if (error.code === 'QUEUE_FULL') setTimeout(tell, ROUND_MS);
    else eventLoop.nextTick(tell);
  }
}

const fullError = (): HengeError => new HengeError('QUEUE_FULL', 'too many failed writes wait for their late deletes');
