/** Next's `cacheHandler` for one request: pages, route handlers, fetches and images. */

import { now } from '../../next-journal/ledger.js';
import { pageKeyOf } from '../../next-journal/pages.js';
import { hashOf, pageTagOf, pathTagOf, tagsOf } from '../../next-journal/tags.js';
import { type Build, routeOf, sourceOf } from './build.js';
import type { ReadContext, RequestHeaders, ResponseEntry, WriteContext } from './contract.js';
import type { Loads } from './loads.js';
import type { Copy } from './local.js';
import type { Retries } from './retries.js';
import { staleFetch, stalePage } from './stale.js';
import { keyOf, lifetimeMsOf, type Store } from './store.js';

const TAGS_HEADER = 'x-next-cache-tags';
/** `res.revalidate` with `unstable_onlyGenerated`. */
const ONLY_GENERATED_HEADER = 'x-prerender-revalidate-if-generated';

/** The key of the pages router that a request has missed. */
const missedPages = new WeakMap<RequestHeaders, string>();
/** When the request of `res.revalidate` had read its page. Next loads the page's data without reading that first. */
const revalidations = new WeakMap<RequestHeaders, number>();

/** What the requests of a process share. */
export interface Parts {
  readonly store: Store;
  readonly loads: Loads;
  readonly retries: Retries;
  readonly build: Build | undefined;
}

interface Read {
  readonly endedAt: number;
  readonly entry: ResponseEntry | undefined;
}

export class ResponseCache {
  readonly #isRevalidation: boolean;
  /** The first read of each key. Next loads after it, and does not tell set() when. */
  readonly #reads = new Map<string, Read>();

  constructor(
    private readonly parts: Parts,
    private readonly headers: RequestHeaders,
    private readonly startedAt: number,
  ) {
    this.#isRevalidation = parts.build?.isRevalidation(headers) ?? false;
  }

  async get(cacheKey: string, context: ReadContext): Promise<ResponseEntry | undefined> {
    const { store, loads } = this.parts;
    const key = this.#keyOf(context.kind, cacheKey);
    if (context.kind === 'FETCH') return this.#getFetch(key, cacheKey, context);
    // Images have no tags, and share one instance for the life of the process.
    if (context.kind === 'IMAGE')
      return (await store.read<ResponseEntry>(key, { load: loads.current(), use: {} }))?.value;
    if (context.kind === 'PAGES' && context.isFallback) return this.#getFallback(cacheKey, context);
    return this.#getPage(key, cacheKey, context);
  }

  async set(cacheKey: string, value: ResponseEntry['value'], context: WriteContext): Promise<void> {
    const { store, retries, build } = this.parts;
    const { cacheControl, tags = [] } = context;
    const key = this.#keyOf(value?.kind, cacheKey);
    const entry: ResponseEntry = { value, lastModified: now(), ...(cacheControl && { cacheControl }) };
    const read = this.#reads.get(key);
    const startedAt = read?.endedAt ?? revalidations.get(this.headers) ?? this.startedAt;
    const ttlMs = lifetimeMsOf(cacheControl?.expire);
    if (ttlMs === 0) return store.decline(key);
    if (value?.kind === 'IMAGE') return store.write(key, entry, { ttlMs, startedAt });
    if (value?.kind === 'FETCH') return store.write(key, entry, { tags, startedAt, ttlMs });
    // If a render fails, Next stores the old page again.
    if (value !== null && value === read?.entry?.value) return retries.postpone(key, read.entry, entry);

    const page = { ...entry, build: build?.fingerprint };
    const writing = { tags: [...tags, ...tagsOfPage(cacheKey, entry)], startedAt, ttlMs };
    if (!this.#isRevalidation) return store.write(key, page, writing);
    await store.renew(key, page, writing, renewedTagsOf(cacheKey, value?.kind));
  }

  async #getFetch(key: string, cacheKey: string, context: ReadContext): Promise<ResponseEntry | undefined> {
    const { store, loads } = this.parts;
    const { tags = [], softTags = [], revalidate } = context;
    const dueAt = ({ lastModified, value }: ResponseEntry) =>
      lastModified + (revalidate || value?.revalidate || Infinity) * 1_000;
    const use = loads.needsFresh ? { needsFresh: true, usableUntil: dueAt } : {};
    const reading = { tags: [...tags, ...softTags], load: loads.current(this.headers, cacheKey), use };
    const found = await store.read(key, reading, dueAt);
    this.#noteRead(key, undefined);
    return found?.isStale ? staleFetch(found.value, context) : found?.value;
  }

