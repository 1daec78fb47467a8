/**
 * getOrSet: each call reads its key, and calls that miss share one flight (Go's singleflight).
 *
 *   call ──▶ read ──▶ fresh ──────────────────────────────▶ value
 *              │      stale, within staleWhileRevalidate ─▶ value, and a flight in the background
 *              │      missing, or too stale ─▶ flight ────▶ value
 *              │                                 └ fails ─▶ stale, within staleIfError, or the error
 *              └ cache fails ─▶ onCacheError
 *
 * A call must not get a value from before a change that ended before the call began. Every write, delete and clear
 * changes the token of the key's fill lease, so a call joins a running load only if its own read got that token.
 *
 * A call has no token if the cache fails, or if its user may only read. It then joins a flight only if the loader began
 * after the call. Otherwise it waits for the next flight, which begins when the present one ends.
 *
 * An invalidation of tags changes no token. So a call that joined a running load checks the value's tags afterwards.
 *
 * A caller's signal ends that caller's wait. The flight goes on for the others, and is aborted when no caller is left.
 */

import { isUtf8 } from 'node:buffer';
import { Purpose } from '../../protocol/index.js';
import { abortable, abortError } from '../base/abort.js';
import { addAppTime } from '../base/app-share.js';
import { backgroundOf, resultOf } from '../base/background.js';
import { HengeError } from '../base/errors.js';
import type { Key } from '../base/key.js';
import { performance } from '../base/timers.js';
import { readFlags } from '../calls/options.js';
import { tokenOf } from '../calls/response.js';
import type { Freshness } from '../codec/codec.js';
import type { ReadCounts, ReadNote } from '../reading/counts.js';
import type { Judged } from '../reading/value-resolver.js';
import { Requests } from '../requests/requests.js';
import { judge } from '../tags/marker-read.js';
import { parseTags } from '../tags/options.js';
import { Backoff } from './backoff.js';
import {
  Fill,
  type FillBase,
  type Filled,
  type KeyRead,
  type LoadEvents,
  leaseOf,
  NO_LEASE,
  nextRead,
  type Outcome,
  pause,
  type Start,
  WAIT_MS_MAX,
} from './fill.js';
import { FlightCache, type LoadParts } from './flight-cache.js';
import { LastValues } from './last-values.js';
import { Load } from './nesting.js';
import { checkLoad, fallbackMsOf, type GetOrSetOptions, type Loader, revalidateMsOf, type Task } from './options.js';
import { Permits } from './permits.js';
import { Renewals } from './renewals.js';
import { TransientMap } from './transient-map.js';

export type { Loader };

/** How long after this client's clear tokens are in doubt. Nodes void them for a millisecond, plus clock skew. */
const DOUBT_AFTER_CLEAR_MS = 250;

interface Flight {
  readonly fill: Pick<Fill, keyof Fill>;
  readonly outcome: Promise<Outcome>;
  /** The map in which callers find the flight. */
  readonly home: TransientMap<string, Flight>;
  /** No write and no newer flight came before the flight ended. */
  isLatest: boolean;
  isFailureReported?: boolean;
}

export class Flights {
  readonly #base: FillBase;
  /** The newest flight of each key, for calls with a token and for calls without. */
  readonly #leased = new TransientMap<string, Flight>();
  readonly #unleased = new TransientMap<string, Flight>();
  /** The refresh of each key; undefined during the pause after one that did not get the lease. */
  readonly #revalidating = new Map<string, Promise<unknown> | undefined>();
  readonly #lastValues: LastValues;
  readonly #counts: ReadCounts;
  readonly #backoff: Backoff;
  #openCount = 0;
  #clearedAt: number | undefined;
  /** Calls from before the last clear keep their token, so that the clear voids their value. */
  #clearStamp = 0;

  constructor(parts: LoadParts, events: LoadEvents) {
    const { router, settings, tags } = parts;
    // The write of a flight does not outdate that flight.
    const requests = new Requests(parts, { forget: () => undefined }, '');
    const cache = new FlightCache(parts, requests);
    this.#counts = parts.counts;
    this.#backoff = new Backoff(router.random);
    this.#lastValues = new LastValues(settings);
    const permits = new Permits(settings.loadsMax);
    const renewals = new Renewals(router);
    this.#base = { cache, settings, permits, renewals, router, tags, stamps: { last: 0 }, ...events };
  }

  /** Number of values that are being loaded. */
  get count(): number {
    return this.#openCount + this.#revalidating.size;
  }

