/**
 * Tests whether a node without links could open them. Members close the connections of a node that was given up, so
 * only the opening of a connection tells a firewall from that refusal.
 */

import { UNMEASURED_PROBE_MS } from '../health/timeouts.js';
import type { MemberRecord } from '../records.js';
import type { ControlEnv } from './env.js';

export class WaysOut {
  #triedAtMs = Number.NEGATIVE_INFINITY;
  /** When the last round began in which at most half of the dials failed. */
  #openAtMs = Number.NEGATIVE_INFINITY;

  constructor(private readonly env: Pick<ControlEnv, 'connects' | 'monoMs'>) {}

  /** Whether a round that began at `sinceMs` or later has succeeded. If not, begins the next one when that is due. */
  areOpen(members: readonly MemberRecord[], sinceMs: number): boolean {
    if (members.length === 0 || this.#openAtMs >= sinceMs) return true;
    const nowMs = this.env.monoMs();
    if (nowMs - this.#triedAtMs < UNMEASURED_PROBE_MS) return false;
    this.#triedAtMs = nowMs;
    let opened = 0;
    for (const member of members) {
      this.env.connects(member, UNMEASURED_PROBE_MS, (isOpen) => {
        if (isOpen && 2 * ++opened >= members.length) this.#openAtMs = nowMs;
      });
    }
    return false;
  }
}
