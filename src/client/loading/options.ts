/** The arguments of getOrSet: their checks, and the times that follow from them. */

import { Limit } from '../../protocol/index.js';
import { levelOf, parseCount, parseFlag, shown } from '../base/arguments.js';
import type { Background } from '../base/background.js';
import {
  CALL_OPTIONS,
  type CallDefaults,
  type CallOptions,
  deadlineOf,
  type Names,
  parseProtect,
  type ReadLevel,
  type WriteOptions,
} from '../base/call-options.js';
import { deprecate } from '../base/deprecation.js';
import { wrongArgument } from '../base/errors.js';
import type { Key } from '../base/key.js';
import { BLANK, keepShape } from '../base/shapes.js';
import { parseDeadline, parseDuration, parseTtl, type Ttl } from '../base/times.js';
import type { ValueSettings } from '../codec/codec.js';
import type { ReadNote } from '../reading/counts.js';
import type { TagOptions } from '../tags/options.js';
import type { BatchEntry } from './batcher.js';
import { idOf } from './ids.js';
import type { ListBulks } from './list-bulks.js';
import type { BatchLoader, Loader } from './loader.js';
import { checkValidator, type StandardSchema } from './validator.js';

/** Options of `getOrSet`. */
export interface GetOrSetOptions<T = unknown> extends LoadOptions<T>, TagOptions {
  /**
   * How long a loaded value is fresh, or a function of the value that returns it. If it returns 0 or less, the value is
   * not stored. It is not called for undefined. Default: the `ttl` of the namespace or the client.
   */
  readonly ttl?: Ttl | ((value: T & (NonNullable<unknown> | null)) => Ttl) | undefined;
}

/** Options of `getOrSet` and `getOrSetMany`. Their `deadlineMs` holds for each request, and not for the loader. */
export interface LoadOptions<T = unknown> extends CallOptions {
  /** Protects a loaded value from eviction until it expires. Needs a ttl. */
  readonly protect?: boolean | undefined;
  /**
   * How long after its `ttl` a value is still returned while a new one is loaded in the background. Infinity: no limit.
   * Needs a ttl.
   */
  readonly staleWhileRevalidate?: Ttl | undefined;
  /** How long after its `ttl` a value is still returned if the loader fails. Infinity: no limit. Needs a ttl. */
  readonly staleIfError?: Ttl | undefined;
  /** How long to wait for a loader if `staleIfError` has kept a value. The load then goes on in the background. */
  readonly staleIfSlow?: Ttl | undefined;
  /**
   * A predicate, or a schema whose output is the result. A cached value that fails is a miss. A loaded one is not
   * stored, and the call rejects with INVALID_VALUE. It is not called for undefined.
   */
  readonly validate?: StandardSchema | ((value: T & (NonNullable<unknown> | null)) => unknown) | undefined;
  /** Shortens each `ttl` by a random share up to this, from 0 to 1. Default 0. */
  readonly jitter?: number | undefined;
  /** Loads even if the value is fresh. Other callers get the old value meanwhile. */
  readonly refresh?: boolean | undefined;
  /**
   * What to do if the cache itself fails. 'load' (the default): call the loader. 'stale': return the last value that
   * this process saw (it remembers 1,000 keys and 64 MiB of calls with this option), else load. 'throw': reject with
   * the cache's error.
   */
  readonly onCacheError?: 'load' | 'stale' | 'throw' | undefined;
  /** Longest time that the loader may take, in milliseconds. Default: the client's `loadDeadlineMs`. */
  readonly loadDeadlineMs?: number | undefined;
  /** Level of the read. Default: the client's `read`. */
  readonly read?: ReadLevel | undefined;
  /** Level at which a loaded value is written. Default: the client's `ack`. */
  readonly ack?: WriteOptions['ack'];
}

/** Options of `getOrSetMany`. They hold for each key. */
export interface GetOrSetManyOptions<T = unknown, K extends Key = Key> extends LoadOptions<T> {
  /** As for `getOrSet`, but a function also gets the key. */
  readonly ttl?: Ttl | ((value: T & (NonNullable<unknown> | null), key: K) => Ttl) | undefined;
  /** The tags of all values, or a function that returns those of a loaded value. */
  readonly tags?:
    | readonly string[]
    | ((value: T & (NonNullable<unknown> | null), key: K) => readonly string[])
    | undefined;
  /** Most keys that one run of the loader gets. Default 5,000. */
  readonly batchMax?: number | undefined;
}

