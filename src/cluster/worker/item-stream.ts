/**
 * Sends this node's items of some slots to another node, which must catch up, or has asked for them (PULL).
 *
 * A walk, segment by segment, collects what was written at or after a given moment and packs it into batches, whatever
 * the size of the segments. Some batches are under way at a time, so the link is busy and neither side holds much more
 * than two megabytes for it. Items are applied by version, so sending one twice does no harm.
 *
 * The walk takes the lock that this worker's requests take. So it goes on for a millisecond, and then gives the
 * requests their turn. A stream with a pace (pace.ts) rests between smaller batches while clients are served.
 */
import { Feature, Status } from '../../protocol/index.js';
import type { SlotBits } from '../../store/index.js';
import type { WorkerEnv } from './env.js';
import { ItemBatch } from './item-batch.js';
import { type Lane, WINDOW_BATCHES } from './pace.js';
import { type Answer, epochFrame, readLoad } from './peer-frames.js';
import { LINK_LOST, type PeerLink } from './peers.js';
import { eitherBits, firstSlotOf, noSlots, segmentMask } from './slot-bits.js';

/** What one step of the walk collects. A request may have to wait for one step, and at the receiver for one batch. */
const STEP_BYTES = 64 * 1024;
const POLITE_STEP_BYTES = 32 * 1024;
/** Large items cost little for their bytes, so a batch of a move may have so many steps of them. */
const BATCH_STEPS_MAX = 3;
/** Items are large if a step has fewer of them than of this size. */
const LARGE_ITEM_BYTES = 256;
/** An eighth of what fills a link. At a round trip of 20 ms this allows 100 MB/s. */
const UNDER_WAY_BYTES_MAX = 2 * 1024 * 1024;
const NO_RECORDS = Buffer.alloc(0);
/** How long the walk goes on without a pause, and so how long a request may have to wait for it. */
const GO_MS_MAX = 1;
/** Steps of the walk without a pause. This limit is for the simulator, where time stands still during the walk. */
const STEPS_MAX = 1_000;
/** Longest rest, so that a changed limit takes effect by then. */
const REST_MS_MAX = 1_000;
/** Rest after a BUSY answer. The receiver's lock is held, or its memory is short; that may be over by then. */
const BUSY_REST_MS = 100;
/** How often the walk goes back to the same place after a BUSY answer. */
const BUSY_ANSWERS_MAX = 50;

/** Where a walk stands: the segment, which portion of it, and the native cursor. */
interface Position {
  readonly segment: number;
  readonly portion: number;
  readonly cursor: number;
  /** Items and tombstones collected before this position. */
  readonly records: number;
}

const START: Position = { segment: 0, portion: 0, cursor: 0, records: 0 };
const isBefore = (a: Position, b: Position): boolean =>
  (a.segment - b.segment || a.portion - b.portion || a.cursor - b.cursor) < 0;

/** Slots whose items are sent if they were written at `sinceMs` or later. */
export interface Portion {
  readonly slots: SlotBits;
  readonly sinceMs: number;
}

/** `stale`: the receiver is in another epoch, or does not expect these slots from this node. */
export type StreamEnd = 'done' | 'lost' | 'stale' | 'refused';

export interface StreamOptions {
  readonly link: PeerLink;
  readonly epoch: number;
  readonly portions: readonly Portion[];
  /** Send only the items that have hits. */
  readonly isHotOnly?: boolean;
  /** Missing: send as fast as possible. */
  readonly lane?: Lane;
  readonly onEnd: (end: StreamEnd) => void;
}

export class ItemStream {
  #at = START;
  /** Where the collected items begin. */
  #collectedFrom = START;
  readonly #batch: ItemBatch;
  #underWay = 0;
  #underWayBytes = 0;
  /** The latest place that the walk went back to, how often it did, and when it may go on. */
  #busy = { from: START, answers: 0, untilMs: 0 };
  #isEnded = false;
  /** A timer will call pump(). */
  #isTimerSet = false;
  /** The slots of all portions. */
  #slots: SlotBits | undefined;
  bytes = 0;
  items = 0;

