/** The parts that the fills of a client share, and the result of one. */

import type { HengeError } from '../base/errors.js';
import type { Key } from '../base/key.js';
import type { Tagging } from '../codec/envelope.js';
import type { RequestRouter } from '../routing/request-router.js';
import type { Tags } from '../tags/tags.js';
import type { FlightCache } from './flight-cache.js';
import type { LoaderRun } from './loader-run.js';
import type { LoadSettings } from './options.js';
import type { Permits } from './permits.js';
import type { Renewals } from './renewals.js';

export interface LoadEvents {
  /** Is called for every loaded value that the cache did not store. */
  readonly unstored: (key: Key, error: HengeError) => void;
  /** Is called once for every failed load that a stale value hid from a caller. */
  readonly refreshFailed: (key: Key, error: unknown) => void;
  readonly loaderEnded: (scope: string, run: LoaderRun) => void;
}

/** The parts of a client that all its fills use. */
export interface FillBase extends LoadEvents {
  readonly cache: FlightCache;
  readonly settings: LoadSettings;
  readonly permits: Permits;
  readonly renewals: Renewals;
  readonly router: RequestRouter;
  readonly tags: Tags;
  /** Counts the reads and loaders that fills have begun, to order them against calls. */
  readonly stamps: { last: number };
}

export interface Filled {
  readonly value: unknown;
  /** The value after the `validate` of the fill's own task. */
  readonly output?: unknown;
  /** As in Freshness. */
  readonly plainBytes?: number;
  readonly tagging?: Tagging | undefined;
  /** The value is from this fill's loader, not from the cache. */
  readonly isLoaded?: boolean;
  /** The loader added tags, and the cache could give no stamp. The value was not stored. */
  readonly stampError?: unknown;
}
