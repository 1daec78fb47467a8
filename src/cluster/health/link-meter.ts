/**
 * Turns the readings of one link into three measures (docs/internals/replication.md#health). Pure.
 *
 * - The round trip is that of heartbeats, which queue behind the link's data. It is smoothed as in RFC 6298.
 * - The lag is how long the peer has lacked a write. As in Kafka it is a time, so a burst does not count.
 * - The delay is the longer of the last round trip and the wait of the oldest write in flight, from any worker.
 */
import type { LinkReading } from '../../store/index.js';
import { Silence } from '../control/silence.js';
import { Stalls } from './stalls.js';

export const SLOW_MS = 30;
/** Calls that need a link with this delay miss the default deadline. Streams are paced far below it. */
export const CONGESTED_MS = 1_000;
/** A delay counts if so many of the last samples reach it. */
const SAMPLES = 8;
const SAMPLES_REACHING = 5;
/** A new link has fewer. All of them must reach it, and at least so many. */
const SAMPLES_MIN = 2;
/** It is over as soon as so many in a row do not. */
const SAMPLES_CLEARING = 3;

/** The retransmission timeout of a link (RFC 6298), and its delay. */
export interface Timing {
  readonly rtoMs: number;
  readonly delayMs: number;
}

export interface LinkHealth extends Timing {
  readonly peer: string;
  readonly state: 'well' | 'slow' | 'silent';
  /** At least the age of what is outstanding. null: no heartbeat has had a response yet, or the link is silent. */
  readonly roundTripMs: number | null;
  /** For how long the peer has lacked a write of this node. */
  readonly lagMs: number;
}

const rounded = (ms: number): number => Math.round(ms * 100) / 100;

export class LinkMeter {
  /** For how long the peer has responded to nothing, and sent nothing. Both count from the first time that it did. */
  noResponseMs = 0;
  unheardMs = 0;
  /** Of this node's link, and of the peer's links. */
  readonly outboundStalls = new Stalls();
  readonly inboundStalls = new Stalls();
  readonly #responses = new Silence();
  readonly #bytes = new Silence();
  #respondedAtMs = 0;
  #firstHeardAtMs: number | undefined;
  #last: LinkReading | undefined;
  #lookedAtMs: number | undefined;
  #smoothedMs: number | undefined;
  #variationMs = 0;
  #lagMs = 0;
  #samples: readonly number[] = [];

  /** Called twice a second. `heardAtMs`: when the peer's own links last brought bytes. */
  look(reading: LinkReading, heardAtMs: number, nowMs: number): void {
    const last = this.#last?.connection === reading.connection ? this.#last : undefined;
    this.#last = reading;
    if (reading.responses > (last?.responses ?? 0)) this.#respondedAtMs = nowMs;
    if (reading.roundTrips > (last?.roundTrips ?? 0)) this.#smooth(reading.roundTripMs);
    if (this.#respondedAtMs > 0) this.noResponseMs = this.#responses.look(this.#respondedAtMs, nowMs);
    this.#firstHeardAtMs ??= heardAtMs;
    if (this.#respondedAtMs > 0 || heardAtMs > this.#firstHeardAtMs)
      this.unheardMs = this.#bytes.look(heardAtMs, nowMs);
    this.outboundStalls.look(this.noResponseMs, nowMs, reading.connection);
    this.inboundStalls.look(this.unheardMs, nowMs);
    // A slot that must be sent whole is owed since time 0, so the lag grows no faster than the clock.
    this.#lagMs = Math.min(reading.owedMs, this.#lagMs + nowMs - (this.#lookedAtMs ?? nowMs));
    this.#lookedAtMs = nowMs;
    // A peer that stands still gives no samples, so one stall is not slowness, however long it is.
    if (reading.roundTrips === 0 || Math.min(this.noResponseMs, this.unheardMs) > 0) return;
    this.#samples = [...this.#samples, Math.max(reading.roundTripMs, reading.waitedMs)].slice(-SAMPLES);
  }

  health(peer: string, silenceMs: number): LinkHealth {
    const needed = Math.max(SAMPLES_MIN, Math.min(SAMPLES_REACHING, this.#samples.length));
    const lasting = this.#samples.toSorted((a, b) => b - a)[needed - 1] ?? 0;
    const delayMs = rounded(Math.min(lasting, Math.max(0, ...this.#samples.slice(-SAMPLES_CLEARING))));
    const responding = delayMs >= SLOW_MS ? 'slow' : 'well';
    const isSilent = this.noResponseMs >= silenceMs;
    const [newest = 0, before = 0] = this.#samples.toReversed();
    const waitMs = Math.max(this.#last?.waitedMs ?? 0, Math.min(newest, before));
    const shownMs = Math.max(this.#smoothedMs ?? 0, waitMs >= SLOW_MS ? waitMs : 0);
    return {
      peer,
      state: isSilent ? 'silent' : responding,
      roundTripMs: isSilent || this.#smoothedMs === undefined ? null : rounded(shownMs),
      rtoMs: rounded((this.#smoothedMs ?? 0) + 4 * this.#variationMs),
      lagMs: Math.round(this.#lagMs),
      delayMs,
    };
  }

  /** RFC 6298, section 2. With two samples a second it would show a past stall for long, so it also falls by halves. */
  #smooth(ms: number): void {
    const before = this.#smoothedMs;
    this.#variationMs = before === undefined ? ms / 2 : 0.75 * this.#variationMs + 0.25 * Math.abs(before - ms);
    this.#smoothedMs = before === undefined ? ms : before + (ms - before) / (before > 2 * ms ? 2 : 8);
  }
}
