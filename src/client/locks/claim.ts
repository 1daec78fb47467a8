/**
 * One caller's writes to the key of a lock. Mutual exclusion rests on this file alone: the key is taken if it is
 * absent, and renewed and deleted by its version, all at `quorum`. The queue only decides who tries.
 *
 * The value names the claim. So after a write with an unknown outcome, a read tells whether the key is still ours, and
 * in which version. Only an acknowledged write gives the holder time.
 */

import type { Version } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';
import type { StoreOptions } from '../calls/options.js';
import type { LockHolder } from './options.js';
import type { LockStore } from './store.js';
import type { Clock } from './surroundings.js';

/**
 * The share of the time to live that a holder counts on. A store's clock runs up to a tenth fast while it follows its
 * machine's clock. The rest is for late timers, and for the error with which replicas convert the moment of expiry.
 */
const TRUSTED_SHARE = 0.8;
/** A write gets this share of the time to live at most, so that one lost request does not cost the lock. */
const WRITE_SHARE = 0.3;
/** The epoch is the first part of a version. */
const EPOCH_DIGITS = 8;

/** The value of a lock's key, as JSON. The write that takes the lock has no token: its version is the token. */
export interface LockRecord extends Pick<LockHolder, 'client' | 'host' | 'pid'> {
  readonly id: string;
  readonly token?: Version | undefined;
}

/** An acknowledged write. Nobody else can have the lock before `safeUntil`, on the lease clock. */
export interface Grant {
  readonly version: Version;
  readonly sentAt: number;
  readonly safeUntil: number;
}

export class Claim {
  /** The key may have this claim's value. */
  mayHold = false;
  /** The time to live of the last write. It never falls, or an unacknowledged write could end the lock early. */
  ttlMs = 0;
  /** The version of the last write that is known to have run. */
  #version: Version | undefined;

  constructor(
    private readonly parts: { readonly store: LockStore; readonly leaseClock: Clock },
    readonly key: string,
    private readonly record: LockRecord,
    private readonly wantedTtlMs: () => number,
  ) {}

  /** Tries to take the lock. If another has it, resolves to the milliseconds until it expires. */
  async take(): Promise<Grant | number> {
    const grant = await this.#write({ ifAbsent: true });
    if (grant !== undefined) return grant;
    const found = await this.parts.store.read(this.key);
    if (found === undefined || !this.#isOwn(found.value)) return found?.ttlMs ?? 0;
    return (await this.#write({ ifVersion: found.version })) ?? 0;
  }

  /** Resolves to the milliseconds until the lock expires, whoever has it; to undefined if it is free. */
  async peek(): Promise<number | undefined> {
    return (await this.parts.store.read(this.key))?.ttlMs;
  }

  /** Resolves to undefined if the lock is gone, or another's. */
  async renew(token: Version): Promise<Grant | undefined> {
    const grant = await this.#write({ ifVersion: this.#version }, token);
    if (grant !== undefined || !(await this.#findOut())) return grant;
    return (await this.#write({ ifVersion: this.#version }, token)) ?? Promise.reject(overtaken());
  }

  /** Deletes the key if it is ours, and resolves to whether it was. */
  async drop(): Promise<boolean> {
    if (this.#version !== undefined && (await this.#delete())) return true;
    if (!(await this.#findOut())) return false;
    return (await this.#delete()) || Promise.reject(overtaken());
  }

  /** Whether the node at this address has the only copy of the key. */
  dependsOn(address: string): boolean {
    const { fleet } = this.parts.store;
    return (this.#isAlone || fleet.topology?.rf === 1) && fleet.addressOf(this.key) === address;
  }

  /** Whether the cluster has one member, absent ones counted, and keeps more copies than that member can have. */
  get #isAlone(): boolean {
    const { topology } = this.parts.store.fleet;
    return topology?.members.length === 1 && (topology.rf > 1 || topology.nextRf !== undefined);
  }

  async #write(condition: StoreOptions, token?: Version): Promise<Grant | undefined> {
    const { store, leaseClock } = this.parts;
    if (store.fleet.topology === undefined) await store.fleet.known(store.deadlineMs);
    this.ttlMs = Math.max(this.ttlMs, this.wantedTtlMs());
    const aloneInEpoch = this.#isAlone ? store.fleet.topology?.epoch : undefined;
    const deadlineMs = Math.min(store.deadlineMs, Math.ceil(this.ttlMs * WRITE_SHARE));
    const ack = aloneInEpoch === undefined ? 'quorum' : 'one';
    const sentAt = leaseClock.now();
    const version = await store
      .set(this.key, JSON.stringify({ ...this.record, token }), { ...condition, ttl: this.ttlMs, ack, deadlineMs })
      .catch((error: HengeError) => {
        this.mayHold ||= error.maybeApplied;
        throw error;
      });
    if (version === undefined) return undefined;
    this.mayHold = true;
    this.#version = version;
    if (aloneInEpoch !== undefined && Number.parseInt(version.slice(0, EPOCH_DIGITS), 16) > aloneInEpoch) {
      // The node may have peers by now, so its own copy is not enough.
      await store.fleet.fetchTopology();
      throw new HengeError('NOT_READY', 'the cluster changed while the lock was written');
    }
    const safeUntil = sentAt + this.ttlMs * TRUSTED_SHARE;
    if (leaseClock.now() < safeUntil) return { version, sentAt, safeUntil };
    throw new HengeError('DEADLINE', `the lock's ttl of ${this.ttlMs} ms was over when the answer came`);
  }

  #delete(): Promise<boolean> {
    return this.parts.store.delete(this.key, this.#version, this.#isAlone ? 'one' : 'quorum');
  }

  /** Whether the key is ours. If so, its version is known again. */
  async #findOut(): Promise<boolean> {
    const found = await this.parts.store.read(this.key, this.#isAlone ? 'primary' : 'quorum');
    if (found === undefined || !this.#isOwn(found.value)) return false;
    this.#version = found.version;
    return true;
  }

  #isOwn(text: string): boolean {
    return recordOf(text).id === this.record.id;
  }
}

const overtaken = (): HengeError => new HengeError('NOT_READY', 'an earlier write of the lock arrived late');

/** @throws HengeError CORRUPT_VALUE */
export function recordOf(text: string): LockRecord {
  try {
    return { ...JSON.parse(text) };
  } catch (cause) {
    throw new HengeError('CORRUPT_VALUE', "the lock's key has a value that no lock has written", { cause });
  }
}
