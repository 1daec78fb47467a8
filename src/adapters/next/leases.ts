/**
 * Fill leases: of the requests that miss a key, one loads it, and the others wait briefly.
 *
 * Next may never store the key, as after a fetch that failed. So a lease lives much longer than anybody waits for it:
 * while it is there, nobody takes a new one, and the loads of such a key do not queue up behind each other.
 */

import { randomUUID } from 'node:crypto';
import { sleep, uptimeMs } from '../../client/base/real-time.js';
import { KEEPS_OLD } from '../../client/base/write-marks.js';
import type { Keyspace } from '../../index.js';
import { LOCAL } from '../base/local.js';

export const WAIT_MS = 3_000;
const LIFE_MS = 60_000;
const POLL_MS_MIN = 5;
const POLL_MS_MAX = 100;
/** A lease that was not replaced ages by itself. */
const REPLACING = { ...LOCAL, [KEEPS_OLD]: true };

export class Leases {
  readonly #owner = randomUUID();

  constructor(private readonly keys: Keyspace) {}

  /**
   * Takes the lease and resolves to true, or waits while a young one is held. The caller waits for this process only
   * while `awaitsOwn` says so, because a load here may be waiting for the caller.
   */
  async takeOrAwait(key: string, awaitsOwn: () => boolean = () => false): Promise<boolean> {
    if (await this.keys.set(key, this.#owner, { ifAbsent: true, ttl: LIFE_MS, ...LOCAL })) return true;
    const startedAt = uptimeMs();
    for (let waitedMs = 0; waitedMs < WAIT_MS; waitedMs = uptimeMs() - startedAt) {
      const lease = await this.keys.getEntry(key, { uncounted: true });
      if (lease === undefined || lease.ttlMs <= LIFE_MS - WAIT_MS) break;
      if (lease.value === this.#owner && !awaitsOwn()) break;
      await sleep(Math.min(Math.max(waitedMs / 8, POLL_MS_MIN), POLL_MS_MAX));
    }
    return false;
  }

  /** Takes the lease, whoever has it. */
  async seize(key: string): Promise<void> {
    await this.keys.set(key, this.#owner, { ttl: LIFE_MS, ...REPLACING });
  }

  /** The key has a value. */
  async release(key: string): Promise<void> {
    await this.keys.delete(key, LOCAL);
  }

  /** The key gets no value: ages its lease, so that nobody waits. */
  async abandon(key: string): Promise<void> {
    await this.keys.set(key, this.#owner, { ttl: LIFE_MS - WAIT_MS, ...REPLACING });
  }
}
