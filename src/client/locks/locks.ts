/**
 * The locks of one client (docs/client/locks.md). A free lock takes two requests: one writes its key unless somebody
 * queues (acquisition.ts), and one deletes it (releases.ts). In between a lease renews it (lease.ts).
 *
 * A caller that does not get the lock at once moves to a wait list (wait-list.ts), which has a place in the cluster's
 * queue (queue.ts). Timers for the wait, listeners and retries begin there.
 */

import { setMaxListeners } from 'node:events';
import { abortError } from '../base/abort.js';
import { shown } from '../base/arguments.js';
import { backgroundOf } from '../base/background.js';
import type { CallDefaults } from '../base/call-options.js';
import { closedError, HengeError, wrongArgument } from '../base/errors.js';
import { LazySignal } from '../base/lazy-signal.js';
import { type Cluster, Level } from '../requests/cluster.js';
import { Acquisition, type Attempt, type Grant, recordOf } from './acquisition.js';
import { LockEntries, type LockEntry } from './entries.js';
import { type LockEnvironment, realEnvironment } from './environment.js';
import { type LeaseParts, LockLease } from './lease.js';
import { type HeldLock, type Lock, type LockHolder, type LockOptions, LockSettings } from './options.js';
import { Pace } from './pace.js';
import { Queue } from './queue.js';
import { Releases } from './releases.js';
import { type LockParts, lockKeyOf, readText } from './store.js';
import { Tokens } from './tokens.js';
import { type Caller, WaitList } from './wait-list.js';
import { Wakeups } from './wakeups.js';

/** Counts of a client's locks. */
export interface LockCounts {
  /** Locks that the client holds now. */
  readonly held: number;
  /** Calls that wait for a lock now. */
  readonly waiting: number;
  /** Locks that the client has got. */
  readonly acquired: number;
  /** Locks that ended before their release. */
  readonly lost: number;
  /** Calls that failed with LOCK_TIMEOUT. */
  readonly timeouts: number;
}

/** The parts that need the client's environment. They are made for its first lock. */
interface Parts extends LockParts, LeaseParts {
  readonly wakeups: Wakeups;
  readonly pace: Pace;
  readonly releases: Releases;
}

/** How often a closed client looks whether its last callback has ended. */
const CLOSED_POLL_MS = 100;

export class Locks {
  readonly #tokens = new Tokens();
  readonly #entries = new LockEntries();
  #listCount = 0;
  readonly #counts = { acquired: 0, lost: 0, timeouts: 0 };
  #madeParts: Parts | undefined;
  #isClosed = false;

  constructor(
    private readonly cluster: Cluster,
    private readonly settings: Pick<CallDefaults, 'deadlineMs' | 'waitUntil'> & { readonly name: string },
    private readonly world: { readonly random: () => number; readonly lockEnvironment?: LockEnvironment },
  ) {}

