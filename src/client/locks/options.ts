/** The types of locks as callers see them, and the checks of their arguments. */

import type { Version } from '../../protocol/index.js';
import { checkOptions, shown } from '../base/arguments.js';
import type { WaitUntil } from '../base/background.js';
import { wrongArgument } from '../base/errors.js';
import { isReserved } from '../base/reserved.js';
import { BLANK, keepShape } from '../base/shapes.js';
import { durationMsOf, type Ttl } from '../base/times.js';

/** Options of `withLock` and `lock`. */
export interface LockOptions {
  /**
   * How long the lock outlives a holder that stops renewing it: from 100 ms to a day. Default: three times the client's
   * `failoverMs`, so '15s' or more.
   */
  readonly ttl?: Ttl | undefined;
  /**
   * How long to wait for the lock. 0: try once. Infinity: no limit. Default: twice the default `ttl`. One attempt may
   * take the client's `deadlineMs`, however short this is.
   */
  readonly wait?: number | string | undefined;
  /** Ends the wait with ABORTED. `withLock` also passes it on to the callback's signal. */
  readonly signal?: AbortSignal | undefined;
  /** Gets a promise for the work after a release or a failed wait. Default: the client's `waitUntil`. */
  readonly waitUntil?: WaitUntil | undefined;
}

/** A lock while it is held. */
export interface HeldLock {
  /** The fencing token: 28 hex digits. A later holder's token is greater, by `>`. */
  readonly token: Version;
  /** Aborts before the lock can have passed to somebody else, unless this process is paused. */
  readonly signal: AbortSignal;
}

/** The result of `lock()`. It renews itself until it is released or lost. */
export interface Lock extends HeldLock, AsyncDisposable {
  /** Releases the lock, and resolves to whether it was held until now. Never rejects, and may be called again. */
  release(): Promise<boolean>;
}

/** The holder of a lock. */
export interface LockHolder {
  /** The holder's fencing token. */
  readonly token: Version;
  /** The option `name` of the holder's client. */
  readonly client: string;
  /** The host name of the holder's machine. */
  readonly host: string;
  /** The id of the holder's process. */
  readonly pid: number;
  /** Milliseconds until the lock expires, unless it is renewed. */
  readonly ttlMs: number;
  /** Number of clients that wait for the lock. */
  readonly waiting: number;
}

/** A shorter lock would be lost in any garbage collection. */
const TTL_MS_MIN = 100;
const DAY_MS = 86_400_000;
/** Leaves room for the rest of the lock's keys in a list of watched prefixes. */
const NAME_BYTES_MAX = 1_024;
/** Most bytes of one UTF-16 code unit. */
const UTF8_BYTES_MAX = 3;
const NAMES: Readonly<Record<keyof LockOptions, true>> = { ttl: true, wait: true, signal: true, waitUntil: true };

/** A holder bears an outage of two thirds of its time to live: by default, two failovers. */
export const defaultLockTtlMs = (failoverMs: number): number => 3 * failoverMs;

/** The checked options of a call. The default times follow the cluster, which a new client does not know yet. */
export class LockSettings {
  readonly signal: AbortSignal | undefined;
  readonly #ttlMs: number | undefined;
  readonly #waitMs: number | undefined;

  /** @throws HengeError INVALID_ARGUMENT */
  constructor(
    private readonly cluster: { readonly failoverMs: number },
    options: LockOptions | undefined,
  ) {
    if (options === undefined) return;
    checkOptions(options, NAMES, 'a lock', "{ ttl: '15s', wait: '30s' }");
    const { ttl, wait, signal } = options;
    this.signal = signal;
    if (ttl !== undefined) this.#ttlMs = parseLockTtl(ttl);
    if (wait !== undefined) this.#waitMs = parseWait(wait);
  }

  get ttlMs(): number {
    return this.#ttlMs ?? Math.ceil(defaultLockTtlMs(this.cluster.failoverMs));
  }

  /** By default a caller outwaits a holder that has died. */
  get waitMs(): number {
    return this.#waitMs ?? Math.ceil(2 * defaultLockTtlMs(this.cluster.failoverMs));
  }
}

keepShape(new LockSettings(BLANK, undefined));

function parseLockTtl(ttl: unknown): number {
  const ms = durationMsOf(ttl);
  if (ms >= TTL_MS_MIN && ms <= DAY_MS) return Math.ceil(ms);
  throw wrongArgument(`a lock's ttl must be from ${TTL_MS_MIN} ms to a day, like 15000 or '15s'; not ${shown(ttl)}`);
}

function parseWait(wait: unknown): number {
  const ms = durationMsOf(wait);
  if (ms >= 0 && (ms <= DAY_MS || ms === Number.POSITIVE_INFINITY)) return Math.ceil(ms);
  throw wrongArgument(`wait must be from 0 to a day, like 30000 or '30s', or Infinity; not ${shown(wait)}`);
}

/** The name behind its namespace's prefix. @throws HengeError INVALID_ARGUMENT */
export function fullNameOf(prefix: string, name: string): string {
  if (typeof name !== 'string' || name === '' || (name.includes('\0') && isReserved(Buffer.from(name)))) {
    throw wrongArgument(`a lock's name is a string that is neither empty nor reserved, not ${shown(name)}`);
  }
  const fullName = prefix + name;
  if (fullName.length * UTF8_BYTES_MAX <= NAME_BYTES_MAX) return fullName;
  const bytes = Buffer.byteLength(fullName);
  if (bytes <= NAME_BYTES_MAX) return fullName;
  throw wrongArgument(`a lock's name has at most ${NAME_BYTES_MAX} bytes, its namespace included; not ${bytes}`);
}
