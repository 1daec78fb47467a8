/**
 * The state of slots on a node, and what the node knows of other nodes' copies. native/store/replication.h explains the
 * states and flags.
 */
import type { EpochReplicaSets } from '../ring/index.js';

/** The state of a slot on this node. */
export const SlotState = { NONE: 0, PRIMARY: 1, REPLICA: 2, JOINING: 3, FAILING_OVER: 4 } as const;
export type SlotState = (typeof SlotState)[keyof typeof SlotState];

/** Bits beside a slot's state. Some of them mean one thing on the slot's leader, and another thing elsewhere. */
export const SlotFlag = {
  POSSIBLE_LOSS: 1,
  DETACHED: 2,
  MERGING: 4,
  DEPOSED: 8,
  SEALED: 16,
  GIVEN: 32,
  GOAL_HEARD: 64,
  SETTLED: 128,
} as const;

/** An epoch, in the form in which the store installs it. */
export interface Installation extends Pick<EpochReplicaSets, 'replicaSetOf' | 'replicaSets' | 'roles'> {
  readonly epoch: number;
  readonly rf: number;
  /** While the replication factor changes: the factor by which settled slots count acknowledgements. */
  readonly settledRf?: number;
  /** The cluster begins with this epoch, so this memory may lead at once. */
  readonly isFounding: boolean;
}

/** What an installation took from a node that was given up (native/replication/standing.h). Zeros otherwise. */
export interface Installed {
  readonly droppedItems: number;
  /** With one copy: the items that stay, to be merged when the node gets their slots back. */
  readonly keptItems: number;
}

/** Slots as bits: slot s is bit s & 7 of byte s >> 3. */
export type SlotBits = Uint8Array;

/** What this node knows of another node's copies. */
export interface PeerBits {
  /** Slots in which the other node lacks writes that this node made as their leader. */
  readonly missed: SlotBits;
  /** Slots of which nothing is known, so that everything must be sent. A subset of `missed`. */
  readonly whole: SlotBits;
  /** Slots in which the other node was declared in sync. */
  readonly synced: SlotBits;
  /** The other node misses nothing older than this. Milliseconds of a version; Infinity when it misses nothing. */
  readonly sinceMs: number;
}

/** For every slot, what is known of its former leader. */
export interface Reigns {
  /** The former leader's number; 0: not known. */
  readonly leaders: Uint16Array;
  /** This node has all that the former leader wrote before this time of a version. VERSION_MS_MAX: all of it. */
  readonly heldUntilMs: Float64Array;
}

/** More milliseconds than any version has before the year 2527. */
export const VERSION_MS_MAX = 2 ** 44 - 1;

export interface PeerNews {
  /** When the peer was last heard, on the monotonic clock; 0: never. */
  readonly heardAtMs: number;
  /**
   * This node has everything that the peer wrote as leader before this, in slots for which this node was in sync.
   * Milliseconds of a version.
   */
  readonly watermarkMs: number;
}