  /** Hot path: a hit costs its read, one `then` and two small objects. */
  run<T>(given: Key, load: Loader<T>, options: GetOrSetOptions<T>, scope: string, note?: ReadNote): Promise<T> {
    const base = this.#base;
    const deadlineMs = checkLoad(load, options, base.settings);
    const tags = options.tags === undefined ? undefined : parseTags(options.tags);
    const { signal } = options;
    if (signal?.aborted) throw abortError(signal);
    // The caller may reuse its buffer.
    const key = typeof given === 'string' ? given : Buffer.from(given);
    const background = backgroundOf(options, base.settings);
    const stamp = base.stamps.last;
    const task: Task<T> = { key, id: idOf(key), load, options, tags, deadlineMs, scope, stamp, background, note };
    const read = nextRead(base, task);
    const result = base.cache.first(task, read.markers).then(
      (found) => {
        if (!('freshUntil' in found) || !isFresh(found)) {
          this.#count(task, found);
          return this.#miss(task, found, read);
        }
        if (found.isKept) this.#counts.nearHit(key, note);
        if (found.tagging === undefined) base.tags.loadStamps.count(false);
        if (options.onCacheError === 'stale') this.#lastValues.remember(task.id, found);
        return found.value;
      },
      (error) => this.#withoutCache(task, error),
    );
    return resultOf(result, signal, background) as Promise<T>;
  }

  /** For a flight that begins without a read of the key's markers. */
  get #noRead(): KeyRead {
    return { sentBefore: this.#base.tags.loadStamps.sent, markers: undefined };
  }

