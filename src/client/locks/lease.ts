/**
 * A lock from its grant to its release: renews it, and aborts its signal in time. The signal has a timer of its own,
 * which only an acknowledged renewal moves, so it does not depend on any request coming back.
 *
 * Most locks are released before their first renewal, and most holders never ask for the signal. So that timer begins
 * with the renewal, and the signal and its reason are made on first use.
 */

import { setMaxListeners } from 'node:events';
import type { Version } from '../../protocol/index.js';
import { afterReading } from '../base/clock.js';
import { HengeError } from '../base/errors.js';
import { BLANK, keepShape } from '../base/shapes.js';
import { eventLoop } from '../base/timers.js';
import { type Acquisition, type Grant, TRUSTED_SHARE } from './acquisition.js';
import type { Clock, LockEnvironment } from './environment.js';

/**
 * The share of the time to live after which a lock is renewed. Two pauses of a third may follow before a timer runs,
 * one after I/O and one after setImmediate. The sum must stay below TRUSTED_SHARE.
 */
const RENEW_SHARE = 0.125;
const RETRY_MS = 25;
/** Shorter than the restart of a node, and than the fastest failover (docs/internals/replication.md, rule 27). */
const DOUBT_MS = 100;

export interface LeaseParts extends Pick<LockEnvironment, 'clock' | 'leaseClock'> {
  /** Frees the key, and wakes the next waiter. Resolves to false if the key is known to have been lost. */
  release(acquisition: Acquisition): Promise<boolean>;
  ended(lease: LockLease, key: string): void;
  lost(): void;
}

export class LockLease {
  readonly token: Version;
  /** Why the lock ended before its release. */
  loss: HengeError | undefined;
  /** Why the holder was asked to stop before its release. */
  interruption: HengeError | undefined;
  #controller: AbortController | undefined;
  #safeUntil = 0;
  #doubtedAt = Number.NEGATIVE_INFINITY;
  /** Undefined until a renewal is due. */
  #cancelExpiry: (() => void) | undefined;
  /** Undefined while a renewal is under way. */
  #cancelRenewal: (() => void) | undefined;
  #lastError: unknown;
  /** When the last acknowledged write was sent. */
  #grantedAt = 0;
  /** The time until which the renewal under way makes the lock safe, if it succeeds. */
  #askedUntil = Number.NEGATIVE_INFINITY;
  #isOver = false;
  #keepsProcess = true;
  #released: Promise<boolean> | undefined;

