/**
 * `henge/session`: a store for express-session and @fastify/session. It imports neither. This file speaks their
 * language of callbacks and session objects; records.ts keeps the sessions.
 */
import { keepShape } from '../../client/base/shapes.js';
import { HengeError, type Keyspace } from '../../index.js';
import { type ClientSource, Connection } from '../base/connection.js';
import { Emitter } from '../base/emitter.js';
import { BOOLEAN, checkSettings, milliseconds, NAME, refuseScope } from '../base/settings.js';
import { checkVersion } from '../base/versions.js';
import { Warnings } from '../base/warnings.js';
import { areAlike, cookieOf, expiryOf, generationOf, hasData, type SessionData, withoutCookie } from './cookies.js';
import { formatDate } from './dates.js';
import { type ExpressRequest, ExpressSessions, type Generate } from './express.js';
import { hiddenField } from './hidden-field.js';
import { type Loaded, SessionRecords, type Standing } from './records.js';

/** Options of `HengeSessionStore`. */
export interface SessionStoreOptions {
  /** Apps with different names have separate sessions, under the keys `session/NAME:ID`. */
  readonly name?: string | undefined;
  /** Milliseconds that an unused session lives if its cookie has no expiry. Default: a day. */
  readonly ttl?: number | undefined;
  /**
   * Express renews an unchanged session only if that prolongs it by this many milliseconds. Default: a hundredth of its
   * lifetime, and a minute at most. With 0 every request renews it.
   */
  readonly touchAfter?: number | undefined;
  /** With false, a full node evicts sessions like other items. Default: true. */
  readonly protect?: boolean | undefined;
  /**
   * Milliseconds that a write waits for a failover, or for a cluster that it cannot reach. Default: a second more than
   * the client's `failoverMs`, so 6,000 or more.
   */
  readonly deadlineMs?: number | undefined;
}

/** The callback of a store's method. */
export type SessionCallback<T = void> = (error: Error | null, result?: T) => void;

/** What the store knows of a session object that it has loaded or saved. */
interface History {
  readonly id: string;
  readonly standing: Standing | undefined;
  /** The record and its cookie at the load. Forgotten at a write, which may change both. */
  loaded?: Loaded | undefined;
  /** The cookie's expiry at the load. */
  readonly expiry?: number | undefined;
  /** The data at the load, if express-session was made to save the session only for the sake of its cookie. */
  readonly unchanged?: string | undefined;
}

/** The history of a loaded session. It is a class for the same reason as `Stored`. */
class LoadHistory implements History {
  readonly standing = 'loaded';
  readonly expiry: number | undefined;

  constructor(
    readonly id: string,
    public loaded: Loaded | undefined,
  ) {
    this.expiry = loaded?.expiry;
  }
}

keepShape(new LoadHistory('', undefined));

const EXPRESS_SESSION = { name: 'express-session', from: '1.17.0', below: '2.0.0' };
const FASTIFY_SESSION = { name: '@fastify/session', from: '10.0.0', below: '12.0.0' };
const RULES = {
  name: NAME,
  ttl: milliseconds(1),
  touchAfter: milliseconds(0),
  protect: BOOLEAN,
  deadlineMs: milliseconds(1),
};
const DAY_MS = 86_400_000;
const TOUCH_AFTER_SHARE = 0.01;
const TOUCH_AFTER_MS_MAX = 60_000;

/**
 * The `store` of express-session and @fastify/session. Every method takes a callback, and also returns a promise.
 *
 * With Express, the store may call `genid` once more and discard the id. With Fastify, turn an attribute of one
 * session's cookie off with `null`, since JSON drops `undefined`.
 */
export class HengeSessionStore extends Emitter {
  readonly #connection: Connection;
  readonly #options: SessionStoreOptions;
  readonly #records = new WeakMap<Keyspace, SessionRecords>();
  readonly #histories = hiddenField<History>();
  /** New sessions of express-session that replace another one, as in a login. */
  readonly #regenerated = new WeakSet<object>();
  #express: ExpressSessions | undefined;
  #hasMetFastify = false;

  /** Without a `source`, the store finds its cluster by HENGE_URL or HENGE_SEEDS. */
  constructor(source?: ClientSource, options: SessionStoreOptions = {}) {
    super();
    checkSettings('HengeSessionStore', options, RULES);
    this.#connection = new Connection(source, {}, new Warnings('henge/session'));
    this.#options = options;
  }

  /** @internal express-session sets this. It gives a request a new session. */
  get generate(): Generate | undefined {
    return this.#express?.generate;
  }