  /** The key is being written: later callers must not get a value that was read or loaded before. */
  forget(key: Key): void {
    if (this.#leased.size + this.#unleased.size + this.#lastValues.size === 0) return;
    const id = idOf(key);
    this.#leased.delete(id);
    this.#unleased.delete(id);
    this.#lastValues.delete(id);
  }

  /** A clear is being called. */
  noteClear(): void {
    this.#clearStamp = ++this.#base.stamps.last;
  }

  /** Like `forget`, for the keys that begin with the prefix. */
  forgetAll(prefix: Key): void {
    this.#base.tags.loadStamps.forget();
    this.#clearedAt = performance.now();
    const start = idOf(prefix);
    for (const map of [this.#leased, this.#unleased, this.#lastValues]) {
      for (const id of map.keys()) if (id.startsWith(start) || id.startsWith(ID_MARK)) map.delete(id);
    }
  }

  /** Reports what the node cannot know of a call's first read, which found no fresh value. */
  #count<T>(task: Task<T>, found: Judged): void {
    if ('isTaken' in found && !found.isBroken) return;
    const { key, options } = task;
    const read = { key, flags: readFlags(options.read, this.#base.settings.readFlags), isKept: found.isKept };
    if ('freshUntil' in found && this.#servesStale(task, found)) {
      if (found.isKept) this.#counts.nearHit(key, undefined);
    } else if (found.isBroken) this.#counts.unusable(read, Purpose.WAS_BROKEN);
    else if ('freshUntil' in found) {
      const isDead = found.freshUntil === Number.NEGATIVE_INFINITY;
      this.#counts.unusable(read, isDead ? Purpose.WAS_INVALIDATED : Purpose.WAS_STALE);
    }
  }

  /** Whether the caller gets the stale value without waiting for a loader. */
  #servesStale<T>(task: Task<T>, found: Freshness): boolean {
    const staleMs = Date.now() - found.freshUntil;
    if (staleMs < revalidateMsOf(task.options)) return true;
    return staleMs < fallbackMsOf(task.options) && this.#backoff.isPaused(task.id, found);
  }

  #miss<T>(task: Task<T>, found: Judged, read: KeyRead): unknown {
    if ('isTaken' in found) return this.#join(task, this.#flightFor(task, { lease: found, read, isMissing: true }));
    if (!this.#servesStale(task, found)) return this.#replace(task, found, read);
    if (!this.#backoff.isPaused(task.id, found)) this.#revalidate(task, found);
    return servedStale(task, found.value);
  }

  /** Loads a value in place of one that is invalidated or too stale. */
  async #replace<T>(task: Task<T>, old: Judged & Freshness, read: KeyRead): Promise<unknown> {
    const { cache, router, tags } = this.#base;
    const { invalidated } = old;
    const fallback = Date.now() - old.freshUntil < fallbackMsOf(task.options) ? old : undefined;
    const hadTags = (invalidated ?? old.tagging) !== undefined;
    // A call that names tags accepts no value without a stamp.
    const isDead =
      invalidated !== undefined || (task.tags !== undefined && old.freshUntil === Number.NEGATIVE_INFINITY);
    const leased = leaseOf(cache, task);
    // These go out with the request for the lease, so that the loader can begin as soon as that is granted.
    const checked = isDead ? cache.versionIfDead(task.key, invalidated, router.now + task.deadlineMs) : undefined;
    if (hadTags || isDead) tags.loadStamps.readNow(task.scope, task.deadlineMs);
    const [lease, version] = await Promise.all([leased, checked]);
    const isMissing = version !== undefined && version === tokenOf(lease);
    return this.#join(task, this.#flightFor(task, { lease, read, isMissing, hadTags }), fallback);
  }

  /**
   * The cache could not be read. Errors of the caller are thrown; for all others `onCacheError` decides. A value that
   * cannot be decoded is not replaced: a newer client, or one with other settings, may have written it.
   */
  async #withoutCache<T>(task: Task<T>, error: unknown, fallback?: Freshness): Promise<unknown> {
    const isWrongCall = !(error instanceof HengeError) || error.code.startsWith('INVALID') || error.code === 'CLOSED';
    const wish = task.options.onCacheError ?? 'load';
    if (isWrongCall || wish === 'throw') throw error;
    if (wish === 'stale' && task.tags === undefined && this.#lastValues.has(task.id))
      return servedStale(task, this.#lastValues.get(task.id)?.value);
    const start = { lease: NO_LEASE, read: this.#noRead, isMissing: true, cacheError: error };
    return this.#join(task, this.#flightFor(task, start), fallback);
  }

  /** The flight whose value is new enough for the call. @throws HengeError LOAD_CYCLE */
  #flightFor<T>(task: Task<T>, start: Start): Flight {
    const token = tokenOf(start.lease);
    const waiter = start.isRefresh ? undefined : Load.current;
    waiter?.checkMayLoad(task.id, this.#base.permits);
    const known = (token === undefined ? this.#unleased : this.#leased).get(task.id);
    if (token === undefined) {
      return known !== undefined && known.fill.stamp > task.stamp ? known : this.#begin(task, start, false, known);
    }
    if (known === undefined) return this.#begin(task, start, this.#hasJustCleared && task.stamp >= this.#clearStamp);
    const isUnbegun = start.isMissing && known.fill.stamp === Number.POSITIVE_INFINITY;
    if (known.fill.token !== token && !isUnbegun) return this.#begin(task, start, true);
    known.fill.adopt(start.lease);
    return known;
  }

  get #hasJustCleared(): boolean {
    return this.#clearedAt !== undefined && performance.now() - this.#clearedAt < DOUBT_AFTER_CLEAR_MS;
  }

  #begin<T>(task: Task<T>, start: Start, isTokenInDoubt: boolean, previous?: Flight): Flight {
    const fill = new Fill(this.#base, task, start, isTokenInDoubt);
    const home = fill.token === undefined ? this.#unleased : this.#leased;
    const before = previous && { load: previous.fill.load, ended: previous.outcome.catch(() => undefined) };
    this.#openCount++;
    const outcome = fill.run(before, (ended) => {
      this.#openCount--;
      flight.isLatest = this.#close(task.id, flight);
      // All callers may have left.
      if (ended === undefined) outcome.catch(() => undefined);
      else if ('value' in ended) this.#backoff.succeeded(task.id);
    });
    const flight: Flight = { fill, outcome, home, isLatest: false };
    home.set(task.id, flight);
    return flight;
  }

  /** Lets no more callers join. False: none could any more. */
  #close(id: string, flight: Flight): boolean {
    return flight.home.get(id) === flight && flight.home.delete(id);
  }

  /** `fallback`: the stale value that the caller gets if the flight fails. */
  async #join<T>(task: Task<T>, flight: Flight, fallback?: Freshness): Promise<unknown> {
    const { fill } = flight;
    const { signal, onCacheError } = task.options;
    const waiter = Load.current;
    let outcome: Outcome;
    if (task.note !== undefined) task.note.outcome = 'loaded';
    const appMsBefore = task.note === undefined ? 0 : fill.appMs;
    fill.callers++;
    waiter?.waitFor(fill.load);
    void task.background?.add(flight.outcome);
    try {
      signal?.throwIfAborted();
      outcome = await (signal === undefined ? flight.outcome : abortable(flight.outcome, signal));
    } catch (error) {
      if (task.note !== undefined && fallback === undefined) task.note.isAppError = fill.isAppAtFault;
      if (signal?.aborted && --fill.callers === 0) {
        this.#close(task.id, flight);
        fill.abort(signal.reason);
      }
      if (fallback === undefined) throw error;
      if (!signal?.aborted) this.#reportFailure(task, flight, fallback, error);
      return servedStale(task, fallback.value);
    } finally {
      if (task.note !== undefined) {
        task.note.loadSeconds = fill.loadSeconds;
        addAppTime(task.note, fill.appMs - appMsBefore);
      }
      waiter?.stopWaitingFor(fill.load);
    }
    if ('cacheError' in outcome) return this.#withoutCache(task, outcome.cacheError, fallback);
    if (onCacheError === 'throw' && outcome.stampError !== undefined) throw outcome.stampError;
    if (onCacheError === 'stale' && flight.isLatest) this.#lastValues.remember(task.id, outcome);
    const isTagged = outcome.tagging !== undefined || task.tags !== undefined;
    const isNewEnough = outcome.isLoaded === true && fill.stamp > task.stamp;
    return isTagged && !isNewEnough ? this.#recheck(task, outcome) : outcome.value;
  }

  /** The value of a flight, if no invalidation has ended it. Otherwise the call begins again. */
  async #recheck<T>(task: Task<T>, { value, tagging }: Filled): Promise<unknown> {
    const { router, tags, cache, settings } = this.#base;
    const { options, scope } = task;
    let found: Judged;
    let read: KeyRead;
    try {
      if (tagging !== undefined && (task.tags === undefined || tagging.scope === scope)) {
        const deadlineAt = router.now + task.deadlineMs;
        const asking = { level: readFlags(options.read, settings.readFlags), deadlineAt, isNear: false };
        const all = [...new Set([...tagging.tags, ...(task.tags ?? [])])];
        if ((await judge(tagging.moment, tags.ask(tagging.scope, all, asking))) !== 'dead') return value;
      }
      read = nextRead(this.#base, task);
      found = await cache.again(task, read.markers);
    } catch (error) {
      return this.#withoutCache(task, error);
    }
    return 'freshUntil' in found && isFresh(found) ? found.value : this.#miss(task, found, read);
  }

  /** The flight has failed, and a caller gets the stale value instead of the error. */
  #reportFailure<T>({ id, key }: Task<T>, flight: Flight, stale: Freshness, error: unknown): void {
    if (flight.isFailureReported) return;
    flight.isFailureReported = true;
    this.#backoff.failed(id, stale);
    this.#base.refreshFailed(key, error);
  }

  #revalidate<T>(task: Task<T>, stale: Freshness): void {
    if (!this.#revalidating.has(task.id) && !this.#base.permits.isBusy) {
      // After an error the value stays stale, and a later caller tries again.
      const begun = this.#refresh(task, stale).catch(() => true);
      this.#revalidating.set(task.id, begun);
      void begun.then(async (hadLease) => {
        this.#revalidating.set(task.id, undefined);
        if (!hadLease) await pause(WAIT_MS_MAX, false);
        this.#revalidating.delete(task.id);
      });
    }
    const refresh = this.#revalidating.get(task.id);
    if (refresh !== undefined) void task.background?.add(refresh);
  }

