/**
 * How many bytes one lane may have in flight. This is the client's only rule for that. Pure.
 *
 * The size follows the queueing delay. It grows while requests take little longer than the lane's quickest, as in
 * LEDBAT (RFC 6817). Once they queue, it is at most the measured rate times the target, as in FAST TCP (Wei et al.,
 * 2006). It does not matter where the queue is: on a link, before a full processor, or at a leader that defers writes.
 */

/** Three nodes send this much in 0.3 s at 5 Mbit/s. */
const BYTES_FIRST = 64 * 1_024;
/** Least windows add up. So in an overload, requests above SMALL_BYTES may get a part of one request. */
const BYTES_MIN = 16 * 1_024;
const SMALL_BYTES = 4 * 1_024;
const REQUEST_SHARE_MIN = 1 / 4;
/** The lane must notice soon when the queue has gone. */
const PAUSE_MS_MAX = 500;
/** Two of the largest usual values, and what 500 Mbit/s carry in a round trip and a short queue. */
const BYTES_MAX = 2_500_000;
const BYTES_MAX_PER_MS = 62_500;
/** A first window also has what 100 Mbit/s carry over the distance. */
const BYTES_FIRST_PER_MS = 12_500;
/** Busy processes cause round trips of this length too, so only the rest counts as distance or as a queue. */
const NEAR_MS = 5;
/** An event loop with such iterations is like a distance. The steady clock counts two of them as this much. */
const SLOW_ITERATION = { msMin: 50, steadyMs: 30 };
/**
 * The most that a window grows for each delivered byte. Without any queue it grows faster than that of TCP. In an
 * overload a quick response is mostly luck.
 */
const GAIN_MAX = { clear: 7, usual: 1, overloaded: 1 / 4 };
const GAIN_MIN = -1 / 2;
/** A large value that takes this much longer than two round trips fills the link, even if none was quicker. */
const TRANSFER_MS_MAX = 250;
/** The targets. Bulk calls have the shortest one, so they yield to other calls. */
export const BULK_QUEUE_MS = 50;
export const SHORT_QUEUE_MS = 150;
/** After a pause of this length, the link may have another speed. */
export const IDLE_MS = 1_000;
/** The rate is a mean over about the first time, and its peak fades within about the second. */
const RATE_MS = 250;
const BEST_RATE_MS = 3_000;
/** A silent lane may try one further request in this time. */
const PROBE_MS = 50;
/** If the smallest window does not help for so long, the delay is distance. */
const STUCK_MS = 10_000;
/** The same for a large delay. The queues from before an overload drain within this time. */
const STEP_MS = 5_000;

export const distanceOf = (roundTripMs: number): number => Math.max(0, roundTripMs - NEAR_MS);

/** A request with its response. Times are steady. */
export interface Delivery {
  readonly bytes: number;
  readonly sentAt: number;
  readonly receivedAt: number;
  /** What the lane had in flight when the request was sent, with the request. */
  readonly aheadBytes: number;
  /** The queueing delay to aim for. A long link gets a quarter of its round trip on top. */
  readonly targetMs: number;
  /** A later response is of no use, whatever its cause. */
  readonly deadlineMs: number;
  /** An unused window proves nothing about a larger one. */
  readonly isUsedUp: boolean;
  /** Calls of the lane are being shed or deferred. */
  readonly isOverloaded: boolean;
  /** How long the last iteration of the event loop took; 0 unless it was slow. */
  readonly iterationMs: number;
}

export class WindowSize {
  bytes: number;
  /** The latency without a queue. */
  baseMs = Number.POSITIVE_INFINITY;
  roundTripMs = 0;
  /** A latency that is no queue, although the round trip does not explain it. A quicker response lowers it. */
  stallMs = 0;
  /** The last response missed the target. */
  isLate = false;
  #hasQueue = false;
  /** The quickest response since the lane began. */
  #leastMs = Number.POSITIVE_INFINITY;
  /** When the window was last above its least size; undefined: it is now. */
  #wideAt: number | undefined;
  #bytesPerMs = 0;
  #bestBytesPerMs = 0;
  #receivedAt = 0;

  constructor(private readonly firstBytes = BYTES_FIRST) {
    this.bytes = firstBytes;
  }

  /** The lane begins after a pause, and forgets what a wider link has allowed. */
  reopen(roundTripMs: number, idleMs: number, isBesideOverload = false): void {
    if (idleMs >= IDLE_MS) {
      this.bytes = this.baseMs = this.#leastMs = Number.POSITIVE_INFINITY;
      this.#hasQueue = false;
      this.#wideAt = undefined;
    }
    this.roundTripMs = Math.floor(Math.min(roundTripMs, this.baseMs));
    // Beside an overloaded lane the round trip may be that lane's queue.
    const distanceMs = isBesideOverload ? 0 : distanceOf(this.roundTripMs);
    this.bytes = Math.min(this.bytes, this.firstBytes + distanceMs * BYTES_FIRST_PER_MS);
  }

