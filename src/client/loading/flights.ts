/**
 * getOrSet: each call reads its key, and calls that miss share one flight (Go's singleflight).
 *
 *   call ──▶ read ──▶ fresh ──────────────────────────────▶ value
 *              │      stale, within staleWhileRevalidate ─▶ value, and a flight in the background
 *              │      missing, too stale or bad ▶ flight ─▶ value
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

import { isDueToSettings, rootReasonOf } from '../../protocol/failure.js';
import { Purpose } from '../../protocol/index.js';
import { abortable, abortError } from '../base/abort.js';
import { addAppTime } from '../base/app-share.js';
import { backgroundOf, resultOf } from '../base/background.js';
import { readFlags } from '../base/call-options.js';
import { HengeError, type HengeErrorCode } from '../base/errors.js';
import type { Key } from '../base/key.js';
import { limitAppTime, performance } from '../base/timers.js';
import type { Freshness } from '../codec/codec.js';
import type { ReadCounts, ReadNote } from '../reading/counts.js';
import type { Judged } from '../reading/value-resolver.js';
import { CORRECTIONS, type Lease, tokenOf } from '../requests/cluster.js';
import { judge } from '../tags/marker-read.js';
import { parseTags } from '../tags/options.js';
import { Backoff } from './backoff.js';
import {
  type Cause,
  Flight,
  type FlightBase,
  type FlightView,
  isMissing,
  KeyRead,
  type LoadEvents,
  leaseStampOf,
  type Need,
  nextRead,
  type Outcome,
  pause,
  type Turn,
  WAIT_MS_MAX,
} from './flight.js';
import { type Filled, FlightCache, isUndecodable, type LoadParts, NO_LEASE, UNUSABLE } from './flight-cache.js';
import { ID_MARK, idOf } from './ids.js';
import { LastValues } from './last-values.js';
import type { ListBulks } from './list-bulks.js';
import { Load } from './nesting.js';
import {
  checkLoad,
  type Debts,
  fallbackMsOf,
  GET_OR_SET_OPTIONS,
  LIST_OPTIONS,
  type LoadSpace,
  revalidateMsOf,
  slowMsOf,
  Task,
} from './options.js';
import { Permits } from './permits.js';
import { Renewals } from './renewals.js';
import { ownValueOf, type SharedValue } from './shared-value.js';
import { TransientMap } from './transient-map.js';
import { validate } from './validation.js';

/** How long after this client's clear tokens are in doubt. Nodes void them for a millisecond, plus clock skew. */
const DOUBT_AFTER_CLEAR_MS = 250;
/** Keys that refresh at once. Further ones stay stale until a later call. */
const REFRESHES_MAX = 10_000;

/** Errors of a read that are not the cache's. A cached value's `validate` may take too long. */
const OWN_CODES: readonly HengeErrorCode[] = ['CLOSED', 'LOAD_DEADLINE'];

const MISS: Cause = { kind: 'miss' };

export interface KeyListener {
  resolved(task: Task, value: unknown): void;
  follow(task: Task, result: Promise<unknown>): void;
}

export class Flights {
  readonly #base: FlightBase;
  /** The newest flight of each key, for calls with a token and for calls without. */
  readonly #leased = new TransientMap<string, FlightView>();
  readonly #unleased = new TransientMap<string, FlightView>();
  /** The refresh of each key; undefined during the pause after one that did not get the lease. */
  readonly #revalidating = new Map<string, Promise<unknown> | undefined>();
  readonly #lastValues: LastValues;
  readonly #counts: ReadCounts;
  readonly #backoff: Backoff;
  readonly #open = new TransientMap<FlightView, true>();
  #hasWarned = false;
  #isClosed = false;
  #clearedAt: number | undefined;
  /** Calls from before the last clear keep their token, so that the clear voids their value. */
  #clearStamp = 0;

