/** The native worker's interface for streams of items to other nodes (native/server/streams/streams.h). */
import type { SlotBits } from './slots.js';

/** Slots whose items are sent if they were written at `sinceMs` or later. */
export interface Portion {
  readonly slots: SlotBits;
  readonly sinceMs: number;
}

/** Where a walk stands: the segment, which portion of it, and the cursor there. */
export interface WalkPosition {
  readonly segment: number;
  readonly portion: number;
  readonly cursor: number;
  /** Items and tombstones before this position. */
  readonly records: number;
}

/** How fast a run goes, and for how long. */
export interface StreamSpeed {
  /** No batch is sent later than this after the response to the probe. A long link adds to it. */
  readonly forMs: number;
  /** Batches that may be under way, besides those that cover the link's round trip. */
  readonly window: number;
  /** The size of a batch of small items. All batches are shorter on a narrow link. */
  readonly stepBytes: number;
  /** The size of a batch of large items: at least `stepBytes`, at most 256 KiB. A larger item travels alone. */
  readonly batchBytes: number;
  /** Whether paceStreams() holds for this run. */
  readonly isPaced: boolean;
  /** Calls wait for these items, so they may delay the link's writes (native/server/streams/stream_window.h). */
  readonly isUrgent: boolean;
}

/** One run of a stream. */
export interface StreamOrder extends StreamSpeed {
  readonly epoch: number;
  readonly portions: readonly Portion[];
  /** Send only the items that have hits. */
  readonly isHotOnly: boolean;
  /** From `beginCatchUp`. Whole slots go without the items that the node has acknowledged as writes since then. */
  readonly replicatedAfterMs?: number | undefined;
  /** Send no batch before the probe has its response. */
  readonly awaitsProbe: boolean;
  readonly from: WalkPosition;
}

export interface StreamReport {
  /** The receiver has applied everything before this position. */
  readonly next: WalkPosition;
  /** `next` is the end of the walk. */
  readonly isComplete: boolean;
  /** Records of all kinds that were sent, and their bytes. */
  readonly items: number;
  readonly bytes: number;
  /** The link's round trip without a queue. */
  readonly roundTripMs: number;
}

export interface NativeStreams {
  /**
   * Begins a run on a link, and returns an id as request() does. The response comes when the run has ended. It has the
   * status of the first refusal or else OK, and a report.
   */
  stream(connection: number, order: StreamOrder): number;
  /** The run sends no further batch. */
  stopStream(connection: number, requestId: number): void;
  /** Limits all paced runs together. `bytesPerSecond`: 0 is no limit. */
  paceStreams(isPaused: boolean, bytesPerSecond: number): void;
  /** For a caller that carries the bytes: when to call deliver() for a stream that rests. Undefined: none does. */
  streamsDueInMs(): number | undefined;
}