  constructor(
    private readonly parts: LeaseParts,
    readonly name: string,
    private readonly acquisition: Acquisition,
    grant: Grant,
    /** A callback of `withLock` runs under the lock. */
    readonly hasCallback: boolean,
  ) {
    this.token = grant.version;
    this.#extend(grant);
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      // A holder may pass the signal to any number of calls.
      setMaxListeners(0, this.#controller.signal);
      if (this.#isOver || this.interruption !== undefined) this.#abort();
    }
    return this.#controller.signal;
  }

  /** Asks the holder to stop. The lock is kept until it does. */
  interrupt(reason: HengeError): void {
    if (this.#isOver) return;
    this.interruption ??= reason;
    this.#abort();
  }

  /** The lock is still renewed, but only the holder's own work keeps the process alive. */
  unref(): void {
    this.#keepsProcess = false;
    this.#expireAt(this.#safeUntil);
    if (this.#cancelRenewal !== undefined) this.#renewAfter(this.parts.leaseClock, 0);
  }

  /** A node that has the lock's only copy may come back without it, so the lock must be confirmed at once. */
  copiesLost(isLost: (key: string) => boolean): void {
    if (!isLost(this.acquisition.key)) return;
    this.#doubtedAt = this.parts.leaseClock.now();
    this.#expireAt(Math.min(this.#safeUntil, this.#doubtedAt + DOUBT_MS));
    if (this.#cancelRenewal !== undefined) this.#renewAfter(this.parts.clock, 0);
  }

  /** Resolves to whether the lock was held until now. */
  release(): Promise<boolean> {
    if (!this.#mayHaveUnreadGrant || this.parts.leaseClock.now() < this.#safeUntil) return this.#release();
    return new Promise((resolve) => afterReading(() => resolve(this.#release())));
  }

  /**
   * Whether a renewal may have been acknowledged while this process was paused. Then the sockets are read before the
   * lock is given up. Without pauses, a renewal fails at its deadline long before the lock's time is over.
   */
  get #mayHaveUnreadGrant(): boolean {
    if (this.#isOver || this.#lastError !== undefined || this.#doubtedAt >= this.#grantedAt) return false;
    const { leaseClock } = this.parts;
    return this.#cancelRenewal === undefined && !leaseClock.isManual && leaseClock.now() < this.#askedUntil;
  }

  #release(): Promise<boolean> {
    // After a pause, the holder's code may run before the timer.
    if (this.parts.leaseClock.now() >= this.#safeUntil) this.#expire();
    this.#released ??= this.parts.release(this.acquisition).then((wasHeld) => {
      if (!wasHeld) this.#note(this.#gone());
      return this.loss === undefined;
    });
    // After the release has begun, so that the lock keeps its entry. The request leaves when this tick ends.
    this.end();
    // The holder of a lost lock does not wait for a cluster that may be out of reach.
    return this.loss === undefined ? this.#released : Promise.resolve(false);
  }

  /** Stops renewing, and aborts the signal. The key stays until it is released or expires, so that work can stop. */
  end(loss?: HengeError): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#cancelExpiry?.();
    this.#cancelRenewal?.();
    this.#note(loss);
    this.interruption ??= loss;
    this.#abort();
    this.parts.ended(this, this.acquisition.key);
  }

  #abort(): void {
    this.#controller?.abort(this.interruption ?? new HengeError('ABORTED', `the lock '${this.name}' was released`));
  }

  #note(loss: HengeError | undefined): void {
    if (loss === undefined || this.loss !== undefined) return;
    this.loss = loss;
    if (loss.code === 'LOCK_LOST') this.parts.lost();
  }

  #extend({ sentAt, safeUntil }: Grant): void {
    const { leaseClock } = this.parts;
    this.#lastError = undefined;
    this.#safeUntil = safeUntil;
    this.#cancelExpiry?.();
    this.#cancelExpiry = undefined;
    this.#grantedAt = sentAt;
    const dueInMs = sentAt + this.acquisition.ttlMs * RENEW_SHARE - leaseClock.now();
    // Even a timer of 0 ms would wait for the holder's next pause to end.
    if (dueInMs > 0) this.#renewAfter(leaseClock, dueInMs);
    else void this.#renew();
  }

  #expireAt(safeUntil: number): void {
    const { leaseClock } = this.parts;
    this.#safeUntil = safeUntil;
    this.#cancelExpiry?.();
    this.#cancelExpiry = leaseClock.after(
      Math.max(0, safeUntil - leaseClock.now()),
      () => this.#expireUnlessRenewed(),
      this.#keepsProcess,
    );
  }

  #renewAfter(clock: Clock, ms: number): void {
    this.#cancelRenewal?.();
    if (!this.#isOver) this.#cancelRenewal = clock.after(ms, () => void this.#renew(), this.#keepsProcess);
  }

  async #renew(): Promise<void> {
    this.#cancelRenewal = undefined;
    if (this.parts.leaseClock.now() >= this.#safeUntil) return this.#expire();
    if (this.#cancelExpiry === undefined) this.#expireAt(this.#safeUntil);
    this.#askedUntil = this.parts.leaseClock.now() + this.acquisition.ttlMs * TRUSTED_SHARE;
    try {
      const grant = await this.acquisition.renew(this.token);
      if (grant === undefined) this.end(this.#gone());
      else if (grant.sentAt < this.#doubtedAt) this.#renewAfter(this.parts.clock, 0);
      else if (!this.#isOver) this.#extend(grant);
    } catch (error) {
      this.#lastError = error;
      this.#renewAfter(this.parts.clock, RETRY_MS);
    }
  }

  #expireUnlessRenewed(): void {
    const safeUntil = this.#safeUntil;
    if (this.#mayHaveUnreadGrant) eventLoop.setImmediate(() => this.#safeUntil > safeUntil || this.#expire());
    else this.#expire();
  }

  #expire(): void {
    const cause = this.#lastError;
    const why = cause instanceof Error ? cause.message : 'this process was paused, or no answer came';
    this.end(new HengeError('LOCK_LOST', `the lock was not renewed in time: ${why}`, { cause, key: this.name }));
  }

  #gone(): HengeError {
    return new HengeError('LOCK_LOST', 'the lock was lost: the cluster does not have it any more', { key: this.name });
  }
}

keepShape(new LockLease(BLANK, '', BLANK, BLANK, false));
