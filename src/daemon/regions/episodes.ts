/**
 * Logs each warning about other regions once when it begins, and once when it has ended. Gaps are left out, since the
 * relay logs each of them.
 */

import type { RegionWarning } from '../../status/region-warnings.js';
import type { Logger } from '../log/log.js';

/** A node that has just started needs a moment to read the relay's report. */
const BEGINS_AFTER_MS = 1_000;
/** A lag that hovers around its threshold is one episode. */
const ENDS_AFTER_MS = 3_000;

interface Episode {
  readonly warning: RegionWarning;
  readonly beganAtMs: number;
  readonly seenAtMs: number;
  readonly isLogged: boolean;
}

export class Episodes {
  readonly #episodes = new Map<string, Episode>();

  constructor(private readonly log: Pick<Logger, 'info' | 'warn'>) {}

  /** `warnings` are all that hold at this moment. */
  note(warnings: readonly RegionWarning[], nowMs: number): void {
    for (const warning of warnings) {
      const { code, subject, recovery, text, remedy } = warning;
      if (recovery === undefined) continue;
      const key = `${code} ${subject}`;
      const { beganAtMs = nowMs, isLogged = false } = this.#episodes.get(key) ?? {};
      const isDue = nowMs - beganAtMs >= BEGINS_AFTER_MS;
      if (isDue && !isLogged) this.log.warn({ event: 'region-warning', code, subject }, `${text}. ${remedy}`);
      this.#episodes.set(key, { warning, beganAtMs, seenAtMs: nowMs, isLogged: isDue });
    }
    for (const [key, { warning, seenAtMs, isLogged }] of this.#episodes) {
      if (nowMs - seenAtMs < ENDS_AFTER_MS) continue;
      this.#episodes.delete(key);
      const { code, subject, recovery } = warning;
      if (isLogged) this.log.info({ event: 'region-recovered', code, subject }, recovery);
    }
  }
}
