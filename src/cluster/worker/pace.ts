/**
 * What a node's streams of a rebalance may do: an operator's pause and rate limit, and a window of batches that covers
 * the network's delay. The engine keeps to these, and by itself slows streams down while clients' requests wait too
 * long at the sender or the receiver (native/server/streams/stream_pace.h).
 *
 * Each run of a stream begins with a *probe*: a batch without items, sent while no other batch is under way. Its round
 * trip is the network's delay.
 *
 * Only moves are held back. A copy that was away gets what it missed as fast as possible, since until then there is one
 * copy less.
 */
import { Feature } from '../../protocol/index.js';
import type { StreamReport, StreamSpeed } from '../../store/index.js';
import type { RebalanceRecord } from '../records.js';
import type { WorkerEnv } from './env.js';
import type { PeerLink } from './peers.js';

/** Batches under way without a network's delay. Replicated writes wait behind them, so a move has few. */
const WINDOW_BATCHES = 8;
const MOVE_WINDOW_BATCHES = 3;
/** Enough for the bytes that a stream may have under way (native/server/streams/streams.cc). */
const WINDOW_BATCHES_MAX = 32;
/** A batch of small items. A request may have to wait for one, at the sender and at the receiver. */
const STEP_BYTES = 64 * 1024;
/** Large items cost little for their bytes, so a batch of a move may be so many times as long. */
const BATCH_STEPS_MAX = 3;
/** No batch is applied faster than this. */
const BATCH_MS_MIN = 0.25;
/** The end of a run empties the window, which costs two round trips. So a run lasts this long, and many of those. */
const RUN_MS = 200;
const RUN_ROUND_TRIPS = 20;
/** Longest run, so that progress is reported. */
const RUN_MS_MAX = 500;
/** A run that cannot know the network's delay yet is short. */
const FIRST_RUN_MS = 50;
/** The network's delay is the shortest of so many probes: the others have waited in a queue. */
const PROBES_KEPT = 8;

/** For streams that are no moves. Their batches stay short, because the link's writes wait behind them. */
export const FULL_SPEED: StreamSpeed = {
  forMs: RUN_MS_MAX,
  window: WINDOW_BATCHES,
  stepBytes: STEP_BYTES,
  batchBytes: STEP_BYTES,
  isPaced: false,
};

type PaceEnv = Pick<WorkerEnv, 'rebalanceBytesPerSecond'> & {
  readonly native: Pick<WorkerEnv['native'], 'paceStreams'>;
};

/** The sender's side, which all streams of a node share. */
export class Pace {
  /** By link, since another connection may take another route. */
  readonly #lanes = new WeakMap<PeerLink, Lane>();
  #rebalance: RebalanceRecord | undefined;

  constructor(private readonly env: PaceEnv) {}

  /** Takes effect at once, also for the runs under way. */
  adopt(rebalance: RebalanceRecord | undefined): void {
    this.#rebalance = rebalance;
    this.env.native.paceStreams(this.isPaused, Math.min(Math.ceil(this.bytesPerSecond), Number.MAX_SAFE_INTEGER));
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
}

/** The pace towards one receiver. */
export class Lane {
  #probesMs: readonly number[] = [];

  /** `takesLongFrames`: a node without CENSUS may refuse a frame that is longer than its largest value. */
  constructor(
    private readonly pace: Pace,
    private readonly takesLongFrames: boolean,
  ) {}

  /** The speed of a run that begins now; undefined during an operator's pause. */
  speed(): StreamSpeed | undefined {
    if (this.pace.isPaused) return undefined;
    const isFirst = this.#probesMs.length === 0;
    const networkMs = isFirst ? 0 : Math.min(...this.#probesMs);
    const runMs = isFirst ? FIRST_RUN_MS : Math.max(RUN_MS, networkMs * RUN_ROUND_TRIPS);
    // On a network so slow that an operator has set a limit, the link's writes would wait behind long batches.
    const mayBeLong = this.takesLongFrames && this.pace.bytesPerSecond === 0;
    return {
      forMs: Math.ceil(Math.min(runMs, RUN_MS_MAX)),
      window: Math.min(WINDOW_BATCHES_MAX, MOVE_WINDOW_BATCHES + Math.floor(networkMs / BATCH_MS_MIN)),
      stepBytes: STEP_BYTES,
      batchBytes: STEP_BYTES * (mayBeLong ? BATCH_STEPS_MAX : 1),
      isPaced: true,
    };
  }

  /** Learns from a run that has ended. */
  ran({ probeMs }: StreamReport): void {
    this.#probesMs = [...this.#probesMs, probeMs].slice(-PROBES_KEPT);
  }
}
