/**
 * Makes the objects that express-session wants back from a store, without importing it.
 *
 * express-session gives its store a function `generate`, which makes a new session with a new cookie. Loaded sessions
 * get the prototypes of those two objects. No class is looked up by name or path, so this works in a bundle and with
 * several copies of the package.
 */
import { type Cookie, cookieOf, type SessionData } from './cookies.js';

export type Generate = (request: object) => void;

export interface ExpressRequest {
  session?: object;
  sessionID?: string;
}

interface Prototypes {
  readonly session: { readonly constructor: new (request: object, data: object) => object };
  readonly cookie: object;
}

/** A cookie's `expires`, and the time that it was found to mean. */
interface Parsed {
  readonly expires: unknown;
  readonly expiry: number | undefined;
}

export interface Restored {
  readonly session: object;
  /** The browser may hold the cookie without its attributes. */
  readonly isDamaged: boolean;
}

export class ExpressSessions {
  #prototypes: Prototypes | undefined;

  constructor(private readonly generateInExpress: Generate) {}

  /** Gives the request a new session. */
  readonly generate: Generate = (request) => {
    this.generateInExpress(request);
    const { session } = request as { session: SessionData };
    this.#prototypes ??= { session: Object.getPrototypeOf(session), cookie: Object.getPrototypeOf(session.cookie) };
  };

  /** A session of the request with the stored data. `data` gets its cookie too, as in express-session's stores. */
  restore(request: object, data: SessionData, parsed?: Parsed): Restored {
    const stored = cookieOf(data) ?? {};
    const { maxAge } = stored;
    // Only an app that took the cookie for a plain object, and so sent it without attributes, has stored `maxAge`.
    const isSuspect = maxAge !== undefined || stored.path === undefined || stored.httpOnly === undefined;
    const lost = isSuspect ? this.#settingsBeyond(stored, request) : [];
    if (this.#prototypes === undefined) this.#newCookie(request);
    const prototypes = this.#prototypes as Prototypes;
    const attributes = lost.length === 0 ? stored : { ...stored, ...Object.fromEntries(lost) };
    data.cookie = cookieWith(prototypes.cookie, attributes, parsed);
    const session = new prototypes.session.constructor(request, data);
    const isDamaged = maxAge !== undefined || lost.length > 0;
    // express-session compares the session with `data` to see a change. After one, it sends the cookie again.
    if (isDamaged) data.hasRestoredCookie = true;
    return { session, isDamaged };
  }

  /** The attributes that the app's settings give a new cookie, and that the stored one lacks. */
  #settingsBeyond(stored: Cookie, request: object): [string, unknown][] {
    const settings = Object.entries(this.#newCookie(request));
    return settings.filter(([name, value]) => value !== undefined && value !== null && stored[name] === undefined);
  }

  /** Its session belongs to a stand-in of the request, and is never saved. */
  #newCookie(request: object): Cookie {
    const standIn: ExpressRequest = Object.create(request);
    this.generate(standIn);
    return cookieOf(standIn.session) ?? {};
  }
}

function cookieWith(prototype: object, stored: Cookie, parsed: Parsed | undefined): Cookie {
  const cookie = Object.create(prototype);
  // express-session gives these to a loaded cookie that lacks them.
  cookie.path = '/';
  cookie.httpOnly = true;
  for (const name of Object.keys(stored)) {
    const isDerived = name === 'maxAge' || name === 'data';
    if (!isDerived && name !== 'expires' && name !== 'originalMaxAge') cookie[name] = stored[name];
  }
  const { expires = null, originalMaxAge = null } = stored;
  const time = parsed !== undefined && expires === parsed.expires ? parsed.expiry : expires;
  // The order matters: setting `expires` changes `originalMaxAge`.
  cookie.expires = expires ? new Date(time as string) : expires;
  cookie.originalMaxAge = originalMaxAge;
  return cookie;
}
