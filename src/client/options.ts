/** Options of a client and of single calls, with their defaults and checks. */

import { isVersion, Limit, type Version } from '../protocol/index.js';
import { checkOptions, shown, warnOfSurplus } from './base/arguments.js';
import { millisecondsOf } from './base/duration.js';
import { wrongArgument } from './base/errors.js';
import type { Compression } from './codec/compression.js';
import { valueSettingsOf } from './codec/settings.js';
import type { AckLevel, ConnectOptions, ReadLevel, Ttl } from './connect-options.js';
import { parseAddressMap } from './connection/address-map.js';
import { Credentials } from './connection/credentials.js';
import { parseForward } from './connection/forward-mode.js';
import { dialOf } from './connection/secure.js';
import { type ClusterLocation, isUrl, locationIn, SEEDS_DEFAULT } from './connection/seeds.js';
import { largeSettingsOf } from './large/settings.js';
import type { StampOptions, TagOptions } from './tags/options.js';

export type { AckLevel, ConnectOptions, ReadLevel, Ttl };

/** 1 to 65,535 bytes. They need not be UTF-8. */
export type Key = string | Uint8Array;

/** Options that every call takes. */
export interface CallOptions {
  /** Longest time that the call may take, including retries, in milliseconds. Default 1,000. */
  readonly deadlineMs?: number | undefined;
  /** Aborts the call. An aborted write may still have been applied. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of a read. */
export interface ReadOptions extends CallOptions {
  /** Copies that answer. Default: the client's `read`. A read with this option bypasses the near cache. */
  readonly read?: ReadLevel | undefined;
}

/** Options of a write. */
export interface WriteOptions extends CallOptions {
  /** Copies that must acknowledge the write. Default: the client's `ack`. */
  readonly ack?: AckLevel | undefined;
}

/** Options of `set`, `setMany` and `setStream`. */
export interface SetOptions extends WriteOptions, StampOptions {
  /** Time to live. Default: the client's `ttl`; without one the item never expires. */
  readonly ttl?: Ttl | undefined;
  /** An existing item keeps its expiry and its protection. */
  readonly keepTtl?: boolean | undefined;
  /**
   * Protects the item from eviction until it expires. Needs a ttl. Fails with PROTECTED_FULL if the node has reached
   * its limit of protected bytes.
   */
  readonly protect?: boolean | undefined;
  /** Stores the value only if the key is missing. */
  readonly ifAbsent?: boolean | undefined;
  /** Stores the value only if the item still has this version. If the key was missing, use `ifAbsent`. */
  readonly ifVersion?: Version | undefined;
}

/** Options of a conditional set, whose promise tells whether the value was stored. */
export type ConditionalSetOptions = SetOptions & ({ readonly ifAbsent: true } | { readonly ifVersion: Version });

/** Options of `delete`. */
export interface DeleteOptions extends WriteOptions {
  /** Deletes the item only if it still has this version. */
  readonly ifVersion?: Version | undefined;
}

/** Options of `append` and of the counters, which create a missing key. */
export interface CreateOptions extends WriteOptions {
  /** Time to live if the key is created. An existing key keeps its own. */
  readonly ttl?: Ttl | undefined;
  /** Protects a key that is created from eviction until it expires. Needs a ttl. An existing key stays as it is. */
  readonly protect?: boolean | undefined;
  /** False: a missing key is not created, and the call resolves to undefined. */
  readonly create?: boolean | undefined;
}

/** Options of `increment`, `incrementEntry` and `decrement`. */
export interface IncrementOptions<N extends number | bigint> extends CreateOptions {
  /** Value of a missing key before the increment. Default 0. */
  readonly initial?: N | undefined;
}

/** Options of `scan`. */
export interface ScanOptions extends CallOptions {
  /** Yields only the keys that begin with this. */
  readonly prefix?: Key | undefined;
  /** Yields `[key, value]` pairs instead of keys. */
  readonly values?: boolean | undefined;
}

/** Options of `getOrSet`. Its `deadlineMs` holds for each request, and not for the loader. */
export interface GetOrSetOptions<T = unknown> extends CallOptions, TagOptions {
  /**
   * How long a loaded value is fresh, or a function of the value that returns it. If it returns 0 or less, the value is
   * not stored. Default: the client's `ttl`.
   */
  readonly ttl?: Ttl | ((value: T) => Ttl) | undefined;
  /** Protects a loaded value from eviction until it expires. Needs a ttl. */
  readonly protect?: boolean | undefined;
  /** How long after its `ttl` a value is still returned while a new one is loaded in the background. Needs a ttl. */
  readonly staleWhileRevalidate?: Ttl | undefined;
  /** How long after its `ttl` a value is still returned if the loader fails. Needs a ttl. */
  readonly staleIfError?: Ttl | undefined;
  /**
   * What to do if the cache itself fails. 'load' (the default): call the loader. 'stale': return the last value that
   * this process saw (it remembers 1,000 keys of calls with this option), else load. 'throw': reject with the cache's
   * error.
   */
  readonly onCacheError?: 'load' | 'stale' | 'throw' | undefined;
  /** Longest time that the loader may take, in milliseconds. Default: the client's `loadDeadlineMs`. */
  readonly loadDeadlineMs?: number | undefined;
  /** Level of the read. Default: the client's `read`. */
  readonly read?: ReadLevel | undefined;
  /** Level at which a loaded value is written. Default: the client's `ack`. */
  readonly ack?: WriteOptions['ack'];
}

/** ConnectOptions with every default filled in. */
export type ClientSettings = Readonly<ReturnType<typeof settingsOf>>;

export interface NearSettings {
  readonly items: number;
  readonly ttlMs: number;
  /** The keys that are watched. */
  readonly prefixes: readonly string[];
  /** How long other keys are kept if they are hot; undefined: not at all. */
  readonly hotTtlMs: number | undefined;
}

/** A day. A longer deadline is probably a mistake in units, and the time at which it ends must fit into 31 bits. */
const DEADLINE_MS_MAX = 86_400_000;
/** With less than the usual delays of a busy machine, every node would be suspect. */
const SUSPECT_AFTER_MS_MIN = 20;
const HEDGE_PERCENTILE_DEFAULT = 95;
const COMPRESSION_BYTES_MIN_DEFAULT = 4_096;
const IN_FLIGHT_MAX = 65_536;
/** As the frame of a hello has room for. */
const TEXT_BYTES_MAX = 255;
const NEAR_ITEMS_DEFAULT = 10_000;
const NEAR_TTL_DEFAULT = '1m';
/** Long against a round trip, and too short for a person to notice. */
const HOT_TTL_DEFAULT = '100ms';

const ACK_FLAGS: Readonly<Record<AckLevel, number>> = { one: 0, quorum: 1, all: 2 };
const READ_FLAGS: Readonly<Record<ReadLevel, number>> = { primary: 0, quorum: 1, nearest: 2 };

/** A time to live that is a number in all but type, as from an environment variable. */
const NUMBER_PATTERN = /^\s*(\d+|Infinity)\s*$/;

/** Every option with its default. Others are ignored with a warning. */
const DEFAULTS = {
  url: undefined,
  seeds: SEEDS_DEFAULT,
  addressMap: undefined,
  forward: 'auto',
  user: undefined,
  password: undefined,
  tls: false,
  name: `node-${process.pid}`,
  connectDeadlineMs: 5_000,
  deadlineMs: 1_000,
  ttl: 0,
  ack: 'one',
  read: 'primary',
  zone: undefined,
  suspectAfterMs: 250,
  hedge: false,
  compression: false,
  largeValues: false,
  classes: undefined,
  messagePack: 'compact',
  inFlightMax: IN_FLIGHT_MAX,
  unsentBytesMax: 64 * 1_048_576,
  loadsMax: 100,
  /** Longer than a slow query takes, and shorter than what a web server gives a request. */
  loadDeadlineMs: 30_000,
  near: false,
  hotKeys: false,
} as const satisfies Required<ConnectOptions>;
/** The names of a call's options. An app may pass the same levels, deadline and signal to all its calls. */
type Names<O> = Readonly<Record<keyof (O & ReadOptions & WriteOptions), true>>;
export const CALL_OPTIONS: Names<CallOptions> = { deadlineMs: true, signal: true, read: true, ack: true };
export const SET_OPTIONS: Names<SetOptions> = {
  ...CALL_OPTIONS,
  ttl: true,
  keepTtl: true,
  protect: true,
  ifAbsent: true,
  ifVersion: true,
  tags: true,
  stamp: true,
};
export const DELETE_OPTIONS: Names<DeleteOptions> = { ...CALL_OPTIONS, ifVersion: true };
export const CREATE_OPTIONS: Names<CreateOptions> = { ...CALL_OPTIONS, ttl: true, protect: true, create: true };
export const INCREMENT_OPTIONS: Names<IncrementOptions<number>> = { ...CREATE_OPTIONS, initial: true };
export const SCAN_OPTIONS: Names<ScanOptions> = { ...CALL_OPTIONS, prefix: true, values: true };
export const GET_OR_SET_OPTIONS: Names<GetOrSetOptions> = {
  ...CALL_OPTIONS,
  ttl: true,
  protect: true,
  staleWhileRevalidate: true,
  staleIfError: true,
  onCacheError: true,
  loadDeadlineMs: true,
  tags: true,
};

/** Checks a client's options. @throws HengeError INVALID_ARGUMENT */
export function settingsOf(options: ConnectOptions) {
  checkOptions(options, DEFAULTS, 'the client', "{ seeds: '10.0.0.1:7411' }", warnOfSurplus);
  const msOf = (name: Extract<keyof ConnectOptions, `${string}Ms`>, msMin?: number): number =>
    parseDeadline(options[name] ?? DEFAULTS[name], name, msMin);
  const location = locationIn(options);
  return {
    seeds: location.seeds,
    addressMap: parseAddressMap(options.addressMap),
    forward: parseForward(options.forward, location.forward),
    dial: dialOf(options.tls || location.isSecure),
    /** Undefined: the client connects without a user. */
    credentials: credentialsOf(options, location),
    name: textOf('name', options.name) ?? DEFAULTS.name,
    connectDeadlineMs: msOf('connectDeadlineMs'),
    deadlineMs: msOf('deadlineMs'),
    ttlMs: parseTtl(options.ttl ?? DEFAULTS.ttl),
    ackFlags: ackFlags(options.ack, 0),
    readFlags: readFlags(options.read, 0),
    zone: textOf('zone', options.zone),
    suspectAfterMs: msOf('suspectAfterMs', SUSPECT_AFTER_MS_MIN),
    /** Undefined: no read is hedged. */
    hedgePercentile: parseHedge(options.hedge),
    compression: parseCompression(options.compression),
    large: largeSettingsOf(options.largeValues),
    ...valueSettingsOf(options),
    inFlightMax: countOf('inFlightMax', options.inFlightMax ?? DEFAULTS.inFlightMax, IN_FLIGHT_MAX),
    unsentBytesMax: countOf('unsentBytesMax', options.unsentBytesMax ?? DEFAULTS.unsentBytesMax),
    loadsMax: countOf('loadsMax', options.loadsMax ?? DEFAULTS.loadsMax),
    loadDeadlineMs: msOf('loadDeadlineMs'),
    near: parseNear(options),
  };
}

/** The options of `new Henge(url, options)`, or of `new Henge(options)`. @throws HengeError INVALID_ARGUMENT */
export function optionsOf(
  first: string | ConnectOptions | undefined,
  more: ConnectOptions | undefined,
): ConnectOptions {
  const url = first instanceof URL ? first.href : first;
  if (!isUrl(url)) return (url === undefined ? (more ?? {}) : url) as ConnectOptions;
  checkOptions(more ?? {}, DEFAULTS, 'the client', "{ ttl: '1h' }", warnOfSurplus);
  if (more?.url !== undefined) throw wrongArgument('the URL was given twice');
  return { ...more, url };
}

function credentialsOf(options: ConnectOptions, location: ClusterLocation): Credentials | undefined {
  const [user, password] = (['user', 'password'] as const).map((name) => {
    const [option, inUrl] = [options[name], location[name]];
    if (option === undefined || inUrl === undefined || option === inUrl) return inUrl ?? option;
    throw wrongArgument(`the URL and the options have a different ${name}; give it once`);
  });
  if (user === undefined && password === undefined) return undefined;
  if (!user || password === undefined) throw wrongArgument('user and password must be given together');
  if (typeof password !== 'string') throw wrongArgument('password must be text');
  return new Credentials(textOf('user', user) as string, password);
}

/** Whole milliseconds, 0 for "never expires". @throws HengeError INVALID_ARGUMENT */
export function parseTtl(ttl: Ttl): number {
  if (ttl === 0 || ttl === Number.POSITIVE_INFINITY) return 0;
  if (typeof ttl === 'string' && NUMBER_PATTERN.test(ttl)) return parseTtl(Number(ttl));
  const milliseconds = typeof ttl === 'number' ? ttl : millisecondsOf(String(ttl));
  if (milliseconds > 0 && milliseconds <= Limit.TTL_MS_MAX) return Math.ceil(milliseconds);
  throw wrongArgument(`ttl must be milliseconds up to 100 years, or like '90s', '5 min', '1h30m'; not ${shown(ttl)}`);
}

/** Whether a write with this time to live is to be protected. @throws HengeError INVALID_ARGUMENT */
export function parseProtect(protect: boolean | undefined, hasTtl: boolean): boolean {
  if (protect === undefined || protect === false) return false;
  if (protect !== true) throw wrongArgument(`protect must be true or false, not ${shown(protect)}`);
  if (!hasTtl) throw wrongArgument('protect needs a ttl: an item is protected until it expires');
  return true;
}

/** @throws HengeError INVALID_ARGUMENT */
export function parseDeadline(deadlineMs: number, name = 'deadlineMs', msMin = 1): number {
  if (Math.ceil(deadlineMs) >= msMin && deadlineMs <= DEADLINE_MS_MAX) return Math.ceil(deadlineMs);
  throw wrongArgument(`${name} must be milliseconds, from ${msMin} to a day, not ${shown(deadlineMs)}`);
}

/** The deadline of a call. Every call with options asks for it, so this warns of options that are not in `names`. */
export function deadlineOf(options: CallOptions | undefined, missing: number, names: object = CALL_OPTIONS): number {
  if (options === undefined) return missing;
  checkOptions(options, names, 'this call', 'ttl' in names ? "{ ttl: '5m' }" : '{ deadlineMs: 500 }', warnOfSurplus);
  return options.deadlineMs === undefined ? missing : parseDeadline(options.deadlineMs);
}

export const ackFlags = (level: AckLevel | undefined, missing: number): number =>
  level === undefined ? missing : levelOf('ack', level, ACK_FLAGS);

export const readFlags = (level: ReadLevel | undefined, missing: number): number =>
  level === undefined ? missing : levelOf('read', level, READ_FLAGS);

/** @throws HengeError INVALID_ARGUMENT */
export function parseVersion(version: unknown): Version {
  if (isVersion(version)) return version;
  throw wrongArgument(`a version has 28 hex digits (see getEntry), not ${String(version)}`);
}

export function levelOf<L extends string>(what: string, level: L, flags: Readonly<Record<L, number>>): number {
  if (Object.hasOwn(flags, level)) return flags[level];
  throw wrongArgument(`${what} must be one of ${Object.keys(flags).join(', ')}; not ${String(level)}`);
}

function parseCompression(compression: ConnectOptions['compression']): Compression | undefined {
  if (!compression) return undefined;
  const given = typeof compression === 'object' ? compression : { method: compression };
  checkOptions(given, { method: true, bytesMin: true }, 'compression', "{ method: 'deflate' }", warnOfSurplus);
  const { method, bytesMin = COMPRESSION_BYTES_MIN_DEFAULT } = given;
  if (method !== 'deflate' && method !== 'brotli') {
    throw wrongArgument(`compression must be 'deflate' or 'brotli', not ${shown(method)}`);
  }
  return { method, bytesMin: countOf('compression.bytesMin', bytesMin) };
}

function parseNear({ near, hotKeys, read = 'primary' }: ConnectOptions): NearSettings | undefined {
  if (!near && !hotKeys) return undefined;
  if (read !== 'primary')
    throw wrongArgument(`${near ? 'near' : 'hotKeys'} needs reads at level 'primary', not '${read}'`);
  const given = !near || near === true ? {} : near;
  checkOptions(given, { items: true, ttl: true, prefixes: true }, 'near', "{ items: 50_000, ttl: '5m' }");
  const { items = NEAR_ITEMS_DEFAULT, ttl = NEAR_TTL_DEFAULT, prefixes = [''] } = given;
  return {
    items: countOf('near.items', items),
    ttlMs: parseTtl(ttl) || Number.POSITIVE_INFINITY,
    prefixes: near ? parsePrefixes(prefixes) : [],
    hotTtlMs: parseHotKeys(hotKeys),
  };
}

function parsePrefixes(prefixes: readonly string[]): string[] {
  if (!Array.isArray(prefixes) || prefixes.length === 0 || prefixes.some((prefix) => typeof prefix !== 'string')) {
    throw wrongArgument(`near.prefixes must be a list like ['user:', 'city:'], not ${shown(prefixes)}`);
  }
  const { WATCH_PREFIXES_MAX, WATCH_BYTES_MAX } = Limit;
  const bytes = prefixes.reduce((sum, prefix) => sum + 2 + Buffer.byteLength(prefix), 0);
  if (prefixes.length <= WATCH_PREFIXES_MAX && bytes <= WATCH_BYTES_MAX) return [...prefixes];
  throw wrongArgument(`a node watches at most ${WATCH_PREFIXES_MAX} near.prefixes, of ${WATCH_BYTES_MAX} bytes in all`);
}

function parseHotKeys(hotKeys: ConnectOptions['hotKeys']): number | undefined {
  if (!hotKeys) return undefined;
  const given = hotKeys === true ? {} : hotKeys;
  checkOptions(given, { ttl: true }, 'hotKeys', "{ ttl: '100ms' }");
  const ttlMs = parseTtl(given.ttl ?? HOT_TTL_DEFAULT);
  if (ttlMs > 0) return ttlMs;
  throw wrongArgument(`hotKeys.ttl must be a limited time, since nothing else ends a copy; not ${shown(given.ttl)}`);
}

function parseHedge(hedge: ConnectOptions['hedge']): number | undefined {
  if (!hedge) return undefined;
  const given = hedge === true ? { percentile: HEDGE_PERCENTILE_DEFAULT } : hedge;
  checkOptions(given, { percentile: true }, 'hedge', '{ percentile: 99 }', warnOfSurplus);
  const { percentile } = given;
  if (percentile >= 50 && percentile < 100) return percentile;
  throw wrongArgument(`hedge.percentile must be at least 50 and below 100, not ${percentile}`);
}

function textOf(what: string, text: unknown): string | undefined {
  if (text === undefined || (typeof text === 'string' && Buffer.byteLength(text) <= TEXT_BYTES_MAX)) return text;
  throw wrongArgument(`${what} must be text of at most ${TEXT_BYTES_MAX} bytes`);
}

function countOf(what: string, count: number, max: number = Number.MAX_SAFE_INTEGER): number {
  if (Number.isInteger(count) && count >= 1 && count <= max) return count;
  throw wrongArgument(`${what} must be an integer from 1 to ${max}, not ${shown(count)}`);
}
