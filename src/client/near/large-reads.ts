/**
 * Lets the readers of a large value wait for the read that is refilling it. Otherwise each of them would fetch the
 * value too, and they would fill the node's link after every change. Small values are not worth a caller's wait.
 */

import type { Kept, Lease } from '../calls/response.js';

const LARGE_BYTES = 32 * 1_024;
/** More large values than this are not hot. */
const KEYS_MAX = 256;
const EXPIRED: Lease = { isTaken: false, condition: undefined };

interface Refill {
  readonly key: string;
  readonly askedAt: number;
  readonly response: Promise<Kept | Lease>;
  /** This client has written the key since. Its earlier readers must not read again, behind that write. */
  isOvertaken?: boolean;
}

export class LargeReads {
  /** The keys whose last value was large or is overdue, each with its read in flight, unless the key has changed. */
  readonly #refills = new Map<string, Refill | undefined>();
  readonly #inFlight = new Set<Refill>();

  has(key: string): boolean {
    return this.#refills.size > 0 && this.#refills.has(key);
  }

  /** Takes the value for large until its size is known. */
  suspect(key: string): void {
    this.noteSize(key, LARGE_BYTES);
  }

  noteSize(key: string, bytes: number): void {
    if (bytes < LARGE_BYTES) this.#refills.delete(key);
    else if (!this.#refills.has(key)) this.#refills.set(key, undefined);
    if (this.#refills.size > KEYS_MAX) this.#refills.delete(this.#refills.keys().next().value as string);
  }

  begin(refill: Refill): void {
    if (this.#inFlight.size >= KEYS_MAX) return;
    this.#refills.set(refill.key, refill);
    this.#inFlight.add(refill);
    const end = (): void => {
      this.#inFlight.delete(refill);
      if (this.#refills.get(refill.key) === refill) this.forget(refill.key);
    };
    refill.response.then(end, end);
  }

  /** Undefined if no refill is young enough. Calls `again` if its response would not have been a hit now. */
  join(
    key: string,
    { ageMsMax, nowMs }: { readonly ageMsMax: number; readonly nowMs: number },
    { hit, again }: { readonly hit: (() => void) | undefined; readonly again: () => Promise<Kept | Lease> },
  ): Promise<Kept | Lease> | undefined {
    const refill = this.#refills.get(key);
    if (refill === undefined || nowMs - refill.askedAt >= ageMsMax) return undefined;
    return refill.response.then(
      (it) => {
        if (!('bytes' in it) || it.ttlMs <= nowMs - refill.askedAt) return refill.isOvertaken ? EXPIRED : again();
        hit?.();
        return it;
      },
      (error) => (refill.isOvertaken ? Promise.reject(error) : again()),
    );
  }

  /** This client writes the key, or without one, any keys. */
  overtake(key?: string): void {
    if (this.#inFlight.size === 0) return;
    for (const refill of this.#inFlight) refill.isOvertaken ||= key === undefined || refill.key === key;
  }

  forget(key: string): void {
    if (this.has(key)) this.#refills.set(key, undefined);
  }

  clear(): void {
    for (const key of this.#refills.keys()) this.#refills.set(key, undefined);
  }

  get size(): number {
    return this.#refills.size + this.#inFlight.size;
  }
}
