/**
 * How many bytes bulk calls may have in flight to and from one node, and how large their responses will be. Pure.
 *
 * The window follows the queueing delay, in the manner of LEDBAT: it grows while requests take little longer than the
 * quickest one did, and shrinks when they take more. So the link is full, and other calls find a short queue.
 */

/** Three nodes send this much in 0.3 s at 5 Mbit/s. */
const BYTES_FIRST = 64 * 1_024;
const BYTES_MIN = 32 * 1_024;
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
/** After a pause of this length, the link may have another speed. */
const IDLE_MS = 1_000;
/** Reads of one call in flight. They bound the harm if values are suddenly much larger than those before. */
const READS_MIN = 1;
const READS_PER_KNOWN_SIZE = 8;
const READS_MAX = 128;
/** Each such distance allows as many reads again, since further round trips cost more there. */
const DISTANCE_MS = 50;

export class BulkWindow {
  bytes = BYTES_FIRST;
  /** Calls that have requests waiting. They share the window equally. */
  sharers = 0;
  #baseMs = Number.POSITIVE_INFINITY;
  #usedAt = 0;
  #roundTripMs = 0;

  /** A call begins to use the window. */
  open(nowMs: number, roundTripMs: number): void {
    if (this.sharers > 0) return;
    this.#roundTripMs = roundTripMs;
    const distanceMs = Math.max(0, Math.min(roundTripMs, this.#baseMs) - NEAR_MS);
    this.bytes = Math.min(this.bytes, BYTES_FIRST + distanceMs * BYTES_FIRST_PER_MS);
    if (nowMs - this.#usedAt < IDLE_MS) return;
    this.bytes = BYTES_FIRST;
    this.#baseMs = Number.POSITIVE_INFINITY;
  }

  /** A request and its response had so many bytes, while others waited. */
  delivered(bytes: number, sentAt: number, nowMs: number): void {
    const latencyMs = nowMs - sentAt;
    // A request that was sent into the smallest window met no queue of this client's, so the node is further away now.
    const isFurther = this.bytes === BYTES_MIN && sentAt > this.#usedAt;
    if (latencyMs < this.#baseMs || isFurther) this.#baseMs = latencyMs;
    if (this.bytes > BYTES_MIN) this.#usedAt = nowMs;
    const queued = (latencyMs - this.#baseMs) / (QUEUE_MS + this.#baseMs / 4);
    const filled = bytes > BYTES_MIN ? (latencyMs - 2 * this.#roundTripMs) / TRANSFER_MS_MAX : 0;
    const gain = Math.max(-0.5, 1 - Math.max(queued, filled));
    const bytesMax = BYTES_MAX + this.#baseMs * BYTES_MAX_PER_MS;
    this.bytes = Math.round(Math.max(BYTES_MIN, Math.min(this.bytes + gain * bytes, bytesMax)));
  }
}

/** The mean follows about so many values. */
const MEAN_OF = 16;
/**
 * The window adds a quarter or more to the processor time of a small read. So after a call has found small values,
 * similar calls go without it for a moment. They may have twice as many keys, and in flight as many as fill `bytes`, or
 * as arrived within the delay to aim for.
 */
const LIGHT = { meanBytesMax: 1_024, bytes: 128 * 1_024, ms: 500 };

/** The sizes of the values that bulk calls have lately read or written under similar keys. */
export class ValueSizes {
  meanBytes = 0;
  #count = 0;
  #lightKeys = 0;
  #lightInFlight = 0;
  #lightUntil = 0;

  /** A call that began at `beganAt` has read so many values. */
  noteRead(keys: number, bytes: number, beganAt: number, nowMs: number): void {
    this.#lightKeys = bytes <= keys * LIGHT.meanBytesMax ? 2 * keys : 0;
    this.#lightInFlight = keys * Math.max(LIGHT.bytes / bytes, QUEUE_MS / (nowMs - beganAt));
    this.#lightUntil = nowMs + LIGHT.ms;
  }

  /** Whether a read of so many keys, with so many of them in flight at a time, needs no window. */
  isLight(keys: number, inFlight: number, nowMs: number): boolean {
    const isFewEnough = keys <= this.#lightKeys && inFlight <= this.#lightInFlight;
    return isFewEnough && nowMs < this.#lightUntil && this.meanBytes <= LIGHT.meanBytesMax;
  }

  record(bytes: number): void {
    if (this.#count < READS_MAX) this.#count++;
    this.meanBytes += (bytes - this.meanBytes) / Math.min(this.#count, MEAN_OF);
  }

  /** Most reads that one call may have in flight to a node at this distance. */
  readsMax(latencyMs: number): number {
    return (
      Math.min(READS_MIN + READS_PER_KNOWN_SIZE * this.#count, READS_MAX) * (1 + Math.floor(latencyMs / DISTANCE_MS))
    );
  }
}

/** Further prefixes share one entry. */
const PREFIXES_MAX = 256;
/** Up to the last colon before any digit, or else the first character. */
const PREFIX = /^\D{0,64}:|^\D?/;

export class SizesByPrefix {
  readonly #known = new Map<string, ValueSizes>();
  readonly #others = new ValueSizes();

  of(key: string): ValueSizes {
    const prefix = PREFIX.exec(key)?.[0] ?? '';
    if (!this.#known.has(prefix) && this.#known.size < PREFIXES_MAX) this.#known.set(prefix, new ValueSizes());
    return this.#known.get(prefix) ?? this.#others;
  }
}
