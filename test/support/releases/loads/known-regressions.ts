/**
 * Regressions that today's nodes are known to have. Each excuses only the failures that it names, and never a wrong
 * result. The comparison fails if one no longer shows, so its entry goes with its fix.
 */
import type { Excess } from './excess.js';

export interface KnownRegression {
  readonly what: string;
  /** The release that does not have it. */
  readonly release: string;
  readonly condition: string;
  readonly callers: readonly string[];
  readonly codes: readonly string[];
}

export const KNOWN_REGRESSIONS: readonly KnownRegression[] = [];

export const explains = ({ callers, codes }: KnownRegression, { measure, today, released }: Excess): boolean =>
  measure === 'failures' &&
  today.side.nodes !== released.side.nodes &&
  callers.includes(today.caller) &&
  today.failures.every((code) => codes.includes(code));
