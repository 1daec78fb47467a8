/**
 * All that a feature sees of the client's core. Tags, locks, large values, loading and the others say what they want
 * read or written, and the core routes, orders, retries and times the request. `npm run check` refuses any other import
 * from a feature into the core. Keys are whole, with their namespace's prefix.
 */

import type { ResponseFrame, Status, Version } from '../../protocol/index.js';
import type { Key } from '../base/key.js';
import type { Bulk, Found, ResultKind } from '../calls/call.js';
import type { Entry, Kept, Lease } from '../calls/response.js';
import type { Sharing } from '../calls/shared-reads.js';
import type { Freshness } from '../codec/codec.js';
import type { Topology } from '../routing/routes.js';
import type { Watcher } from '../routing/watches.js';

export type { Decoder, Reading } from '../calls/call.js';
export { Bulk, ResultKind } from '../calls/call.js';
export { purposeOf } from '../calls/request.js';
export { tokenOf } from '../calls/response.js';
export { ValueSizes } from '../calls/value-sizes.js';
export { CORRECTIONS } from '../connection/read-reports.js';
export { SILENCE_MS_MAX } from '../routing/watches.js';
export type { Entry, Found, Kept, Lease, Sharing, Topology, Watcher };

/** A method that returns a promise rejects instead of throwing. A client that is being closed still serves them. */
export interface Cluster {
  read(key: Key, how: LoadRead): Promise<Freshness | Lease>;
  read<K extends keyof Results>(key: Key, how: Read<K>): Promise<Results[K]>;
  write<C extends Change>(key: Key, change: C, how: Write): Promise<Outcomes[C['kind']]>;
  /** Sends a request without a key to one member. */
  ask(node: string, query: Query): Promise<ResponseFrame>;
  /** Tells the node that responds at this level how reads of the key have ended, if it can be told. */
  report(key: Key, purpose: number, how: { readonly reads?: number; readonly level?: number }): void;
  /** The watcher's first event is a gap, which comes as soon as nothing is missed. Returns a function that ends it. */
  watch(watcher: Watcher): () => void;
  /** Waits until the topology is known; with `isAnew`, asks a node for it. */
  refresh(deadlineMs: number, isAnew?: boolean): Promise<Topology>;
  readonly view: View;
  readonly clock: Clock;
}

export interface View {
  /** These two are undefined until a node has responded. */
  readonly topology: Topology | undefined;
  readonly valueBytesMax: number | undefined;
  readonly failoverMs: number;
  leaderOf(key: Key): string | undefined;
  /**
   * - `cutOff`: the client reaches no node.
   * - `short`: too few members are there for `quorum`.
   * - `mayLackMajority`: most copies of some key may be away.
   */
  is(state: 'cutOff' | 'short' | 'mayLackMajority'): boolean;
  /** The key's leader is known to be down or silent. */
  is(state: 'inDoubt', key: Key): boolean;
  /** `idle`: it leads nothing. `slow`: another member should get a request that any can serve. `far`: over 5 ms. */
  is(state: 'idle' | 'slow' | 'far' | 'doubtful', node: string): boolean;
}

/** Milliseconds on the clock of deadlines. */
export interface Clock {
  readonly now: number;
  /** The time that a call has for a further request; 0 or less if it has none. */
  msLeft(deadlineAt: number): number;
  /** Repeats upkeep without keeping the process alive. Returns a function that ends it. */
  every(ms: number, run: () => void): () => void;
}

/** Besides the levels of base/call-options.ts. Both are `quorum` while enough copies are there. */
export const Level = {
  /** `primary` for a read, and `one` for a write. */
  LEADER: 0,
  QUORUM: 1,
  NEAREST: 2,
  /** A read that otherwise takes the leader's word. */
  BEST: -1,
  /** A read that does so only in a cluster of one node, and never waits for absent copies. */
  MAJORITY: -2,
} as const;

/** A request has a deadline of its own, or the rest of its call's. */
export type Sending = (
  | { readonly deadlineMs: number }
  | { readonly deadlineMs?: never; readonly deadlineAt: number }
) & {
  /** Default: LEADER. */
  readonly level?: number | undefined;
  /** Beside nodes of 0.7.0 it gets the level that outlasts a failover there (routing/old-nodes.ts). */
  readonly mustLast?: boolean | undefined;
  /** It is one of many requests, which wait for room. `crowd`: it does so only while its node's pipeline is crowded. */
  readonly bulk?: Bulk | 'crowd' | undefined;
  /** It is an app's call: it keeps its key's order, a read may be hedged, and a write invalidates the near cache. */
  readonly isOrdered?: boolean | undefined;
  /** Aborts an ordered request. */
  readonly signal?: AbortSignal | undefined;
};

