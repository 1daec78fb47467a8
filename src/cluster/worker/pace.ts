/**
 * Decides how fast a node sends items for a change of members.
 *
 * Three things hold a node back: an operator's pause, an operator's limit in bytes a second, and the requests of
 * clients, which come first. For the requests, sender and receiver each give moving data a share of their time
 * (headroom.ts). Work of 1 ms at a share of a quarter keeps the next work 4 ms away. Both costs are measured:
 *
 *   sender     the processor time that the walk takes. All streams of a node share one budget.
 *   receiver   the shortest round trip of the latest batches, less that of the probes. A lasting queue at the receiver
 *              is in every round trip, and requests wait in it too, so senders back off whatever its cause. A wait for
 *              a processor or a garbage collection is only in some, and is no work. (CoDel tells queues apart in the
 *              same way: Nichols and Jacobson, 2012.)
 *
 * A *probe* is a batch without items, sent while no other batch is under way. Its round trip is the network's delay,
 * and its answer has the receiver's load. A receiver that reports no load is taken to be as busy as the sender. The
 * network's delay costs nobody time, so it only widens the window of batches under way.
 *
 * Only moves are held back. A copy that was away gets what it missed as fast as possible, since until then there is one
 * copy less.
 */
import type { RebalanceRecord } from '../records.js';
import type { WorkerEnv } from './env.js';
import { Headroom, type Load } from './headroom.js';

/** Batches under way without a network's delay: at full speed, and while clients are served. */
export const WINDOW_BATCHES = 8;
const POLITE_WINDOW_BATCHES = 2;
/** Enough for the bytes that a stream may have under way (item-stream.ts). */
const WINDOW_BATCHES_MAX = 32;
/** No batch is applied faster than this. */
const BATCH_MS_MIN = 0.25;
/** Longest rest. Work that took very long shows that a node was stopped for a moment, not that it is busy. */
const REST_MS_MAX = 500;
/** Timers fire up to a millisecond late. A stream may make up for so much. */
const CREDIT_MS = 1;
/** A probe empties the window, which costs two round trips. So probes are apart by this time, and by many of those. */
const PROBE_MS = 100;
const PROBE_ROUND_TRIPS = 20;
/** The network's delay is the median of so many probes. */
const PROBES_KEPT = 8;
/** A network's jitter makes a round trip at most so many times the shortest one. More is a queue at the receiver. */
const JITTER_FACTOR_MAX = 2;
/** The receiver's cost is the least of so many batches. */
const BATCHES_KEPT = 5;
/** Smaller batches count as this size: most of their cost does not depend on their bytes. */
const BATCH_BYTES_MIN = 16 * 1024;

type PaceEnv = Pick<WorkerEnv, 'rebalanceBytesPerSecond'> & {
  readonly arena: Pick<WorkerEnv['arena'], 'requests'>;
  readonly native: Pick<WorkerEnv['native'], 'busyMs' | 'threadMs'>;
};

/** The sender's side, which all streams of a node share. */
export class Pace {
  readonly headroom = new Headroom();
  /** By link, since another connection may lead to another worker. */
  readonly #lanes = new WeakMap<object, Lane>();
  #rebalance: RebalanceRecord | undefined;
  /** When the operator's limit allows the next batch. */
  #openAtMs = 0;
  #restsUntilMs = 0;

  constructor(private readonly env: PaceEnv) {}

  adopt(rebalance: RebalanceRecord | undefined): void {
    this.#rebalance = rebalance;
    this.#openAtMs = 0;
  }

  get isPaused(): boolean {
    return this.#rebalance?.isPaused === true;
  }

  /** The operator's limit; 0: none. */
  get bytesPerSecond(): number {
    return this.#rebalance?.bytesPerSecond ?? this.env.rebalanceBytesPerSecond;
  }

  laneOf(link: object): Lane {
    const lane = this.#lanes.get(link) ?? new Lane(this);
    this.#lanes.set(link, lane);
    return lane;
  }

  /** Reads this node's load. Every tick calls this too, so that the reading is recent when a change begins. */
  look(nowMs: number): void {
    if (!this.headroom.isDue(nowMs)) return;
    this.headroom.read({ busyMs: this.env.native.busyMs(), requests: this.env.arena.requests() }, nowMs);
  }

