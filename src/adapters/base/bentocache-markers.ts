/**
 * Writes the markers of bentocache's tags. Without its marker, the values that a tag has ended would come back. So
 * nodes protect markers in their reserve, and recognise them by their keys (native/store/protection.cc). A marker that
 * fails in an outage is written afterwards. If one cannot be kept, the store is cleared, which leaves no value that
 * could come back.
 */
import { HengeError } from '../../index.js';
import { LateWrites } from './late-writes.js';
import type { LibraryItems } from './library-items.js';
import type { Warnings } from './warnings.js';

const FULL = "a node has no room for a tag's marker, so the store is cleared; raise --memory";

/** The time of a marker in bentocache's own JSON. NaN for that of another serializer. */
const timeOf = (marker: unknown): number => Number(/^\{"value":(\d+)[,}]/.exec(String(marker))?.[1]);

export class Markers {
  readonly #late = new LateWrites();
  /** The clear that has yet to begin. All markers that are refused until then share it. */
  #nextClear: Promise<void> | undefined;
  #lastClear: Promise<void> = Promise.resolve();

  constructor(
    private readonly items: LibraryItems,
    private readonly warnings: Warnings,
  ) {}

  async set(key: string, value: string, ttlMs: number): Promise<void> {
    try {
      await this.#keep((protect) => this.items.setMarker(key, value, ttlMs, { protect }));
    } catch (error) {
      this.#late.owe(key, error, () => this.#raise(key, value, ttlMs), ttlMs);
      throw error;
    }
  }

  /** Another instance may have written a later marker meanwhile. */
  async #raise(key: string, value: string, ttlMs: number): Promise<void> {
    if (Number.isNaN(timeOf(value)) && (await this.items.getMarker(key)) !== undefined) await this.#clear();
    await this.#keep(async (protect) => {
      for (let isDone = false; !isDone;) {
        const stored = await this.items.getMarker(key);
        if (stored !== undefined && !(timeOf(stored.value) < timeOf(value))) return;
        const condition = stored === undefined ? ({ ifAbsent: true } as const) : { ifVersion: stored.version };
        isDone = (await this.items.setMarker(key, value, ttlMs, { protect, ...condition })) !== undefined;
      }
    });
  }

  async #keep(write: (protect: boolean) => Promise<unknown>): Promise<void> {
    if (await fits(write(true))) return;
    this.warnings.once('HENGE_RESERVE_FULL', FULL);
    await this.#clear();
    // The first layers of other instances still need the marker.
    if (!(await fits(write(true)))) await write(false);
  }

  #clear(): Promise<void> {
    const begin = (): Promise<void> => {
      this.#nextClear = undefined;
      return this.items.clear();
    };
    this.#nextClear ??= this.#lastClear.then(begin, begin);
    this.#lastClear = this.#nextClear;
    return this.#nextClear;
  }
}

async function fits(write: Promise<unknown>): Promise<boolean> {
  try {
    await write;
    return true;
  } catch (error) {
    if (error instanceof HengeError && (error.code === 'PROTECTED_FULL' || error.code === 'OUT_OF_MEMORY'))
      return false;
    throw error;
  }
}
