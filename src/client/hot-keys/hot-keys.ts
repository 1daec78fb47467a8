/**
 * Short-lived copies of the keys that a client reads most. Nothing watches these keys: a copy is used for `ttlMs` from
 * the moment when its read began. So a hot key costs its leader a few requests per client and `ttlMs`, however often it
 * is read, and the client hears of no writes.
 *
 * Replicas would not do: with two copies of a key, each node still gets half of its reads.
 */

import { LinkedMap } from '../base/linked-map.js';
import { type Moment, msSince } from '../base/moment.js';
import { Sketch } from './sketch.js';

interface Copy<I> {
  readonly item: I;
  readonly bytes: number;
  readonly askedAt: Moment;
  readonly ttlMs: number;
}

/** The sketch finds a few hundred keys at most, but their values may be large. */
const BYTES_MAX = 32 * 1_048_576;
/** Roughly the memory of a copy without its key and value. */
const OVERHEAD_BYTES = 512;

/** Oldest first. */
export class HotKeys<I> extends LinkedMap<string, Copy<I>> {
  readonly sketch = new Sketch();

  constructor(private readonly ttlMs: number) {
    super((copy) => copy.bytes);
  }

  find(key: string, nowMs: number): I | undefined {
    const copy = this.get(key);
    return copy !== undefined && isAlive(copy, nowMs) ? copy.item : undefined;
  }

  /** Keeps a copy if there is room. Its `bytes` and `ttlMs` are those of the value. */
  keep(key: string, copy: Copy<I>, nowMs: number): void {
    this.delete(key);
    this.dropExpired(nowMs);
    const bytes = copy.bytes + key.length + OVERHEAD_BYTES;
    if (this.bytes + bytes > BYTES_MAX) return;
    this.set(key, { ...copy, bytes, ttlMs: Math.min(copy.ttlMs, this.ttlMs) });
  }

  dropExpired(nowMs: number): void {
    for (let key = this.oldestKey; key !== undefined; key = this.oldestKey) {
      if (isAlive(this.get(key) as Copy<I>, nowMs)) return;
      this.delete(key);
    }
  }
}

const isAlive = ({ askedAt, ttlMs }: Copy<unknown>, nowMs: number): boolean => msSince(askedAt, nowMs) < ttlMs;
