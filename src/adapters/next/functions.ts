/** Next's `cacheHandlers`: results of `use cache` functions. Their keys identify the code already. */
import type { FunctionEntry } from './contract.js';
import { keyOf, lifetimeMsOf, type Store } from './store.js';

type Stored = Omit<FunctionEntry, 'value'> & { readonly bytes: Uint8Array };

export class FunctionCache {
  readonly #store: Store;
  readonly #writes = new Map<string, Promise<void>>();

  constructor(store: Store) {
    this.#store = store;
  }

  async get(cacheKey: string, softTags: readonly string[]): Promise<FunctionEntry | undefined> {
    const key = keyOf('function', cacheKey);
    await this.#writes.get(key);
    const dueAt = ({ timestamp, revalidate }: Stored) => timestamp + revalidate * 1_000;
    const found = await this.#store.read(key, softTags, dueAt);
    if (found === undefined) return undefined;
    const { bytes, revalidate, ...rest } = found.value;
    const value = new ReadableStream<Uint8Array>({
      start(controller) {
        // React may take over the memory of a chunk, so it gets a copy.
        if (bytes.length > 0) controller.enqueue(new Uint8Array(bytes));
        controller.close();
      },
    });
    return { ...rest, value, revalidate: found.isStale ? -1 : revalidate };
  }

  async set(cacheKey: string, entry: Promise<FunctionEntry>): Promise<void> {
    const key = keyOf('function', cacheKey);
    const write = this.#write(key, entry);
    this.#writes.set(key, write);
    await write;
    if (this.#writes.get(key) === write) this.#writes.delete(key);
  }

  async #write(key: string, entry: Promise<FunctionEntry>): Promise<void> {
    const stored = await entry
      .then((loaded) => {
        this.#store.stamps.endShared(loaded.timestamp);
        return storedOf(loaded);
      })
      // Next reports the failure of a function itself.
      .catch(() => undefined);
    if (stored === undefined || stored.expire <= 0) return this.#store.decline(key);
    const { tags, timestamp: startedAt, expire } = stored;
    await this.#store.write(key, stored, { tags, startedAt, ttlMs: lifetimeMsOf(expire) });
  }
}

async function storedOf({ value, ...rest }: FunctionEntry): Promise<Stored> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of value) chunks.push(chunk);
  return { ...rest, bytes: Buffer.concat(chunks) };
}
