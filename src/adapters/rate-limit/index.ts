/** `henge/rate-limit`: stores for express-rate-limit and @fastify/rate-limit. It imports neither. */
import { HengeError } from '../../index.js';
import { type ClientSource, Connection } from '../base/connection.js';
import { BOOLEAN, checkSettings, milliseconds, NAME } from '../base/settings.js';
import { endOfTurn } from '../base/turn.js';
import { Counters, type Hits } from './counters.js';

export interface RateLimitOptions {
  /** Limiters with the same name share their counts, in all processes. Give each limiter a name of its own. */
  readonly name: string;
  /** With true, a full node does not evict counters. They then take room that sessions may need. Default: false. */
  readonly protect?: boolean | undefined;
}

export interface ExpressHits {
  totalHits: number;
  resetTime: Date;
}

/** The `store` of express-rate-limit. */
export class HengeRateLimitStore {
  /** By this, express-rate-limit notices a request that is counted twice. */
  readonly prefix: string;
  readonly #connection: Connection;
  readonly #options: RateLimitOptions;
  #window: { readonly ms: number; readonly counters: Counters } | undefined;

  constructor(source: ClientSource | undefined, options: RateLimitOptions) {
    checkOptions('HengeRateLimitStore', options);
    this.prefix = `${encodeURIComponent(options.name)}:`;
    this.#connection = new Connection(source);
    this.#options = options;
  }

  init({ windowMs }: { readonly windowMs: number }): void {
    checkSettings('rateLimit', { windowMs }, { windowMs: milliseconds(0) });
    const { name, protect = false } = this.#options;
    this.#window = { ms: windowMs, counters: new Counters(this.#connection, [name, String(windowMs)], protect) };
  }

  async increment(key: string): Promise<ExpressHits> {
    const { counters, ms } = this.#initialized();
    return forExpress(await counters.add(key, ms));
  }

  async get(key: string): Promise<ExpressHits | undefined> {
    const hits = await this.#initialized().counters.read(key);
    return hits && forExpress(hits);
  }

  async decrement(key: string): Promise<void> {
    await this.#initialized().counters.refund(key);
  }

  async resetKey(key: string): Promise<void> {
    await this.#initialized().counters.reset(key);
  }

  /** Resets this limiter's counters. It scans the cluster. */
  async resetAll(): Promise<void> {
    await this.#initialized().counters.resetAll();
  }

  /** Closes the client if the store made it. */
  shutdown(): Promise<void> {
    return closeAfterCalls(this.#connection);
  }

  #initialized(): { readonly ms: number; readonly counters: Counters } {
    if (this.#window !== undefined) return this.#window;
    throw new HengeError('INVALID_ARGUMENT', 'pass the store to rateLimit() first, with a windowMs in milliseconds');
  }
}

const forExpress = ({ current, ttl }: Hits): ExpressHits => ({
  totalHits: current,
  resetTime: new Date(Date.now() + ttl),
});

export type FastifyCallback = (error: Error | null, hits?: { current: number; ttl: number }) => void;

export interface FastifyStore {
  incr(key: string, callback: FastifyCallback, timeWindow: number, max: number): void;
  read(key: string, callback: FastifyCallback): void;
  decr(key: string, callback: FastifyCallback): void;
  child(settings: object): FastifyStore;
}

export interface FastifyStoreClass {
  new (settings: object): FastifyStore;
  /** Closes the client if the store made it. */
  close(): Promise<void>;
}

/** What @fastify/rate-limit tells a store about the plugin, a route, or a limiter that the app calls itself. */
interface FastifySettings {
  readonly max?: unknown;
  readonly timeWindow?: unknown;
  readonly continueExceeding?: boolean;
  readonly exponentialBackoff?: boolean;
  readonly groupId?: string;
  readonly routeInfo?: { readonly method?: unknown; readonly url?: string; readonly constraints?: object };
}

/** Makes the `store` of @fastify/rate-limit, which wants a class. */
export function fastifyRateLimitStore(source: ClientSource | undefined, options: RateLimitOptions): FastifyStoreClass {
  checkOptions('fastifyRateLimitStore', options);
  const { name, protect = false } = options;
  const connection = new Connection(source);

  return class Store implements FastifyStore {
    readonly #settings: FastifySettings;
    readonly #counters: Counters;
    /** How many limiters without a route were made, by their settings. */
    readonly #unnamed = new Map<string, number>();

    constructor(settings: FastifySettings, scope: readonly string[] = ['global']) {
      this.#settings = settings;
      this.#counters = new Counters(connection, [name, ...scope], protect);
    }

    static close(): Promise<void> {
      return closeAfterCalls(connection);
    }

    incr(key: string, callback: FastifyCallback, timeWindow: number, max: number): void {
      report(this.#count(key, timeWindow, max), callback);
    }

    read(key: string, callback: FastifyCallback): void {
      report(this.#counters.read(key), callback);
    }

    decr(key: string, callback: FastifyCallback): void {
      report(this.#counters.refund(key), callback);
    }

    child(settings: FastifySettings): FastifyStore {
      return new Store(settings, this.#scopeOf(settings));
    }

    async #count(key: string, windowMs: number, max: number): Promise<Hits> {
      const hits = await this.#counters.add(key, windowMs);
      const { continueExceeding, exponentialBackoff } = this.#settings;
      if (hits.current <= max || !(continueExceeding || exponentialBackoff)) return hits;
      const factor = continueExceeding ? 1 : 2 ** (hits.current - max - 1);
      return { current: hits.current, ttl: await this.#counters.prolong(key, Math.max(windowMs, 1) * factor) };
    }

    #scopeOf({ groupId, routeInfo = {}, max, timeWindow }: FastifySettings): string[] {
      if (groupId) return ['group', groupId];
      const { method, url, constraints } = routeInfo;
      if (url !== undefined) return ['route', String(method), url, JSON.stringify(constraints ?? {}, withPatterns)];
      // Every instance of an app makes such limiters in the same order.
      const limit = [max, timeWindow].map((part) => (typeof part === 'function' ? 'function' : part)).join('-');
      const ordinal = (this.#unnamed.get(limit) ?? 0) + 1;
      this.#unnamed.set(limit, ordinal);
      return ['limiter', limit, String(ordinal)];
    }
  };
}

const withPatterns = (_name: string, value: unknown): unknown => (value instanceof RegExp ? String(value) : value);

/** Calls that wait for their turn are sent first. */
function closeAfterCalls(connection: Connection): Promise<void> {
  return endOfTurn().then(() => connection.close());
}

function report(hits: Promise<Hits | undefined>, callback: FastifyCallback): void {
  hits.then((found) => callback(null, found ?? { current: 0, ttl: 0 }), callback);
}

function checkOptions(whose: string, options: RateLimitOptions | undefined): void {
  checkSettings(whose, options ?? {}, { name: NAME, protect: BOOLEAN });
  if (options?.name !== undefined) return;
  throw new HengeError('INVALID_ARGUMENT', `${whose} needs a name for its counters, as in (henge, { name: 'login' })`);
}