  /** @internal */
  set generate(generate: Generate | undefined) {
    checkVersion(this.#connection.warnings, EXPRESS_SESSION);
    this.#express = generate && new ExpressSessions(generate.bind(this));
  }

  get<Session = Record<string, unknown>>(
    id: string,
    callback?: SessionCallback<Session | null>,
  ): Promise<Session | null> {
    const sessionOf = (loaded: Loaded | undefined): Session | null => {
      if (loaded === undefined) return null;
      // A record outlives its cookie by a moment. @fastify/session would regenerate it, and fail once it has gone.
      if (generationOf(loaded.data) !== undefined && (loaded.expiry ?? Infinity) <= Date.now()) return null;
      this.#histories.set(loaded.data, new LoadHistory(id, loaded));
      return loaded.data as Session;
    };
    return this.#run(callback, (records) => records.load(id).then(sessionOf));
  }

  set(id: string, session: object, callback?: SessionCallback): Promise<void> {
    return report(callback, this.#save(id, session));
  }

  /**
   * For @fastify/session: replaces a session atomically if it still has this generation. Fails with the code `ENOENT`
   * if the session has ended or was regenerated.
   */
  compareAndSet(id: string, generation: string, session: object, callback?: SessionCallback): Promise<void> {
    return report(callback, this.#replace(id, generation, session));
  }

  touch(id: string, session: object, callback?: SessionCallback): Promise<void> {
    const cookie = cookieOf(session);
    const expiresAt = expiryOf(cookie) ?? this.#defaultExpiry();
    const ttlMs = expiresAt - Date.now();
    const { touchAfter = Math.min(ttlMs * TOUCH_AFTER_SHARE, TOUCH_AFTER_MS_MAX) } = this.#options;
    const history = this.#histories.get(session);
    const loaded = history?.id === id ? history.loaded : undefined;
    const isFresh = loaded !== undefined && Math.abs(expiresAt - loaded.stored.expiresAt) < touchAfter;
    if (isFresh && areAlike(cookie, loaded.cookie)) {
      // After a synchronous callback express-session sends the response in one write instead of two.
      callback?.(null);
      return Promise.resolve();
    }
    if (history !== undefined) history.loaded = undefined;
    if (ttlMs > 0) return this.#run(callback, (records) => records.renew(id, { cookie, expiresAt }, loaded));
    // The app has not ended this session: its cookie ran out during the request, and another may have renewed it.
    const isOutlived = expiresAt === history?.expiry;
    return this.#run(callback, async (records) => (isOutlived ? undefined : records.destroy(id)));
  }

  destroy(id: string, callback?: SessionCallback): Promise<void> {
    return this.#run(callback, (records) => records.destroy(id));
  }

  /** All sessions by their ids. Like `length` and `clear`, it scans the cluster. */
  all<Session = Record<string, unknown>>(
    callback?: SessionCallback<Record<string, Session>>,
  ): Promise<Record<string, Session>> {
    return this.#run(callback, async (records) => Object.fromEntries(await Array.fromAsync(records.all<Session>())));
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
    const clear = async (): Promise<void> => {
      refuseScope('clear', callback);
      await this.#call((records) => records.clear());
    };
    return report(typeof callback === 'function' ? callback : undefined, clear());
  }

  /** Waits for the calls that are under way, and closes the client if the store made it. */
  close(): Promise<void> {
    return this.#connection.close();
  }

  /** For express-session: replaces the request's session with a new one. */
  regenerate(request: object, callback: (error?: Error) => void): void {
    void this.destroy((request as ExpressRequest).sessionID ?? '', (error) => {
      this.generate?.(request);
      const { session } = request as ExpressRequest;
      if (session) this.#regenerated.add(session);
      callback(error ?? undefined);
    });
  }

  /** For express-session: the session of an id, outside a request. */
  load<Session>(id: string, callback: (error: Error | null, session?: Session) => void): void {
    const request = { sessionID: id, sessionStore: this, headers: {} };
    const loading = this.get<object>(id, () => {});
    void report(
      callback,
      loading.then((data) => (data === null ? undefined : this.createSession(request, data)) as Session),
    );
  }

  /** For express-session: gives the request a session made of what `get` has found. */
  createSession<Session>(request: object, data: object): Session {
    if (this.#express === undefined) throw new HengeError('INVALID_ARGUMENT', 'pass the store to session() first');
    const history: History = this.#histories.get(data) ?? {
      id: (request as ExpressRequest).sessionID ?? '',
      standing: 'loaded',
    };
    const { session, isDamaged } = this.#express.restore(request, data as SessionData, history.loaded);
    this.#histories.set(session, isDamaged ? { ...history, unchanged: withoutCookie(session) } : history);
    (request as ExpressRequest).session = session;
    return session as Session;
  }

  /** Takes all that it needs of the session at once, because the app may go on changing it. */
  async #save(id: string, session: object): Promise<void> {
    const json = this.#jsonOf(session);
    const cookie = cookieOf(session);
    const expiry = expiryOf(cookie);
    const expiresAt = expiry ?? this.#defaultExpiry();
    const history = this.#histories.get(session);
    const known: History = history?.id === id ? history : { id, standing: undefined };
    const keepsExpiry = expiry !== undefined && expiry === known.expiry;
    if (expiresAt <= Date.now() && !keepsExpiry) return this.#call((records) => records.destroy(id));
    // @fastify/session copies what it loads, so any of its sessions may be an old one.
    const mayBeOld = history !== undefined || isOfFastify(session);
    const standing = mayBeOld ? known.standing : this.#regenerated.has(session) ? 'regenerated' : 'new';
    const draft = { json, expiresAt, keepsExpiry, hasData: hasData(session), standing };
    const remember = (standing: Standing | undefined) =>
      this.#histories.set(session, { id, standing, expiry: keepsExpiry ? expiry : undefined });
    // A framework's object stands for one session. A plain one may be stored again after a `destroy`.
    const isOfFramework = mayBeOld || Object.hasOwn(session, 'req');
    if (isOfFramework) remember(standing);
    if (!mayBeOld) return this.#call(async (records) => void (await records.create(id, draft, isOfFramework)));
    // Its data must not replace what another request has saved meanwhile.
    if (known.unchanged !== undefined && !keepsExpiry && known.unchanged === withoutCookie(session))
      return this.#call((records) => records.renew(id, { cookie, expiresAt }, known.loaded));
    const wasStored = await this.#call((records) => records.update(id, draft, known.loaded?.stored));
    // @fastify/session regenerates a session by saving an empty one, which the app then fills.
    if (standing === undefined) remember(wasStored ? 'loaded' : draft.hasData ? 'new' : 'regenerated');
  }

  async #replace(id: string, from: string, session: object): Promise<void> {
    const to = generationOf(session) ?? id;
    const standing = to === from ? (this.#histories.get(session)?.standing ?? 'loaded') : 'regenerated';
    const expiresAt = expiryOf(cookieOf(session)) ?? this.#defaultExpiry();
    const draft = { json: this.#jsonOf(session), expiresAt, hasData: hasData(session), standing };
    this.#histories.set(session, { id, standing });
    if (await this.#call((records) => records.replace(id, draft, { from, to }))) return;
    throw Object.assign(new Error('The session does not exist or has changed'), { code: 'ENOENT' });
  }

  #jsonOf(session: object): string {
    if (!isOfFastify(session)) return JSON.stringify(withPlainCookie(session));
    if (!this.#hasMetFastify) checkVersion(this.#connection.warnings, FASTIFY_SESSION);
    this.#hasMetFastify = true;
    return JSON.stringify(withoutOriginalExpires(session));
  }

  #defaultExpiry(): number {
    return Date.now() + (this.#options.ttl ?? DAY_MS);
  }

  #run<T>(callback: SessionCallback<T> | undefined, work: (records: SessionRecords) => Promise<T>): Promise<T> {
    return report(callback, this.#call(work));
  }

  #call<T>(work: (records: SessionRecords) => Promise<T>): Promise<T> {
    return this.#connection.run((client) => work(this.#records.getOrInsertComputed(client, this.#open)));
  }

  readonly #open = (client: Keyspace): SessionRecords => {
    const { name, protect = true, deadlineMs } = this.#options;
    const keys = client.namespace(name ? `session/${encodeURIComponent(name)}` : 'session');
    return new SessionRecords(keys, { protect, deadlineMs }, this.#connection.warnings);
  };
}

function report<T>(callback: SessionCallback<T> | undefined, result: Promise<T>): Promise<T> {
  // `request.session.destroy()` has no callback and drops the promise. Its failure must not end the process.
  if (callback === undefined) result.catch(warn);
  else result.then((value) => callback(null, value), callback);
  return result;
}

const isOfFastify = (session: object): boolean => 'encryptedSessionId' in session;

/** Gives the same JSON in less time, since V8 then calls no `toJSON`. */
function withPlainCookie(session: object): object {
  const cookie = cookieOf(session);
  if (!(cookie?.expires instanceof Date) || 'toJSON' in session) return session;
  return { ...session, cookie: { ...cookie, expires: formatDate(cookie.expires.getTime()) } };
}

/**
 * @fastify/session adds `originalExpires` to the cookie at each load, and never reads the stored one. With it, the
 * first renewal would make a session larger, and cost it its protection while the protected share is full.
 */
function withoutOriginalExpires(session: object): object {
  return { ...session, cookie: { ...cookieOf(session), originalExpires: undefined } };
}

function warn(error: Error): void {
  process.emitWarning(`A call of the session store failed: ${error.message}`, { code: 'HENGE_SESSION_FAILED' });
}
