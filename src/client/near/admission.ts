/**
 * Decides which new keys a full near cache keeps. Keeping a value costs more than reading it from a node, and evicts
 * another. So while most new keys are evicted without a hit, a key must miss twice: the "doorkeeper" of TinyLFU
 * (Einziger, Friedman and Manes). A few keys are still kept at once, as trials that tell when this has changed.
 */

import { hashOf } from '../hot-keys/sketch.js';

/** `trial`: kept at its first miss. `repeat`: kept because it has missed before. */
export type Admitted = 'trial' | 'repeat';

/** The doorkeeper is on while this many more trials have failed than succeeded. */
const FAILURES_ON = 128;
const FAILURES_MAX = 2 * FAILURES_ON;
/** With the doorkeeper on, one of this many new keys is a trial. */
const TRIAL_INTERVAL = 32;
/** Bits for each key that is remembered. About 3 % of new keys then pass for repeats. */
const BITS_PER_KEY = 16;
/** The filter takes between 1 KiB and 2 MiB. */
const [POWER_MIN, POWER_MAX] = [13, 24];
/** 2^32 divided by the golden ratio, for Fibonacci hashing. */
const MIX = 0x9e3779b1;

export class Admission {
  #failures = 0;
  /** A Bloom filter with one hash, of the keys that have missed. It has 2^#power bits. */
  #missed = new Uint8Array(0);
  #power = 0;
  /** Keys that the filter takes until it begins anew. */
  #room = 0;

  /** Takes a miss in a cache that is full with `items`. Undefined: the key is not kept. Hot path: the key's hash. */
  admit(key: string, items: number): Admitted | undefined {
    if (this.#failures < FAILURES_ON) return 'trial';
    if (this.#room === 0) this.#renew(items);
    const at = Math.imul(hashOf(key), MIX) >>> (32 - this.#power);
    const byte = this.#missed[at >> 3] as number;
    const bit = 1 << (at & 7);
    if ((byte & bit) !== 0) return 'repeat';
    this.#missed[at >> 3] = byte | bit;
    return --this.#room % TRIAL_INTERVAL === 0 ? 'trial' : undefined;
  }

  /** A trial has become the oldest item. */
  endTrial(hadHit: boolean): void {
    this.#failures = Math.max(0, Math.min(this.#failures + (hadHit ? -1 : 1), FAILURES_MAX));
  }

  /** Remembers about as many keys as the cache holds. One that returns less often would be evicted before its hit. */
  #renew(items: number): void {
    this.#power = Math.max(POWER_MIN, Math.min(Math.round(Math.log2(items * BITS_PER_KEY)), POWER_MAX));
    this.#missed = new Uint8Array(2 ** this.#power / 8);
    this.#room = 2 ** this.#power / BITS_PER_KEY;
  }
}
