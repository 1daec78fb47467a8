/**
 * `henge/session`: a store for express-session and @fastify/session. It imports neither. This file speaks their
 * language of callbacks and cookies; records.ts keeps the sessions.
 */
import { HengeError } from '../../index.js';
import { type ClientSource, Connection } from '../base/connection.js';
import { BOOLEAN, checkSettings, finiteTtl, milliseconds, NAME } from '../base/settings.js';
import { endOfTurn } from '../base/turn.js';
import { Emitter } from './emitter.js';
import { SessionRecords } from './records.js';

export interface SessionStoreOptions {
  /** Apps with different names have separate sessions. */
  readonly name?: string | undefined;
  /** Milliseconds that an unused session lives if its cookie has no expiry. Default: a day. */
  readonly ttl?: number | undefined;
  /**
   * Express renews an unchanged session only if that prolongs it by this many milliseconds. Default: a hundredth of its
   * lifetime, and a minute at most. With 0 every request renews it.
   */
  readonly touchAfter?: number | undefined;
  /** With false, a full node evicts sessions like other items, and never refuses one with PROTECTED_FULL. */
  readonly protect?: boolean | undefined;
  /** How long a write may wait for a failover. Default: 6,000. */
  readonly deadlineMs?: number | undefined;
}

export type SessionCallback<T = void> = (error: Error | null, result?: T) => void;

type Cookie = { readonly expires?: unknown; readonly originalMaxAge?: unknown };
type ExpressRequest = { session?: unknown; sessionID?: string };
type ExpressClasses = {
  readonly Session: new (request: object, data: object) => object;
  readonly Cookie: new (data: unknown) => object;
};

const RULES = {
  name: NAME,
  ttl: milliseconds(1),
  touchAfter: milliseconds(0),
  protect: BOOLEAN,
  deadlineMs: milliseconds(1),
};
const DAY_MS = 86_400_000;
/** Longer than the failover of a silent node. */
const DEADLINE_MS = 6_000;
const TOUCH_AFTER_SHARE = 0.01;
const TOUCH_AFTER_MS_MAX = 60_000;

/** Every method takes a callback, and also returns a promise. */
export class HengeSessionStore extends Emitter {
  /** @internal express-session sets this. It gives a request a new session. */
  declare generate?: (request: object) => void;
  readonly #connection: Connection;
  readonly #options: SessionStoreOptions;
  #records: SessionRecords | undefined;
  #classes: ExpressClasses | undefined;
  /** When the stored copies of loaded sessions expire, by `performance.now`. */
  readonly #expiries = new WeakMap<object, number>();

  constructor(source?: ClientSource, options: SessionStoreOptions = {}) {
    super();
    checkSettings('HengeSessionStore', options, RULES);
    this.#connection = new Connection(source);
    this.#options = options;
  }