  async #getPage(key: string, cacheKey: string, context: ReadContext): Promise<ResponseEntry | undefined> {
    const { store, loads, retries, build } = this.parts;
    const dueAt = (stored: ResponseEntry) => {
      const { lastModified, cacheControl } = retries.postponed(key, stored) ?? stored;
      return this.#isRevalidation ? 0 : lastModified + (cacheControl?.revalidate || Infinity) * 1_000;
    };
    const load = this.#isRevalidation ? undefined : loads.current(this.headers);
    const built = () => this.#builtCopy(cacheKey, context);
    const use = this.#isRevalidation ? undefined : { usableUntil: expiryOf };
    const formerKey = () => this.#hashedKeyOf(cacheKey);
    const found = await store.read(key, { tags: [], build: build?.fingerprint, built, load, use, formerKey }, dueAt);
    this.#noteRead(key, found?.value);
    if (found !== undefined) {
      const entry = found.value;
      return retries.postponed(key, entry) ?? (found.isStale ? stalePage(entry) : entry);
    }

    if (context.kind === 'PAGES') missedPages.set(this.headers, key);
    // Next would take this miss for the build's 404. A lastModified of -1 makes it render the page.
    if (build?.lacks(cacheKey, context)) return { value: null, lastModified: -1 };
    // Next renders nothing then, but another build may have the page.
    if (this.#isRevalidation && this.headers[ONLY_GENERATED_HEADER]) {
      await store.invalidate(renewedTagsOf(cacheKey, context.kind), 0);
    }
    return undefined;
  }

  /**
   * With `fallback: true`, Next responds to a miss with a placeholder, and the browser asks for the data afterwards.
   * This request does not store the page, so nobody must wait for it.
   */
  async #getFallback(cacheKey: string, context: ReadContext): Promise<ResponseEntry | undefined> {
    const key = missedPages.get(this.headers);
    if (key !== undefined) await this.parts.store.release(key);
    return this.parts.build?.page(cacheKey, context);
  }

  async #builtCopy(cacheKey: string, context: ReadContext): Promise<Copy<ResponseEntry> | undefined> {
    const { build } = this.parts;
    const value = await build?.page(cacheKey, context);
    if (build === undefined || value === undefined) return undefined;
    const tags = tagsOf(tagsOfPage(cacheKey, value));
    return { value, tags, since: build.madeAt, seenAt: build.madeAt, expiresAt: Infinity };
  }

  #noteRead(key: string, entry: ResponseEntry | undefined): void {
    if (!this.#reads.has(key)) this.#reads.set(key, { endedAt: now(), entry });
    if (this.#isRevalidation && !revalidations.has(this.headers)) revalidations.set(this.headers, now());
  }

  /** Fetches and images outlive a deployment. */
  #keyOf(kind: string | undefined, cacheKey: string): string {
    if (kind === 'FETCH' || kind === 'IMAGE') return keyOf(kind.toLowerCase(), cacheKey);
    const source = hashOf((this.parts.build?.name ?? '') + sourceOf(cacheKey));
    return (cacheKey.includes('/$/') && pageKeyOf(routeOf(cacheKey), source)) || this.#hashedKeyOf(cacheKey);
  }

  /** The key of a page whose route fits into none. Older adapters use it for all pages. */
  #hashedKeyOf(cacheKey: string): string {
    return keyOf('page', (this.parts.build?.name ?? '') + cacheKey);
  }
}

const expiryOf = ({ lastModified, cacheControl }: ResponseEntry): number =>
  lastModified + (cacheControl?.expire ?? Infinity) * 1_000;

function tagsOfPage(cacheKey: string, { value }: ResponseEntry): string[] {
  const header = value?.headers?.[TAGS_HEADER];
  return [pageTagOf(routeOf(cacheKey)), ...(typeof header === 'string' ? header.split(',') : [])];
}

/** What `res.revalidate` ends in other builds. Under the App Router that includes the page's `use cache` results. */
function renewedTagsOf(cacheKey: string, kind: string | undefined): string[] {
  const route = routeOf(cacheKey);
  return kind?.startsWith('APP_') ? [pageTagOf(route), pathTagOf(route)] : [pageTagOf(route)];
}
