/** The client's errors: one class with stable codes. */

import { queueMicrotask } from './timers.js';

/** The codes, and whether the same call may succeed later. */
const IS_RETRYABLE = {
  INVALID_ARGUMENT: false,
  INVALID_KEY: false,
  INVALID_VALUE: false,
  VALUE_TOO_LARGE: false,
  NOT_A_NUMBER: false,
  OVERFLOW: false,
  NOT_TEXT: false,
  WRONG_TYPE: false,
  UNSAFE_INTEGER: false,
  CORRUPT_VALUE: false,
  VALUE_LOST: true,
  DEADLINE: true,
  ABORTED: false,
  CLOSED: false,
  UNREACHABLE: true,
  CONNECTION_LOST: true,
  QUEUE_FULL: true,
  BUSY: true,
  MOVED: true,
  OUT_OF_MEMORY: true,
  PROTECTED_FULL: true,
  UNSUPPORTED: false,
  NOT_READY: true,
  NOT_ENOUGH_REPLICAS: true,
  REFUSED: false,
  PROTOCOL: false,
  LOADS_FULL: true,
  LOAD_DEADLINE: true,
  LOAD_CYCLE: false,
  LOAD_CONFLICT: true,
  LOCK_TIMEOUT: true,
  LOCK_LOST: false,
};

/**
 * - `INVALID_ARGUMENT`: the call can never work: a wrong option, `set(key, undefined)`, a value that cannot be stored.
 * - `INVALID_KEY`: an empty key or channel name, or one longer than 65,535 bytes.
 * - `INVALID_VALUE`: the loader of getOrSet returned a value that fails `validate`. `cause` has a schema's issues.
 * - `VALUE_TOO_LARGE`: the value exceeds the limit of the cluster or of `largeValues`, or is too large when
 * decompressed.
 * - `NOT_A_NUMBER`: the value to increment is not an integer.
 * - `OVERFLOW`: the result of an increment would leave the signed 64-bit range.
 * - `NOT_TEXT`: the value to append to is neither a string nor bytes, or is compressed or large; the value of
 *   getStream is neither a string nor bytes.
 * - `WRONG_TYPE`: the key holds a Redis set, hash or sorted set, which only Redis clients can read.
 * - `UNSAFE_INTEGER`: increment by a number ran, and its result is not a safe integer: use bigints. `maybeApplied` is
 *   true.
 * - `CORRUPT_VALUE`: the stored value cannot be decoded.
 * - `VALUE_LOST`: a large value was replaced, deleted or evicted while its stream was being read.
 * - `DEADLINE`: no response within `deadlineMs`.
 * - `ABORTED`: the caller's signal fired; `cause` is its reason.
 * - `CLOSED`: the client was closed.
 * - `UNREACHABLE`: no node could be reached in time, or not the one that the call needs.
 * - `CONNECTION_LOST`: the connection broke before the response came: the client's, or one between nodes.
 * - `QUEUE_FULL`: the node is overloaded, or this client has too many requests or bytes for it. Nothing was sent.
 * - `BUSY`: the node is overloaded, and retries were used up.
 * - `MOVED`: the key's leader was still unknown at the deadline.
 * - `OUT_OF_MEMORY`: the node found no memory for the write, or lost chunks of a large value before all were written.
 * - `PROTECTED_FULL`: the write did not run, since the node's protected share or its reserve has no room for it.
 * - `UNSUPPORTED`: the seeds are too old for this client, or the in-memory node lacks a feature that the call needs.
 *   The call did not run.
 * - `NOT_READY`: at the deadline the key's leader was still taking over, cut off from its peers, or gone, and no
 *   replicas could respond. A write did not run, unless `maybeApplied` is true.
 * - `NOT_ENOUGH_REPLICAS`: too few copies acknowledged the write in time; or, if `maybeApplied` is false, too
 *   few copies were reachable for the requested level, and nothing was done.
 * - `REFUSED`: the node refused the request; the message says why.
 * - `PROTOCOL`: the server is no Henge node of a known version, or the login or the TLS handshake has failed.
 * - `LOADS_FULL`: `loadsMax` loaders of getOrSet are already running in this process.
 * - `LOAD_DEADLINE`: the loader of getOrSet did not end within `loadDeadlineMs`.
 * - `LOAD_CYCLE`: the loader of getOrSet waits for its own key, directly or through other loaders.
 * - `LOAD_CONFLICT`: a loaded value was not stored, and the one in its place may be older. It takes a failover.
 * - `LOCK_TIMEOUT`: the lock was not free within `wait`.
 * - `LOCK_LOST`: the lock ended before its release, so another holder may have worked at the same time.
 */
