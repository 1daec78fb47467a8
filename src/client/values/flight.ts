/**
 * getOrSet: one flight per key in a process (Go's singleflight), with stale values and a limit on loaders that run at
 * once.
 *
 *   callers ──▶ flight(key): read ──▶ fresh? ─────────────────────────────▶ value
 *                         ▲    │       stale, within staleWhileRevalidate ─▶ value, and a load in the background
 *                         │    │       missing, or too stale ─▶ load ─▶ store ─▶ value
 *                         │    │          │                      └ fails ─▶ stale, within staleIfError, or the error
 *                         └────┼── wait ◀─┘ another process loads it
 *                              └ cache fails ─▶ onCacheError
 *
 * The key's leader decides which process loads, by giving it a lease. The lease also carries the condition for storing
 * the value: the key was not written or deleted while the loader ran.
 *
 * A value that may be used when stale is stored with the time until which it is fresh, and expires only later. For
 * callers that did not ask for stale values it is missing from that time on. The time is of this machine's clock: if
 * the clocks of two machines differ by a second, so does the time for which a value is fresh.
 *
 * A caller's signal ends that caller's wait. The flight goes on for the others, and is aborted when no caller is left.
 * A loader that misses its deadline is given up: its callers get an error, and the next caller loads again.
 */

import { RequestFlag } from '../../protocol/index.js';
import { abortable, abortError } from '../abort.js';
import type { Lease } from '../calls/answer.js';
import { HengeError, wrongArgument } from '../errors.js';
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
} from '../options.js';
import { Requests } from '../requests.js';
import type { Fleet } from '../routes/fleet.js';
import type { Freshness } from './codec.js';
import { FlightCache } from './flight-cache.js';
import type { Near } from './near.js';

/** The lease if no node could be asked. */
const NO_LEASE: Lease = { isTaken: false, condition: undefined };

/**
 * Loads a value from its origin. `signal` fires when no caller is waiting any more, or when the loader takes too long.
 */
export type Loader<T> = (context: { readonly signal: AbortSignal }) => T | Promise<T>;

/** Most loaders that wait while `loadsMax` others run. */
const LOADS_WAITING_MAX = 10_000;
/** Longest time that a loader waits for its turn. */
const LOAD_TURN_MS_MAX = 10_000;
/** Pause between renewals of a lease. A node considers a loader dead that has been silent for two seconds. */
const LEASE_RENEW_MS = 500;
/**
 * Bounds of the pause before reading a key again that another process loads. The pause is an eighth of the time waited
 * so far.
 */
const WAIT_MS_MIN = 5;
const WAIT_MS_MAX = 500;
/** Values kept in this process for `onCacheError: 'stale'`. */
const LAST_VALUES_MAX = 1_000;
const FALLBACKS = { load: 0, stale: 1, throw: 2 };

interface Flight {
  readonly promise: Promise<unknown>;
  readonly controller: AbortController;
  callers: number;
}

/** How long after their `ttl` stale values may be returned, in milliseconds. */
interface Windows {
  readonly revalidateMs: number;
  readonly errorMs: number;
}

interface Task<T> {
  readonly key: Key;
  readonly id: string;
  readonly load: Loader<T>;
  readonly options: GetOrSetOptions<T>;
  readonly windows: Windows;
  readonly loadDeadlineMs: number;
  readonly cache: FlightCache;
  /** Aborts the loader, if the loader heeds its signal. */
  readonly controller: AbortController;
}

export class Flights {
  readonly #flights = new Map<string, Flight>();
  readonly #revalidating = new Set<string>();
  readonly #lastValues = new Map<string, unknown>();
  readonly #turns: Turns;
  readonly #cache: FlightCache;

  /** `unstored` is called for every loaded value that the cache did not store. */
  constructor(
    fleet: Fleet,
    private readonly settings: ClientSettings,
    near: Near | undefined,
    private readonly unstored: (key: Key, error: HengeError) => void,
  ) {
    this.#turns = new Turns(settings.loadsMax);
    this.#cache = new FlightCache(fleet, settings, new Requests(fleet, settings, this, '', near), near);
  }

  /** Number of values that are being read or loaded. */
  get count(): number {
    return this.#flights.size + this.#revalidating.size;
  }