  /**
   * No response has come for so long. A queue makes responses later by degrees. So if there was none, this is a stall
   * or a new distance, and the lane may keep its pace. It may also try further requests of `probeBytes` each.
   */
  noteSilence(ms: number, probeBytes: number): void {
    if (this.#hasQueue) return;
    this.stallMs = Math.max(this.stallMs, ms);
    this.bytes = Math.max(this.bytes, BYTES_FIRST + ms * (2 * this.#bytesPerMs + probeBytes / PROBE_MS));
  }

  /** A window that is smaller than a request lets it go after a pause, as in Swift (Kumar et al., 2020). */
  pauseMsFor(bytes: number, latencyMs: number): number {
    return Math.min(PAUSE_MS_MAX, latencyMs * Math.max(0, Math.min(bytes, BYTES_MIN) / this.bytes - 1));
  }

  delivered(delivery: Delivery): void {
    const { bytes, receivedAt, aheadBytes, targetMs, isOverloaded, iterationMs } = delivery;
    const latencyMs = receivedAt - delivery.sentAt;
    this.#bytesPerMs = (this.#bytesPerMs * RATE_MS + bytes) / (RATE_MS + receivedAt - this.#receivedAt);
    const kept = BEST_RATE_MS / (BEST_RATE_MS + receivedAt - this.#receivedAt);
    this.#bestBytesPerMs = Math.max(this.#bytesPerMs, kept * this.#bestBytesPerMs);
    this.#receivedAt = receivedAt;
    // The bytes ahead added no latency, so the latency comes from distance.
    const isFlat = aheadBytes - bytes >= BYTES_MIN && Math.abs(latencyMs - this.#leastMs) <= NEAR_MS / 2;
    this.#leastMs = Math.min(this.#leastMs, latencyMs);
    if (isFlat) this.stallMs = latencyMs;
    const baseMs = Math.min(this.#learnBase(delivery, latencyMs), delivery.deadlineMs - 1);
    const goodMs = Math.min(1.25 * baseMs + targetMs, delivery.deadlineMs);
    const hasQueue = latencyMs > baseMs + BULK_QUEUE_MS;
    this.#hasQueue = hasQueue || isOverloaded;
    this.isLate = latencyMs > goodMs;

    const gain = this.#gainFor(delivery, latencyMs, (latencyMs - baseMs) / (goodMs - baseMs));
    let wanted = this.bytes + (gain < 0 || delivery.isUsedUp ? gain * bytes : 0);
    const distanceMs = Math.max(
      isFlat ? distanceOf(latencyMs) : 0,
      iterationMs >= SLOW_ITERATION.msMin ? iterationMs : 0,
    );
    if (gain === GAIN_MAX.clear && delivery.isUsedUp) wanted = Math.max(wanted, distanceMs * BYTES_FIRST_PER_MS);
    // A queue shows the rate, and so the window that would meet the target.
    if (hasQueue) wanted = Math.min(wanted, (aheadBytes * goodMs) / latencyMs);
    const bytesMin = isOverloaded && bytes > SMALL_BYTES ? Math.min(BYTES_MIN, REQUEST_SHARE_MIN * bytes) : BYTES_MIN;
    const bytesMax = BYTES_MAX + (baseMs + (targetMs > BULK_QUEUE_MS ? SHORT_QUEUE_MS : 0)) * BYTES_MAX_PER_MS;
    this.#wideAt = wanted > bytesMin ? undefined : (this.#wideAt ?? receivedAt);
    this.bytes = Math.max(bytesMin, Math.min(wanted, bytesMax));
  }

  /**
   * A request in the smallest window met no queue of this lane's. If each client took the queue of the others for
   * distance, they would drive it up in turns. So only a large step counts soon, and at once only for calls that wait.
   */
  #learnBase({ sentAt, receivedAt, targetMs, isOverloaded }: Delivery, latencyMs: number): number {
    const stepMs = isOverloaded || targetMs > SHORT_QUEUE_MS ? STEP_MS : 0;
    const wideAt = this.#wideAt ?? Number.POSITIVE_INFINITY;
    const isDistance = receivedAt - wideAt >= (latencyMs > 2 * this.baseMs + targetMs ? stepMs : STUCK_MS);
    if (latencyMs < this.baseMs || (sentAt >= wideAt && isDistance)) this.baseMs = latencyMs;
    this.stallMs = isOverloaded ? 0 : Math.min(this.stallMs, latencyMs);
    return Math.max(this.baseMs, this.stallMs);
  }

  /** `queued`: the queueing delay as a share of the target. */
  #gainFor({ bytes, targetMs, isOverloaded, iterationMs }: Delivery, latencyMs: number, queued: number): number {
    const roundTripMs = Math.max(this.roundTripMs, this.stallMs);
    const noiseMs = iterationMs >= SLOW_ITERATION.msMin ? SLOW_ITERATION.steadyMs : NEAR_MS;
    if (!isOverloaded && latencyMs <= 1.25 * roundTripMs + noiseMs) return GAIN_MAX.clear;
    const filled = bytes > 2 * BYTES_MIN ? (latencyMs - 2 * roundTripMs) / TRANSFER_MS_MAX : 0;
    if (filled > 1) return Math.max(GAIN_MIN, 1 - filled);
    // After a stall the window is far below what the lane has just carried.
    const isNearLimit = isOverloaded && 2 * this.bytes > this.#bestBytesPerMs * targetMs;
    return Math.max(0, Math.min(1 - Math.max(queued, filled), isNearLimit ? GAIN_MAX.overloaded : GAIN_MAX.usual));
  }
}
