/**
 * Wakes waiters by key events. A client watches one key for each lock that it waits for: its bell (queue.ts). A watch
 * stays for a moment after the wait, because every change of the watched keys costs a request to each node.
 *
 * A client may watch only some dozen keys. All further locks use its shared bell: one prefix, under which nodes report
 * every bell of this client once more (docs/internals/protocol.md, "Locks").
 */

import { crc16 } from '../../ring/index.js';
import { reservedKey } from '../base/reserved.js';
import type { Fleet } from '../routing/fleet.js';
import type { Watcher } from '../routing/watches.js';

/** Half of what a node lets a client watch. */
const BELLS_MAX = 32;
const BYTES_MAX = 2_048;
const SWEEP_MS = 2_000;
/**
 * After a gap, the waiters of the shared bell are woken in batches. Each one writes its place, and thousands of writes
 * at once make a node lose events, which is the next gap.
 */
const BATCH_MAX = 100;
const BATCH_MS = 100;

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

  happened(_kind: number, _key: Buffer): void {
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

class SharedBell extends Bell {
  readonly isSharedBell = true;
  /** By the checksum of a bell's key, and then by that key. A collision costs one needless look. */
  readonly #wakes = new Map<number, Map<string, Wake>>();
  /** Waiters that have not been woken since the last gap. */
  readonly #due = new Set<Wake>();

  override wake = (): void => {
    for (const wakes of this.#wakes.values()) for (const wake of wakes.values()) this.#due.add(wake);
  };

  wakeBatch(): void {
    let count = 0;
    for (const wake of this.#due) {
      if (count++ === BATCH_MAX) return;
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
    const checksum = checksumOf(key);
    this.#wakes.set(checksum, (this.#wakes.get(checksum) ?? new Map()).set(key, wake));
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

export class Bells {
  readonly #bells = new Map<string, Bell>();
  #shared: SharedBell | undefined;
  #stopWaking: (() => void) | undefined;
  #stopSweeping: (() => void) | undefined;

  constructor(
    private readonly fleet: Fleet,
    private readonly clientId: () => string,
  ) {}

  /** Listens, and returns whether the bell would be heard now. May be called again. */
  listen(key: string, wake: Wake): boolean {
    if (this.#shared?.isHeard && this.#shared.has(key)) return true;
    const bell = this.#bells.get(key) ?? this.#add(key);
    if (bell !== undefined) {
      bell.wake = wake;
      return bell.isHeard;
    }
    this.#shared ??= this.#watch(new SharedBell(reservedKey('', `bell:${this.clientId()}:`)));
    this.#stopWaking ??= this.fleet.every(BATCH_MS, () => this.#shared?.wakeBatch());
    this.#shared.add(key, wake);
    return this.#shared.isHeard;
  }

  ignore(key: string): void {
    this.#shared?.delete(key);
    const bell = this.#bells.get(key);
    if (bell !== undefined) bell.wake = undefined;
  }

  close(): void {
    for (const key of this.#bells.keys()) this.ignore(key);
    this.#dropShared();
    this.#sweep();
  }

  #add(key: string): Bell | undefined {
    if (!this.#hasRoomFor(key)) this.#sweep();
    if (!this.#hasRoomFor(key)) return undefined;
    const bell = new Bell(key);
    this.#bells.set(key, bell);
    return this.#watch(bell);
  }

  #watch<T extends Bell>(bell: T): T {
    this.#stopSweeping ??= this.fleet.every(SWEEP_MS, () => this.#sweep());
    this.fleet.watches.add(bell);
    return bell;
  }

  #hasRoomFor(key: string): boolean {
    return this.#bells.size < BELLS_MAX && Buffer.byteLength([key, ...this.#bells.keys()].join('')) <= BYTES_MAX;
  }

  #dropShared(): void {
    if (this.#shared !== undefined) this.fleet.watches.remove(this.#shared);
    this.#shared = undefined;
    this.#stopWaking?.();
    this.#stopWaking = undefined;
  }

  #sweep(): void {
    for (const [key, bell] of this.#bells) {
      if (bell.wake !== undefined) continue;
      this.#bells.delete(key);
      this.fleet.watches.remove(bell);
    }
    if (!this.#shared?.isUsed) this.#dropShared();
    if (this.#bells.size > 0 || this.#shared !== undefined) return;
    this.#stopSweeping?.();
    this.#stopSweeping = undefined;
  }
}