  run<T>(key: Key, load: Loader<T>, options: GetOrSetOptions<T>): Promise<T> {
    if (typeof load !== 'function') throw wrongArgument('getOrSet needs a function that loads');
    deadlineOf(options, this.settings.deadlineMs, GET_OR_SET_OPTIONS);
    levelOf('onCacheError', options.onCacheError ?? 'load', FALLBACKS);
    const windows = windowsOf(options, this.settings.ttlMs);
    const loadDeadlineMs = parseDeadline(options.loadDeadlineMs ?? this.settings.loadDeadlineMs, 'loadDeadlineMs');
    if (options.signal?.aborted) throw abortError(options.signal);
    const id = idOf(key);
    let flight = this.#flights.get(id);
    if (flight === undefined) {
      const controller = new AbortController();
      const task = { key, id, load, options, windows, loadDeadlineMs, cache: this.#cache, controller };
      const begun: Flight = { promise: this.#fly(task).finally(() => this.#end(id, begun)), controller, callers: 0 };
      flight = begun;
      this.#flights.set(id, flight);
    }
    return this.#join(id, flight, options.signal) as Promise<T>;
  }

  /** The key is being written: later callers must not get a value that was read or loaded before. */
  forget(key: Key): void {
    if (this.#flights.size > 0) this.#flights.delete(idOf(key));
  }

  #join(id: string, flight: Flight, signal: AbortSignal | undefined): Promise<unknown> {
    flight.callers++;
    if (signal === undefined) return flight.promise;
    const leave = (): void => {
      if (--flight.callers > 0) return;
      // The next caller begins a new flight.
      this.#end(id, flight);
      flight.controller.abort(signal.reason);
    };
    signal.addEventListener('abort', leave, { once: true });
    return abortable(flight.promise, signal).finally(() => signal.removeEventListener('abort', leave));
  }

  #end(id: string, flight: Flight): void {
    if (this.#flights.get(id) === flight) this.#flights.delete(id);
  }

  async #fly<T>(task: Task<T>): Promise<unknown> {
    const beganAt = performance.now();
    for (;;) {
      let found: Freshness | Lease;
      try {
        const { read, deadlineMs } = task.options;
        found = await task.cache.read(task.key, { read, deadlineMs });
      } catch (error) {
        return this.#withoutCache(task, error);
      }
      const stale = 'freshUntil' in found ? found : undefined;
      const staleMs = stale === undefined ? Number.POSITIVE_INFINITY : Date.now() - stale.freshUntil;
      if (stale !== undefined && staleMs < 0) return this.#remember(task, stale.value);
      if (stale !== undefined && staleMs < task.windows.revalidateMs) {
        this.#revalidate(task);
        return stale.value;
      }
      const lease = 'isTaken' in found ? found : await leaseOf(task);
      const waitedMs = performance.now() - beganAt;
      if (lease.isTaken && waitedMs < task.loadDeadlineMs) {
        await abortable(pause(Math.min(WAIT_MS_MAX, Math.max(WAIT_MS_MIN, waitedMs / 8))), task.controller.signal);
        continue;
      }
      try {
        return await this.#loadAndStore(task, lease);
      } catch (error) {
        if (stale !== undefined && staleMs < task.windows.errorMs) return stale.value;
        throw error;
      }
    }
  }

  /** The cache could not be read. Errors of the caller are thrown; for all others `onCacheError` decides. */
  async #withoutCache<T>(task: Task<T>, error: unknown): Promise<unknown> {
    const isWrongCall = !(error instanceof HengeError) || error.code.startsWith('INVALID') || error.code === 'CLOSED';
    const wish = task.options.onCacheError ?? 'load';
    if (isWrongCall || wish === 'throw') throw error;
    if (wish === 'stale' && this.#lastValues.has(task.id)) return this.#lastValues.get(task.id);
    // A value that cannot be decoded is replaced.
    if (error.code === 'CORRUPT_VALUE') return this.#loadAndStore(task, await leaseOf(task));
    const value = await this.#load(task);
    if (value !== undefined) this.unstored(task.key, error);
    return this.#remember(task, value);
  }

  async #loadAndStore<T>(task: Task<T>, lease: Lease): Promise<unknown> {
    const tell = (flag: number): void => {
      const isGiven = lease.condition !== undefined && 'ifVersion' in lease.condition;
      // A lease that is neither renewed nor given back ends by itself.
      if (isGiven) task.cache.lease(task.key, flag, {}).catch(() => undefined);
    };
    const renewal = setInterval(() => tell(RequestFlag.RENEW), LEASE_RENEW_MS).unref();
    let isOver = false;
    try {
      const value = await this.#load(task);
      isOver = await this.#store(task, value, lease);
      return this.#remember(task, value);
    } finally {
      clearInterval(renewal);
      if (!isOver) tell(RequestFlag.GIVE_BACK);
    }
  }

