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

export const KNOWN_REGRESSIONS: readonly KnownRegression[] = [
  {
    what: "a leader that stops reading from a slowed writer also stalls that client's reads and deletes",
    release: 'd5038ba3',
    condition: 'job-outruns-replica',
    callers: ['the client of job'],
    // The client takes such a leader for silent, and ends the connection.
    codes: ['DEADLINE', 'UNREACHABLE', 'CONNECTION_LOST'],
  },
  {
    what: "a leader that stops reading from a forwarder stalls the calls of all the forwarder's clients",
    release: 'd5038ba3',
    condition: 'job-during-join',
    callers: ['the client of forwarded-job', 'a forwarded client', 'a Redis client'],
    codes: ['DEADLINE', 'UNREACHABLE', 'CONNECTION_LOST'],
  },
];

export const explains = ({ callers, codes }: KnownRegression, { measure, today, released }: Excess): boolean =>
  measure === 'failures' &&
  today.side.nodes !== released.side.nodes &&
  callers.includes(today.caller) &&
  today.failures.every((code) => codes.includes(code));
