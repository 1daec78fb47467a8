/**
 * Decides how fast a node sends items for a change of members. The engine keeps to it, batch by batch
 * (native/server/streams/stream_pace.h).
 *
 * Three things hold a node back: an operator's pause, an operator's limit in bytes a second, and the requests of
 * clients, which come first. For the requests, sender and receiver each give moving data a share of their time
 * (headroom.ts). Work of 1 ms at a share of a quarter keeps the next work 4 ms away. Both costs are measured:
 *
 *   sender     the processor time that it takes to walk and send. All streams of a node share one budget.
 *              The engine takes less of it while the machine has no free processor (native/server/io/cpu_pressure.h).
 *   receiver   the shortest round trip of the latest batches, less that of the probes. A lasting queue at the receiver
 *              is in every round trip, and requests wait in it too, so senders back off whatever its cause. A wait for
 *              a processor or a garbage collection is only in some, and is no work. (CoDel tells queues apart in the
 *              same way: Nichols and Jacobson, 2012.)
 *
 * Each run of a stream begins with a *probe*: a batch without items, sent while no other batch is under way. Its round
 * trip is the network's delay, and its answer has the receiver's load. A receiver that reports no load is taken to be
 * as busy as the sender. The network's delay costs nobody time, so it only widens the window of batches under way.
 *
 * Only moves are held back. A copy that was away gets what it missed as fast as possible, since until then there is one
 * copy less.
 */
import { Feature } from '../../protocol/index.js';
import type { RoundTrip, StreamReport, StreamSpeed } from '../../store/index.js';
import type { RebalanceRecord } from '../records.js';
import type { WorkerEnv } from './env.js';
import { Headroom, type Load } from './headroom.js';
import type { PeerLink } from './peers.js';

/** Batches under way without a network's delay: at full speed, and while clients are served. */
const WINDOW_BATCHES = 8;
const POLITE_WINDOW_BATCHES = 2;
/** Enough for the bytes that a stream may have under way (native/server/streams/streams.cc). */
const WINDOW_BATCHES_MAX = 32;
/** A batch of small items. A request may have to wait for one, at the sender and at the receiver. */
const STEP_BYTES = 64 * 1024;
const POLITE_STEP_BYTES = 32 * 1024;
/** Large items cost little for their bytes, so a batch of a move may be so many times as long. */
const BATCH_STEPS_MAX = 3;
/** No batch is applied faster than this. */
const BATCH_MS_MIN = 0.25;
/** The end of a run empties the window, which costs two round trips. So a run lasts this long, and many of those. */
const RUN_MS = 50;
const RUN_ROUND_TRIPS = 20;
/** Longest run, so that progress is reported and the speed follows the load. */
const RUN_MS_MAX = 500;
/** A run that cannot know the receiver's cost yet is short. */
const FIRST_RUN_MS = 20;
/** The network's delay is the median of so many probes. */
const PROBES_KEPT = 8;
/** A network's jitter makes a round trip at most so many times the shortest one. More is a queue at the receiver. */
const JITTER_FACTOR_MAX = 2;
/** The receiver's cost is the least of so many batches. */
const BATCHES_KEPT = 5;
/** Longest rest for a KiB: half a second for the smallest batch. */
const REST_MS_PER_KIB_MAX = 32;

/** For streams that are no moves. Their batches stay short, because the link's writes wait behind them. */
export const FULL_SPEED: StreamSpeed = {
  forMs: RUN_MS_MAX,
  window: WINDOW_BATCHES,
  stepBytes: STEP_BYTES,
  batchBytes: STEP_BYTES,
  restNsPerKib: 0,
  isPaced: false,
};

type PaceEnv = Pick<WorkerEnv, 'rebalanceBytesPerSecond'> & {
  readonly arena: Pick<WorkerEnv['arena'], 'requests'>;
  readonly native: Pick<WorkerEnv['native'], 'busyMs' | 'paceStreams'>;
};

/** The sender's side, which all streams of a node share. */
export class Pace {
  readonly headroom = new Headroom();
  /** By link, since another connection may lead to another worker. */
  readonly #lanes = new WeakMap<PeerLink, Lane>();
  #rebalance: RebalanceRecord | undefined;

  constructor(private readonly env: PaceEnv) {}

  adopt(rebalance: RebalanceRecord | undefined): void {
    this.#rebalance = rebalance;
    this.tellEngine();
  }

