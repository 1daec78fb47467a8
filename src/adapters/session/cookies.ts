/** What the store reads of a session's cookie. Both frameworks keep it in the session, under `cookie`. */

export interface Cookie {
  readonly expires?: unknown;
  readonly originalMaxAge?: unknown;
  readonly [attribute: string]: unknown;
}

export interface SessionData {
  cookie?: Cookie | undefined;
  [field: string]: unknown;
}

/** A field that @fastify/session puts into every session, from 11.2 on. */
const FASTIFY_METADATA = '__fastifySessionMetadata';
/** A record outlives its cookie by the time that its write took. More than this means that it was renewed. */
const WRITE_MS_MAX = 1_000;
/** The share of its lifetime by which a loaded cookie's expiry may be behind, as by default with `touchAfter`. */
const LAG_SHARE_MAX = 0.01;
/** express-session computes `originalMaxAge` anew at each request, from two readings of the clock. */
const DRIFT_MS_MAX = 1_000;

/** The cookie's fields as they are stored. The frameworks' objects hide some of them behind `toJSON`. */
export function cookieOf(session: object | undefined): Cookie | undefined {
  const cookie = (session as SessionData | undefined)?.cookie;
  return typeof cookie?.toJSON === 'function' ? cookie.toJSON('cookie') : (cookie ?? undefined);
}

const dateOf = (given: unknown): Date => (given instanceof Date ? given : new Date(given as Date));

/** When the cookie expires, by `Date.now`. Undefined: it has no expiry. */
export function expiryOf(cookie: Cookie | undefined): number | undefined {
  const expires = cookie?.expires;
  if (!expires) return undefined;
  const expiresAt = typeof expires === 'string' ? Date.parse(expires) : dateOf(expires).getTime();
  return Number.isNaN(expiresAt) ? undefined : expiresAt;
}

/** Whether what a record has as its cookie has the types from which the frameworks compute an expiry. */
export function isUsable(cookie: unknown): boolean {
  if (cookie === undefined || cookie === null) return true;
  if (typeof cookie !== 'object' || Array.isArray(cookie)) return false;
  const { expires, originalMaxAge } = cookie as Cookie;
  if (originalMaxAge && typeof originalMaxAge !== 'number') return false;
  return !expires || typeof expires === 'string' || typeof expires === 'number';
}

/** Whether two cookies differ in their expiry at most. */
export function areAlike(one: Cookie = {}, other: Cookie = {}): boolean {
  for (const name in one) if (!areEqual(name, one[name], other[name])) return false;
  for (const name in other) if (!(name in one) && !areEqual(name, undefined, other[name])) return false;
  return true;
}

function areEqual(name: string, one: unknown, other: unknown): boolean {
  if (one === other || name === 'expires') return true;
  return name === 'originalMaxAge' && Math.abs(Number(one) - Number(other)) < DRIFT_MS_MAX;
}

/**
 * A loaded cookie's expiry: that of its record, if the record was renewed without the cookie in it. The stores of all
 * releases since 0.2.0 read it so.
 */
export function caughtUp(cookie: Cookie, stored: number | undefined, recordExpiresAt: number): number | undefined {
  // A fixed date must not drift with the clocks of the app's machines.
  if (stored === undefined || typeof cookie.originalMaxAge !== 'number') return stored;
  return Number.isFinite(recordExpiresAt) && recordExpiresAt - stored > WRITE_MS_MAX ? recordExpiresAt : stored;
}

/** Whether a load finds the `wanted` cookie if the record gets its expiry, and keeps the stored cookie. */
export function canStandFor(cookie: Cookie, stored: number | undefined, wanted: Cookie | undefined): boolean {
  if (wanted === undefined) return true;
  if (!areAlike(wanted, cookie)) return false;
  const expiry = expiryOf(wanted);
  if (expiry === stored) return true;
  if (expiry === undefined || stored === undefined || typeof cookie.originalMaxAge !== 'number') return false;
  const lagMs = expiry - (caughtUp(cookie, stored, expiry) as number);
  return lagMs >= 0 && lagMs <= cookie.originalMaxAge * LAG_SHARE_MAX;
}

/** Whether the app has put anything into the session. */
export function hasData(session: object): boolean {
  return Object.keys(session).some((field) => field !== 'cookie' && field !== FASTIFY_METADATA);
}

export function withoutCookie(session: object): string {
  return JSON.stringify({ ...session, cookie: undefined });
}

/** What `regenerate` of @fastify/session 11.2 changes instead of the id. Undefined for any other session. */
export function generationOf(session: object): unknown {
  return (session as Record<string, { generation?: unknown } | undefined>)[FASTIFY_METADATA]?.generation;
}