  /** Milliseconds until the next batch may go. 0: at once; Infinity: not before the operator's pause ends. */
  waitMs(nowMs: number): number {
    if (this.isPaused) return Number.POSITIVE_INFINITY;
    this.look(nowMs);
    return Math.max(0, this.#openAtMs - nowMs, this.#restsUntilMs - nowMs);
  }

  /** Runs a step of a walk that begins at `nowMs`, and counts its work. */
  walk(step: () => void, nowMs: number): void {
    const beforeMs = this.headroom.isServing ? this.env.native.threadMs() : undefined;
    step();
    if (beforeMs === undefined) return;
    const workMs = this.env.native.threadMs() - beforeMs;
    this.#restsUntilMs = restEnd(this.#restsUntilMs, workMs / this.headroom.share, nowMs);
  }

  sent(bytes: number, nowMs: number): void {
    const { bytesPerSecond } = this;
    if (bytesPerSecond === 0) return;
    this.#openAtMs = Math.max(this.#openAtMs, nowMs - CREDIT_MS) + (bytes / bytesPerSecond) * 1_000;
  }
}

/** The pace towards one receiver. */
export class Lane {
  /** Undefined: the receiver has not reported its load. */
  #headroom: Headroom | undefined;
  readonly #probesMs: number[] = [];
  readonly #batches: { readonly bytes: number; readonly tookMs: number }[] = [];
  #networkMs = 0;
  #probeAtMs = 0;
  #isProbeDue = false;
  /** Time from the last batch to the next. */
  #gapMs = 0;
  #restsUntilMs = 0;

  constructor(private readonly pace: Pace) {}

  /** Clients are served on one side or both. */
  get isPolite(): boolean {
    return this.pace.headroom.isServing || this.#receiver.isServing;
  }

  get isLimited(): boolean {
    return this.pace.bytesPerSecond !== 0;
  }

  get isProbeDue(): boolean {
    return this.#isProbeDue;
  }

  /** How many batches may be under way. 0 from when a probe is due until its answer. */
  get window(): number {
    if (this.#isProbeDue) return 0;
    const inNetwork = Math.floor(this.#networkMs / Math.max(this.#gapMs, BATCH_MS_MIN));
    return Math.min(WINDOW_BATCHES_MAX, (this.isPolite ? POLITE_WINDOW_BATCHES : WINDOW_BATCHES) + inNetwork);
  }

  /** As Pace.waitMs(), for both sides. */
  waitMs(nowMs: number): number {
    return Math.max(this.pace.waitMs(nowMs), this.#restsUntilMs - nowMs);
  }

  walk(step: () => void, nowMs: number): void {
    this.pace.walk(step, nowMs);
  }

  sent(bytes: number, nowMs: number): void {
    this.pace.sent(bytes, nowMs);
    // Before the first probe the network's delay would count as the receiver's work.
    const isHeld = this.#receiver.isServing && this.#probesMs.length > 0;
    this.#gapMs = isHeld ? (this.#msPerByte() * Math.max(bytes, BATCH_BYTES_MIN)) / this.#receiver.share : 0;
    this.#restsUntilMs = restEnd(this.#restsUntilMs, this.#gapMs, nowMs);
  }

  answered(bytes: number, sentAtMs: number, nowMs: number): void {
    keep(this.#batches, { bytes: Math.max(bytes, BATCH_BYTES_MIN), tookMs: nowMs - sentAtMs }, BATCHES_KEPT);
    if (nowMs >= this.#probeAtMs) this.#isProbeDue = true;
  }

  probed(load: Load | undefined, sentAtMs: number, nowMs: number): void {
    keep(this.#probesMs, nowMs - sentAtMs, PROBES_KEPT);
    this.#networkMs = Math.min(median(this.#probesMs), Math.min(...this.#probesMs) * JITTER_FACTOR_MAX);
    this.#isProbeDue = false;
    this.#probeAtMs = nowMs + Math.min(REST_MS_MAX, Math.max(PROBE_MS, this.#networkMs * PROBE_ROUND_TRIPS));
    if (load === undefined) return;
    this.#headroom ??= new Headroom();
    this.#headroom.read(load, nowMs);
  }

  get #receiver(): Headroom {
    return this.#headroom ?? this.pace.headroom;
  }

  #msPerByte(): number {
    if (this.#batches.length === 0) return 0;
    const probeMs = Math.min(...this.#probesMs);
    return Math.max(0, Math.min(...this.#batches.map(({ bytes, tookMs }) => (tookMs - probeMs) / bytes)));
  }
}

/** When a rest ends that follows one until `untilMs`, for work that began at `nowMs`. */
function restEnd(untilMs: number, restMs: number, nowMs: number): number {
  return Math.min(Math.max(untilMs, nowMs - CREDIT_MS) + restMs, nowMs + REST_MS_MAX);
}

/** The lower one of two middle values; 0 without values. */
function median(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[(values.length - 1) >> 1] ?? 0;
}

function keep<T>(latest: T[], value: T, count: number): void {
  if (latest.push(value) > count) latest.shift();
}