export type Read<K> = Sending & {
  readonly as: K;
  /** `wrapper`: only the tags, the freshness or the head of a large value. Default: `value`. */
  readonly want?: 'value' | 'wrapper' | 'nothing' | undefined;
  /** A Found also gets its version and time to live. */
  readonly isVersioned?: boolean | undefined;
  /** `take`: a missing key, or any without its value, gives its fill lease. The others are for the lease's holder. */
  readonly lease?: 'take' | 'renew' | 'giveBack' | undefined;
  /** The lease comes with its moment. */
  readonly wantsMoment?: boolean | undefined;
  /** Default: OWN, which counts as neither hit nor miss. */
  readonly purpose?: number | undefined;
  /** Lets the feature's callers share this read until it is sent. Not for an ordered read. */
  readonly sharing?: Sharing | undefined;
};

/** The ordered read of getOrSet, which takes the fill lease with its moment. One shape keeps this hot path fast. */
export interface LoadRead {
  readonly as: typeof ResultKind.FRESHNESS;
  readonly deadlineMs: number;
  readonly level: number;
  readonly purpose: number;
  readonly bulk: Bulk | undefined;
}

export interface Results {
  [ResultKind.VALUE]: unknown;
  [ResultKind.ENTRY]: Entry<unknown> | undefined;
  [ResultKind.LEASE]: Lease;
  [ResultKind.KEPT]: Kept | Lease;
  [ResultKind.FOUND_BYTES]: Found | Lease;
}

/** A time to live of 0 is none. That of an append is for a key that it creates. */
export type Change =
  | {
      readonly kind: 'set' | 'append' | 'lock';
      /** Text, or bytes with their encoding. */
      readonly value: string | { readonly encoding: number; readonly bytes: Uint8Array };
      readonly ttlMs: number;
      readonly keepsTtl?: boolean | undefined;
      readonly isProtected?: boolean | undefined;
    }
  | { readonly kind: 'touch'; readonly ttlMs: number }
  | { readonly kind: 'delete' }
  | { readonly kind: 'unlock' };

export type Write = Sending & {
  /** `present` is for an append. `isMoment`: any older version will do. Default: the write has no condition. */
  readonly if?: 'absent' | 'present' | { readonly version: Version; readonly isMoment?: boolean } | undefined;
  /** If the version does not hold, it rejects with LOAD_CONFLICT, unless the key's data is known to be newer. */
  readonly supersedes?: boolean | undefined;
  /** It invalidates nothing in other regions. */
  readonly isLocal?: boolean | undefined;
  /** For the renewal of a lock: called right before it is first written to a socket, if that is known. */
  readonly onRenewal?: (() => void) | undefined;
};

/** Undefined or false: a condition did not hold, or the key is missing. */
export interface Outcomes {
  set: Version | undefined;
  append: { readonly version: Version; readonly length: number } | undefined;
  /** It is a set if the key is absent and its queue is empty. Otherwise the status is EXISTS or QUEUED. */
  lock: Version | Status;
  touch: boolean;
  delete: boolean;
  /** The length of the lock's queue. */
  unlock: number | undefined;
}

/** A scan or a clear takes steps. The first has the cursor 0, and each response has that of the next. */
export type Query = { readonly deadlineMs: number } & (
  | { readonly kind: 'ping' }
  | { readonly kind: 'operate'; readonly command: object }
  | { readonly kind: 'scan'; readonly prefix: Key; readonly cursor: bigint; readonly want: ScanWant }
  | ({ readonly kind: 'clear'; readonly cursor: bigint; readonly horizon: bigint } & Clearing)
);

/** `wrappers`: keys with tags or chunks are marked. `values`: a step's keys have at most some megabytes of values. */
export type ScanWant = 'keys' | 'wrappers' | 'values';

export interface Clearing extends Pick<Write, 'level' | 'isLocal'> {
  readonly prefix: Key;
  /** It repeats the clear of another region. */
  readonly isReplayed?: boolean;
  /** Called before the step fails, if its member has left the cluster meanwhile, even if it has joined again. */
  readonly onLeft?: () => void;
}
