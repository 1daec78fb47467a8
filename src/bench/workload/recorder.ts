/**
 * Collects the requests of a trace in typed arrays, and decides which keys the cache held before the trace began.
 *
 * A capture begins in a warm cache, so it reads keys that it never writes. In an empty cache these reads would miss
 * for ever, and misses are cheaper than hits. So a key that is read before any write counts as warm, unless the read
 * missed. If the trace does not tell, a `set` as the key's next request is taken for the app's response to a miss.
 * Both guesses may be wrong, so the reads that rest on them are counted.
 */
import { doubled, KeyNumbers } from './key-numbers.js';
import type { Request } from './request.js';
import { isRead, type Mix, OPERATION_KINDS, SAME_CALL, type TracedRequests, Trait } from './workload.js';

export interface Recording extends TracedRequests {
  /** A `getMany` counts once. */
  readonly calls: number;
  readonly mix: Mix;
  /** The largest size that each key was seen with, and at least 1. */
  readonly valueBytes: Uint32Array;
  readonly hasSizes: boolean;
  /** Keys without a size, and the size that they got. */
  readonly unsized: { readonly keys: number; readonly bytes: number };
  readonly warmKeys: number;
  /**
   * Keys that were read, those among them whose result the trace does not tell and no write explains, and those whose
   * TTL had ended by the trace's times.
   */
  readonly reads: Readonly<Record<'all' | 'guessedHits' | 'guessedMisses' | 'expired', number>>;
}

/** Of all calls together. Each takes up to 9 bytes. */
export const REQUESTED_KEYS_MAX = 50_000_000;
/** 49 days, which outlast any run. */
const TTL_MS_MAX = 2 ** 32 - 1;
/** Beside the bits of `Trait`: later requests do not change WARM. */
const SETTLED = 0x80;
/** The key is WARM by a guess, and has not been written since. */
const GUESSED = 0x40;
const INITIAL_LENGTH = 1_024;
const SIZES_SAMPLED = 100_000;

export class Recorder {
  readonly #numbers = new KeyNumbers();
  readonly #callsByKind = OPERATION_KINDS.map(() => 0);
  readonly #reads = { all: 0, guessedHits: 0, guessedMisses: 0, expired: 0 };
  #items = new Uint32Array(INITIAL_LENGTH);
  #kinds = new Uint8Array(INITIAL_LENGTH);
  #ttlsMs = new Uint32Array(INITIAL_LENGTH);
  /** 0 for a key that has had no size yet. */
  #sizes = new Uint32Array(INITIAL_LENGTH);
  #traits = new Uint8Array(INITIAL_LENGTH);
  /** Each key's expiry on the trace's clock; 0 for a key without a TTL. */
  #expiriesMs = new Float64Array(INITIAL_LENGTH);
  #length = 0;
  #calls = 0;
  #hasScript = false;
  #isCut = false;

  constructor(private readonly callsMax: number) {}

