/** A workload as it was read and checked, and the operations that a plan makes of it. */
import type { AckLevel, ReadLevel } from '../../client/index.js';

export const OPERATION_KINDS = ['get', 'set', 'delete', 'increment', 'getMany', 'touch', 'getOrSet'] as const;
export type OperationKind = (typeof OPERATION_KINDS)[number];

export const isRead = (kind: OperationKind | undefined): boolean => kind === 'get' || kind === 'getMany';

/** Bounds the memory that values by size are cut from. */
export const VALUE_BYTES_MAX = 64 * 1_024 * 1_024;

export interface Workload {
  /** The preset's name or the file's absolute path. Another process passes it to `loadWorkload`. */
  readonly source: string;
  /** Text from the user's file, as is the description: escape both. */
  readonly name: string;
  readonly description: string;
  /** Stands for the workload in the ids of a report: a preset's first name, or else `name`. */
  readonly id: string;
  /** Sentences on how a trace was read, with text from its file. The description ends with them. */
  readonly traceNotes?: readonly string[];
  /** Those of the notes that limit what a replay proves. They stand beside its verdict. */
  readonly traceCaveats?: readonly string[];
  readonly keys: number;
  /** Calls per second of an open loop. Without it, the loop is closed. */
  readonly rate?: number;
  readonly inFlight?: number;
  /** Shares that add up to 1. */
  readonly mix: Mix;
  /** Keys of one `getMany`. */
  readonly batch: number;
  readonly distribution: Distribution;
  /** Always above 0, so that the keys of an interrupted run expire. */
  readonly ttlMs: Range;
  readonly values: Values;
  /** The client's levels, unless flags name others. */
  readonly levels?: { readonly ack?: AckLevel; readonly read?: ReadLevel };
  /** Each value is written with `perKey` out of `count` tags. A key always gets the same ones. */
  readonly tags?: { readonly count: number; readonly perKey: number };
}

export type Mix = Readonly<Partial<Record<OperationKind, number>>>;

/** Both ends are included. */
export interface Range {
  readonly min: number;
  readonly max: number;
}

export type Distribution =
  | { readonly kind: 'uniform' }
  | { readonly kind: 'zipf'; readonly exponent: number }
  | { readonly kind: 'hot'; readonly keyShare: number; readonly callShare: number }
  | ({ readonly kind: 'trace' } & TracedRequests);

export interface TracedRequests {
  /** The requested keys, numbered from 0 by their first request. */
  readonly items: Uint32Array;
  /** The file has more requests than were read. */
  readonly isCut: boolean;
  /** Without it, every request is a `getOrSet` with the workload's TTL. */
  readonly script?: Script | undefined;
}

/** The operations of a trace. */
export interface Script {
  /** For each of `items`: an index into `OPERATION_KINDS`, or `SAME_CALL`. */
  readonly kinds: Uint8Array;
  /** For each of `items`. 0 stands for the workload's TTL. */
  readonly ttlsMs: Uint32Array;
  /** For each key: bits of `Trait`. */
  readonly traits: Uint8Array;
}

/** A further key of the `getMany` before it. */
export const SAME_CALL = 255;
/** A WARM key was in the cache when the trace began. A COUNTER is incremented somewhere in the trace. */
export const Trait = { WARM: 1, COUNTER: 2 } as const;

export type Values =
  | { readonly kind: 'bytes' | 'text'; readonly bytes: Range }
  | { readonly kind: 'samples'; readonly samples: readonly unknown[] }
  /** Bytes, of the size that a trace gives each key. */
  | { readonly kind: 'traced'; readonly bytes: Uint32Array }
  /** Every key is a counter, which only `increment` writes. */
  | { readonly kind: 'counters' };

export interface Operation {
  readonly kind: OperationKind;
  /** For `getMany`, the first of `keys`. */
  readonly key: string;
  /** Empty, except for `getMany`. */
  readonly keys: string[];
  /** The value of `set`, or the one that `getOrSet` stores after a miss. */
  readonly value: unknown;
  /** Never 0. */
  readonly ttlMs: number;
  /** For `set` and `getOrSet` of a workload with tags. They begin with the prefix. */
  readonly tags?: readonly string[];
  /** The trace has ended and begun again, so this call says nothing about its hit ratio. */
  readonly isRepeat?: true;
}

export interface Plan {
  /** Writes every key once: by `set`, or by `increment` for counters. Of a trace, only the keys that predate it. */
  fill(): Iterable<Operation>;
  next(): Operation;
  /** The calls in this shard's first pass of a trace, and those that `next` has given, repeats included. */
  readonly pass?: { readonly requests: number; readonly sent: number };
}

/** The message is `file:line: cause`, ready to be printed. */
export class WorkloadError extends Error {
  override readonly name = 'WorkloadError';

  constructor(
    readonly file: string,
    readonly line: number | undefined,
    override readonly cause: string,
  ) {
    super(`${file}${line === undefined ? '' : `:${line}`}: ${cause}`);
  }
}
