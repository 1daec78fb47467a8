/** The options of a client that say where its nodes are, and how it talks to them. */

import { checkOptions, parseCount, shown, warnOfSurplus } from '../base/arguments.js';
import { wrongArgument } from '../base/errors.js';
import { parseDeadline } from '../base/times.js';
import { Credentials } from './credentials.js';
import { dialOf, type TlsOptions } from './secure.js';
import { type ClusterLocation, FORWARD_MODES, type ForwardMode, locationOf, SEEDS_DEFAULT } from './seeds.js';

export interface ConnectionOptions {
  /** Seeds, user and password in one text: 'henge://user:password@a:7411,b:7411', or 'henges://...' for TLS. */
  readonly url?: string | undefined;
  /**
   * Data ports of some nodes, as 'HOST:PORT', 'HOST' (port 7411) or 'unix:/path', in an array or separated by commas.
   * One that responds is enough. Default: HENGE_URL or HENGE_SEEDS for `Henge.connect`, or else 127.0.0.1:7411.
   */
  readonly seeds?: string | readonly string[] | undefined;
  /**
   * When a seed forwards requests to other nodes. 'auto' (the default): for nodes that this process cannot reach.
   * 'always': the client connects only to its seeds. 'never'.
   */
  readonly forward?: ForwardMode | undefined;
  /**
   * False: braces in keys are ordinary characters, so keys with JSON in them spread over all nodes. Such keys are
   * stored under other names, so all clients that share them need the same setting. In a URL: `?hashTags=false`.
   * Default true.
   */
  readonly hashTags?: boolean | undefined;
  /** User name, for nodes that require one (`henge serve --users`). */
  readonly user?: string | undefined;
  /** The user's password. The client proves that it knows the password without sending it. */
  readonly password?: string | undefined;
  /**
   * Uses TLS for all nodes. True: an authority that Node trusts has signed their certificates. A function is called for
   * each new connection, so it can read renewed files. While it fails, its last usable result serves.
   */
  readonly tls?: boolean | TlsOptions | (() => TlsOptions) | undefined;
  /** Name of this client in the nodes' logs. At most 255 bytes. Default `node-PID`. */
  readonly name?: string | undefined;
  /**
   * A node that owes a response and has sent nothing for this long, beyond its measured round trip, is suspect: reads
   * go to other copies, and unsent requests wait. Milliseconds; default 250.
   */
  readonly suspectAfterMs?: number | undefined;
  /**
   * Asks a second copy when a read takes longer than about 95 % (or another percentile) of reads do, and avoids a slow
   * leader. The consistency is then that of `nearest`. A healthy cluster gets at most 5 % more reads, or 10 % with a
   * percentile up to 90. Off by default. Misses of `getOrSet`, `take`, locks, markers of tags and chunks are not
   * hedged.
   */
  readonly hedge?: boolean | { readonly percentile: number } | undefined;
  /** Most requests in flight to one node; further calls fail with QUEUE_FULL. At most 65,536, the default. */
  readonly inFlightMax?: number | undefined;
  /** Most bytes waiting to be written to one node; further calls fail with QUEUE_FULL. Default 64 MiB. */
  readonly unsentBytesMax?: number | undefined;
}

export type ConnectionSettings = Readonly<ReturnType<typeof connectionSettingsOf>>;

const SUSPECT_AFTER_MS_DEFAULT = 250;
/** With less than the usual delays of a busy machine, every node would be suspect. */
const SUSPECT_AFTER_MS_MIN = 20;
const HEDGE_PERCENTILE_DEFAULT = 95;
const IN_FLIGHT_MAX = 65_536;
const UNSENT_BYTES_DEFAULT = 64 * 1_048_576;
/** As the frame of a hello has room for. */
const TEXT_BYTES_MAX = 255;

/** @throws HengeError INVALID_ARGUMENT */
export function connectionSettingsOf(options: ConnectionOptions) {
  if (options.url !== undefined && options.seeds !== undefined) throw wrongArgument('give url or seeds, not both');
  const location = locationOf(options.url ?? options.seeds ?? SEEDS_DEFAULT);
  if (location.isSecure && options.tls === false) throw wrongArgument('henges:// asks for TLS, but tls is false');
  const forward = parseChoice('forward', options.forward, FORWARD_MODES, "'auto', 'always' or 'never'");
  const hashTags = parseChoice('hashTags', options.hashTags, [true, false], 'true or false');
  return {
    seeds: location.seeds,
    forward: agreed('forward', forward, location.forward) ?? 'auto',
    hashTags: agreed('hashTags', hashTags, location.hashTags) ?? true,
    dial: dialOf(options.tls || location.isSecure),
    /** Undefined: the client connects without a user. */
    credentials: credentialsOf(options, location),
    name: parseName('name', options.name) ?? `node-${process.pid}`,
    suspectAfterMs: parseDeadline(
      options.suspectAfterMs ?? SUSPECT_AFTER_MS_DEFAULT,
      'suspectAfterMs',
      SUSPECT_AFTER_MS_MIN,
    ),
    /** Undefined: no read is hedged. */
    hedgePercentile: parseHedge(options.hedge),
    inFlightMax: parseCount('inFlightMax', options.inFlightMax ?? IN_FLIGHT_MAX, IN_FLIGHT_MAX),
    unsentBytesMax: parseCount('unsentBytesMax', options.unsentBytesMax ?? UNSENT_BYTES_DEFAULT),
  };
}

/** The value of a setting that both the options and the URL may have. */
function agreed<T>(name: string, option: T | undefined, inUrl: T | undefined): T | undefined {
  if (option === undefined || inUrl === undefined || option === inUrl) return inUrl ?? option;
  throw wrongArgument(`the URL and the options have a different ${name}; give it once`);
}

function credentialsOf(options: ConnectionOptions, location: ClusterLocation): Credentials | undefined {
  const [user, password] = (['user', 'password'] as const).map((name) => agreed(name, options[name], location[name]));
  if (user === undefined && password === undefined) return undefined;
  if (!user || password === undefined) throw wrongArgument('user and password must be given together');
  if (typeof password !== 'string') throw wrongArgument('password must be text');
  return new Credentials(parseName('user', user) as string, password);
}

function parseChoice<T>(name: string, option: T | undefined, choices: readonly T[], words: string): T | undefined {
  if (option === undefined || option === null || choices.includes(option)) return option ?? undefined;
  throw wrongArgument(`${name} must be ${words}, not ${shown(option)}`);
}

function parseHedge(hedge: ConnectionOptions['hedge']): number | undefined {
  if (!hedge) return undefined;
  const given = hedge === true ? { percentile: HEDGE_PERCENTILE_DEFAULT } : hedge;
  checkOptions(given, { percentile: true }, 'hedge', '{ percentile: 99 }', warnOfSurplus);
  const { percentile } = given;
  if (percentile >= 50 && percentile < 100) return percentile;
  throw wrongArgument(`hedge.percentile must be at least 50 and below 100, not ${percentile}`);
}

export function parseName(what: string, text: unknown): string | undefined {
  if (text === undefined || (typeof text === 'string' && Buffer.byteLength(text) <= TEXT_BYTES_MAX)) return text;
  throw wrongArgument(`${what} must be text of at most ${TEXT_BYTES_MAX} bytes`);
}
