/** The native worker's interface for single keys and requests (native/addon/worker_usage.cc). */

/** KeyFacts of native/commands/inspection.h. */
export interface NativeKeyFacts {
  readonly nowMs: number;
  readonly slotState: number;
  readonly isPresent: boolean;
  readonly isHidden: boolean;
  /** All zeros: none is remembered. */
  readonly version: Buffer;
  /** An index of MISS_CAUSES. */
  readonly cause: number;
  readonly removedAtMs: number;
  readonly isCleared: boolean;
  readonly hasEvictionGhost: boolean;
  readonly encoding: number;
  readonly valueBytes: number;
  readonly memoryBytes: number;
  readonly expiresAt: number;
  readonly isProtected: boolean;
  readonly wrapping: Buffer;
}

/** A request that has ended. `Bytes` is a Buffer from native code, and a character for each byte in JSON. */
export interface RequestLine<Bytes = Buffer> {
  readonly atMs: number;
  readonly microseconds: number;
  readonly command: string;
  readonly result: string;
  readonly client: string;
  readonly address: string;
  /** May be only its beginning. */
  readonly key: Bytes;
  readonly keyBytes: number;
}

export interface MonitoredRequests<Bytes = Buffer> {
  /** Where the next poll goes on. */
  readonly positions: Bytes;
  readonly lines: readonly RequestLine<Bytes>[];
  readonly dropped: number;
}

export interface SlowRequests<Bytes = Buffer> {
  /** The threshold; negative if no request counts as slow. */
  readonly microseconds: number;
  /** The newest first. */
  readonly lines: readonly RequestLine<Bytes>[];
}

export interface NativeInspection {
  /** Changes nothing, and is no use of the key. */
  inspect(key: Buffer): NativeKeyFacts;
  /** Makes all workers log the requests for a byteList() of prefixes for 3 s more. Empty `positions`: from now on. */
  monitor(prefixes: Buffer, positions: Buffer, linesMax: number): MonitoredRequests;
  slowRequests(): SlowRequests;
}