export interface LoadingOptions {
  /**
   * Most loaders of getOrSet that run at once. By default 100, besides nested loaders and those of another origin that
   * hang.
   */
  readonly loadsMax?: number | undefined;
  /** Longest time that a loader of getOrSet may take, in milliseconds. Default 30,000. */
  readonly loadDeadlineMs?: number | undefined;
}

/** The client's settings, as far as getOrSet reads them. */
export type LoadSettings = CallDefaults & ValueSettings & Readonly<ReturnType<typeof loadingSettingsOf>>;

/** The client or namespace that a call is made on. */
export interface LoadSpace {
  /** Its prefix, to which the call's tags belong. */
  readonly scope: string;
  /** Its settings have its default `ttl`. */
  readonly settings: LoadSettings;
}

/** A refresh that leaves the old value owes a delete (writing/refresh-debts.ts). */
export interface Debts {
  /** Notes the time of a call. The function adds its debt, and returns false if this error leaves none. */
  open(key: Key): (error: unknown) => boolean;
  /** Adds the debts of the keys of a list that have not begun. */
  addAll(keys: readonly Key[], prefix: string, error: unknown): void;
}

/** A call of getOrSet, or one key of getOrSetMany. */
export class Task {
  declare readonly key: Key;
  /** Equal for equal keys, whether they are strings or bytes. */
  declare readonly id: string;
  declare readonly load: Loader<unknown> | BatchLoader<Key, unknown>;
  /** The prefix of the call's namespace, to which its tags belong. */
  declare readonly scope: string;
  declare readonly options: GetOrSetManyOptions;
  /** For a call without a `ttl`. 0: the value never expires. */
  declare readonly ttlMsDefault: number;
  /** The tags of the options, as nodes see them. */
  declare readonly tags: readonly string[] | undefined;
  /** The deadline of each request. */
  declare readonly deadlineMs: number;
  /** The value of `FlightBase.stamps` when the call began. */
  declare readonly stamp: number;
  declare readonly background: Background | undefined;
  declare readonly note: ReadNote | undefined;
  /** Undefined for a single call. */
  declare readonly entry: BatchEntry | undefined;
  declare readonly bulks: ListBulks | undefined;
  /** The second load of a refresh, whose first had a conflict. */
  declare readonly isRepeat?: boolean;
  /** Only a refresh has it, until it owes its delete. */
  declare owe?: ReturnType<Debts['open']> | undefined;

  /** Hot path: a class avoids pretenuring (base/young.ts), and each field is stored once. */
  constructor(
    common: Omit<Task, 'key' | 'id' | 'note' | 'entry'>,
    key: Key,
    note: ReadNote | undefined,
    entry?: BatchEntry,
  ) {
    this.key = key;
    this.id = idOf(key);
    this.load = common.load;
    this.scope = common.scope;
    this.options = common.options;
    this.ttlMsDefault = common.ttlMsDefault;
    this.tags = common.tags;
    this.deadlineMs = common.deadlineMs;
    this.stamp = common.stamp;
    this.background = common.background;
    this.note = note;
    this.entry = entry;
    this.bulks = common.bulks;
  }
}

keepShape(new Task(BLANK, '', undefined));

export const GET_OR_SET_OPTIONS: Names<GetOrSetOptions> = {
  ...CALL_OPTIONS,
  ttl: true,
  protect: true,
  staleWhileRevalidate: true,
  staleIfError: true,
  onCacheError: true,
  loadDeadlineMs: true,
  tags: true,
  staleIfSlow: true,
  validate: true,
  jitter: true,
  refresh: true,
};
export const LIST_OPTIONS: Names<GetOrSetManyOptions> = { ...GET_OR_SET_OPTIONS, batchMax: true };
const FALLBACKS = { load: 0, stale: 1, throw: 2 };
/** Longer than a slow query takes, and shorter than what a web server gives a request. */
const LOAD_DEADLINE_MS_DEFAULT = 30_000;

/** @throws HengeError INVALID_ARGUMENT */
export const loadingSettingsOf = (options: LoadingOptions) => ({
  loadsMax: options.loadsMax == null ? undefined : parseCount('loadsMax', options.loadsMax),
  loadDeadlineMs: parseDeadline(options.loadDeadlineMs ?? LOAD_DEADLINE_MS_DEFAULT, 'loadDeadlineMs'),
});

