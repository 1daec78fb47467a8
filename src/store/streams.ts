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
  /** No batch is sent later than this after the response to the probe. */
  readonly forMs: number;
  /** Batches that may be under way. */
  readonly window: number;
  /** The size of a batch of small items. */
  readonly stepBytes: number;
  /** The size of a batch of large items: at least `stepBytes`, at most 256 KiB. A larger item travels alone. */
  readonly batchBytes: number;
  /** The time from a batch to the next one, for each KiB of it. */
  readonly restNsPerKib: number;
  /** Whether paceStreams() holds for this run. */
  readonly isPaced: boolean;
}

/** One run of a stream. */
export interface StreamOrder extends StreamSpeed {
  readonly epoch: number;
  readonly portions: readonly Portion[];
  /** Send only the items that have hits. */
  readonly isHotOnly: boolean;
  readonly from: WalkPosition;
}

export interface RoundTrip {
  /** The batch's size, but at least 16 KiB: most of a small batch's cost does not depend on its bytes. */
  readonly bytes: number;
  readonly tookMs: number;
}

export interface StreamReport {
  /** The receiver has applied everything before this position. */
  readonly next: WalkPosition;
  /** `next` is the end of the walk. */
  readonly isComplete: boolean;
  /** Records of all kinds that were sent, and their bytes. */
  readonly items: number;
  readonly bytes: number;
  /** The round trip of the probe. */
  readonly probeMs: number;
  /** Round trips of the last five batches. */
  readonly latest: readonly RoundTrip[];
}

export interface NativeStreams {
  /**
   * Begins a run on a link, and returns an id as request() does. The response comes when the run has ended. It has the
   * value of the response to the run's probe, the status of the first refusal or else OK, and a report.
   */
  stream(connection: number, order: StreamOrder): number;
  /** The run sends no further batch. */
  stopStream(connection: number, requestId: number): void;
  /** Limits all paced runs together. `bytesPerSecond`: 0 is no limit. `share`: thousandths of the I/O thread's time. */
  paceStreams(isPaused: boolean, bytesPerSecond: number, share: number): void;
  /** For a caller that carries the bytes: when to call deliver() for a stream that rests. Undefined: none does. */
  streamsDueInMs(): number | undefined;
}
