/** What `import { fakeHenge } from 'henge/testing'` gives: a client for tests, whose cache is in this process. */

import { Limit } from '../../protocol/index.js';
import { parseDuration } from '../base/times.js';
import { type ConnectOptions, Henge, type HengeErrorCode, type Ttl } from '../index.js';
import { optionsOf } from '../options.js';
import { MemoryCarrier } from './memory-carrier.js';
import { MemoryRouter } from './memory-router.js';

/** A client whose cache is in this process. It has all methods of a client, and some for tests. */
export type { FakeHenge };

class FakeHenge extends Henge {
  readonly #router = Henge.routerOf(this) as MemoryRouter;
  readonly #carrier = Henge.partsOf(this).channels.carrier as MemoryCarrier;

  /** @internal Use fakeHenge. */
  constructor(options: ConnectOptions) {
    super(
      // A failure that a test has ordered is final.
      { ...options, lateDeletes: false },
      (settings, events) => new MemoryRouter(settings, events),
      (router, topics) => new MemoryCarrier(router as MemoryRouter, topics),
    );
  }

  /** Moves the cache's clock forward: items that expire within that time are gone, or stale. */
  advance(time: Ttl): void {
    const ms = Math.min(parseDuration(time, 'the time to advance'), Limit.TTL_MS_MAX);
    // The near cache expires its items by another clock than the node's.
    Henge.partsOf(this).near?.clear();
    this.#router.advance(ms);
  }

  /** Makes every call fail with this error until `recover`. Default: UNREACHABLE, as if the cache were down. */
  fail(code: HengeErrorCode = 'UNREACHABLE'): void {
    this.#router.fail(code);
    this.#carrier.look();
  }

  /** Lets calls succeed again. The cache still has its items, and subscriptions get a gap. */
  recover(): void {
    this.#router.recover();
    this.#carrier.look();
  }
}

/**
 * A client with an empty cache of its own, for tests. It takes the options of a client; options about the network have
 * no effect.
 * @throws HengeError INVALID_ARGUMENT
 */
export function fakeHenge(options?: ConnectOptions): FakeHenge;
export function fakeHenge(url: string | undefined, options?: ConnectOptions): FakeHenge;
export function fakeHenge(first?: string | ConnectOptions, more?: ConnectOptions): FakeHenge {
  return new FakeHenge(optionsOf(first, more));
}
