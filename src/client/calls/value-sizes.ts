/** Guesses the size of a read's response from the values that were lately read or written under similar keys. Pure. */

/** The mean follows about so many values. */
const MEAN_OF = 16;
/** Limits of a bulk call's reads in flight. They bound the harm if values are suddenly much larger than before. */
const READS_PER_KNOWN_SIZE = 8;
const READS_USUAL = 128;
const KNOWN_MAX = 65_536;
/** Each such distance allows as many first reads again, since further round trips cost more there. */
const DISTANCE_MS = 50;
/** A long run of values counts as evidence for this long. */
const EVIDENCE_MS = 1_000;

export class ValueSizes {
  meanBytes = 0;
  #known = 0;
  #recordedAt = 0;

  record(bytes: number, nowMs: number): void {
    this.#known = Math.min(this.#knownAt(nowMs) + 1, KNOWN_MAX);
    this.#recordedAt = nowMs;
    this.meanBytes += (bytes - this.meanBytes) / Math.min(this.#known, MEAN_OF);
  }

  readsMax(roundTripMs: number, nowMs: number): number {
    const known = this.#knownAt(nowMs);
    const first = (1 + READS_PER_KNOWN_SIZE * known) * (1 + Math.floor(roundTripMs / DISTANCE_MS));
    return Math.min(first, Math.max(READS_USUAL * (1 + roundTripMs), known / 2));
  }

  /** The most reads that may be in flight without being measured. */
  lightReadsMax(nowMs: number): number {
    return nowMs - this.#recordedAt < EVIDENCE_MS / 2 ? this.#known / 2 : 0;
  }

  #knownAt(nowMs: number): number {
    return nowMs - this.#recordedAt < EVIDENCE_MS ? this.#known : Math.min(this.#known, READS_USUAL);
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
