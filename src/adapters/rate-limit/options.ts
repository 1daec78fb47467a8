/** What all stores of `henge/rate-limit` take. */
import { HengeError } from '../../index.js';
import { type ClientSource, Connection } from '../base/connection.js';
import { BOOLEAN, checkSettings, NAME, type Rules } from '../base/settings.js';
import { Warnings } from '../base/warnings.js';

/** Options of every store for rate limits. */
export interface RateLimitOptions {
  /** Limiters with the same name share their counts, in all processes. Give each limiter a name of its own. */
  readonly name: string;
  /** With true, a full node does not evict counters. They then take room that sessions may need. Default: false. */
  readonly protect?: boolean | undefined;
}

export function connect(source: ClientSource | undefined): Connection {
  return new Connection(source, {}, new Warnings('henge/rate-limit'));
}

export function checkOptions(whose: string, options: RateLimitOptions | undefined, more: Rules = {}): void {
  checkSettings(whose, options ?? {}, { name: NAME, protect: BOOLEAN, ...more });
  if (options?.name !== undefined) return;
  throw new HengeError('INVALID_ARGUMENT', `${whose} needs a name for its counters, as in (henge, { name: 'login' })`);
}