  get counts(): LockCounts {
    let waiting = 0;
    for (const { list, trying } of this.#entries.values()) waiting += list?.length ?? (trying ? 1 : 0);
    return { held: this.#leases.length, waiting, ...this.#counts };
  }

  /** What a client that is being closed waits for. */
  get open(): number {
    return this.#entries.size;
  }

  get #leases(): LockLease[] {
    return [...this.#entries.values()].flatMap(({ leases }) => leases);
  }

  async lock(name: string, options: LockOptions | undefined): Promise<Lock> {
    const lease = await this.#withBackground(name, options, this.#acquire(name, options, false));
    const release = (): Promise<boolean> => this.#withBackground(name, options, lease.release());
    return Object.assign(contextOf(lease), { release, [Symbol.asyncDispose]: async () => void (await release()) });
  }

  withLock<T>(name: string, work: (lock: HeldLock) => T, options: LockOptions | undefined): Promise<Awaited<T>> {
    return this.#withBackground(name, options, this.#runLocked(name, work, options));
  }

  async holder(name: string): Promise<LockHolder | undefined> {
    const key = lockKeyOf(name);
    const [led, waiting] = await Promise.all([readText(this.#parts, key), new Queue(this.#parts, key).count()]);
    // A stand-in does not know of a lock whose copies are away.
    const mayBeAway = led === undefined && this.cluster.view.is('mayLackMajority');
    const found = mayBeAway ? await readText(this.#parts, key, Level.QUORUM) : led;
    if (found === undefined) return undefined;
    const { token = found.version, client, host, pid } = recordOf(found.value);
    return { token, client, host, pid, ttlMs: found.ttlMs, waiting };
  }

  /** The connection to a node has broken, which has the only copy of some keys. */
  copiesLost(isLost: (key: string) => boolean): void {
    for (const lease of this.#leases) lease.copiesLost(isLost);
  }

  /** Others may take the locks at once. */
  clusterReplaced(): void {
    for (const lease of this.#leases)
      lease.end(new HengeError('LOCK_LOST', 'the lock was lost: the cluster was replaced', { key: lease.name }));
  }

  /** Fails the waiters, aborts the signals, and releases the locks under which no callback runs. */
  close(): void {
    this.#isClosed = true;
    const error = closedError();
    for (const entry of [...this.#entries.values()])
      (entry.trying === undefined ? entry.list : this.#listOf(entry.trying.name, entry))?.failAll(error);
    this.#madeParts?.releases.close();
    this.#madeParts?.wakeups.close();
    for (const lease of this.#leases) {
      lease.interrupt(error);
      if (lease.hasCallback) continue;
      lease.end(error);
      void lease.release();
    }
  }

  /** After `close`: disconnects, but not before the callbacks that still run have ended and released their locks. */
  afterCallbacks(disconnect: () => void): void {
    if (this.#leases.length === 0) {
      disconnect();
      return;
    }
    for (const lease of this.#leases) lease.unref();
    const stop = this.cluster.clock.every(CLOSED_POLL_MS, () => {
      if (this.open > 0) return;
      stop();
      disconnect();
    });
  }

  async #runLocked<T>(
    name: string,
    work: (lock: HeldLock) => T,
    options: LockOptions | undefined,
  ): Promise<Awaited<T>> {
    if (typeof work !== 'function') {
      throw wrongArgument(`withLock takes a name, a function, and then options; ${shown(work)} is no function`);
    }
    const lease = await this.#acquire(name, options, true);
    const stopListening = options?.signal && interruptOnAbort(lease, options.signal);
    let result: Awaited<T>;
    try {
      if (lease.interruption !== undefined) throw lease.interruption;
      result = await work(contextOf(lease));
    } catch (error) {
      throw isWrapped(error, lease.interruption) ? lease.interruption : error;
    } finally {
      stopListening?.();
      await lease.release();
    }
    if (lease.loss !== undefined) throw lease.loss;
    return result;
  }

  /** Hot path if the lock is free: one request, and neither a timer nor a listener. */
  #acquire(name: string, options: LockOptions | undefined, hasCallback: boolean): Promise<LockLease> {
    const settings = new LockSettings(this.cluster.view, options);
    const { signal, waitMs } = settings;
    if (this.#isClosed) throw closedError();
    if (signal?.aborted) throw abortError(signal);
    if (signal instanceof EventTarget) setMaxListeners(0, signal);
    const key = lockKeyOf(name);
    const acquisition = new Acquisition(this.#parts, key, this.#parts.newId(), settings);
    const beganAt = this.#parts.clock.now();
    return new Promise((resolve, reject) => {
      const caller: Caller = { name, hasCallback, beganAt, acquisition, attempt: undefined, resolve, reject };
      const mayEndEarly = signal !== undefined || (waitMs > 0 && waitMs < this.settings.deadlineMs);
      const entry = this.#entries.of(key);
      if (mayEndEarly || (entry.trying ?? entry.list) !== undefined || !acquisition.mayTakeIfFree) {
        this.#listOf(name, entry).add(caller);
        return;
      }
      const ended = (outcome: Attempt | undefined): void => {
        // A further caller, or `close`, has moved this one to a list.
        if (entry.trying !== caller) return;
        if (typeof outcome !== 'object') return void this.#listOf(name, entry);
        entry.trying = undefined;
        this.#grant(entry, caller, outcome);
      };
      entry.trying = caller;
      caller.attempt = acquisition.takeIfFree();
      // The list handles the error.
      caller.attempt.then(ended, () => ended(undefined));
    });
  }

  #grant(entry: LockEntry, { name, acquisition, hasCallback, resolve }: Caller, grant: Grant): void {
    const lease = new LockLease(this.#parts, name, acquisition, grant, hasCallback);
    entry.leases = [...entry.leases, lease];
    this.#counts.acquired++;
    this.#tokens.granted(name, lease.token);
    resolve(lease);
  }

  #endLease(lease: LockLease, key: string): void {
    const entry = this.#entries.of(key);
    entry.leases = entry.leases.filter((other) => other !== lease);
    this.#entries.tidy(entry);
  }

  /** The lock's wait list. A new one begins with the caller who is trying, and takes over its attempt. */
  #listOf(name: string, entry: LockEntry): WaitList {
    const { trying, list = this.#newList(name, entry) } = entry;
    entry.list = list;
    entry.trying = undefined;
    if (trying !== undefined) list.add(trying);
    return list;
  }

  #newList(name: string, entry: LockEntry): WaitList {
    const { key } = entry;
    this.#listCount++;
    const queue = new Queue(this.#parts, key);
    return new WaitList({
      ...this.#parts,
      queue,
      granted: (caller, grant) => this.#grant(entry, caller, grant),
      leave: (wasServed) => this.#parts.releases.leave(key, queue, wasServed),
      timeout: (waitMs) => this.#timeout(name, entry, waitMs),
      emptied: () => {
        this.#listCount--;
        entry.list = undefined;
        this.#entries.tidy(entry);
      },
    });
  }

  get #parts(): Parts {
    this.#madeParts ??= this.#makeParts(this.world.lockEnvironment ?? realEnvironment());
    return this.#madeParts;
  }

  #makeParts(environment: LockEnvironment): Parts {
    const { clientId, host, pid } = environment;
    const { name, deadlineMs } = this.settings;
    const ownerJson = JSON.stringify({ client: name, host, pid }).slice(1, -1);
    let ids = 0;
    const parts = { ...environment, cluster: this.cluster, deadlineMs, ownerJson, newId: () => `${clientId}.${ids++}` };
    const releases = new Releases(parts, this.#entries);
    return {
      ...parts,
      releases,
      wakeups: new Wakeups(parts),
      pace: new Pace(() => this.#listCount, this.world.random),
      release: (acquisition) => releases.release(acquisition),
      ended: (lease, key) => this.#endLease(lease, key),
      lost: () => this.#counts.lost++,
    };
  }

  #timeout(name: string, { leases }: LockEntry, waitMs: number): HengeError {
    this.#counts.timeouts++;
    const hint =
      leases.length > 0
        ? '; another call of this client holds it (if this call is inside that one: locks are not reentrant)'
        : '';
    return new HengeError('LOCK_TIMEOUT', `the lock was not free within ${waitMs} ms${hint}`, { key: name });
  }

  /** Gives `waitUntil` what is left to do for the lock when the call ends. An empty list has yet to leave the queue. */
  #withBackground<T>(name: string, options: LockOptions | undefined, call: Promise<T>): Promise<T> {
    const background = backgroundOf(options, this.settings);
    if (background === undefined) return call;
    const key = lockKeyOf(name);
    const isOpen = (): boolean => this.#parts.releases.isOpen(key) || this.#entries.get(key)?.list?.length === 0;
    return background.after(call.finally(() => background.addWhile(isOpen)));
  }
}

const contextOf = (lease: LockLease): HeldLock => Object.assign(new LazySignal(lease), { token: lease.token });

/** Returns a function that removes the listener. */
function interruptOnAbort(lease: LockLease, signal: AbortSignal): () => void {
  const interrupt = (): void => lease.interrupt(abortError(signal));
  if (signal.aborted) interrupt();
  signal.addEventListener('abort', interrupt, { once: true });
  return () => signal.removeEventListener('abort', interrupt);
}

/** Node's own functions wrap the reason of a signal in an AbortError. */
const isWrapped = (error: unknown, reason: HengeError | undefined): boolean =>
  reason !== undefined && error instanceof Error && error.name === 'AbortError' && error.cause === reason;