  constructor(
    parts: LoadParts,
    readonly debts: Debts,
    events: LoadEvents,
  ) {
    const { cluster, settings, tags } = parts;
    const cache = new FlightCache(parts);
    this.#counts = parts.counts;
    this.#backoff = new Backoff(parts.random);
    this.#lastValues = new LastValues(settings);
    const permits = new Permits(settings.loadsMax);
    const renewals = new Renewals(cluster.clock);
    const ended: FlightBase['ended'] = (flight, outcome) => this.#ended(flight, outcome);
    this.#base = { cache, settings, permits, renewals, cluster, tags, stamps: { last: 0 }, ended, ...events };
  }

  /** Number of values that are being loaded. */
  get count(): number {
    return this.#open.size + this.#revalidating.size;
  }

  /** Ends the loads that no caller waits for, so that they do not keep the process alive. */
  close(): void {
    this.#isClosed = true;
    for (const flight of this.#open.keys()) if (this.#open.get(flight)) flight.endIfLeft();
  }

  /** Hot path: a hit costs its read, one `then` and two small objects. */
  run(key: Key, load: Task['load'], options: Task['options'], space: LoadSpace, note?: ReadNote): Promise<unknown> {
    const kept = this.#base.cache.near(key, options);
    if (kept !== undefined && options.validate === undefined) {
      this.#counts.nearHit(key, note);
      return Promise.resolve(kept.value);
    }
    const task = this.taskOf(key, load, options, space, note);
    const read = nextRead(this.#base, task);
    const result = resultOf(this.#settle(task, this.#first(task, kept, read), read), options.signal, task.background);
    if (task.owe === undefined || options.signal === undefined) return result;
    // The caller's next calls must find the debt, although the refresh is still reading.
    return result.catch((error: unknown) => {
      if (options.signal?.aborted) oweDelete(task, error);
      throw error;
    });
  }

  /** Begins one key of a list, and returns its first read. Hot path: a hit is handed over without another promise. */
  begin(task: Task, list: KeyListener): Promise<unknown> {
    const read = nextRead(this.#base, task);
    const first = this.#first(task, this.#base.cache.near(task.key, task.options), read);
    const decide = (found: Judged): void => {
      try {
        const result = this.#decide(task, found, read);
        if (result instanceof Promise) list.follow(task, result);
        else list.resolved(task, result);
      } catch (error) {
        list.follow(task, Promise.reject(error));
      }
    };
    return first.then(decide, () => list.follow(task, this.#settle(task, first, read)));
  }

  /** Only a list has `bulks`. @throws HengeError for a wrong argument */
  taskOf(
    given: Key,
    load: Task['load'],
    options: Task['options'],
    space: LoadSpace,
    note?: ReadNote,
    bulks?: ListBulks,
  ): Task {
    const { scope, settings } = space;
    const deadlineMs = checkLoad(load, options, settings, bulks ? LIST_OPTIONS : GET_OR_SET_OPTIONS);
    const namesTags = options.tags !== undefined && !(typeof options.tags === 'function' && bulks);
    const tags = namesTags ? parseTags(options.tags) : undefined;
    if (options.signal?.aborted) throw abortError(options.signal);
    const background = backgroundOf(options, settings);
    const stamp = this.#base.stamps.last;
    const common = { load, options, ttlMsDefault: settings.ttlMs, tags, deadlineMs, scope, stamp, background, bulks };
    // The caller may reuse its buffer.
    return new Task(common, typeof given === 'string' ? given : Buffer.from(given), note);
  }

  #first(task: Task, kept: SharedValue | undefined, read: KeyRead): Promise<Judged> {
    if (task.options.refresh) task.owe = this.debts.open(task.key);
    if (kept === undefined) return this.#base.cache.first(task, read.markers);
    const found = { value: kept.value, encoded: kept.encoded, freshUntil: Infinity, isKept: true };
    return this.#base.cache.validated(task, Promise.resolve(found));
  }

  #settle(task: Task, first: Promise<Judged>, read: KeyRead): Promise<unknown> {
    return first.then(
      (found) => this.#decide(task, found, read),
      (error) => (isUndecodable(error) ? this.#decide(task, UNUSABLE, read) : this.#withoutCache(task, error)),
    );
  }

  #decide(task: Task, found: Judged, read: KeyRead): unknown {
    if (!isHit(task, found)) {
      this.#count(task, found);
      return this.#miss(task, found, read);
    }
    if (found.isKept) this.#counts.nearHit(task.key, task.note);
    if (found.tagging === undefined) this.#base.tags.loadStamps.count(false);
    if (task.options.onCacheError === 'stale') this.#lastValues.remember(task.id, found);
    return outputOf(task, found);
  }

  /** For a flight that begins without a read of the key's markers. */
  #noRead({ scope }: Task): KeyRead {
    return new KeyRead(this.#base.tags.loadStamps.sentIn(scope));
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
  #count(task: Task, found: Judged): void {
    if (('isTaken' in found && !found.isBroken) || task.options.refresh) return;
    const { key, options } = task;
    const read = { key, level: readFlags(options.read, this.#base.settings.readFlags), isKept: found.isKept };
    if ('freshUntil' in found && this.#servesStale(task, found)) {
      if (found.isKept) this.#counts.nearHit(key, undefined);
    } else if (found.isUnusable) this.#counts.unusable(read, CORRECTIONS.unusable);
    else if (found.isBroken) this.#counts.unusable(read, Purpose.WAS_BROKEN);
    else if ('freshUntil' in found) {
      const isDead = found.freshUntil === Number.NEGATIVE_INFINITY;
      this.#counts.unusable(read, isDead ? Purpose.WAS_INVALIDATED : Purpose.WAS_STALE);
    }
  }

  /** Whether the caller gets the stale value without waiting for a loader. */
  #servesStale(task: Task, found: Freshness): boolean {
    if (task.options.refresh) return false;
    const staleMs = Date.now() - found.freshUntil;
    if (staleMs < revalidateMsOf(task.options)) return true;
    return staleMs < fallbackMsOf(task.options) && this.#backoff.isPaused(task.id, found);
  }

  #miss(task: Task, found: Judged, read: KeyRead): unknown {
    if ('isTaken' in found) return this.#join(task, this.#flightFor({ task, cause: MISS, lease: found, read }));
    if (!this.#servesStale(task, found)) return this.#replace(task, found, read);
    if (!this.#backoff.isPaused(task.id, found)) this.#revalidate(task, found);
    return servedStale(task, found);
  }

  /** Loads a value in place of one that is invalidated, too stale or unusable, or that the caller refreshes. */
  async #replace(task: Task, old: Judged & Freshness, read: KeyRead): Promise<unknown> {
    const { cache, cluster, tags, stamps } = this.#base;
    const { invalidated } = old;
    const fallback = Math.max(0, Date.now() - old.freshUntil) < fallbackMsOf(task.options) ? old : undefined;
    const hadTags = (invalidated ?? old.tagging) !== undefined;
    // A call that names tags accepts no value without a stamp.
    const isDead =
      invalidated !== undefined || (task.tags !== undefined && old.freshUntil === Number.NEGATIVE_INFINITY);
    const leaseStamp = ++stamps.last;
    const leased = cache.tryLease(task);
    // These go out with the request for the lease, so that the loader can begin as soon as that is granted.
    const checked = isDead
      ? cache.versionIfDead(task.key, invalidated, cluster.clock.now + task.deadlineMs)
      : undefined;
    if (hadTags || isDead) tags.loadStamps.readNow(task.scope, task.deadlineMs);
    const [lease, version] = await Promise.all([leased, checked]);
    const isMissing = task.options.refresh === true || (version !== undefined && version === tokenOf(lease));
    const mayBeLeft = fallback !== undefined && slowMsOf(task.options) < Infinity;
    const cause = { kind: 'replace', hadTags, isMissing, mayBeLeft, leaseStamp } as const;
    return this.#join(task, this.#flightFor({ task, cause, lease, read }), fallback);
  }

  /** The cache could not be read. Errors of the caller are thrown; for all others `onCacheError` decides. */
  async #withoutCache(task: Task, error: unknown, fallback?: Freshness): Promise<unknown> {
    const isWrongCall =
      !(error instanceof HengeError) || error.code.startsWith('INVALID') || OWN_CODES.includes(error.code);
    const { onCacheError, refresh } = task.options;
    if (isWrongCall || onCacheError === 'throw') oweDelete(task, error);
    if (isWrongCall || onCacheError === 'throw') throw error;
    this.#warnOfSettings(error);
    const mayUseLast = onCacheError === 'stale' && task.tags === undefined && !refresh;
    const last = mayUseLast ? this.#lastValues.get(task.id) : undefined;
    const accepted = last && (await this.#accept(task, last));
    if (accepted !== undefined) return servedStale(task, accepted);
    const need: Need = { task, cause: { kind: 'noCache', error }, lease: NO_LEASE, read: this.#noRead(task) };
    return this.#join(task, this.#flightFor(need), fallback);
  }

  /** Such an error does not pass by itself, and no caller sees it. */
  #warnOfSettings(error: HengeError): void {
    if (this.#hasWarned || !isDueToSettings(error)) return;
    this.#hasWarned = true;
    const message = `Henge: getOrSet runs without the cache; check the settings: ${rootReasonOf(error)}`;
    process.emitWarning(message, { code: 'HENGE_BAD_SETTINGS' });
  }

  /** A flight whose value is new enough for the call: one under way, or its own. @throws HengeError LOAD_CYCLE */
  #flightFor(need: Need): FlightView {
    const { task, cause, lease } = need;
    const token = tokenOf(lease);
    const isForced = task.options.refresh === true;
    const known = this.#homeOf(lease).get(task.id);
    const waiter = cause.kind === 'revalidate' ? undefined : Load.current;
    const inCycle = waiter?.loadsWaitingForThis(task.id, this.#base.permits);
    const isImpatient = inCycle !== undefined;
    if (isImpatient && (known === undefined || inCycle.includes(known.load))) return this.#begin(need, { isImpatient });
    if (token === undefined) {
      if (known !== undefined && known.stamp > task.stamp && (known.isForced || !isForced)) return known;
      // A list loads its other keys now, so a wait would cost it a further query.
      return this.#begin(need, { isImpatient, previous: task.entry === undefined ? known : undefined });
    }
    const isUnbegun = isMissing(cause) && known?.stamp === Number.POSITIVE_INFINITY;
    if (known === undefined || (known.token !== token && !isUnbegun)) {
      const isTokenInDoubt = known !== undefined || (this.#hasJustCleared && task.stamp >= this.#clearStamp);
      return this.#begin(need, { isImpatient, isTokenInDoubt });
    }
    known.adopt(lease, leaseStampOf(cause));
    // A refresh must win over every load that began before its call, so it needs a moment from after that.
    const isNewEnough = !isForced || (known.isForced && (!known.hasLoaderBegun || known.leaseStamp > task.stamp));
    return isNewEnough ? known : this.#begin(need, { isImpatient, previous: known });
  }

  #homeOf(lease: Lease): TransientMap<string, FlightView> {
    return tokenOf(lease) === undefined ? this.#unleased : this.#leased;
  }

  get #hasJustCleared(): boolean {
    return this.#clearedAt !== undefined && performance.now() - this.#clearedAt < DOUBT_AFTER_CLEAR_MS;
  }

  #begin(need: Need, turn: Turn): FlightView {
    const flight = new Flight(this.#base, need, turn);
    this.#open.set(flight, true);
    this.#homeOf(need.lease).set(need.task.id, flight);
    return flight;
  }

  #ended(flight: FlightView, outcome: Outcome | undefined): boolean {
    const { id, options } = flight.task;
    this.#open.delete(flight);
    const isLatest = this.#seal(flight);
    // All callers may have left.
    if (outcome === undefined) flight.outcome.catch(() => undefined);
    if (outcome === undefined || !('value' in outcome)) return isLatest;
    this.#backoff.succeeded(id);
    const isRemembered = options.onCacheError === 'stale' || (this.#lastValues.size > 0 && this.#lastValues.has(id));
    if (isLatest && isRemembered) this.#lastValues.remember(id, outcome);
    return isLatest;
  }

  /** Lets no more callers join. Returns false if a write or a newer flight has done that before. */
  #seal(flight: FlightView): boolean {
    const { id } = flight.task;
    if (this.#leased.get(id) === flight) return this.#leased.delete(id);
    return this.#unleased.get(id) === flight && this.#unleased.delete(id);
  }

  /** `fallback`: the stale value that the caller gets if the flight fails or is slow. */
  async #join(task: Task, flight: FlightView, fallback?: Freshness): Promise<unknown> {
    const { signal, onCacheError } = task.options;
    const waiter = Load.current;
    const slowMs = fallback === undefined ? Infinity : slowMsOf(task.options);
    let outcome: Outcome | undefined;
    if (task.note !== undefined) task.note.outcome = 'loaded';
    const appMsBefore = task.note === undefined ? 0 : flight.appMs;
    task.entry?.leave();
    flight.join(waiter, slowMs === Infinity);
    void task.background?.add(flight.outcome);
    if (task.owe !== undefined) {
      const ended = (): void => oweDelete(task, flight.storeError);
      flight.outcome.then(ended, ended);
    }
    try {
      signal?.throwIfAborted();
      const awaited = slowMs === Infinity ? flight.outcome : within(task, flight, slowMs);
      outcome = await (signal === undefined ? awaited : abortable(awaited, signal));
      if (outcome === undefined) {
        // The caller stays counted, so the load goes on when all others leave.
        flight.outcome.catch((error: unknown) => this.#reportFailure(task, flight, fallback as Freshness, error));
        return servedStale(task, fallback as Freshness);
      }
    } catch (error) {
      if (task.note !== undefined && fallback === undefined) task.note.isAppError = flight.isAppAtFault;
      if (signal?.aborted && flight.leave()) {
        oweDelete(task, abortError(signal));
        this.#seal(flight);
        flight.abort(signal.reason);
      }
      if (fallback === undefined) throw error;
      if (!signal?.aborted) this.#reportFailure(task, flight, fallback, error);
      return servedStale(task, fallback);
    } finally {
      if (task.note !== undefined) {
        task.note.loadSeconds = flight.loadSeconds;
        addAppTime(task.note, flight.appMs - appMsBefore);
      }
      flight.stopWaiting(waiter);
      if (this.#isClosed && this.#open.get(flight)) flight.endIfLeft();
    }
    task.entry?.setPending(true);
    if ('cacheError' in outcome) return this.#withoutCache(task, outcome.cacheError, fallback);
    if (onCacheError === 'throw' && flight.stampError !== undefined) throw flight.stampError;
    if (flight.storeError !== undefined && task.options.refresh) {
      if (flight.storeError.code === 'LOAD_CONFLICT' && !task.isRepeat)
        return this.#recheck({ ...task, isRepeat: true }, undefined);
      if (onCacheError === 'throw') throw flight.storeError;
    }
    if (onCacheError === 'stale' && flight.isLatest) this.#lastValues.remember(task.id, outcome);
    const hasOutput = task === flight.task && task.options.validate !== undefined;
    const own = hasOutput ? outcome : this.#accept(task, outcome);
    const accepted = own instanceof Promise ? await own : own;
    const isTagged = outcome.tagging !== undefined || task.tags !== undefined;
    const isNewEnough = outcome.isLoaded === true && flight.stamp > task.stamp;
    return accepted && (!isTagged || isNewEnough) ? outputOf(task, accepted) : this.#recheck(task, accepted);
  }

  /** The value of a flight, if the call accepts it and no invalidation has ended it. Otherwise it begins again. */
  async #recheck(task: Task, filled: Filled | undefined): Promise<unknown> {
    const { cluster, tags, cache, settings } = this.#base;
    const { options, scope } = task;
    let found: Judged;
    let read: KeyRead;
    try {
      const tagging = filled?.tagging;
      if (filled && tagging !== undefined && (task.tags === undefined || tagging.scope === scope)) {
        const deadlineAt = cluster.clock.now + task.deadlineMs;
        const asking = { level: readFlags(options.read, settings.readFlags), deadlineAt };
        const all = [...new Set([...tagging.tags, ...(task.tags ?? [])])];
        if ((await judge(tagging, tags.ask(tagging.scope, all, asking))) !== 'dead') return outputOf(task, filled);
      }
      read = nextRead(this.#base, task);
      found = await cache.again(task, read.markers);
    } catch (error) {
      return this.#withoutCache(task, error);
    }
    return isHit(task, found) ? outputOf(task, found) : this.#miss(task, found, read);
  }

  /** This call's own copy of a shared value, with its output; undefined if it fails this call's `validate`. */
  #accept(task: Task, shared: Filled): Filled | Promise<Filled | undefined> {
    const { settings } = this.#base;
    const own = { value: ownValueOf(shared, settings), tagging: shared.tagging };
    if (task.options.validate === undefined) return own;
    return validate(task, own.value, settings).then((it) => ('output' in it ? { ...own, ...it } : undefined));
  }

  /** The flight has failed, and a caller gets the stale value instead of the error. */
  #reportFailure({ id, key }: Task, flight: FlightView, stale: Freshness, error: unknown): void {
    if (!flight.claimFailure()) return;
    this.#backoff.failed(id, stale);
    this.#base.refreshFailed(key, error);
  }

  #revalidate(task: Task, stale: Freshness): void {
    const isNew = !this.#revalidating.has(task.id) && this.#revalidating.size < REFRESHES_MAX;
    if (isNew && this.#base.permits.hasRoomForRefresh(task)) {
      // After an error the value stays stale, and a later caller tries again.
      const begun = this.#refresh({ ...task, entry: task.entry?.forRefresh() }, stale).catch(() => true);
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
  async #refresh(task: Task, stale: Freshness): Promise<boolean> {
    const lease = await this.#base.cache.tryLease(task);
    task.entry?.leave();
    if (lease.isTaken || tokenOf(lease) === undefined) return false;
    const cause = { kind: 'revalidate', hadTags: stale.tagging !== undefined } as const;
    const flight = this.#flightFor({ task, cause, lease, read: this.#noRead(task) });
    // The refresh goes on if callers that joined it leave.
    flight.keep();
    flight.outcome.catch((error: unknown) => this.#reportFailure(task, flight, stale, error));
    await flight.outcome;
    return true;
  }
}

/** For a refresh that leaves the old value because of this error. */
function oweDelete(task: Task, error: unknown): void {
  if (task.owe?.(error)) task.owe = undefined;
}

function servedStale(task: Task, stale: Filled): unknown {
  if (task.note !== undefined) task.note.outcome = 'stale';
  return outputOf(task, stale);
}

const outputOf = ({ options }: Task, { value, output }: Filled): unknown =>
  options.validate === undefined ? value : output;

function isHit({ options }: Task, found: Judged): found is Judged & Freshness & { readonly isStale?: false } {
  if (!('freshUntil' in found) || found.isStale === true || options.refresh === true) return false;
  return found.freshUntil === Number.POSITIVE_INFINITY || found.freshUntil > Date.now();
}

/** Resolves to undefined if the outcome takes longer. */
function within({ entry }: Task, flight: FlightView, ms: number): Promise<Outcome | undefined> {
  return new Promise((resolve, reject) => {
    const giveUp = (): void => {
      // Once the loader has ended, the stale value is known to be outdated.
      if (flight.loadSeconds === undefined) resolve(undefined);
    };
    const cancel = limitAppTime(entry ? () => entry.batcher.open.noteOverdue(entry.index, giveUp) : giveUp, ms);
    void flight.outcome.then(resolve, reject).then(cancel);
  });
}
