/**
 * The harm that a fault may do to callers, as docs/concepts/guarantees.md says. Any other harm is a
 * broken promise.
 *
 * - A write in flight when its node fell silent or died may fail, and says `maybeApplied`.
 * - No acknowledged set or delete is lost, at any level. A read at `primary` may lack one only in an outage.
 * - `quorum` needs a majority of the copies that the cluster is set to keep, dead or alive.
 * - Ordinary reads go on while the remaining copies include one of every acknowledged quorum.
 *
 * Every excuse is in test/support/excuses.ts, and rests on what the stage did. Henge's own reports, such as that it is
 * whole again, only end one earlier.
 */
import type { Fault, Harm } from '../../../rig/chaos/faults.js';
import type { Span } from '../../../rig/chaos/history.js';
import { Excuses } from '../../support/excuses.js';

const OF_NODES: readonly Harm[] = ['reconnect', 'division', 'isolation', 'congestion', 'silence', 'death', 'outage'];
const UNAVAILABLE = [
  'DEADLINE',
  'UNREACHABLE',
  'CONNECTION_LOST',
  'MOVED',
  'NOT_READY',
  'NOT_ENOUGH_REPLICAS',
  'LOCK_LOST',
  'LOCK_TIMEOUT',
];

export interface Failure extends Span {
  /** The feature that made the call, in a load with several. */
  readonly kind?: string | undefined;
  readonly isWrite: boolean;
  readonly level: string;
  readonly code: string;
  readonly maybeApplied: boolean;
  /** If the call began behind its client's unfinished or failed write of the key: until when it waited for that. */
  readonly heldUntilMs?: number | undefined;
}

export interface Circumstances {
  readonly faults: readonly Fault[];
  /** The number of copies that the cluster is set to keep. */
  readonly rf: number;
  /** When the cluster was whole again; Infinity if it never was. */
  readonly steadyMs: number;
  /** Codes with which writes may fail here although no fault explains it: in a cluster that fences. */
  readonly codesAllowed: readonly string[];
  /** The largest error of any node's clock. */
  readonly skewMs: number;
  /** The calls a second that a congested node cannot carry. Default 0. */
  readonly excessPerSecond?: number;
}

/** How long a busy machine may take to notice that a node is silent. */
const NOTICE_MS = 2_000;
/** A returned node holds all its copies again after this time. If it falls earlier, both falls count as one fault. */
const HEAL_MS = 15_000;
/** How long a read may take on a busy machine, once no write holds it up. */
const READ_MS = 500;
const NEAREST_LAG_MS_MAX = 2_000;
/** A run may shed this multiple of its excess. */
const SHED_FACTOR = 1.5;

export class Costs {
  readonly excuses = new Excuses();

  constructor(readonly circumstances: Circumstances) {}

  /** Excuses a read that lacks a write, if the read is below `quorum` and the write's copies may all be absent. */
  excusesOld(read: Span & { readonly level?: string }): boolean {
    return this.excuses.allow('absentQuorum', read.level !== 'quorum' && this.has('outage', read));
  }

  /** Whether a read at `nearest` may still lack the write. Two clocks may be off in opposite directions. */
  isWithinLag(write: Span, read: Span): boolean {
    return read.beganMs - write.endedMs <= NEAREST_LAG_MS_MAX + 2 * this.circumstances.skewMs;
  }

  /** Whether a fault of this kind lasted during the span, or ended just before it. */
  has(harm: Harm, { beganMs, endedMs }: Span): boolean {
    const { faults } = this.circumstances;
    return faults.some((each) => each.harm === harm && each.fromMs <= endedMs && each.untilMs + NOTICE_MS >= beganMs);
  }

  /** Whether a node or its network had an unhealed fault during the span, or just after it. */
  isNodeHarmed({ beganMs, endedMs }: Span): boolean {
    return this.#during({ beganMs, endedMs: endedMs + NOTICE_MS }, OF_NODES) > 0;
  }