  constructor(
    private readonly env: WorkerEnv,
    private readonly options: StreamOptions,
  ) {
    this.#batch = new ItemBatch(options.epoch);
  }

  /** Items and tombstones sent. Unlike `items`, this counts none twice if the walk went back. */
  get records(): number {
    return this.#at.records;
  }

  /** Sends as much as window and pace allow. Call it with every tick: the stream is not told when a pause ends. */
  pump(): void {
    const nowMs = this.env.monoMs();
    if (this.#isEnded || this.#mustWait(nowMs)) return;
    const untilMs = nowMs + GO_MS_MAX;
    const mayGoOn = (steps: number): boolean => steps < STEPS_MAX && this.env.monoMs() <= untilMs;
    for (let steps = 0; !this.#isEnded && this.#mayBegin() && mayGoOn(steps); steps++) {
      if (this.#isWalked()) break;
      this.#timedStep();
    }
    if (this.#isEnded) return;
    if (this.#underWay === 0 && !this.#isWalked() && this.options.lane?.isProbeDue === true) this.#probe();
    // A batch that is not full waits for more items, as long as the walk goes on and other batches are under way.
    const isLast = this.#isWalked() || this.#underWay === 0;
    if (isLast && this.#batch.bytes > 0 && this.#mayBegin()) this.#sendCollected();
    if (!this.#isWalked() && this.#mayBegin()) this.#pumpIn(0);
    if (this.#isWalked() && this.#batch.bytes + this.#underWay === 0) this.#end('done');
  }

  /**
   * Lets the stream end only after the receiver has answered a frame, even if there is no item to send. The receiver
   * then has this node's clear marks, which go ahead of that frame (docs/replication.md, rule 45).
   */
  confirm(): void {
    this.#probe();
  }

  /** Stops without calling `onEnd`. */
  stop(): void {
    this.#isEnded = true;
  }

  /** Whether another batch may be sent now. */
  #mayBegin(): boolean {
    const window = this.options.lane?.window ?? WINDOW_BATCHES;
    return this.#underWay < window && this.#underWayBytes < UNDER_WAY_BYTES_MAX && !this.#mustWait(this.env.monoMs());
  }

  /** Whether the pace holds the stream back. A timer then resumes it; after an operator's pause, the next tick does. */
  #mustWait(nowMs: number): boolean {
    const waitMs = Math.max(this.options.lane?.waitMs(nowMs) ?? 0, this.#busy.untilMs - nowMs);
    if (waitMs <= 0) return false;
    if (waitMs !== Number.POSITIVE_INFINITY) this.#pumpIn(Math.min(Math.ceil(waitMs), REST_MS_MAX));
    return true;
  }

  /** 0 ms: after other work that waits for this thread. */
  #pumpIn(ms: number): void {
    if (this.#isTimerSet) return;
    this.#isTimerSet = true;
    this.env.later(ms, () => {
      this.#isTimerSet = false;
      this.pump();
    });
  }

  #isWalked(): boolean {
    return this.#at.segment * this.env.arena.slotsPerSegment >= this.env.arena.slots;
  }

  #timedStep(): void {
    const { lane } = this.options;
    if (lane === undefined) this.#step();
    else lane.walk(() => this.#step(), this.env.monoMs());
  }

  /** Collects one piece of the present segment. */
  #step(): void {
    const { portions, isHotOnly = false } = this.options;
    const from = this.#at;
    const portion = portions[from.portion];
    const mask = portion === undefined ? 0 : segmentMask(portion.slots, from.segment, this.env.arena.slotsPerSegment);
    if (portion === undefined || mask === 0) {
      this.#nextPortion();
      return;
    }
    const batch = this.#batch;
    const stepBytes = this.options.lane?.isPolite === true ? POLITE_STEP_BYTES : STEP_BYTES;
    const batchBytes = stepBytes * this.#batchSteps();
    const room = Math.max(stepBytes / 2, Math.min(stepBytes, batchBytes - batch.bytes));
    const { segment, cursor } = from;
    const collected = this.env.native.collect(segment, mask, cursor, portion.sinceMs, room, isHotOnly, batch.free);
    this.#at = { ...from, cursor: collected.next, records: from.records + collected.records };
    if (collected.next === 0) this.#nextPortion();
    this.items += collected.items;
    if (collected.bytes.length === 0) return;
    // An item that is larger than the room left travels alone, because a frame has a limit too.
    if (collected.bytes.length > room && batch.bytes > 0) this.#sendCollected();
    if (batch.bytes === 0) this.#collectedFrom = from;
    batch.add(collected.bytes, collected.items);
    if (batch.bytes >= batchBytes - stepBytes / 2 || batch.items >= stepBytes / LARGE_ITEM_BYTES) this.#sendCollected();
  }

  /**
   * Batches stay short where the link's writes would wait behind them: without a pace, or on a network so slow that an
   * operator has set a limit. And a node without CENSUS may refuse a frame that is longer than its largest value.
   */
  #batchSteps(): number {
    const { lane, link } = this.options;
    return lane?.isLimited === false && link.has(Feature.CENSUS) ? BATCH_STEPS_MAX : 1;
  }

  #nextPortion(): void {
    const { segment, portion, records } = this.#at;
    const isLast = portion + 1 >= this.options.portions.length;
    if (isLast) this.#at = { segment: this.#segmentAfter(segment), portion: 0, cursor: 0, records };
    else this.#at = { segment, portion: portion + 1, cursor: 0, records };
  }

  /** The next segment with a slot to send, or the end of the walk. In a large cluster most segments have none. */
  #segmentAfter(segment: number): number {
    const { slots, slotsPerSegment } = this.env.arena;
    this.#slots ??= this.options.portions.reduce((all, portion) => eitherBits(all, portion.slots), noSlots(slots));
    const slot = firstSlotOf(this.#slots, (segment + 1) * slotsPerSegment);
    return Math.floor((slot === -1 ? slots : slot) / slotsPerSegment);
  }

  #sendCollected(): void {
    const { bytes } = this.#batch;
    this.bytes += bytes;
    const from = this.#collectedFrom;
    const { link, lane } = this.options;
    const sentAtMs = this.env.monoMs();
    this.#underWay++;
    this.#underWayBytes += bytes;
    lane?.sent(bytes, sentAtMs);
    link.send(this.#batch.take(), (answer) => {
      this.#underWayBytes -= bytes;
      lane?.answered(bytes, sentAtMs, this.env.monoMs());
      this.#onAnswer(from, answer);
    });
  }