  get isPaused(): boolean {
    return this.#rebalance?.isPaused === true;
  }

  /** The operator's limit; 0: none. */
  get bytesPerSecond(): number {
    return this.#rebalance?.bytesPerSecond ?? this.env.rebalanceBytesPerSecond;
  }

  laneOf(link: PeerLink): Lane {
    const lane = this.#lanes.get(link) ?? new Lane(this, link.has(Feature.CENSUS));
    this.#lanes.set(link, lane);
    return lane;
  }

  /** Reads this node's load. Every tick calls this too, so that the reading is recent when a change begins. */
  look(nowMs: number): void {
    if (!this.headroom.isDue(nowMs)) return;
    this.headroom.read({ busyMs: this.env.native.busyMs(), requests: this.env.arena.requests() }, nowMs);
  }

  /** Takes effect at once, also for the runs under way. */
  tellEngine(): void {
    const bytesPerSecond = Math.min(Math.ceil(this.bytesPerSecond), Number.MAX_SAFE_INTEGER);
    this.env.native.paceStreams(this.isPaused, bytesPerSecond, Math.round(this.headroom.share * 1_000));
  }
}

/** The pace towards one receiver. */
export class Lane {
  /** Undefined: the receiver has not reported its load. */
  #headroom: Headroom | undefined;
  #probesMs: readonly number[] = [];
  #batches: readonly RoundTrip[] = [];

  /** `takesLongFrames`: a node without CENSUS may refuse a frame that is longer than its largest value. */
  constructor(
    private readonly pace: Pace,
    private readonly takesLongFrames: boolean,
  ) {}

  /** The speed of a run that begins now; undefined during an operator's pause. */
  speed(nowMs: number): StreamSpeed | undefined {
    const { pace } = this;
    if (pace.isPaused) return undefined;
    pace.look(nowMs);
    pace.tellEngine();
    const receiver = this.#headroom ?? pace.headroom;
    const isPolite = pace.headroom.isServing || receiver.isServing;
    const stepBytes = isPolite ? POLITE_STEP_BYTES : STEP_BYTES;
    const restMsPerKib = receiver.isServing ? Math.min(this.#msPerKib() / receiver.share, REST_MS_PER_KIB_MAX) : 0;
    const networkMs = this.#networkMs();
    const inNetwork = Math.floor(networkMs / Math.max((restMsPerKib * stepBytes) / 1024, BATCH_MS_MIN));
    const runMs = Math.max(this.#batches.length === 0 ? FIRST_RUN_MS : RUN_MS, networkMs * RUN_ROUND_TRIPS);
    // On a network so slow that an operator has set a limit, the link's writes would wait behind long batches.
    const mayBeLong = this.takesLongFrames && pace.bytesPerSecond === 0;
    return {
      forMs: Math.ceil(Math.min(runMs, RUN_MS_MAX)),
      window: Math.min(WINDOW_BATCHES_MAX, (isPolite ? POLITE_WINDOW_BATCHES : WINDOW_BATCHES) + inNetwork),
      stepBytes,
      batchBytes: stepBytes * (mayBeLong ? BATCH_STEPS_MAX : 1),
      restNsPerKib: Math.round(restMsPerKib * 1e6),
      isPaced: true,
    };
  }

  /** Learns from a run that has ended. `load` is the receiver's, from when the run began. */
  ran({ probeMs, latest }: StreamReport, load: Load | undefined, beganAtMs: number): void {
    this.#probesMs = [...this.#probesMs, probeMs].slice(-PROBES_KEPT);
    this.#batches = [...this.#batches, ...latest].slice(-BATCHES_KEPT);
    if (load === undefined) return;
    this.#headroom ??= new Headroom();
    this.#headroom.read(load, beganAtMs + probeMs);
  }

  #networkMs(): number {
    return Math.min(median(this.#probesMs), Math.min(...this.#probesMs) * JITTER_FACTOR_MAX);
  }

  #msPerKib(): number {
    if (this.#batches.length === 0) return 0;
    const probeMs = Math.min(...this.#probesMs);
    return Math.max(0, Math.min(...this.#batches.map(({ bytes, tookMs }) => ((tookMs - probeMs) * 1024) / bytes)));
  }
}

/** The lower one of two middle values; 0 without values. */
function median(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[(values.length - 1) >> 1] ?? 0;
}
