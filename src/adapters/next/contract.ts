/** What the handlers use of Next's cache interfaces (next/dist/server/lib, 16.4 and 16.5). Durations are seconds. */

/** The headers of the request that Next is serving. */
export type RequestHeaders = Readonly<Record<string, unknown>>;

/** What Next gives a new handler. */
export interface ServerContext {
  readonly serverDistDir?: string | undefined;
  /** `cacheMaxMemorySize` of the app, in bytes. */
  readonly maxMemoryCacheSize?: number | undefined;
  /** The same object for all handlers that Next makes for one request. */
  readonly _requestHeaders?: RequestHeaders | undefined;
}

/** Seconds until an entry is stale, and until it expires. */
export interface CacheControl {
  readonly revalidate: number | false;
  readonly expire?: number | undefined;
}

/** Seconds for which the entries of an invalidated tag are still served. */
export interface Durations {
  readonly expire?: number | undefined;
}

/** What Next says about a read. */
export interface ReadContext {
  /** FETCH, IMAGE, or a kind of page or route. */
  readonly kind: string;
  /** The key is that of a shell for all paths of a dynamic route. */
  readonly isFallback?: boolean | undefined;
  readonly isRoutePPREnabled?: boolean | undefined;
  /** The lifetime that a fetch asks for. Next reads it again after get(). */
  revalidate?: number | false | undefined;
  readonly tags?: readonly string[] | undefined;
  /** The tags that stand for the path of the page that reads. */
  readonly softTags?: readonly string[] | undefined;
}

/** What Next says about a write. */
export interface WriteContext {
  readonly tags?: readonly string[] | undefined;
  readonly cacheControl?: CacheControl | undefined;
}

/** A page, the response of a route or of a fetch, or an image. */
export interface ResponseEntry {
  /** Null: a page that was not found. */
  readonly value: {
    readonly kind: string;
    readonly headers?: Readonly<Record<string, unknown>> | undefined;
    readonly revalidate?: number | false | undefined;
  } | null;
  readonly lastModified: number;
  readonly cacheControl?: CacheControl | undefined;
}

/** The result of a `use cache` function. */
export interface FunctionEntry {
  value: ReadableStream<Uint8Array>;
  tags: string[];
  stale: number;
  /** When the function was called, in milliseconds. */
  timestamp: number;
  expire: number;
  revalidate: number;
}