  /** Sends a batch without items, which measures the network's delay and asks for the receiver's load. */
  #probe(): void {
    const { link, epoch, lane } = this.options;
    const sentAtMs = this.env.monoMs();
    this.#underWay++;
    link.send(epochFrame('ITEMS', epoch, NO_RECORDS), (answer) => {
      lane?.probed(readLoad(answer), sentAtMs, this.env.monoMs());
      this.#onAnswer(this.#at, answer);
    });
  }

  #onAnswer(from: Position, { status }: Answer): void {
    this.#underWay--;
    if (this.#isEnded) return;
    if (status === Status.OK) {
      this.pump();
    } else if (status === Status.BUSY && this.#busy.answers < BUSY_ANSWERS_MAX) {
      this.#goBack(from);
      this.pump();
    } else {
      this.#end(status === LINK_LOST ? 'lost' : status === Status.STALE ? 'stale' : 'refused');
    }
  }

  /**
   * Walks again from a batch that was not applied. Repeating that batch alone would lose items: it may have a floor,
   * which makes the receiver drop the older items that later batches brought.
   */
  #goBack(from: Position): void {
    // The walk has gone back further already.
    if (!isBefore(from, this.#batch.bytes > 0 ? this.#collectedFrom : this.#at)) return;
    const answers = isBefore(this.#busy.from, from) ? 1 : this.#busy.answers + 1;
    this.#busy = { from, answers, untilMs: this.env.monoMs() + BUSY_REST_MS };
    this.#at = from;
    this.#batch.clear();
  }

  #end(end: StreamEnd): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.options.onEnd(end);
  }
}