/** Returns the deadline of the call's requests. Hot path: allocates nothing. @throws HengeError INVALID_ARGUMENT */
export function checkLoad(load: unknown, options: GetOrSetManyOptions, settings: LoadSettings, names: object): number {
  if (typeof load !== 'function') throw wrongArgument('getOrSet needs a function that loads');
  const deadlineMs = deadlineOf(options, settings.deadlineMs, names);
  if (options.onCacheError != null) levelOf('onCacheError', options.onCacheError, FALLBACKS);
  const { ttl } = options;
  const staleMs = staleMsOf(options);
  const isLasting = typeof ttl !== 'function' && fixedTtlMsOf(ttl, settings.ttlMs) === 0;
  if (staleMs === Number.POSITIVE_INFINITY) {
    if (options.protect) deprecate('HENGE_PROTECTED_FOR_EVER', 'protect for ever', explainEndlessProtection);
  } else if (isLasting && staleMs > 0) throw wrongArgument('staleWhileRevalidate and staleIfError need a ttl');
  parseProtect(options.protect, !isLasting);
  if (options.loadDeadlineMs !== undefined) loadDeadlineMsOf(options, settings);
  const { staleIfSlow, validate, jitter, refresh } = options;
  if (staleIfSlow !== undefined && slowMsOf(options) < Infinity && fallbackMsOf(options) === 0)
    throw wrongArgument('staleIfSlow needs staleIfError, which keeps the stale value');
  if (validate !== undefined) checkValidator(validate);
  if (jitter !== undefined && !(typeof jitter === 'number' && jitter >= 0 && jitter <= 1))
    throw wrongArgument(`jitter must be a share of the ttl from 0 to 1, like 0.1, not ${shown(jitter)}`);
  parseFlag('refresh', refresh);
  return deadlineMs;
}

const explainEndlessProtection = (): string =>
  'with protect, a staleWhileRevalidate or staleIfError of Infinity keeps values in the protected share until they ' +
  'are deleted. Give a limited time.';

/** How long after its `ttl` a stale value is returned during a refresh. */
export const revalidateMsOf = ({ staleWhileRevalidate }: GetOrSetManyOptions): number =>
  staleWhileRevalidate == null ? 0 : parseDuration(staleWhileRevalidate, 'staleWhileRevalidate');

/** How long after its `ttl` a stale value is returned if the loader fails. */
export const fallbackMsOf = ({ staleIfError }: GetOrSetManyOptions): number =>
  staleIfError == null ? 0 : parseDuration(staleIfError, 'staleIfError');

/** How long a caller with such a value waits for the loader. */
export function slowMsOf({ staleIfSlow = Infinity }: GetOrSetManyOptions): number {
  const ms = parseDuration(staleIfSlow, 'staleIfSlow');
  return ms === Infinity ? ms : parseDeadline(ms, 'staleIfSlow', 0);
}

const staleMsOf = (options: GetOrSetManyOptions): number => Math.max(revalidateMsOf(options), fallbackMsOf(options));

/** The time to live of an item whose value is fresh for `freshMs`, and may then be used while it is stale. */
export function itemTtlMsOf(options: GetOrSetManyOptions, freshMs: number): number {
  // A value that never expires is never stale.
  if (freshMs === 0) return 0;
  const totalMs = freshMs + staleMsOf(options);
  // Only an item that expires can be protected.
  return totalMs === Number.POSITIVE_INFINITY && !options.protect ? 0 : Math.min(totalMs, Limit.TTL_MS_MAX);
}

export const loadDeadlineMsOf = (options: GetOrSetManyOptions, settings: LoadSettings): number =>
  parseDeadline(options.loadDeadlineMs ?? settings.loadDeadlineMs, 'loadDeadlineMs');

/** Undefined: the value is not stored. A TTL callback may return 0 or less. */
export function ttlMsOf({ options: { ttl }, entry, ttlMsDefault }: Task, value: unknown): number | undefined {
  if (value === undefined) return undefined;
  if (typeof ttl !== 'function') return fixedTtlMsOf(ttl, ttlMsDefault);
  const own = entry === undefined ? (ttl as (value: unknown) => Ttl)(value) : ttl(value, entry.key);
  return (typeof own === 'number' ? own : parseDuration(own, 'ttl')) <= 0 ? undefined : parseTtl(own);
}

const fixedTtlMsOf = (ttl: Ttl | undefined, ttlMsDefault: number): number =>
  ttl === undefined ? ttlMsDefault : parseTtl(ttl);