  /** False if there was no room for all of them. */
  take(requests: Iterable<Request>): boolean {
    for (const request of requests) {
      this.#isCut = (this.#calls === this.callsMax && !request.isSameCall) || this.#length === REQUESTED_KEYS_MAX;
      if (this.#isCut) return false;
      this.#add(request);
    }
    return true;
  }

  finish(): Recording {
    const [length, keys, calls] = [this.#length, this.#numbers.size, this.#calls];
    const shares = OPERATION_KINDS.map((kind, at) => [kind, (this.#callsByKind[at] as number) / calls] as const);
    const mix: Mix = Object.fromEntries(shares.filter(([, share]) => share > 0));
    const [valueBytes, traits] = [this.#sizes.subarray(0, keys), this.#traits.subarray(0, keys)];
    const hasSizes = valueBytes.some((size) => size > 0);
    // In a log, no size means no body. Among operations it means that the write was not captured.
    const unsized = { keys: 0, bytes: mix.getOrSet === 1 ? 1 : medianSize(valueBytes) };
    let warmKeys = 0;
    for (let item = 0; item < keys; item++) {
      if ((traits[item] as number) & Trait.WARM) warmKeys++;
      if ((traits[item] as number) & Trait.COUNTER) valueBytes[item] = 1;
      if (valueBytes[item] === 0) unsized.keys++;
      valueBytes[item] ||= unsized.bytes;
    }
    const script = this.#hasScript
      ? { kinds: this.#kinds.subarray(0, length), ttlsMs: this.#ttlsMs.subarray(0, length), traits }
      : undefined;
    const [items, reads] = [this.#items.subarray(0, length), this.#reads];
    return { items, script, isCut: this.#isCut, calls, mix, valueBytes, hasSizes, unsized, warmKeys, reads };
  }

  #add(request: Request): void {
    const { id, size, kind = 'getOrSet', ttlMs, isSameCall } = request;
    const item = this.#numbers.numberOf(id);
    const at = this.#length++;
    if (at === this.#items.length)
      [this.#items, this.#kinds, this.#ttlsMs] = [doubled(this.#items), doubled(this.#kinds), doubled(this.#ttlsMs)];
    if (item === this.#sizes.length) [this.#sizes, this.#traits] = [doubled(this.#sizes), doubled(this.#traits)];
    const code = OPERATION_KINDS.indexOf(kind);
    this.#items[at] = item;
    this.#kinds[at] = isSameCall ? SAME_CALL : code;
    if (ttlMs) this.#ttlsMs[at] = Math.min(Math.ceil(ttlMs), TTL_MS_MAX);
    if (size !== undefined) this.#sizes[item] = Math.max(size, 1, this.#sizes[item] as number);
    const before = this.#traits[item] as number;
    const after = traitsAfter(before, request);
    this.#traits[item] = after;
    if (isRead(kind) || kind === 'getOrSet') this.#reads.all++;
    if (isRead(kind) && after & GUESSED) this.#reads.guessedHits++;
    if (before & Trait.WARM && !(after & Trait.WARM)) {
      this.#reads.guessedHits--;
      this.#reads.guessedMisses++;
    }
    this.#noteExpiry(item, request);
    this.#hasScript ||= kind !== 'getOrSet' || Boolean(ttlMs);
    if (isSameCall) return;
    this.#calls++;
    this.#callsByKind[code] = (this.#callsByKind[code] as number) + 1;
  }

  #noteExpiry(item: number, { kind, ttlMs, atMs }: Request): void {
    if (atMs === undefined) return;
    if (item === this.#expiriesMs.length) this.#expiriesMs = doubled(this.#expiriesMs);
    const hasExpired = (this.#expiriesMs[item] || Number.POSITIVE_INFINITY) <= atMs;
    if (isRead(kind)) this.#reads.expired += Number(hasExpired);
    // An increment keeps the TTL of a key that exists, and a touch creates no key.
    else if (kind === 'increment' ? hasExpired : kind !== 'touch' || !hasExpired)
      this.#expiriesMs[item] = ttlMs ? atMs + ttlMs : 0;
  }
}

function traitsAfter(before: number, { kind, isHit }: Request): number {
  const traits = (isRead(kind) && isHit === undefined) || kind === 'touch' ? before : before & ~GUESSED;
  if (kind === 'increment') return traits | Trait.COUNTER | SETTLED;
  if (traits & SETTLED) return traits;
  if (kind === 'set') return SETTLED;
  if (traits & Trait.WARM) return traits | SETTLED;
  if (kind === 'touch') return traits;
  if (!isRead(kind) || isHit === false) return SETTLED;
  return Trait.WARM | (isHit ? SETTLED : GUESSED);
}

function medianSize(sizes: Uint32Array): number {
  const known: number[] = [];
  for (const size of sizes) if (size > 0 && known.push(size) === SIZES_SAMPLED) break;
  return known.sort((a, b) => a - b)[known.length >> 1] ?? 1;
}
