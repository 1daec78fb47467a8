/**
 * One caller's writes to the key of a lock. Mutual exclusion rests on this file alone: the key is taken if it is
 * absent, and renewed and deleted by its version, all at `quorum`. The queue only decides who tries.
 *
 * The value names the acquisition. So after a write with an unknown outcome, a read tells whether the key is still
 * ours, and in which version. Only an acknowledged write gives the holder time.
 */

import { Status, type Version } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';
import { BLANK, keepShape } from '../base/shapes.js';
import { Level, type Write } from '../requests/cluster.js';
import type { LockHolder, LockSettings } from './options.js';
import { type LockParts, readText } from './store.js';

/**
 * The share of the time to live that a holder counts on. A store's clock runs up to a tenth fast while it follows its
 * machine's clock. The rest is for late timers, and for the error with which replicas convert the moment of expiry. The
 * margin holds if the time to live is at least ten round trips between nodes.
 */
export const TRUSTED_SHARE = 0.8;
/** A write gets this share of the time to live at most, so that one lost request does not cost the lock. */
const WRITE_SHARE = 0.3;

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

/** `undecided`: the queue has tickets, which may be dead. */
export type Attempt = Grant | 'held' | 'undecided';

/** `released`: and nobody queues. `awaited`: it is released, and somebody may queue. `lost`: the key was not ours. */
export type Release = 'released' | 'awaited' | 'lost';

export class Acquisition {
  /** The key may have this acquisition's value. */
  mayHold = false;
  /** The time to live of the last write. It never falls, or an unacknowledged write could end the lock early. */
  ttlMs = 0;
  /** The version of the last write that is known to have run. */
  #version: Version | undefined;
  /** When the last write was sent, on the lease clock. An acquisition has one write under way at most. */
  #sentAt = 0;

  constructor(
    private readonly parts: LockParts,
    readonly key: string,
    private readonly id: string,
    readonly settings: LockSettings,
  ) {}

  /** A write to a node that is in doubt may have an unknown outcome, so a caller begins with a read there. */
  get mayTakeIfFree(): boolean {
    const { view } = this.parts.cluster;
    return view.topology !== undefined && !view.is('inDoubt', this.key);
  }

  /** Takes the lock with one request, unless it is held or somebody queues. Hot path. */
  takeIfFree(): Promise<Attempt> {
    return this.#send('lock').then<Attempt, Attempt>(
      (result) => {
        if (typeof result === 'string') return this.#grantOf(result);
        return result === Status.EXISTS ? 'held' : 'undecided';
      },
      (error) => this.#failed(error),
    );
  }

  /** Tries to take the lock, whoever queues. If another has it, resolves to the milliseconds until it expires. */
  async take(): Promise<Grant | number> {
    return (await this.#write(undefined)) ?? this.reclaim();
  }

  /** As `take`, but only if a write with an unknown outcome has taken the lock. */
  async reclaim(): Promise<Grant | number> {
    const found = await readText(this.parts, this.key);
    if (found === undefined || !this.#isOwn(found.value)) return found?.ttlMs ?? 0;
    return (await this.#write(found.version)) ?? 0;
  }

  /** Resolves to the milliseconds until the lock expires, whoever has it; to undefined if it is free. */
  async peek(): Promise<number | undefined> {
    return (await readText(this.parts, this.key))?.ttlMs;
  }

  /** Resolves to undefined if the lock is gone, or another's. */
  async renew(token: Version): Promise<Grant | undefined> {
    const grant = await this.#write(this.#version, token);
    if (grant !== undefined || !(await this.#findOut())) return grant;
    return (await this.#write(this.#version, token)) ?? Promise.reject(overtaken());
  }

  /** Deletes the key if it is ours. Hot path, if the key has the version of the last write. */
  release(): Promise<Release> {
    if (this.#version === undefined) return this.#drop();
    return this.#unlock().then<Release>((queueBytes) => {
      if (queueBytes === undefined) return this.#drop();
      return queueBytes === 0 ? 'released' : 'awaited';
    });
  }

  /** Writes the key if it has this version; without one, if it is absent. */
  async #write(version: Version | undefined, token?: Version): Promise<Grant | undefined> {
    const { cluster, deadlineMs, leaseClock } = this.parts;
    if (cluster.view.topology === undefined) await cluster.refresh(deadlineMs);
    // TLS takes one write in each iteration of the event loop, so a renewal may leave a whole pause later.
    const onRenewal = (): void => {
      this.#sentAt = leaseClock.now();
    };
    const writing = this.#send('set', token, version === undefined ? 'absent' : { version }, onRenewal);
    const written = await writing.catch((error) => this.#failed(error));
    return written === undefined ? undefined : this.#grantOf(written);
  }

  #send<K extends 'lock' | 'set'>(kind: K, token?: Version, condition?: Write['if'], onRenewal?: () => void) {
    const { cluster, leaseClock, ownerJson } = this.parts;
    const ttlMs = Math.max(this.ttlMs, this.settings.ttlMs);
    this.ttlMs = ttlMs;
    this.#sentAt = leaseClock.now();
    const value = `{"id":"${this.id}",${ownerJson}${token === undefined ? '' : `,"token":"${token}"`}}`;
    const deadlineMs = Math.min(this.parts.deadlineMs, Math.ceil(ttlMs * WRITE_SHARE));
    const how = { deadlineMs, level: Level.QUORUM, mustLast: true, if: condition, onRenewal };
    return cluster.write(this.key, { kind, value, ttlMs, isProtected: true }, how);
  }

  /** Deletes the key if it has the version of the last write. Resolves to the length of its queue. */
  #unlock(): Promise<number | undefined> {
    const { cluster, deadlineMs } = this.parts;
    const how = { deadlineMs, level: Level.QUORUM, mustLast: true, if: { version: this.#version as Version } };
    return cluster.write(this.key, { kind: 'unlock' }, how);
  }

  #failed(error: HengeError): never {
    this.mayHold ||= error.maybeApplied;
    throw error;
  }

  /** Fails if the write has run, and yet gives the holder no time. */
  #grantOf(version: Version): Grant {
    this.mayHold = true;
    this.#version = version;
    const sentAt = this.#sentAt;
    const safeUntil = sentAt + this.ttlMs * TRUSTED_SHARE;
    if (this.parts.leaseClock.now() < safeUntil) return { version, sentAt, safeUntil };
    throw new HengeError('DEADLINE', `the lock's ttl of ${this.ttlMs} ms was over when the answer came`);
  }

  /** Releases a key whose version is unknown. */
  async #drop(): Promise<Release> {
    if (!(await this.#findOut())) return 'lost';
    const queueBytes = await this.#unlock();
    return queueBytes === undefined ? Promise.reject(overtaken()) : 'awaited';
  }

  /** Whether the key is ours. If so, its version is known again. */
  async #findOut(): Promise<boolean> {
    const found = await readText(this.parts, this.key, Level.QUORUM);
    if (found === undefined || !this.#isOwn(found.value)) return false;
    this.#version = found.version;
    return true;
  }

  #isOwn(text: string): boolean {
    return recordOf(text).id === this.id;
  }
}

keepShape(new Acquisition(BLANK, '', '', BLANK));

const overtaken = (): HengeError => new HengeError('NOT_READY', 'an earlier write of the lock arrived late');

/** @throws HengeError CORRUPT_VALUE */
export function recordOf(text: string): LockRecord {
  try {
    return { ...JSON.parse(text) };
  } catch (cause) {
    throw new HengeError('CORRUPT_VALUE', "the lock's key has a value that no lock has written", { cause });
  }
}
