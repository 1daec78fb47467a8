/**
 * Tells which requests keep a lease alive: that of a lock, a load or a watch. In a process that computes, each
 * iteration of the event loop that they wait uses up a large part of the lease. They may overtake other requests, since
 * they change no value, and their senders repeat them if they are lost.
 */

import { Opcode, RequestFlag } from '../../protocol/index.js';
import { LOCK_MARK } from '../base/reserved.js';
import type { Draft } from '../calls/request.js';

/** A renewal that no connection has had yet. */
export interface UnsentRenewal {
  readonly result: Promise<unknown>;
  beforeWrite?: () => void;
}

const OF_LOAD = RequestFlag.LEASE | RequestFlag.RENEW;
const OF_LOCK = RequestFlag.PROTECT | RequestFlag.IF_VERSION;

/** Hot path: at most three comparisons for an ordinary request. */
export function isRenewal({ opcode, flags, key }: Draft): boolean {
  if (opcode === Opcode.GET) return (flags & OF_LOAD) === OF_LOAD;
  if (opcode !== Opcode.SET) return opcode === Opcode.WATCH;
  // The other keys of a lock have a suffix after the hash tag.
  return (flags & OF_LOCK) === OF_LOCK && typeof key === 'string' && key.endsWith('}') && key.includes(LOCK_MARK);
}