export type HengeErrorCode = keyof typeof IS_RETRYABLE;

/** A stack trace costs more than several requests. In a burst of errors only the first ones get one. */
const TRACES_MAX = 64;
let errorsInBurst = 0;

function isInBurst(): boolean {
  if (errorsInBurst === 0) queueMicrotask(endBurst);
  return ++errorsInBurst > TRACES_MAX;
}

function endBurst(): void {
  errorsInBurst = 0;
}

/** The error of every call that fails. Only the own error of a loader or a lock's callback passes through unchanged. */
export class HengeError extends Error {
  /** The same in all copies of this class that a bundler makes. */
  override readonly name = 'HengeError';
  /** The same call may succeed later. Look at `maybeApplied` before repeating a write. */
  readonly retryable: boolean;
  /** The write may have been applied despite the error. Always false for reads. */
  readonly maybeApplied: boolean;
  /** The request that failed, such as 'get' or 'set'. Methods like `getOrSet` and `take` make several. */
  declare readonly operation?: string;
  /** The name of the node that the request was last meant for, if it got that far. */
  declare readonly node?: string;
  /** The address of that node. */
  declare readonly address?: string;
  /** The key with its namespace, or a lock's name. It may be secret, so it is not enumerable, and loggers skip it. */
  declare readonly key?: string | Uint8Array;

  constructor(
    /** What went wrong. Codes are stable, and messages are not. */
    readonly code: HengeErrorCode,
    message: string,
    options: {
      maybeApplied?: boolean;
      cause?: unknown;
      operation?: string | undefined;
      node?: string | undefined;
      address?: string | undefined;
      key?: string | Uint8Array | undefined;
    } = {},
  ) {
    const { stackTraceLimit } = Error;
    // An assignment would throw where `Error` is frozen.
    const isUntraced = isInBurst() && Reflect.set(Error, 'stackTraceLimit', 0);
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    if (isUntraced) Error.stackTraceLimit = stackTraceLimit;
    this.retryable = IS_RETRYABLE[code];
    this.maybeApplied = options.maybeApplied ?? false;
    const inner = options.cause instanceof HengeError ? options.cause : undefined;
    const { operation = inner?.operation, node = inner?.node, address = inner?.address, key = inner?.key } = options;
    if (operation !== undefined) this.operation = operation;
    if (node !== undefined) this.node = node;
    if (address !== undefined) this.address = address;
    if (key !== undefined) Object.defineProperty(this, 'key', { value: key, writable: true, configurable: true });
  }
}

/**
 * Makes `instanceof HengeError` true also for errors of other copies of this module, which bundlers and hot reloads
 * make. An app's subclasses inherit this function, and stand for their own errors only.
 */
Object.defineProperty(HengeError, Symbol.hasInstance, {
  value(this: unknown, value: unknown): boolean {
    if (this !== HengeError) return Function.prototype[Symbol.hasInstance].call(this, value);
    return value instanceof Error && value.name === 'HengeError' && 'maybeApplied' in value;
  },
});

export const wrongArgument = (message: string): HengeError => new HengeError('INVALID_ARGUMENT', message);

export const closedError = (): HengeError => new HengeError('CLOSED', 'the client is closed');

/** The error of a step, as the error of the whole call. */
export function reported(error: unknown, maybeApplied: boolean): unknown {
  if (!(error instanceof HengeError) || error.maybeApplied === maybeApplied) return error;
  const message =
    error.message + (maybeApplied && error.retryable ? '; an earlier request of this call may have run' : '');
  return new HengeError(error.code, message, { maybeApplied, cause: error });
}
