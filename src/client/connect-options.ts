/** The options of a client as users write them. options.ts checks them and fills in the defaults. */

import type { ValueOptions } from './codec/settings.js';
import type { ForwardMode } from './connection/forward-mode.js';
import type { TlsOptions } from './connection/secure.js';

/**
 * Time to live: milliseconds, as a number or as digits ('60000'), or text with units: '500ms', '90s', '5 min', '1h30m',
 * '7d'. 0 or Infinity: never expires.
 */
export type Ttl = number | string;

/** Copies that must acknowledge a write before its promise resolves: the leader ('one'), a majority, or all. */
export type AckLevel = 'one' | 'quorum' | 'all';

/**
 * Copies that answer a read: the leader ('primary'), any copy in sync ('nearest'), or the newest of a majority
 * ('quorum').
 */
export type ReadLevel = 'primary' | 'nearest' | 'quorum';

/** Options of `new Henge` and `Henge.connect`. Each has a default. */
export interface ConnectOptions extends ValueOptions {
  /** Seeds, user and password in one text: 'henge://user:password@a:7411,b:7411', or 'henges://...' for TLS. */
  readonly url?: string | undefined;
  /**
   * Data ports of some nodes, as 'HOST:PORT', 'HOST' (port 7411) or 'unix:/path', in an array or separated by commas.
   * One that answers is enough. Default 127.0.0.1:7411.
   */
  readonly seeds?: string | readonly string[] | undefined;
  /** Where this process reaches nodes, by advertised address or node name: `{ '10.0.0.1:7411': '127.0.0.1:9001' }`. */
  readonly addressMap?: Readonly<Record<string, string>> | ReadonlyMap<string, string> | undefined;
  /**
   * When a seed forwards requests to other nodes. 'auto' (the default): for nodes that this process cannot reach.
   * 'always': the client connects only to its seeds. 'never'. Forwarded nodes send no events to `watch` and `near`.
   */
  readonly forward?: ForwardMode | undefined;
  /** User name, for nodes that require one (`henge serve --users`). */
  readonly user?: string | undefined;
  /** The user's password. The client proves that it knows the password without sending it. */
  readonly password?: string | undefined;
  /** Uses TLS for all nodes. True: an authority that Node trusts has signed their certificates. */
  readonly tls?: boolean | TlsOptions | undefined;
  /** Name of this client in the nodes' logs. At most 255 bytes. Default `node-PID`. */
  readonly name?: string | undefined;
  /** How long connect() waits for a seed to answer, in milliseconds. Default 5,000. */
  readonly connectDeadlineMs?: number | undefined;
  /** Deadline of each call, retries included, in milliseconds. Default 1,000. */
  readonly deadlineMs?: number | undefined;
  /** Time to live of items that this client stores without one. Default: they never expire. */
  readonly ttl?: Ttl | undefined;
  /** Level of this client's writes. Default 'one'. */
  readonly ack?: AckLevel | undefined;
  /** Level of this client's reads. Default 'primary'. */
  readonly read?: ReadLevel | undefined;
  /** Zone in which this process runs. A `nearest` read prefers copies in the same zone. */
  readonly zone?: string | undefined;
  /**
   * A node that owes an answer and has sent nothing for this long is suspect: reads go to other copies, and unsent
   * requests wait. Milliseconds; default 250.
   */
  readonly suspectAfterMs?: number | undefined;
  /**
   * Asks a second copy when a read takes longer than 95 % (or another percentile) of the node's reads, and takes the
   * first answer. The consistency is then that of `nearest`. At most a tenth of the reads are repeated. Off by default.
   */
  readonly hedge?: boolean | { readonly percentile: number } | undefined;
  /** Most requests in flight to one node; further calls fail with QUEUE_FULL. At most 65,536, the default. */
  readonly inFlightMax?: number | undefined;
  /** Most bytes waiting to be written to one node; further calls fail with QUEUE_FULL. Default 64 MiB. */
  readonly unsentBytesMax?: number | undefined;
  /** Most loaders of getOrSet that run at once. Default 100. */
  readonly loadsMax?: number | undefined;
  /** Longest time that a loader of getOrSet may take, in milliseconds. Default 30,000. */
  readonly loadDeadlineMs?: number | undefined;
  /**
   * Near cache: keeps values that this process has read in its memory until they change. `items` limits their number
   * (default 10,000), `ttl` how long each is kept (default a minute). With `prefixes`, only keys that begin with one of
   * them are kept and watched. Off by default.
   */
  readonly near?:
    | boolean
    | {
        readonly items?: number | undefined;
        readonly ttl?: Ttl | undefined;
        readonly prefixes?: readonly string[] | undefined;
      }
    | undefined;
  /**
   * Answers the keys that this client reads most from its own memory. Such a read misses other clients' writes for at
   * most `ttl` (default 100 ms). Off by default.
   */
  readonly hotKeys?: boolean | { readonly ttl?: Ttl | undefined } | undefined;
}