  /** False: another process has the lease, or no node gave one. */
  async #refresh<T>(task: Task<T>, stale: Freshness): Promise<boolean> {
    const lease = await leaseOf(this.#base.cache, task);
    if (lease.isTaken || tokenOf(lease) === undefined) return false;
    const flight = this.#flightFor(task, {
      lease,
      read: this.#noRead,
      isMissing: false,
      hadTags: stale.tagging !== undefined,
      isRefresh: true,
    });
    // The refresh goes on if callers that joined it leave.
    flight.fill.callers++;
    flight.outcome.catch((error: unknown) => this.#reportFailure(task, flight, stale, error));
    const outcome = await flight.outcome;
    if (task.options.onCacheError === 'stale' && flight.isLatest && 'value' in outcome) {
      this.#lastValues.remember(task.id, outcome);
    }
    return true;
  }
}

function servedStale<T>({ note }: Task<T>, value: unknown): unknown {
  if (note !== undefined) note.outcome = 'stale';
  return value;
}

const isFresh = ({ freshUntil, isStale }: Freshness): boolean =>
  isStale !== true && (freshUntil === Number.POSITIVE_INFINITY || freshUntil > Date.now());

/** Begins the id of a key that is not UTF-8, and of one that begins with this character itself. */
const ID_MARK = '\uffff';

/** Hot path: most keys are their own id, so their hash is computed once. */
function idOf(key: Key): string {
  if (typeof key === 'string') return key[0] === ID_MARK ? `${ID_MARK}s${key}` : key;
  return isUtf8(key) ? idOf(Buffer.from(key).toString()) : `${ID_MARK}b${Buffer.from(key).toString('latin1')}`;
}
