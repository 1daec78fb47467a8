/**
 * A route that the page asks again and again, and the age of its last response. Each feed has a loop of its own, so one
 * that hangs holds up no other.
 */
import { ask, RequestError } from './ask.js';

const LOOK_MS = 250;
/** A response may be this late before its figures are old. A member that is away delays each by a second. */
const LATE_MS_MAX = 1_200;
/** Each request with a wrong password may make the browser ask for another. */
const SIGN_IN_PAUSE_MS = 5_000;

export interface FeedOptions<Body> {
  readonly everyMs?: number;
  readonly isWanted?: () => boolean;
  readonly onResponse?: (body: Body) => void;
}

export class Feed<Body = unknown> {
  /** The last good response. */
  body: Body | undefined;
  /** When it arrived. Times are the wall clock's, which goes on while the computer sleeps. */
  atMs: number | undefined;
  /** Why the last request failed. */
  error: RequestError | undefined;
  readonly #everyMs: number;
  #askedAtMs: number | undefined;

  constructor(
    private readonly path: string,
    private readonly options: FeedOptions<Body> = {},
  ) {
    this.#everyMs = options.everyMs ?? 1_000;
  }

  get isWanted(): boolean {
    return this.options.isWanted?.() ?? true;
  }

  /** How long the request in flight has waited; 0 if there is none. */
  get waitedMs(): number {
    return this.#askedAtMs === undefined ? 0 : Date.now() - this.#askedAtMs;
  }

  get isOld(): boolean {
    const ageMs = this.atMs === undefined ? this.waitedMs : Date.now() - this.atMs;
    return this.error !== undefined || ageMs > this.#everyMs + LATE_MS_MAX;
  }

  /** Asks for as long as the page is open. */
  async run(): Promise<void> {
    if (!this.isWanted) return void setTimeout(() => this.run(), LOOK_MS);
    this.#askedAtMs = Date.now();
    try {
      this.body = await ask<Body>(this.path);
      [this.atMs, this.error] = [Date.now(), undefined];
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      this.error = error;
    }
    const pauseMs = this.error?.status === 401 ? SIGN_IN_PAUSE_MS : this.#everyMs - Math.max(0, this.waitedMs);
    this.#askedAtMs = undefined;
    setTimeout(() => this.run(), pauseMs);
    if (this.error === undefined) this.options.onResponse?.(this.body as Body);
  }
}
