/** The storage for @nestjs/throttler. It imports nothing of Nest. */
import { HengeError } from '../../index.js';
import type { ClientSource, Connection } from '../base/connection.js';
import { BOOLEAN, finiteTtl } from '../base/settings.js';
import { checkVersion } from '../base/versions.js';
import { connect, type RateLimitOptions } from './options.js';
import { Scope } from './scope.js';
import { SharedWindows } from './shared-windows.js';
import type { ThrottlerRecord } from './window.js';

const SUPPORTED = { name: '@nestjs/throttler', from: '6.0.0', below: '7.0.0' };

/** Options of `HengeThrottlerStorage`. */
export interface ThrottlerStorageOptions extends RateLimitOptions {
  /** With true, requests pass uncounted while the cache fails. Default: false, so Nest responds with 500. */
  readonly skipOnError?: boolean | undefined;
}

/**
 * The `storage` of @nestjs/throttler, with the sliding windows and blocks of its own storage.
 *
 * Hits beyond 100 in a window count for up to 1% longer. Each named throttler has its own block, even if `generateKey`
 * ignores the name.
 */
export class HengeThrottlerStorage {
  readonly #connection: Connection;
  readonly #windows: SharedWindows;
  readonly #skipOnError: boolean;
  #isChecked = false;

  /** Without a `source`, the storage finds its cluster by HENGE_URL or HENGE_SEEDS. */
  constructor(source: ClientSource | undefined, options: ThrottlerStorageOptions) {
    this.#connection = connect('HengeThrottlerStorage', source, options, { skipOnError: BOOLEAN });
    this.#windows = new SharedWindows(new Scope(this.#connection, [options.name, 'nest'], options.protect));
    this.#skipOnError = options.skipOnError ?? false;
  }

  async increment(
    key: string,
    ttl: number,
    limit: number,
    blockDuration: number,
    throttlerName: string,
  ): Promise<ThrottlerRecord> {
    if (!this.#isChecked) checkVersion(this.#connection.warnings, SUPPORTED);
    this.#isChecked = true;
    const rule = {
      ttl: durationOf('ttl', ttl),
      limit: numberOf('limit', limit),
      blockDuration: durationOf('blockDuration', blockDuration),
    };
    try {
      return await this.#windows.add(`${encodeURIComponent(throttlerName)}:${key}`, rule);
    } catch (error) {
      // The connection has warned of an outage or of bad settings.
      if (!this.#skipOnError) throw error;
      return { totalHits: 0, timeToExpire: 0, isBlocked: false, timeToBlockExpire: 0 };
    }
  }

  /** Waits for the calls that are under way, and closes the client if the storage made it. Nest calls this. */
  onApplicationShutdown(): Promise<void> {
    return this.#connection.close();
  }
}

/** Settings often come from the environment, as digits. */
function numberOf(name: string, value: unknown): number {
  const number = typeof value === 'string' && value.trim() !== '' ? Number(value) : value;
  if (typeof number === 'number' && !Number.isNaN(number)) return number;
  throw new HengeError('INVALID_ARGUMENT', `a throttler's ${name} must be a number, not '${String(value)}'`);
}

function durationOf(name: string, value: unknown): number {
  const ms = numberOf(name, value);
  return ms > 0 ? finiteTtl(ms) : 0;
}
