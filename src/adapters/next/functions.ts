/** Next's `cacheHandlers`: results of `use cache` functions. */

import { now } from '../../next-journal/ledger.js';
import type { Build } from './build.js';
import type { FunctionEntry } from './contract.js';
import type { Loads } from './loads.js';
import { staleFunction } from './stale.js';
import { keyOf, lifetimeMsOf, type Store } from './store.js';

type Stored = Omit<FunctionEntry, 'value'> & { readonly bytes: Uint8Array };

export class FunctionCache {
  readonly #writes = new Map<string, Promise<void>>();

  constructor(
    private readonly store: Store,
    private readonly loads: Loads,
    private readonly build: () => Build | undefined,
  ) {}

  async get(cacheKey: string, softTags: readonly string[]): Promise<FunctionEntry | undefined> {
    const { key, build } = this.#placeOf(cacheKey);
    await this.#writes.get(key);
    const dueAt = ({ timestamp, revalidate }: Stored) => timestamp + revalidate * 1_000;
    const { needsFresh } = this.loads;
    const usableUntil = (stored: Stored) => (needsFresh ? dueAt(stored) : stored.timestamp + stored.expire * 1_000);
    const reading = { tags: softTags, build, load: this.loads.current(), use: { needsFresh, usableUntil } };
    const found = await this.store.read(key, reading, dueAt);
    if (found === undefined) return undefined;
    const { bytes, revalidate, tags, stale, timestamp, expire } = found.value;
    const value = new ReadableStream<Uint8Array>({
      start(controller) {
        if (bytes.length > 0) controller.enqueue(new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length));
        controller.close();
      },
    });
    const entry = { value, tags, stale, timestamp, expire, revalidate };
    return found.isStale || dueAt(found.value) < now() ? staleFunction(entry) : entry;
  }

  async set(cacheKey: string, entry: Promise<FunctionEntry>): Promise<void> {
    const { key, build } = this.#placeOf(cacheKey);
    const write = this.#write(key, entry, build);
    this.#writes.set(key, write);
    await write;
    if (this.#writes.get(key) === write) this.#writes.delete(key);
  }

  /** A key has a hash of the function's code, or else the id of its build. Several builds may have that id. */
  #placeOf(cacheKey: string): { key: string; build?: string } {
    const build = this.build();
    if (!build?.isNamedIn(cacheKey)) return { key: keyOf('function', cacheKey) };
    return { key: keyOf('function', build.scope + cacheKey), build: build.fingerprint };
  }

  async #write(key: string, entry: Promise<FunctionEntry>, build: string | undefined): Promise<void> {
    const stored = await entry
      .then((loaded) => {
        this.store.stamps.endShared(loaded.timestamp);
        return storedOf(loaded);
      })
      // Next reports the failure of a function itself.
      .catch(() => undefined);
    if (stored === undefined || stored.expire <= 0) return this.store.decline(key);
    const { tags, timestamp: startedAt, expire } = stored;
    await this.store.write(key, { ...stored, build }, { tags, startedAt, ttlMs: lifetimeMsOf(expire) });
  }
}

async function storedOf({ value, ...rest }: FunctionEntry): Promise<Stored> {
  return { ...rest, bytes: Buffer.concat(await Array.fromAsync(value)) };
}
