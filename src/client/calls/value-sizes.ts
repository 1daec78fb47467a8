/** Guesses the size of a read's response from the values that were lately read or written under similar keys. Pure. */

/** The mean follows about so many values. */
const MEAN_OF = 16;
const LARGE_BYTES = 1_024;
/** Limits of a bulk call's reads in flight. They bound the harm if values are suddenly much larger than before. */
const READS_PER_KNOWN_SIZE = 8;
const READS_USUAL = 128;
const KNOWN_MAX = 65_536;
/** Each such distance allows as many first reads again, since further round trips cost more there. */
const DISTANCE_MS = 50;
/** Single reads of unknown size that may be in flight. A further round trip costs more the farther the node is. */
const UNKNOWN_READS = { near: 16, perMs: 100 };
/** A long run of values counts as evidence for this long. */
const EVIDENCE_MS = 1_000;

export class ValueSizes {
  meanBytes = 0;
  #known = 0;
  #recordedAt = 0;

  /** One large value is a warning. That values are small takes more evidence. */
  get isKnown(): boolean {
    return this.#known >= MEAN_OF / 2 || this.meanBytes >= LARGE_BYTES;
  }

  record(bytes: number, nowMs: number): void {
    this.#known = Math.min(this.#knownAt(nowMs) + 1, KNOWN_MAX);
    this.#recordedAt = nowMs;
    this.meanBytes += (bytes - this.meanBytes) / Math.min(this.#known, MEAN_OF);
  }

  /** The most single reads in flight. */
  singlesMax(distanceMs: number): number {
    return this.isKnown ? Number.POSITIVE_INFINITY : UNKNOWN_READS.near + UNKNOWN_READS.perMs * distanceMs;
  }

  /** The most reads of bulk calls in flight. */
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
const PREFIX_BYTES_MAX = 65;
const [ZERO, NINE, COLON] = [0x30, 0x39, 0x3a];

export class SizesByPrefix {
  /** For the client's own keys (base/reserved.ts). */
  readonly reserved = new ValueSizes();
  /** By the prefix's hash. */
  readonly #known = new Map<number, ValueSizes>();
  readonly #others = new ValueSizes();

  /** A key's prefix ends with the last colon before any digit, or is its first character. Hot path: a hash. */
  of(bytes: Uint8Array, start: number, end: number): ValueSizes {
    let hash = 0;
    let prefix = 0;
    for (let at = start, last = Math.min(end, start + PREFIX_BYTES_MAX); at < last; at++) {
      const byte = bytes[at] as number;
      if (byte >= ZERO && byte <= NINE) break;
      if (byte === 0) return this.reserved;
      hash = (Math.imul(hash, 31) + byte) & 0x3fffffff;
      if (byte === COLON || at === start) prefix = hash;
    }
    return this.#known.get(prefix) ?? this.#add(prefix);
  }

  #add(prefix: number): ValueSizes {
    return this.#known.size < PREFIXES_MAX ? this.#known.getOrInsert(prefix, new ValueSizes()) : this.#others;
  }
}
