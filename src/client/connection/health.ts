/**
 * A client's judgement of a connected node: its signs of life, its round trip, and a circuit breaker that opens when
 * requests time out in a row. Times are of the steady clock, unless they are called real.
 */

import type { Deadlines } from '../base/deadlines.js';
import type { Call } from '../calls/call.js';
import { RoundTrip } from './round-trip.js';

/** One or two slow iterations may be pauses of the whole machine, in which the node stood still too. */
const SLOW_ITERATIONS_MIN = 3;
/** Half of a full TLS record, which is the most that one read gives there. */
const STREAM_BYTES_MIN = 8 * 1_024;
/** As in BBR. A node may have moved away since an older sample. */
const LEAST_FOR_MS = 10_000;

/** Signs of life of a node, as its pipeline sees them. */
export class Vitals {
  /** When the last bytes arrived. */
  receivedAt = 0;
  /** When requests were last sent while the node owed no response. */
  owingSince = 0;
  /** The real time since which the node could have sent something, and has not. */
  silentSince = 0;
  /** The real time of the last read that was so large that more may wait behind it. */
  streamedAt = Number.NEGATIVE_INFINITY;
  /** When the node was last overloaded, or owed responses while those of others filled the client's link. */
  crowdedOutAt = Number.NEGATIVE_INFINITY;
  /** Requests in a row that timed out, and when the first of them did. */
  timeouts = 0;
  timeoutsSince = 0;
  /** The node is silent on this connection, but has greeted another one (spare.ts). */
  hasSpare = false;
  readonly roundTrip = new RoundTrip();
  /** The id of the request that is being timed; 0: none. */
  timedId = 0;
  /** When the round trip was last measured. */
  measuredAt = 0;
  /** When the request of that measurement was sent. */
  measuredSentAt = Number.NEGATIVE_INFINITY;
  #leastMs = Number.POSITIVE_INFINITY;
  #leastAt = 0;
  /** When the timed request was sent; undefined while it is not. */
  #timedAt: number | undefined;
  /** When a sweep first found, in this silence, a request that a healthy node serves at once. */
  #ignored: { readonly at: number; readonly slowIterations: number } | undefined;
  /** Since when the node has been unreachable, and for how much real time attempts to connect have failed. */
  #absence = { since: 0, realSince: 0, failedMs: 0 };

  constructor(private readonly deadlines: Deadlines) {
    this.beginAbsence();
  }

  /** Hot path, once per read of the socket: one reading of the clock. */
  received(bytes: number): void {
    this.silentSince = this.deadlines.now();
    if (bytes >= STREAM_BYTES_MIN) this.streamedAt = this.silentSince;
    this.receivedAt = this.deadlines.steady.at(this.silentSince);
    this.#ignored = undefined;
  }

  beginAbsence(): void {
    this.#absence = { since: this.deadlines.steady.now(), realSince: this.deadlines.now(), failedMs: 0 };
  }

  failedToConnect(): void {
    this.#absence.failedMs = this.deadlines.now() - this.#absence.realSince;
  }

  /** How long a node without a connection is known to have been unreachable. */
  get absentMs(): number {
    return Math.max(this.deadlines.steady.now() - this.#absence.since, this.#absence.failedMs);
  }

  /**
   * The real time for which several slow iterations have found no response to a request that takes a node no time. If
   * all iterations are slow, the steady clock would notice a silent node only after the deadlines of reads that
   * replicas can serve.
   */
  ignoredMs(owesQuickResponse: () => boolean): number {
    const { polledAt, slowIterations, isBehind, now } = this.deadlines;
    if (this.#ignored === undefined && isBehind && owesQuickResponse()) this.#ignored = { at: now(), slowIterations };
    const ignored = this.#ignored;
    return ignored !== undefined && slowIterations - ignored.slowIterations >= SLOW_ITERATIONS_MIN
      ? polledAt - ignored.at
      : 0;
  }

  /** How long a node that owes a response has sent nothing. */
  quietMs(nowMs: number): number {
    return nowMs - Math.max(this.receivedAt, this.owingSince);
  }

  /** A batch is handed to the socket, while the node owes so many responses. */
  sent(realMs: number, owed: number): void {
    if (owed === 0) {
      this.silentSince = realMs;
      this.owingSince = this.deadlines.steady.at(realMs);
    }
    if (this.timedId !== 0) this.#timedAt ??= this.deadlines.steady.at(realMs);
  }

  /** The timed request has left the pipeline. A response counts even if its caller has given up. */
  endTiming(hasResponse: boolean): void {
    if (hasResponse && this.#timedAt !== undefined) {
      const ms = Math.max(0, this.receivedAt - this.#timedAt);
      this.#noteLeast(Math.min(ms, this.roundTrip.usualMs));
      this.roundTrip.record(ms);
      this.measuredAt = this.receivedAt;
      this.measuredSentAt = this.#timedAt;
    }
    this.timedId = 0;
    this.#timedAt = undefined;
  }

  #noteLeast(ms: number): void {
    if (ms > this.#leastMs && this.receivedAt - this.#leastAt < LEAST_FOR_MS) return;
    this.#leastMs = ms;
    this.#leastAt = this.receivedAt;
  }

  /** The round trip without the queues and the work of the last seconds. */
  get leastRoundTripMs(): number {
    return Math.min(this.#leastMs, this.roundTrip.usualMs);
  }

  /** How long the timed request has been in flight. */
  waitedMs(nowMs: number): number {
    return nowMs - (this.#timedAt ?? nowMs);
  }

  /** Whether the node has sent nothing since the request, or has lately needed all its time for quick ones. */
  isTooSlowFor({ batchedAt, issuedAt, deadlineAt }: Call): boolean {
    return this.receivedAt <= batchedAt || this.roundTrip.lastingMs >= deadlineAt - issuedAt;
  }

  timedOut(): void {
    if (this.timeouts++ === 0) this.timeoutsSince = this.deadlines.steady.now();
  }
}

/** Timeouts in a row that open the breaker. Fewer may be chance. */
const BREAKER_TIMEOUTS = 20;
/**
 * Least time from the first to the last of these timeouts: callers with very short deadlines must not open the breaker
 * for all others.
 */
const BREAKER_SPAN_MS_MIN = 250;
/** Mean pause between probes while the breaker is open. Each pause differs from it by up to a half. */
const BREAKER_PROBE_MS = 500;

/**
 * A closed breaker lets requests pass. An open one lets none pass and sends a probe now and then; the first response in
 * time closes it again. So requests do not queue for a node that responds to all of them too late.
 */
export class Breaker {
  isOpen = false;
  #probeAt = 0;

  observe(vitals: Pick<Vitals, 'timeouts' | 'timeoutsSince'>, nowMs: number, random: () => number): void {
    const { timeouts, timeoutsSince } = vitals;
    if (timeouts === 0) {
      this.isOpen = false;
    } else if (!this.isOpen && timeouts >= BREAKER_TIMEOUTS && nowMs - timeoutsSince >= BREAKER_SPAN_MS_MIN) {
      this.isOpen = true;
      this.#pause(nowMs, random);
    }
  }

  takeProbe(nowMs: number, random: () => number): boolean {
    if (!this.isOpen || nowMs < this.#probeAt) return false;
    this.#pause(nowMs, random);
    return true;
  }

  #pause(nowMs: number, random: () => number): void {
    this.#probeAt = nowMs + BREAKER_PROBE_MS * (0.5 + random());
  }
}