  /** Whether a fault explains the failed call. */
  accountFor(failure: Failure): boolean {
    const { faults, codesAllowed, steadyMs, rf } = this.circumstances;
    const { excuses } = this;
    if (failure.beganMs >= steadyMs) return false;
    if (excuses.allow('fenced', failure.isWrite && codesAllowed.includes(failure.code))) return true;
    const wasHeld = failure.level === 'quorum' && (failure.heldUntilMs ?? -Infinity) >= failure.endedMs - READ_MS;
    if (excuses.allow('earlierWrite', wasHeld && codesAllowed.includes(failure.code))) return true;
    // A large value whose chunk was cut short is certainly not stored.
    const wasSent = failure.isWrite && (failure.maybeApplied || failure.kind === 'large');
    if (excuses.allow('brokenConnection', wasSent && faults.some((fault) => cutsShort(fault, failure)))) return true;
    const isUnconfirmed = wasSent && isLackOfCopies(failure.code);
    if (excuses.allow('changedLeader', isUnconfirmed && this.has('four-copies', failure) && this.isNodeHarmed(failure)))
      return true;
    if (this.#explainsForFeature(failure)) return true;
    const isInOutage = this.has('outage', failure) && UNAVAILABLE.includes(failure.code);
    if (excuses.allow(failure.level === 'quorum' ? 'awaitedCopies' : 'noLeader', isInOutage)) return true;
    const isCongested = this.has('congestion', failure) && UNAVAILABLE.includes(failure.code);
    if (excuses.allow('slowNode', isCongested)) return true;
    const isShed = failure.code === 'QUEUE_FULL' && !failure.maybeApplied;
    if (excuses.allow('shedCall', isShed && this.has('congestion', failure) && this.#mayShedMore())) return true;
    const majority = Math.floor(rf / 2) + 1;
    const left = rf - this.#during(failure, ['silence', 'death']);
    // Too few copies are left to include one of every acknowledged quorum, or no copy is left.
    if (excuses.allow('tooFewCopies', left < rf - majority + 1)) return true;
    const hasMajority = left >= majority && this.#during(failure, ['division', 'isolation']) === 0;
    return excuses.allow('tooFewCopies', failure.level === 'quorum' && !hasMajority && isLackOfCopies(failure.code));
  }

  #mayShedMore(): boolean {
    const { faults, excessPerSecond = 0 } = this.circumstances;
    const congestions = faults.filter(({ harm }) => harm === 'congestion');
    const ms = congestions.reduce((sum, { fromMs, untilMs }) => sum + untilMs - fromMs + NOTICE_MS, 0);
    return (this.excuses.counts.shedCall ?? 0) < (SHED_FACTOR * excessPerSecond * ms) / 1_000;
  }

  #explainsForFeature(failure: Failure): boolean {
    const { kind, code, maybeApplied } = failure;
    if (code === 'PROTECTED_FULL') {
      return this.excuses.allow(
        'protectedFull',
        ['protected', 'limits', 'regions'].includes(kind ?? '') && this.has('crowding', failure),
      );
    }
    // Chunks that get no protection may be evicted before the last one is written (docs/client/values.md#large-values).
    if (code === 'OUT_OF_MEMORY')
      return this.excuses.allow('protectedFull', kind === 'large' && this.has('crowding', failure));
    // A publisher keeps to a silent node for some seconds (docs/client/channels.md).
    return this.excuses.allow('lostMessage', kind === 'channels' && maybeApplied && this.has('silence', failure));
  }

  /** Counts the unhealed faults of these kinds at the time of the call. Each may take one copy of the key. */
  #during({ beganMs, endedMs }: Span, harms: readonly Harm[]): number {
    const { faults, steadyMs } = this.circumstances;
    return faults.filter(
      ({ harm, fromMs, untilMs, healedMs = steadyMs }) =>
        harms.includes(harm) && fromMs <= endedMs && Math.min(untilMs + HEAL_MS, healedMs) >= beganMs,
    ).length;
  }
}

const isLackOfCopies = (code: string): boolean => code === 'NOT_ENOUGH_REPLICAS' || code === 'DEADLINE';

/**
 * Whether the write was in flight when connections broke or fell silent, or when its node returned and dropped the old
 * ones.
 */
function cutsShort({ harm, fromMs, untilMs }: Fault, { code, beganMs, endedMs }: Failure): boolean {
  if (!OF_NODES.includes(harm) || (code !== 'CONNECTION_LOST' && code !== 'DEADLINE')) return false;
  return [fromMs, untilMs].some((edgeMs) => beganMs <= edgeMs + NOTICE_MS && endedMs >= edgeMs);
}
