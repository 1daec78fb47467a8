/** The keys of a lock (docs/internals/protocol.md, section 7). They hold plain text, and bypass the near cache. */

import { slotOf } from '../../ring/index.js';
import { LOCK_MARK } from '../base/reserved.js';
import { type Cluster, type Entry, Level, ResultKind } from '../requests/cluster.js';
import type { LockEnvironment } from './environment.js';

export { LOCK_MARK };

/** Follows the lock's key in the key of its queue. */
export const QUEUE_SUFFIX = ':queue';

/** The key that says who holds the lock. The lock's other keys begin with it, so its hash tag puts all in one slot. */
export const lockKeyOf = (name: string): string => `${name}${LOCK_MARK}${slotOf(name)}}`;

/** The parts that all locks of a client share. */
export interface LockParts extends LockEnvironment {
  readonly cluster: Cluster;
  /** The deadline of each request. */
  readonly deadlineMs: number;
  /** The fields `client`, `host` and `pid` of a record, as JSON without braces. */
  readonly ownerJson: string;
  /** Names an acquisition or a ticket, uniquely among all clients. */
  newId(): string;
}

export function readText({ cluster, deadlineMs }: LockParts, key: string, level: number = Level.LEADER) {
  const how = { as: ResultKind.ENTRY, deadlineMs, level, mustLast: level === Level.QUORUM };
  return cluster.read(key, how) as Promise<Entry<string> | undefined>;
}
