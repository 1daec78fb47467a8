/** What all stores of `henge/rate-limit` take. */
import { HengeError } from '../../index.js';
import { type ClientSource, Connection } from '../base/connection.js';
import { BOOLEAN, checkSettings, NAME, type Rules } from '../base/settings.js';
import { Warnings } from '../base/warnings.js';

/** Options of every store for rate limits. */
export interface RateLimitOptions {
  /** Limiters with the same name share their counts, in all processes. Give each limiter a name of its own. */
  readonly name: string;
  /**
   * By default, counters are protected from eviction while the node's reserve has room. With true, a hit fails if its
   * counter finds none. With false, a full node may evict counters.
   */
  readonly protect?: boolean | undefined;
}

/** Checks a store's options, and makes its connection. `more` has the rules for the store's further options. */
export function connect(whose: string, source?: ClientSource, options?: RateLimitOptions, more?: Rules): Connection {
  checkSettings(whose, options ?? {}, { name: NAME, protect: BOOLEAN, ...more });
  if (options?.name !== undefined) return new Connection(source, {}, new Warnings('henge/rate-limit'));
  throw new HengeError('INVALID_ARGUMENT', `${whose} needs a name for its counters, as in (henge, { name: 'login' })`);
}
