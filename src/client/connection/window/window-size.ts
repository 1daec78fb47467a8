/**
 * How many bytes may be in flight to and from one node. Pure.
 *
 * The size follows the queueing delay, in the manner of LEDBAT (RFC 6817): it grows while requests take little longer
 * than the quickest of their kind, and shrinks when they take more. So the link is full, and its queue is short.
 */

/** Three nodes send this much in 0.3 s at 5 Mbit/s. */
const BYTES_FIRST = 64 * 1_024;
const BYTES_MIN = 16 * 1_024;
/** Two of the largest usual values, and for each millisecond of distance what 500 Mbit/s carry. */
const BYTES_MAX = 2_500_000;
const BYTES_MAX_PER_MS = 62_500;
/** The link may have narrowed since the last call. So a call begins with a first window plus what 100 Mbit/s carry. */
const BYTES_FIRST_PER_MS = 12_500;
/** Busy processes cause round trips of this length too, so only the rest counts as distance. */
const NEAR_MS = 5;
/** A large value that takes this much longer than two round trips fills the link, even if none was quicker. */
const TRANSFER_MS_MAX = 250;
/** The queueing delay to aim for. A long link gets a quarter of its round trip on top. */
const QUEUE_MS = 50;
/** In an overload it is above the queue from which a node holds responses, and below that at which it stops reading. */
const OVERLOAD_QUEUE_MS = 150;
/** After a pause of this length, the link may have another speed. */
export const IDLE_MS = 1_000;
/** If the smallest window does not help for so long, the delay is distance. */
const STUCK_MS = 10_000;
/** The same for a large delay in an overload. The queues from before the overload drain within this time. */
const OVERLOAD_STEP_MS = 5_000;

/** Requests that take equally long without a queue. */
interface Kind {
  baseMs: number;
}

export class WindowSize {
  bytes = BYTES_FIRST;
  isOverloaded = false;
  /** Requests wait for room. An unused window proves nothing about a larger one. */
  isUsedUp = false;
  roundTripMs = 0;
  #wideAt = 0;

  /** A bulk call begins after a pause. */
  reopen(idleMs: number): void {
    const distanceMs = Math.max(0, this.roundTripMs - NEAR_MS);
    this.bytes = idleMs < IDLE_MS ? Math.min(this.bytes, BYTES_FIRST + distanceMs * BYTES_FIRST_PER_MS) : BYTES_FIRST;
  }

  beginOverload(bytesPerMs: number, baseMs: number, nowMs: number): void {
    this.isOverloaded = true;
    this.bytes = Math.max(BYTES_MIN, bytesPerMs * (baseMs + OVERLOAD_QUEUE_MS));
    this.#wideAt = nowMs;
  }

  /** A request and its response had so many bytes. */
  delivered(kind: Kind, bytes: number, sentAt: number, nowMs: number): void {
    const latencyMs = nowMs - sentAt;
    const queueMs = this.isOverloaded ? OVERLOAD_QUEUE_MS : QUEUE_MS;
    // A request in the smallest window met no queue of this client's. If each client took the queue of the others for
    // distance, they would drive it up in turns. So only a large step counts soon.
    const stepMs = this.isOverloaded ? OVERLOAD_STEP_MS : 0;
    const isStep = nowMs - this.#wideAt >= (latencyMs > 2 * kind.baseMs + queueMs ? stepMs : STUCK_MS);
    if (latencyMs < kind.baseMs || (this.bytes === BYTES_MIN && sentAt >= this.#wideAt && isStep))
      kind.baseMs = latencyMs;
    if (this.bytes > BYTES_MIN) this.#wideAt = nowMs;
    const queued = (latencyMs - kind.baseMs) / (queueMs + kind.baseMs / 4);
    const filled = bytes > 2 * BYTES_MIN ? (latencyMs - 2 * this.roundTripMs) / TRANSFER_MS_MAX : 0;
    const gain = Math.max(-0.5, 1 - Math.max(queued, filled));
    if (gain > 0 && !this.isUsedUp) return;
    const bytesMax = BYTES_MAX + (kind.baseMs + (this.isOverloaded ? queueMs : 0)) * BYTES_MAX_PER_MS;
    this.bytes = Math.max(BYTES_MIN, Math.min(this.bytes + gain * bytes, bytesMax));
  }
}
