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
  readonly #router: MemoryRouter;
  readonly #carrier: MemoryCarrier;

  /** @internal Use fakeHenge. */
  constructor(options: ConnectOptions) {
    let router: MemoryRouter | undefined;
    let carrier: MemoryCarrier | undefined;
    super(
      // A failure that a test has ordered is final.
      { ...options, lateDeletes: false },
      (settings, events) => {
        router = new MemoryRouter(settings, events);
        return router;
      },
      (topics) => {
        carrier = new MemoryCarrier(router as MemoryRouter, topics);
        return carrier;
      },
    );
    this.#carrier = carrier as unknown as MemoryCarrier;
    this.#router = router as unknown as MemoryRouter;
  }

  /** Moves the cache's clock forward: items that expire within that time are gone, or stale. */
  advance(time: Ttl): void {
    this.#router.advance(Math.min(parseDuration(time, 'the time to advance'), Limit.TTL_MS_MAX));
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
