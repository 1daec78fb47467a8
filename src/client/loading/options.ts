/** The arguments of getOrSet: their checks, and the times that follow from them. */

import { wrongArgument } from '../base/errors.js';
import {
  type ClientSettings,
  deadlineOf,
  GET_OR_SET_OPTIONS,
  type GetOrSetOptions,
  type Key,
  levelOf,
  parseDeadline,
  parseProtect,
  parseTtl,
  type Ttl,
} from '../options.js';

/**
 * Loads a value from its origin. `signal` fires when no caller is waiting any more, or when the loader takes too long.
 */
export type Loader<T> = (context: {
  readonly signal: AbortSignal;
  /** Adds tags to the value. A loader that hands this function on without naming it needs the option `tags`. */
  readonly addTags: (...tags: (string | readonly string[])[]) => void;
}) => T | Promise<T>;

/** A call of getOrSet that was not a hit. */
export interface Task<T> {
  readonly key: Key;
  /** Equal for equal keys, whether they are strings or bytes. */
  readonly id: string;
  readonly load: Loader<T>;
  /** The prefix of the call's namespace, to which its tags belong. */
  readonly scope: string;
  readonly options: GetOrSetOptions<T>;
  /** The value of `FillBase.stamps` when the call began. */
  readonly stamp: number;
}

const FALLBACKS = { load: 0, stale: 1, throw: 2 };

/** Hot path: allocates nothing. @throws HengeError INVALID_ARGUMENT */
export function checkLoad<T>(load: Loader<T>, options: GetOrSetOptions<T>, settings: ClientSettings): void {
  if (typeof load !== 'function') throw wrongArgument('getOrSet needs a function that loads');
  deadlineOf(options, settings.deadlineMs, GET_OR_SET_OPTIONS);
  levelOf('onCacheError', options.onCacheError ?? 'load', FALLBACKS);
  const { ttl } = options;
  const staleMs = windowMsOf(options.staleWhileRevalidate) + windowMsOf(options.staleIfError);
  const isLasting = typeof ttl !== 'function' && (ttl === undefined ? settings.ttlMs : durationMsOf(ttl)) === 0;
  if (isLasting && staleMs > 0) throw wrongArgument('staleWhileRevalidate and staleIfError need a ttl');
  parseProtect(options.protect, !isLasting);
  loadDeadlineMsOf(options, settings);
}

/** How long after its `ttl` a stale value may be returned. */
export const windowMsOf = (window: Ttl | undefined): number => durationMsOf(window ?? 0);

export const loadDeadlineMsOf = <T>(options: GetOrSetOptions<T>, settings: ClientSettings): number =>
  parseDeadline(options.loadDeadlineMs ?? settings.loadDeadlineMs, 'loadDeadlineMs');

/** Undefined: the value has expired already. A TTL callback may return 0 or less. */
export function ttlMsOf<T>({ ttl }: GetOrSetOptions<T>, value: T, settings: ClientSettings): number | undefined {
  if (typeof ttl !== 'function') return ttl === undefined ? settings.ttlMs : durationMsOf(ttl);
  const own = ttl(value);
  return typeof own === 'number' && own <= 0 ? undefined : parseTtl(own);
}

/** An app has few durations in its source. Computed ones must not fill the memory. */
const PARSED_MAX = 100;
const parsed = new Map<string, number>();

/** Like parseTtl, but parses each text once: every hit checks its durations. */
function durationMsOf(ttl: Ttl): number {
  if (typeof ttl !== 'string') return parseTtl(ttl);
  const known = parsed.get(ttl);
  if (known !== undefined) return known;
  const ms = parseTtl(ttl);
  if (parsed.size >= PARSED_MAX) parsed.clear();
  parsed.set(ttl, ms);
  return ms;
}
