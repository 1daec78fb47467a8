/** `henge/rate-limit`: stores for express-rate-limit, @fastify/rate-limit and @nestjs/throttler. It imports none. */
import { HengeError } from '../../index.js';
import type { ClientSource, Connection } from '../base/connection.js';
import { droppable } from '../base/failures.js';
import { checkSettings, milliseconds, refuseScope } from '../base/settings.js';
import { checkVersion } from '../base/versions.js';
import { Counters, type Hits } from './counters.js';
import { connect, type RateLimitOptions } from './options.js';
import { Scope } from './scope.js';

export { HengeThrottlerStorage, type ThrottlerStorageOptions } from './throttler.js';
export type { ThrottlerRecord } from './window.js';
export type { RateLimitOptions };

const EXPRESS = { name: 'express-rate-limit', from: '6.0.0', below: '9.0.0' };
const FASTIFY = { name: '@fastify/rate-limit', from: '7.0.0', below: '12.0.0' };
/** The default of @fastify/rate-limit. */
const WINDOW_MS_DEFAULT = 60_000;

/** A key's count, as express-rate-limit wants it. */
export interface ExpressHits {
  totalHits: number;
  resetTime: Date;
}

/**
 * The `store` of express-rate-limit.
 *
 * A window begins with a key's first hit, also in version 6. Each `windowMs` has its own counters, under keys that
 * begin with `rate-limit/NAME/`.
 */
export class HengeRateLimitStore {
  /** By this, express-rate-limit notices a request that is counted twice. `init` adds the window to the name. */
  readonly prefix: string;
  readonly #connection: Connection;
  readonly #options: RateLimitOptions;
  #window: { readonly ms: number; readonly counters: Counters } | undefined;

  /** Without a `source`, the store finds its cluster by HENGE_URL or HENGE_SEEDS. */
  constructor(source: ClientSource | undefined, options: RateLimitOptions) {
    this.#connection = connect('HengeRateLimitStore', source, options);
    this.prefix = `${encodeURIComponent(options.name)}:`;
    this.#options = options;
  }

  init({ windowMs }: { readonly windowMs: number }): void {
    checkVersion(this.#connection.warnings, EXPRESS);
    checkSettings('rateLimit', { windowMs }, { windowMs: milliseconds(0) });
    const { name, protect } = this.#options;
    Object.assign(this, { prefix: `${encodeURIComponent(name)}/${windowMs}:` });
    const scope = new Scope(this.#connection, [name, String(windowMs)], protect);
    this.#window = { ms: windowMs, counters: new Counters(scope) };
  }

  async increment(key: string): Promise<ExpressHits> {
    const { counters, ms } = this.#initialized();
    return forExpress(await counters.add(key, ms));
  }

  async get(key: string): Promise<ExpressHits | undefined> {
    const hits = await this.#initialized().counters.read(key);
    return hits && forExpress(hits);
  }

  /** Never fails because of the cache: the response is sent, and before 8.7.4 a rejection would end the process. */
  async decrement(key: string): Promise<void> {
    const { counters } = this.#initialized();
    // The hit stays counted until its window ends. The connection has warned of an outage.
    await counters.refund(key).catch(() => {});
  }

  /** Forgets the hits of one key. */
  resetKey(key: string): Promise<void> {
    return resetting(async () => this.#initialized().counters.reset(key));
  }

  /** Resets this limiter's counters. It scans the cluster. */
  resetAll(): Promise<void>;
  resetAll(scope?: unknown): Promise<void> {
    return resetting(async () => {
      refuseScope('resetAll', scope);
      await this.#initialized().counters.resetAll();
    });
  }

  /** Waits for the calls that are under way, and closes the client if the store made it. */
  shutdown(): Promise<void> {
    return this.#connection.close();
  }

  #initialized(): { readonly ms: number; readonly counters: Counters } {
    if (this.#window !== undefined) return this.#window;
    throw new HengeError('INVALID_ARGUMENT', 'pass the store to rateLimit() first, with a windowMs in milliseconds');
  }
}

/** Apps drop the promise of a reset, since the limiter's types say void. Only a caller who waits gets the error. */
const resetting = (call: () => Promise<void>): Promise<void> => droppable(call());

const forExpress = ({ current, ttl }: Hits): ExpressHits => ({
  totalHits: current,
  resetTime: new Date(Date.now() + ttl),
});

/** Gets a key's count, and the milliseconds until its window ends. */
export type FastifyCallback = (error: Error | null, hits?: { current: number; ttl: number }) => void;

/** The store, as @fastify/rate-limit calls it. */
export interface FastifyStore {
  incr(key: string, callback: FastifyCallback, timeWindow: number, max: number): void;
  read(key: string, callback: FastifyCallback): void;
  decr(key: string, callback: FastifyCallback): void;
  child(settings: object): FastifyStore;
}

/** The result of `fastifyRateLimitStore`. */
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

/**
 * Makes the `store` of @fastify/rate-limit, which wants a class.
 *
 * Unlike with the plugin's own store, routes with one `groupId` share their counts, `exponentialBackoff` blocks a key
 * for as long as it announces, and a new result of a `timeWindow` function applies from the key's next window on.
 */
export function fastifyRateLimitStore(source: ClientSource | undefined, options: RateLimitOptions): FastifyStoreClass {
  const connection = connect('fastifyRateLimitStore', source, options);
  const { name, protect } = options;

  return class Store implements FastifyStore {
    readonly #settings: FastifySettings;
    readonly #counters: Counters;
    /** How many limiters without a route were made, by their settings. */
    readonly #unnamed = new Map<string, number>();

    constructor(settings: FastifySettings, scope?: readonly string[]) {
      if (scope === undefined) checkVersion(connection.warnings, FASTIFY);
      this.#settings = settings;
      this.#counters = new Counters(new Scope(connection, [name, ...(scope ?? ['global'])], protect));
    }

    static close(): Promise<void> {
      return connection.close();
    }

    /** The plugin passes (timeWindow, max) from version 10 on, (max, ban) in 9, and only (max) before. */
    incr(key: string, callback: FastifyCallback, first: number, second?: number): void {
      const { continueExceeding, exponentialBackoff } = this.#settings;
      const windowMs = this.#fixedWindowMs() ?? first;
      const isFirstMax = second === undefined || second < 0 || first !== windowMs || first === this.#settings.max;
      const max = isFirstMax ? first : second;
      const penaltyOf = (current: number) => {
        if (current <= max || !(continueExceeding || exponentialBackoff)) return undefined;
        return Math.max(windowMs, 1) * (continueExceeding ? 1 : 2 ** (current - max - 1));
      };
      report(this.#counters.add(key, windowMs, penaltyOf), callback);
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

    /** Undefined: each call brings its window. */
    #fixedWindowMs(): number | undefined {
      const { timeWindow } = this.#settings;
      if (typeof timeWindow === 'number') return timeWindow;
      if (typeof timeWindow === 'function' || !('timeWindow' in this.#settings)) return undefined;
      // Up to version 9 the plugin goes on with a text that it could not parse.
      connection.warnings.once('HENGE_BAD_SETTINGS', `a timeWindow of '${name}' is not a duration, so it is a minute`);
      return WINDOW_MS_DEFAULT;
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

function report(hits: Promise<Hits | undefined>, callback: FastifyCallback): void {
  hits.then((found) => callback(null, found ?? { current: 0, ttl: 0 }), callback);
}
