/**
 * Wakes waiters by key events. A client watches one key for each lock that it waits for: its bell (queue.ts). A watch
 * stays for a moment after the wait, because every change of the watched keys costs a request to each node.
 */

import type { Fleet } from '../routing/fleet.js';
import type { Watcher } from '../routing/watches.js';

/** Half of what a node lets a client watch. Waiters for further locks poll. */
const BELLS_MAX = 32;
const BYTES_MAX = 2_048;
const SWEEP_MS = 2_000;

/** A release has chosen this client, or events may have been missed. */
type Wake = () => void;

class Bell implements Watcher {
  readonly prefixes: readonly [Buffer];
  wake: Wake | undefined;
  /** No event is missed at present. */
  isHeard = false;

  constructor(key: string) {
    this.prefixes = [Buffer.from(key)];
  }

  happened(): void {
    this.wake?.();
  }

  gap(isWhole: boolean): void {
    this.isHeard = isWhole;
    this.wake?.();
  }

  blocked(): void {
    this.isHeard = false;
  }

  ended(): void {
    this.isHeard = false;
  }
}

export class Bells {
  readonly #bells = new Map<string, Bell>();
  #stopSweeping: (() => void) | undefined;

  constructor(private readonly fleet: Fleet) {}

  /** Listens if there is room, and returns whether the bell would be heard now. May be called again. */
  listen(key: string, wake: Wake): boolean {
    const bell = this.#bells.get(key) ?? this.#add(key);
    if (bell !== undefined) bell.wake = wake;
    return bell?.isHeard === true;
  }

  ignore(key: string): void {
    const bell = this.#bells.get(key);
    if (bell !== undefined) bell.wake = undefined;
  }

  close(): void {
    for (const key of this.#bells.keys()) this.ignore(key);
    this.#sweep();
  }

  #add(key: string): Bell | undefined {
    if (!this.#hasRoomFor(key)) this.#sweep();
    if (!this.#hasRoomFor(key)) return undefined;
    const bell = new Bell(key);
    this.#bells.set(key, bell);
    this.#stopSweeping ??= this.fleet.every(SWEEP_MS, () => this.#sweep());
    this.fleet.watches.add(bell);
    return bell;
  }

  #hasRoomFor(key: string): boolean {
    return this.#bells.size < BELLS_MAX && Buffer.byteLength([key, ...this.#bells.keys()].join('')) <= BYTES_MAX;
  }

  #sweep(): void {
    for (const [key, bell] of this.#bells) {
      if (bell.wake !== undefined) continue;
      this.#bells.delete(key);
      this.fleet.watches.remove(bell);
    }
    if (this.#bells.size > 0) return;
    this.#stopSweeping?.();
    this.#stopSweeping = undefined;
  }
}
