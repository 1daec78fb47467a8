/**
 * Tells from a connection's responses whether a queue stands on it, and how fast that moves. Pure.
 *
 * A far node adds a constant to each latency, and after a stall latencies fall. Only a queue makes them grow. As in
 * CoDel (RFC 8289), the quickest response of each period counts.
 */

const PERIOD_MS = 50;
/** A period is late if its latency exceeds the shortest one by this. */
const LATE_MS = 100;
/** A queue stands if the latency has grown by this since the best late period. */
const GROWTH_MS = 100;
/** A latency that has come at once, and is no longer after this time, is distance. */
const STEP = { msMin: 75, afterMs: 1_000, jitterMs: 10 };
/** Rates are means over at most this time. */
const RATE_MS = 1_000;

export class StandingQueue {
  /** The latency without a queue. */
  baseMs = Number.POSITIVE_INFINITY;
  #periodAt = 0;
  /** -1: the period has no response yet. */
  #quickestMs = -1;
  #lastMs = 0;
  /** The late periods in a row: their least latency, and how they began. */
  #late: { ms: number; readonly sinceMs: number; readonly isStep: boolean } | undefined;
  /** What they have delivered, and in what time. */
  #bytes = 0;
  #responses = 0;
  #ms = 0;

  /** Hot path, once per response: arithmetic only. */
  record(bytes: number, latencyMs: number): void {
    this.#bytes += bytes;
    this.#responses++;
    if (latencyMs < this.#quickestMs || this.#quickestMs < 0) this.#quickestMs = latencyMs;
  }

  /** The mean size of a request with its response. */
  get meanBytes(): number {
    return this.#bytes / Math.max(1, this.#responses);
  }

  get bytesPerMs(): number {
    return this.#ms === 0 ? 0 : this.#bytes / this.#ms;
  }

  /** How long responses have been late. */
  get lateForMs(): number {
    return this.#periodAt - (this.#late?.sinceMs ?? this.#periodAt);
  }

  /** The latency of a request that is sent behind so many. */
  msBehind(requests: number): number {
    return (requests * this.#ms) / Math.max(1, this.#responses);
  }

  /** Called at each sweep. True: a period has ended, and a queue stands. */
  look(isOverloaded: boolean, nowMs: number): boolean {
    const [ms, periodMs, late] = [this.#quickestMs, nowMs - this.#periodAt, this.#late];
    if (periodMs < PERIOD_MS || ms < 0) return false;
    const isStep = ms >= this.#lastMs + STEP.msMin;
    const isFurther = late?.isStep && nowMs >= late.sinceMs + STEP.afterMs && ms <= late.ms + STEP.jitterMs;
    if (ms < this.baseMs || (isFurther && !isOverloaded)) this.baseMs = ms;
    [this.#periodAt, this.#quickestMs, this.#lastMs] = [nowMs, -1, ms];
    if (ms < this.baseMs + LATE_MS || late === undefined) {
      this.#late = ms < this.baseMs + LATE_MS ? undefined : { ms, sinceMs: nowMs, isStep };
      this.#bytes = this.#responses = this.#ms = 0;
      return false;
    }
    // The connection was idle for the rest of a longer period.
    this.#ms += Math.min(periodMs, ms);
    const kept = Math.min(1, RATE_MS / this.#ms);
    [this.#bytes, this.#responses, this.#ms] = [kept * this.#bytes, kept * this.#responses, kept * this.#ms];
    late.ms = Math.min(late.ms, ms);
    return ms >= late.ms + GROWTH_MS;
  }
}
