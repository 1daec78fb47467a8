/**
 * `henge/next`: the cache of a Next.js app (docs/integrations/next.md). One class serves both settings of next.config:
 * its instances are the `cacheHandler`, and its static methods are the `cacheHandlers`.
 *
 * Next also bundles this file into middleware and routes of the edge runtime, which has no sockets. So the client is
 * imported on a condition that the bundler can evaluate.
 */
import type { Durations, FunctionEntry, ReadContext, ResponseEntry, ServerContext, WriteContext } from './contract.js';
import type { Handlers } from './handlers.js';
import type { ResponseCache } from './responses.js';
import { refuseOldNext } from './version.js';

export type {
  CacheControl,
  Durations,
  FunctionEntry,
  ReadContext,
  RequestHeaders,
  ResponseEntry,
  ServerContext,
  WriteContext,
} from './contract.js';

if (process.env.NEXT_RUNTIME !== 'edge') refuseOldNext();

const loaded = process.env.NEXT_RUNTIME === 'edge' ? Promise.resolve(undefined) : import('./handlers.js');
const handlers: Promise<Handlers | undefined> = loaded.then((all) => all?.handlersOfProcess());

/** The `cacheHandler` and the `cacheHandlers` of next.config. Only Next.js calls it; see docs/integrations/next.md. */
export default class HengeCacheHandler {
  readonly #context: ServerContext;
  readonly #responses: Promise<ResponseCache | undefined>;

  /** Next makes an instance for each request. */
  constructor(context: ServerContext = {}) {
    const startedAt = performance.timeOrigin + performance.now();
    this.#context = context;
    void loaded.then((all) => all?.noteBuild(context));
    this.#responses = handlers.then((all) => all?.responsesFor(context, startedAt));
  }

  async get(key: string, context: ReadContext): Promise<ResponseEntry | null> {
    const shell = context.isFallback ? (await loaded)?.builtShellOf(this.#context, key) : undefined;
    return shell ?? (await (await this.#responses)?.get(key, context)) ?? null;
  }

  async set(key: string, value: ResponseEntry['value'], context: WriteContext): Promise<void> {
    await (await this.#responses)?.set(key, value, context);
  }

  revalidateTag(tags: string | readonly string[], durations?: Durations): Promise<void> {
    return HengeCacheHandler.updateTags(typeof tags === 'string' ? [tags] : tags, durations);
  }

  resetRequestCache(): void {}

  static async get(key: string, softTags: readonly string[] = []): Promise<FunctionEntry | undefined> {
    return (await handlers)?.functions.get(key, softTags);
  }

  static async set(key: string, entry: Promise<FunctionEntry>): Promise<void> {
    await (await handlers)?.functions.set(key, entry);
  }

  /** Without `durations` the entries end at once. Otherwise they are stale for `expire` seconds. */
  static async updateTags(tags: readonly string[], durations?: Durations): Promise<void> {
    await (await handlers)?.invalidate(tags, durations);
  }

  /** Every read checks its tags in the cluster. */
  static async refreshTags(): Promise<void> {}

  /** Infinity makes Next pass the tags of the page to get(). */
  static async getExpiration(): Promise<number> {
    return Number.POSITIVE_INFINITY;
  }
}
