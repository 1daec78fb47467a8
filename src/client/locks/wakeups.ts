/**
 * Wakes waiters by key events. A client watches one *wake-up key* for each lock that it waits for (queue.ts). A watch
 * stays for a moment after the wait, because every change of the watched keys costs a request to each node.
 *
 * A client may watch only some dozen keys. All further locks share one watch: a prefix, under which nodes report every
 * wake-up key of this client once more. The protocol calls these keys bells (docs/internals/protocol.md, "Locks").
 */

import { crc16 } from '../../ring/index.js';
import { reservedKey } from '../base/reserved.js';
import type { Watcher } from '../requests/cluster.js';
import type { LockParts } from './store.js';

/** Half of what a node lets a client watch. */
const KEYS_MAX = 32;
const BYTES_MAX = 2_048;
const SWEEP_MS = 2_000;
/**
 * After a gap, the waiters of the shared watch are woken in batches. Each one writes its place, and thousands of writes
 * at once make a node lose events, which is the next gap.
 */
const BATCH_MAX = 100;
const BATCH_MS = 100;

/** A release has chosen this client, or events may have been missed. */
type Wake = () => void;

class KeyWatch implements Watcher {
  stop: (() => void) | undefined;
  readonly prefixes: readonly [Buffer];
  wake: Wake | undefined;
  /** No event is missed at present. */
  isLive = false;

  constructor(key: string) {
    this.prefixes = [Buffer.from(key)];
  }

  happened(_kind: number, _key: Buffer): void {
    this.wake?.();
  }

  gap(isWhole: boolean): void {
    this.isLive = isWhole;
    this.wake?.();
  }

  ended(): void {
    this.isLive = false;
  }
}

class SharedWatch extends KeyWatch {
  /** By the checksum of a wake-up key, and then by that key. A collision costs one needless look. */
  readonly #wakes = new Map<number, Map<string, Wake>>();
  /** Waiters that have not been woken since the last gap. */
  readonly #due = new Set<Wake>();

  override wake = (): void => {
    for (const wakes of this.#wakes.values()) for (const wake of wakes.values()) this.#due.add(wake);
  };

  wakeBatch(): void {
    for (const wake of this.#due.values().take(BATCH_MAX)) {
      this.#due.delete(wake);
      wake();
    }
  }

  get isUsed(): boolean {
    return this.#wakes.size > 0;
  }

  has(key: string): boolean {
    return this.#wakes.get(checksumOf(key))?.has(key) === true;
  }

  add(key: string, wake: Wake): void {
    this.#wakes.getOrInsertComputed(checksumOf(key), () => new Map()).set(key, wake);
  }

  delete(key: string): void {
    const checksum = checksumOf(key);
    const wakes = this.#wakes.get(checksum);
    const wake = wakes?.get(key);
    if (wake !== undefined) this.#due.delete(wake);
    if (wakes?.delete(key) && wakes.size === 0) this.#wakes.delete(checksum);
  }

  override happened(_kind: number, key: Buffer): void {
    const checksum = Number(key.toString('latin1', this.prefixes[0].length));
    for (const wake of this.#wakes.get(checksum)?.values() ?? []) wake();
  }
}

const checksumOf = (key: string): number => crc16(Buffer.from(key));

export class Wakeups {
  readonly #watches = new Map<string, KeyWatch>();
  #shared: SharedWatch | undefined;
  #stopWaking: (() => void) | undefined;
  #stopSweeping: (() => void) | undefined;

  constructor(private readonly parts: LockParts) {}

  /** Listens, and returns whether a wake-up would arrive now. May be called again. */
  listen(key: string, wake: Wake): boolean {
    if (this.#shared?.isLive && this.#shared.has(key)) return true;
    const watch = this.#watches.get(key) ?? this.#add(key);
    if (watch !== undefined) {
      watch.wake = wake;
      return watch.isLive;
    }
    this.#shared ??= this.#start(new SharedWatch(reservedKey('', `bell:${this.parts.clientId}:`)));
    this.#stopWaking ??= this.parts.cluster.clock.every(BATCH_MS, () => this.#shared?.wakeBatch());
    this.#shared.add(key, wake);
    return this.#shared.isLive;
  }

  ignore(key: string): void {
    this.#shared?.delete(key);
    const watch = this.#watches.get(key);
    if (watch !== undefined) watch.wake = undefined;
  }

  close(): void {
    for (const key of this.#watches.keys()) this.ignore(key);
    this.#dropShared();
    this.#sweep();
  }

  #add(key: string): KeyWatch | undefined {
    if (!this.#hasRoomFor(key)) this.#sweep();
    if (!this.#hasRoomFor(key)) return undefined;
    const watch = new KeyWatch(key);
    this.#watches.set(key, watch);
    return this.#start(watch);
  }

  #start<T extends KeyWatch>(watch: T): T {
    this.#stopSweeping ??= this.parts.cluster.clock.every(SWEEP_MS, () => this.#sweep());
    watch.stop = this.parts.cluster.watch(watch);
    return watch;
  }

  #hasRoomFor(key: string): boolean {
    return this.#watches.size < KEYS_MAX && Buffer.byteLength([key, ...this.#watches.keys()].join('')) <= BYTES_MAX;
  }

  #dropShared(): void {
    this.#shared?.stop?.();
    this.#shared = undefined;
    this.#stopWaking?.();
    this.#stopWaking = undefined;
  }

  #sweep(): void {
    for (const [key, watch] of this.#watches) {
      if (watch.wake !== undefined) continue;
      this.#watches.delete(key);
      watch.stop?.();
    }
    if (!this.#shared?.isUsed) this.#dropShared();
    if (this.#watches.size > 0 || this.#shared !== undefined) return;
    this.#stopSweeping?.();
    this.#stopSweeping = undefined;
  }
}