  #load<T>({ load, loadDeadlineMs, controller }: Task<T>): Promise<T> {
    return this.#turns.run(() => {
      // All callers may have left while the loader waited for its turn.
      controller.signal.throwIfAborted();
      return inTime(() => load({ signal: controller.signal }), loadDeadlineMs, controller);
    });
  }

  /**
   * Stores a loaded value if the key has not changed since the loader began. If the cache does not store the value, the
   * only effect is that the next caller loads again. True: the key has a new value, which ended the lease.
   * @throws errors that are the caller's own mistake
   */
  async #store<T>({ key, cache, options, windows }: Task<T>, value: T, { condition }: Lease): Promise<boolean> {
    if (value === undefined) return false;
    const ttlMs = ttlOf(options, value, this.settings.ttlMs);
    if (ttlMs === undefined) return false;
    // A value that never expires is never stale.
    const staleMs = ttlMs === 0 ? 0 : Math.max(windows.revalidateMs, windows.errorMs);
    try {
      if (condition === undefined) throw new HengeError('NOT_READY', 'the leader of this key could not be reached');
      await cache.store(key, value, staleMs > 0 ? Date.now() + ttlMs : undefined, {
        ...condition,
        ttl: ttlMs + staleMs,
        protect: options.protect,
        ack: options.ack,
        deadlineMs: options.deadlineMs,
      });
      return true;
    } catch (error) {
      if (!(error instanceof HengeError) || error.code === 'INVALID_ARGUMENT') throw error;
      this.unstored(key, error);
      return false;
    }
  }

  #revalidate<T>(task: Task<T>): void {
    if (this.#revalidating.has(task.id) || this.#turns.isBusy) return;
    this.#revalidating.add(task.id);
    this.#refresh({ ...task, controller: new AbortController() })
      // The caller was served; the value stays stale, and the next caller tries again.
      .catch(() => undefined)
      .finally(() => this.#revalidating.delete(task.id));
  }

  async #refresh<T>(task: Task<T>): Promise<void> {
    const lease = await leaseOf(task);
    if (lease.isTaken) await pause(WAIT_MS_MAX, false);
    else await this.#loadAndStore(task, lease);
  }

  #remember<T>(task: Task<T>, value: unknown): unknown {
    if (task.options.onCacheError !== 'stale' || value === undefined) return value;
    this.#lastValues.delete(task.id);
    this.#lastValues.set(task.id, value);
    if (this.#lastValues.size > LAST_VALUES_MAX) this.#lastValues.delete(this.#lastValues.keys().next().value ?? '');
    return value;
  }
}

const idOf = (key: Key): string => (typeof key === 'string' ? `s${key}` : `b${Buffer.from(key).toString('latin1')}`);

/** Asks for the lease of a key whose value is stale or cannot be decoded. */
const leaseOf = <T>({ key, cache, options }: Task<T>): Promise<Lease> =>
  cache.lease(key, 0, { deadlineMs: options.deadlineMs }).catch(() => NO_LEASE);

/** `keepsProcess`: the timer keeps the process alive. */
const pause = (ms: number, keepsProcess = true): Promise<void> =>
  new Promise((resolve) => {
    const timer = setTimeout(resolve, ms);
    if (!keepsProcess) timer.unref();
  });

/** Limits how many loaders run at once. The others wait in the order in which they came. */
class Turns {
  #running = 0;
  readonly #waiting = new Set<() => void>();

  constructor(private readonly runningMax: number) {}

  get isBusy(): boolean {
    return this.#running >= this.runningMax;
  }

  async run<T>(load: () => T | Promise<T>): Promise<T> {
    if (this.isBusy) await this.#turn();
    else this.#running++;
    try {
      return await load();
    } finally {
      // The one that has waited longest takes over the turn.
      const [next] = this.#waiting;
      if (next === undefined) this.#running--;
      else next();
    }
  }

  #turn(): Promise<void> {
    const message = `${this.runningMax} loaders are running and ${this.#waiting.size} wait`;
    if (this.#waiting.size >= LOADS_WAITING_MAX) return Promise.reject(new HengeError('LOADS_FULL', message));
    return new Promise((resolve, reject) => {
      const begin = (): void => {
        this.#waiting.delete(begin);
        clearTimeout(timer);
        resolve();
      };
      const giveUp = (): void => {
        this.#waiting.delete(begin);
        reject(new HengeError('LOADS_FULL', `${message}; no turn came within ${LOAD_TURN_MS_MAX} ms`));
      };
      const timer = setTimeout(giveUp, LOAD_TURN_MS_MAX);
      this.#waiting.add(begin);
    });
  }
}

/** Runs the loader with a deadline. When it passes, the loader's signal fires and the callers get an error. */
async function inTime<T>(load: () => T | Promise<T>, deadlineMs: number, controller: AbortController): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const tooLate = new Promise<never>((_, reject) => {
    timer = setTimeout(() => {
      const error = new HengeError('LOAD_DEADLINE', `the loader did not end within ${deadlineMs} ms`);
      reject(error);
      controller.abort(error);
    }, deadlineMs);
  });
  try {
    return await Promise.race([load(), tooLate]);
  } finally {
    clearTimeout(timer);
  }
}

/** Undefined: the value has expired already. A function that computes the time left may find that none is. */
function ttlOf<T>({ ttl }: GetOrSetOptions<T>, value: T, ttlMsDefault: number): number | undefined {
  if (typeof ttl !== 'function') return ttl === undefined ? ttlMsDefault : parseTtl(ttl);
  const own = ttl(value);
  return typeof own === 'number' && own <= 0 ? undefined : parseTtl(own);
}

function windowsOf<T>({ ttl, ...options }: GetOrSetOptions<T>, ttlMsDefault: number): Windows {
  const revalidateMs = parseTtl(options.staleWhileRevalidate ?? 0);
  const errorMs = parseTtl(options.staleIfError ?? 0);
  const isLasting = typeof ttl !== 'function' && (ttl === undefined ? ttlMsDefault : parseTtl(ttl)) === 0;
  if (isLasting && revalidateMs + errorMs > 0) throw wrongArgument('staleWhileRevalidate and staleIfError need a ttl');
  parseProtect(options.protect, !isLasting);
  return { revalidateMs, errorMs };
}