  get<Session = Record<string, unknown>>(
    id: string,
    callback?: SessionCallback<Session | null>,
  ): Promise<Session | null> {
    return this.#run(callback, async (records) => {
      await endOfTurn();
      const askedAt = performance.now();
      const found = await records.find(id);
      if (found === undefined) return null;
      this.#expiries.set(found.data, askedAt + found.ttlMs);
      return found.data as Session;
    });
  }

  set(id: string, session: object, callback?: SessionCallback): Promise<void> {
    return this.#run(callback, async (records) => {
      const isOfFastify = 'encryptedSessionId' in session;
      const json = JSON.stringify(isOfFastify ? withoutOriginalExpires(session) : session);
      const ttlMs = this.#lifetimeOf(session);
      if (ttlMs <= 0) return records.destroy(id);
      // @fastify/session copies what it loads, so any of its sessions may be an old one.
      const mayBeOld = this.#expiries.has(session) || isOfFastify;
      // This save may shorten the life, so the next touch must not be skipped.
      if (mayBeOld) this.#expiries.set(session, 0);
      return mayBeOld ? records.update(id, json, finiteTtl(ttlMs)) : records.create(id, json, finiteTtl(ttlMs));
    });
  }

  touch(id: string, session: object, callback?: SessionCallback): Promise<void> {
    const ttlMs = this.#lifetimeOf(session);
    const { touchAfter = Math.min(ttlMs * TOUCH_AFTER_SHARE, TOUCH_AFTER_MS_MAX) } = this.#options;
    const expiry = this.#expiries.get(session);
    if (expiry && Math.abs(performance.now() + ttlMs - expiry) < touchAfter) {
      // After a synchronous callback express-session sends the response in one write instead of two.
      callback?.(null);
      return Promise.resolve();
    }
    return this.#run(callback, (records) => (ttlMs <= 0 ? records.destroy(id) : records.touch(id, finiteTtl(ttlMs))));
  }

  destroy(id: string, callback?: SessionCallback): Promise<void> {
    return this.#run(callback, (records) => records.destroy(id));
  }

  /** All sessions by their ids. Like `length` and `clear`, it scans the cluster. */
  all<Session = Record<string, unknown>>(
    callback?: SessionCallback<Record<string, Session>>,
  ): Promise<Record<string, Session>> {
    return this.#run(callback, async (records) => {
      const pairs: [string, Session][] = [];
      for await (const pair of records.all()) pairs.push(pair as [string, Session]);
      return Object.fromEntries(pairs);
    });
  }

  length(callback?: SessionCallback<number>): Promise<number> {
    return this.#run(callback, async (records) => {
      let count = 0;
      for await (const _ of records.all()) count++;
      return count;
    });
  }

  /** Logs everybody out. */
  clear(callback?: SessionCallback): Promise<void> {
    return this.#run(callback, (records) => records.clear());
  }

  /** Closes the client if the store made it. */
  async close(): Promise<void> {
    // Reads that wait for their turn are sent first.
    await endOfTurn();
    this.#records = undefined;
    return this.#connection.close();
  }

  /** For express-session: replaces the request's session with a new one. */
  regenerate(request: object, callback: (error?: Error) => void): void {
    void this.destroy((request as ExpressRequest).sessionID ?? '', (error) => {
      this.generate?.(request);
      callback(error ?? undefined);
    });
  }

  /** For express-session: the session of an id, outside a request. */
  load<Session>(id: string, callback: (error: Error | null, session?: Session) => void): void {
    const request = { sessionID: id, sessionStore: this, headers: {} };
    void this.#run(callback, async () => {
      const data = await this.get<object>(id);
      return (data === null ? undefined : this.createSession(request, data)) as Session;
    });
  }

  /** For express-session: gives the request a session made of what `get` has found. */
  createSession<Session>(request: object, data: object): Session {
    this.#classes ??= this.#findClasses(request);
    const stored = data as { cookie?: Cookie | undefined };
    const { expires, originalMaxAge } = stored.cookie ?? {};
    // The order matters: setting `expires` changes `originalMaxAge`.
    const times = { expires: typeof expires === 'string' ? new Date(expires) : expires, originalMaxAge };
    stored.cookie = Object.assign(new this.#classes.Cookie(stored.cookie), times);
    const session = new this.#classes.Session(request, data);
    this.#expiries.set(session, this.#expiries.get(data) ?? 0);
    (request as ExpressRequest).session = session;
    return session as Session;
  }

  /** Takes the classes from a session that is made for a stand-in of the request, and never saved. */
  #findClasses(request: object): ExpressClasses {
    if (this.generate === undefined) throw new HengeError('INVALID_ARGUMENT', 'pass the store to session() first');
    const standIn = Object.create(request) as { session: { cookie: object } };
    this.generate(standIn);
    return { Session: standIn.session.constructor, Cookie: standIn.session.cookie.constructor } as ExpressClasses;
  }

  #lifetimeOf(session: object): number {
    const expires = (session as { cookie?: Cookie } | undefined)?.cookie?.expires;
    const ttlMs = expires ? new Date(expires as Date | string).getTime() - Date.now() : Number.NaN;
    return Number.isNaN(ttlMs) ? (this.#options.ttl ?? DAY_MS) : ttlMs;
  }

  #run<T>(callback: SessionCallback<T> | undefined, work: (records: SessionRecords) => Promise<T>): Promise<T> {
    const result = this.#records === undefined ? this.#open().then(work) : work(this.#records);
    // `request.session.destroy()` has no callback and drops the promise. Its failure must not end the process.
    if (callback === undefined) result.catch(warn);
    else result.then((value) => callback(null, value), callback);
    return result;
  }

  async #open(): Promise<SessionRecords> {
    const { name, protect = true, deadlineMs = DEADLINE_MS } = this.#options;
    const keys = (await this.#connection.client()).namespace(name ? `session/${encodeURIComponent(name)}` : 'session');
    this.#records ??= new SessionRecords(keys, { protect, deadlineMs });
    return this.#records;
  }
}

/**
 * @fastify/session adds `originalExpires` to the cookie at each load, and never reads the stored one. With it, the
 * first renewal would make a session larger, and fail while the protected share is full.
 */
function withoutOriginalExpires(session: object): object {
  const { cookie } = session as { cookie?: { toJSON?(): object } };
  return { ...session, cookie: { ...(cookie?.toJSON?.() ?? cookie), originalExpires: undefined } };
}

function warn(error: Error): void {
  process.emitWarning(`A call of the session store failed: ${error.message}`, { code: 'HENGE_SESSION_FAILED' });
}
