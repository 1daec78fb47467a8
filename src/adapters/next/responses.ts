/** Next's `cacheHandler` for one request: pages, route handlers, fetches and images. */
import type { ReadContext, RequestHeaders, ResponseEntry, WriteContext } from './contract.js';
import { now } from './stamps.js';
import { keyOf, lifetimeMsOf, type Store } from './store.js';

const TAGS_HEADER = 'x-next-cache-tags';
/** Marks the request of `res.revalidate`, which renders even a fresh page. */
const REVALIDATE_HEADER = 'x-prerender-revalidate';

/** The key of the pages router that a request has missed. */
const missedPages = new WeakMap<RequestHeaders, string>();

interface Read {
  readonly startedAt: number;
  readonly endedAt: number;
  readonly value: ResponseEntry['value'] | undefined;
}

export class ResponseCache {
  readonly #store: Store;
  readonly #headers: RequestHeaders;
  readonly #startedAt: number;
  readonly #build: () => string;
  /** The first read of each key. Next loads after it, and does not tell set() when. */
  readonly #reads = new Map<string, Read>();

  constructor(store: Store, headers: RequestHeaders, startedAt: number, build: () => string) {
    this.#store = store;
    this.#headers = headers;
    this.#startedAt = startedAt;
    this.#build = build;
  }

  async get(cacheKey: string, context: ReadContext): Promise<ResponseEntry | undefined> {
    const { kind, tags = [], softTags = [] } = context;
    const key = this.#keyOf(kind, cacheKey);
    // Images have no tags, and share one instance for the life of the process.
    if (kind === 'IMAGE') return (await this.#store.read<ResponseEntry>(key))?.value;
    if (kind === 'PAGES' && context.isFallback) return this.#skipFallback();

    const lifeMsOf = ({ value, cacheControl }: ResponseEntry) =>
      ((kind === 'FETCH' ? context.revalidate || value?.revalidate : cacheControl?.revalidate) || Infinity) * 1_000;
    const dueAt = (entry: ResponseEntry) =>
      this.#headers[REVALIDATE_HEADER] ? 0 : entry.lastModified + lifeMsOf(entry);
    const startedAt = now();
    const found = await this.#store.read(key, [...tags, ...softTags], dueAt);
    if (!this.#reads.has(key)) this.#reads.set(key, { startedAt, endedAt: now(), value: found?.value.value });
    if (kind === 'PAGES' && found === undefined) missedPages.set(this.#headers, key);
    if (!found?.isStale) return found?.value;

    // Next tells staleness by age alone. A lastModified of -1 would make the visitor wait for the new page.
    const entry = found.value;
    const agedBy = (ms: number) => Math.min(entry.lastModified, startedAt - ms - 1_000);
    if (kind === 'FETCH') return { ...entry, lastModified: agedBy(Math.min(lifeMsOf(entry), Number.MAX_SAFE_INTEGER)) };
    return { ...entry, lastModified: agedBy(1_000), cacheControl: { ...entry.cacheControl, revalidate: 1 } };
  }

  async set(cacheKey: string, value: ResponseEntry['value'], context: WriteContext): Promise<void> {
    const { cacheControl, tags = [] } = context;
    const key = this.#keyOf(value?.kind, cacheKey);
    const entry: ResponseEntry = { value, lastModified: now(), ...(cacheControl && { cacheControl }) };
    const ttlMs = lifetimeMsOf(cacheControl?.expire);
    if (ttlMs === 0) return this.#store.decline(key);
    if (value?.kind === 'IMAGE') return this.#store.write(key, entry, { ttlMs });

    const read = this.#reads.get(key);
    // If a render fails, Next stores the old page again. An invalidation during the read must still end that page.
    const startedAt = (read?.value === value ? read.startedAt : read?.endedAt) ?? this.#startedAt;
    const header = value?.headers?.[TAGS_HEADER];
    const all = typeof header === 'string' ? [...tags, ...header.split(',')] : tags;
    await this.#store.write(key, entry, { tags: all, startedAt, ttlMs });
  }

  /**
   * With `fallback: true`, Next answers a miss with a placeholder, and the browser asks for the data afterwards. This
   * request stores neither the page nor the placeholder, so nobody must wait for it.
   */
  async #skipFallback(): Promise<undefined> {
    const key = missedPages.get(this.#headers);
    if (key !== undefined) await this.#store.release(key);
  }

  /** A page refers to the scripts of its build. Fetches and images outlive a deployment. */
  #keyOf(kind: string | undefined, cacheKey: string): string {
    if (kind === 'FETCH' || kind === 'IMAGE') return keyOf(kind.toLowerCase(), cacheKey);
    return keyOf('page', this.#build() + cacheKey);
  }
}
