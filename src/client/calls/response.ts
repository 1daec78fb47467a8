/** Turns a node's response into the caller's result, or its status into an error. */

import {
  Encoding,
  Hint,
  META_BYTES,
  Opcode,
  RESPONSE_HEADER_BYTES,
  RequestFlag,
  type ResponseFrame,
  readResponse,
  readVersion,
  responseFrame,
  Status,
  VERSION_BYTES,
  type Version,
} from '../../protocol/index.js';
import { HengeError, type HengeErrorCode } from '../base/errors.js';
import {
  decodeBigint,
  decodeInteger,
  decodeValueSoon,
  decodeWithFreshnessSoon,
  type Freshness,
  valueIfFresh,
} from '../codec/codec.js';
import { type Call, type Found, Mark, ReadFlag, type Reading, ResultKind } from './call.js';
import type { CopyResponse } from './copy-read.js';

/** A value with its version and remaining time to live. */
export interface Entry<T> {
  /** The stored value. */
  readonly value: T;
  /** The version of its last write, for `ifVersion`. */
  readonly version: Version;
  /** Milliseconds left; Infinity when it does not expire. */
  readonly ttlMs: number;
  /** The leader could not respond, so replicas did; or the read went without this client's unfinished writes. */
  readonly isDegraded: boolean;
  /** The tags that the value was stored with, if it has a stamp. */
  readonly tags?: readonly string[];
  /** True for a stale value, which only the option `stale` returns. */
  readonly isStale?: boolean;
}

/** The result of an increment, with the key's version and remaining time to live. */
export interface Count<N extends number | bigint> {
  /** The number after the increment. */
  readonly value: N;
  /** The version of this write, for `ifVersion`. */
  readonly version: Version;
  /** Milliseconds left; Infinity when the key does not expire. */
  readonly ttlMs: number;
}

/** A node's decision on who loads a missing or stale value (docs/internals/protocol.md, "Fill leases"). */
export interface Lease {
  /** Another caller is loading the value. */
  readonly isTaken: boolean;
  /** The token is the version of an item, and not that of a missing key. */
  readonly hasItem?: boolean;
  /** When the leader responded. A load that begins later wins over older data. */
  readonly moment?: Version | undefined;
  /**
   * Condition for storing the loaded value, so that it replaces no newer write. Undefined: the client cannot tell
   * whether the key has changed, and must not store the value.
   */
  readonly condition: { readonly ifVersion: Version } | { readonly ifAbsent: true } | undefined;
}

/** Every write, delete and clear of a key changes its token. */
export const tokenOf = ({ condition }: Lease): Version | undefined =>
  condition !== undefined && 'ifVersion' in condition ? condition.ifVersion : undefined;

/** A value that the near cache may keep. */
export interface Kept {
  readonly encoding: number;
  /** A copy, which may be a slice of Node's pool. */
  readonly bytes: Buffer;
  /** Milliseconds left; Infinity when it does not expire. */
  readonly ttlMs: number;
  /** The leader responded, not a replica. */
  readonly isFromLeader: boolean;
}

const ENCODING_AT = 6;

/** Statuses after which retry.ts decides whether a request is sent again. It did not run, unless it is IN_DOUBT. */
export const REFUSALS: ReadonlySet<number> = new Set([
  Status.MOVED,
  Status.BUSY,
  Status.NOT_READY,
  Status.NOT_IN_SYNC,
  Status.EXPIRED,
  Status.IN_DOUBT,
  Status.UNPROVEN,
]);

/**
 * Turns a response into the caller's result. Refusals do not come here: the pipeline reports them. `at` is the start of
 * the frame.
 *
 * Hot path: nothing is allocated but the value.
 * @throws HengeError for a value that cannot be decoded, or a status that is an error
 */
function readResult(call: Call, bytes: Buffer, at: number, end: number, deadlineAt: number): unknown {
  const valueAt = at + RESPONSE_HEADER_BYTES + (bytes[at + 7] as number);
  if (valueAt > end) throw new HengeError('PROTOCOL', `an answer's extras are longer than its ${end - at} bytes`);
  if (
    call.followUp?.isNeeded(call, bytes[at + 4] as number, bytes[at + 5] as number, bytes[at + ENCODING_AT] as number)
  ) {
    return call.followUp.run(call, bytes, at);
  }
  if (bytes[at + 4] === Status.OK) {
    if (call.decoder?.opens(bytes[at + ENCODING_AT] as number, call.resultKind) && OPENED.has(call.resultKind)) {
      return openLater(call, foundOf(bytes, at, valueAt, end), deadlineAt);
    }
    switch (call.resultKind) {
      case ResultKind.FOUND_BYTES:
        return foundOf(bytes, at, valueAt, end);
      case ResultKind.KEPT:
        return keptOf(bytes, at, valueAt, end);
      case ResultKind.VALUE:
        return decodeValueSoon(bytes[at + ENCODING_AT] as number, bytes, valueAt, end);
      case ResultKind.FRESHNESS:
        return freshnessOf(bytes[at + ENCODING_AT] as number, bytes, valueAt, end);
      case ResultKind.LEASE:
        return leaseOf(bytes, at);
      case ResultKind.DONE:
        return undefined;
      case ResultKind.FOUND:
        return true;
      case ResultKind.NUMBER:
        return numberOf(bytes, valueAt, end);
      case ResultKind.BIGINT:
        return decodeBigint(bytes, valueAt, end);
      case ResultKind.LENGTH:
        return bytes.subarray(valueAt, end).readUInt32LE();
      case ResultKind.TTL:
        return ttlMsOf(bytes, metaAt(bytes, at));
      case ResultKind.ENTRY:
        return entryOf(bytes, at, valueAt, end);
      case ResultKind.STORED:
      case ResultKind.LOCKED:
        return readVersion(bytes, metaAt(bytes, at));
      case ResultKind.COUNT:
        return countOf(numberOf(bytes, valueAt, end), bytes, metaAt(bytes, at));
      case ResultKind.BIGINT_COUNT:
        return countOf(decodeBigint(bytes, valueAt, end), bytes, metaAt(bytes, at));
    }
  }
  if (bytes[at + 4] === Status.NOT_FOUND && call.resultKind === ResultKind.VALUE)
    return call.opcode === Opcode.GET && (call.flags & RequestFlag.LEASE) !== 0 ? leaseOf(bytes, at) : undefined;
  if (bytes[at + 4] === Status.NOT_FOUND && LEASED.has(call.resultKind)) return leaseOf(bytes, at);
  return readOther(call, readResponse(bytes, at));
}

/** Whether the value behind this response header is the result as it stands, and has only one caller. */
export function isPlainBytes(call: Call, header: DataView): boolean {
  const isBytes = header.getUint8(4) === Status.OK && header.getUint8(ENCODING_AT) === Encoding.BYTES;
  return isBytes && call.resultKind === ResultKind.VALUE && call.sharers === undefined;
}

const OPENED: ReadonlySet<ResultKind> = new Set([
  ResultKind.VALUE,
  ResultKind.ENTRY,
  ResultKind.FRESHNESS,
  ResultKind.FOUND,
  ResultKind.TTL,
]);

/** The decoder runs in a microtask, when the connection has finished with its responses. */
function openLater(call: Call, found: Found, deadlineAt: number): unknown {
  const isRead = call.opcode === Opcode.GET;
  if (!isRead && call.resultKind !== ResultKind.VALUE) return true;
  const reading: Reading = {
    key: Buffer.from(call.key),
    level: isRead ? call.level : 0,
    want: isRead && (call.flags & RequestFlag.NO_VALUE) !== 0 ? 'wrapper' : 'value',
    isVersioned: isRead && (call.flags & RequestFlag.WANT_META) !== 0,
    resultKind: call.resultKind,
    purpose: call.purpose,
    deadlineAt,
  };
  return Promise.resolve().then(() => call.decoder?.open(found, reading));
}

function foundOf(bytes: Buffer, at: number, valueAt: number, end: number): Found {
  const encoding = bytes[at + ENCODING_AT] as number;
  const copy = Buffer.allocUnsafe(end - valueAt);
  bytes.copy(copy, 0, valueAt, end);
  if (valueAt - at < RESPONSE_HEADER_BYTES + META_BYTES) return { encoding, bytes: copy };
  const meta = at + RESPONSE_HEADER_BYTES;
  const isDegraded = ((bytes[at + 5] as number) & Hint.DEGRADED) !== 0;
  return { encoding, bytes: copy, version: readVersion(bytes, meta), ttlMs: ttlMsOf(bytes, meta), isDegraded };
}

/** Hot path of a miss in the near cache: one copy, and no version. */
function keptOf(bytes: Buffer, at: number, valueAt: number, end: number): Kept {
  const copy = Buffer.allocUnsafe(end - valueAt);
  bytes.copy(copy, 0, valueAt, end);
  const ttlMs = ttlMsOf(bytes, metaAt(bytes, at));
  const isFromLeader = ((bytes[at + 5] as number) & (Hint.DEGRADED | Hint.LACKING)) === 0;
  return { encoding: bytes[at + ENCODING_AT] as number, bytes: copy, ttlMs, isFromLeader };
}

/** The Freshness of a value, or a promise of it. Hot path: a plain value is decoded in place. */
function freshnessOf(encoding: number, bytes: Buffer, from: number, to: number): unknown {
  const isPlain = encoding !== Encoding.FRESH_UNTIL && (encoding & Encoding.COMPRESSION_MASK) === 0;
  if (!isPlain) return decodeWithFreshnessSoon(encoding, bytes.subarray(from, to));
  const value = decodeValueSoon(encoding, bytes, from, to);
  return { value, freshUntil: Number.POSITIVE_INFINITY, plainBytes: to - from };
}

/** Completes a call with a response that did not come to the call's own request. */
export function respondWith(call: Call, response: Parameters<typeof responseFrame>[0]): void {
  const frame = responseFrame(response);
  complete(call, frame, 0, frame.length);
}

/** Completes a call with the response in bytes [at, end). Each of its callers gets a value of its own. Hot path. */
export function complete(call: Call, bytes: Buffer, at: number, end: number): void {
  call.responseEncoding = bytes[at + ENCODING_AT] as number;
  try {
    call.succeed(readResult(call, bytes, at, end, call.deadlineAt));
  } catch (error) {
    call.fail(asError(error));
  }
  if (call.sharers === undefined) return;
  for (const sharer of call.sharers.splice(0)) {
    try {
      sharer.resolve(readResult(call, bytes, at, end, sharer.deadlineAt ?? call.deadlineAt));
    } catch (error) {
      sharer.reject(asError(error));
    }
  }
}

const asError = (error: unknown): Error => (error instanceof Error ? error : new HengeError('PROTOCOL', String(error)));

function readOther(call: Call, frame: ResponseFrame): unknown {
  const { status } = frame;
  if (status === Status.OK) return copyOf(frame);
  if (call.resultKind === ResultKind.LOCKED && (status === Status.EXISTS || status === Status.QUEUED)) return status;
  if (status === Status.VERSION_MISMATCH && call.is(Mark.SUPERSEDES) && (frame.hints & Hint.NEWER) === 0) {
    const message = 'the key has changed during the load, and its node cannot tell which value is newer';
    throw new HengeError('LOAD_CONFLICT', message);
  }
  const isUnmet = CONDITIONAL.has(call.resultKind) && (status === Status.EXISTS || status === Status.VERSION_MISMATCH);
  if (status !== Status.NOT_FOUND && !isUnmet) throw errorOf(status, frame.value.toString(), call);
  if (call.isPart || call.resultKind === ResultKind.OUTCOME) return copyOf(frame);
  return call.resultKind === ResultKind.FOUND ? false : undefined;
}

const CONDITIONAL: ReadonlySet<ResultKind> = new Set([
  ResultKind.OUTCOME,
  ResultKind.STORED,
  ResultKind.FOUND,
  ResultKind.LENGTH,
]);

const LEASED: ReadonlySet<ResultKind> = new Set([
  ResultKind.FRESHNESS,
  ResultKind.LEASE,
  ResultKind.KEPT,
  ResultKind.FOUND_BYTES,
]);

/** The result of a read whose key is missing, without a fill lease. */
export function missOf(kind: ResultKind): Lease | false | undefined {
  if (LEASED.has(kind)) return { isTaken: false, condition: undefined };
  return kind === ResultKind.FOUND ? false : undefined;
}

/** Marks the result of a read that may lack a write. */
export function asDegraded(kind: ResultKind, result: unknown): unknown {
  if (result === undefined || (kind !== ResultKind.ENTRY && !LEASED.has(kind))) return result;
  // A loaded value would wait behind that write, only to be refused.
  if ('condition' in (result as object)) return missOf(kind);
  return { ...result, ...(kind === ResultKind.KEPT ? { isFromLeader: false } : { isDegraded: true }) };
}

/** Whether the node has left a write with Mark.NEEDS_ORDER to its key's queue. A take may need its two steps. */
export const isOutOfTurn = ({ opcode }: Call, status: number, hints: number): boolean =>
  status === Status.OUT_OF_TURN ||
  (status === Status.EXISTS && opcode === Opcode.DELETE && (hints & Hint.DESCRIBED) === 0);

/** The Entry of a response, or a promise of it; undefined if the value is stale. Hot path of sessions. */
function entryOf(bytes: Buffer, at: number, valueAt: number, end: number): unknown {
  const version = readVersion(bytes, metaAt(bytes, at));
  const ttlMs = ttlMsOf(bytes, at + RESPONSE_HEADER_BYTES);
  const isDegraded = ((bytes[at + 5] as number) & Hint.DEGRADED) !== 0;
  const entry = (found: Freshness): Entry<unknown> | undefined =>
    valueIfFresh(found) === undefined ? undefined : { value: found.value, version, ttlMs, isDegraded };
  const found = freshnessOf(bytes[at + ENCODING_AT] as number, bytes, valueAt, end) as Freshness | Promise<Freshness>;
  return 'then' in found ? found.then(entry) : entry(found);
}

function numberOf(bytes: Buffer, from: number, to: number): number {
  const count = decodeInteger(bytes, from, to);
  return typeof count === 'number' ? count : safeNumber(count);
}

function countOf<N extends number | bigint>(value: N, bytes: Buffer, meta: number): Count<N> {
  return { value, version: readVersion(bytes, meta), ttlMs: ttlMsOf(bytes, meta) };
}

/** Where the version and time to live of the frame at `at` begin. @throws HengeError PROTOCOL if it lacks them */
function metaAt(bytes: Buffer, at: number): number {
  if ((bytes[at + 7] as number) >= META_BYTES) return at + RESPONSE_HEADER_BYTES;
  throw new HengeError('PROTOCOL', 'an answer lacks the version that was asked for');
}

function ttlMsOf(bytes: Buffer, meta: number): number {
  const at = meta + VERSION_BYTES;
  return bytes.readUInt32LE(at) + bytes.readUInt32LE(at + 4) * 2 ** 32 || Number.POSITIVE_INFINITY;
}

const copyOf = (frame: ResponseFrame): ResponseFrame => ({
  ...frame,
  extras: Buffer.from(frame.extras),
  value: Buffer.from(frame.value),
});

/** Hot path of a miss of getOrSet. */
function leaseOf(bytes: Buffer, at: number): Lease {
  const isFound = bytes[at + 4] === Status.OK;
  const hints = bytes[at + 5] as number;
  const isTaken = (hints & Hint.LOADING) !== 0;
  const ttlMs = (bytes[at + 7] as number) < META_BYTES ? undefined : ttlMsOf(bytes, at + RESPONSE_HEADER_BYTES);
  // A node that gives no lease sends a token that lasts 1 ms, and that says nothing of the key.
  if (!isFound && ttlMs === 1) return { isTaken, condition: undefined };
  if (ttlMs !== undefined && (isFound || ttlMs !== Number.POSITIVE_INFINITY)) {
    const meta = at + RESPONSE_HEADER_BYTES;
    const hasMoment = (bytes[at + 7] as number) >= META_BYTES + VERSION_BYTES;
    const moment = hasMoment ? readVersion(bytes, meta + META_BYTES) : undefined;
    return { isTaken, condition: { ifVersion: readVersion(bytes, meta) }, hasItem: isFound, moment };
  }
  // There is no token if replicas responded, or if the user may only read.
  return { isTaken, condition: (hints & Hint.DEGRADED) === 0 ? { ifAbsent: true } : undefined };
}

export const copyResponseOf = (response: ResponseFrame): CopyResponse<ResponseFrame> => ({
  version: response.extras.length >= VERSION_BYTES ? readVersion(response.extras, 0) : '',
  isMiss: response.status !== Status.OK,
  isLacking: (response.hints & Hint.LACKING) !== 0,
  response,
});

/** The epoch of the copy that responded; 0 if the response does not contain it. */
export const epochOf = ({ extras }: ResponseFrame): number =>
  extras.length >= META_BYTES + 4 ? extras.readUInt32LE(META_BYTES) : 0;

/** @throws HengeError UNSAFE_INTEGER */
export function safeNumber(result: bigint): number {
  const number = Number(result);
  if (Number.isSafeInteger(number)) return number;
  const message = `the counter is now ${result}, beyond safe integers: increment by a bigint to work with it`;
  throw new HengeError('UNSAFE_INTEGER', message, { maybeApplied: true });
}

const MESSAGES: Readonly<Record<number, readonly [HengeErrorCode, string]>> = {
  [Status.EXISTS]: ['REFUSED', 'the key exists'],
  [Status.VERSION_MISMATCH]: ['REFUSED', 'the item has another version'],
  [Status.NOT_A_NUMBER]: ['NOT_A_NUMBER', 'cannot increment the key: its value is not an integer, or is one as text'],
  [Status.NOT_TEXT]: [
    'NOT_TEXT',
    'cannot append to the key: its value is neither a string nor bytes, or is compressed',
  ],
  [Status.OVERFLOW]: ['OVERFLOW', 'cannot increment the key: the result would leave the signed 64-bit range'],
  [Status.TOO_LARGE]: ['VALUE_TOO_LARGE', 'key and value can never fit on the node'],
  [Status.OUT_OF_MEMORY]: ['OUT_OF_MEMORY', 'the node found no memory for the write, which did not run'],
  [Status.PROTECTED_FULL]: [
    'PROTECTED_FULL',
    "cannot protect the key: the node's share (--max-protected) or its reserve is full; the write did not run",
  ],
  [Status.BUSY]: ['BUSY', 'the node is overloaded; the request did not run'],
  [Status.MOVED]: ['MOVED', 'the node does not lead the slot of this key; the request did not run'],
  [Status.EXPIRED]: ['DEADLINE', 'the deadline had passed before the node ran the request'],
  [Status.REFUSED]: ['REFUSED', 'the node refused the request'],
  [Status.NOT_ENOUGH_REPLICAS]: ['NOT_ENOUGH_REPLICAS', 'too few copies acknowledged the write in time'],
  [Status.NOT_READY]: [
    'NOT_READY',
    'the leader of this key was not ready within the deadline (see henge status); the request did not run',
  ],
  [Status.NOT_IN_SYNC]: ['NOT_READY', 'the replica that was asked may be missing writes'],
  [Status.IN_DOUBT]: ['CONNECTION_LOST', 'a connection between nodes broke while the write was under way'],
  [Status.UNPROVEN]: ['NOT_READY', 'the node could not tell when the call was made; the request did not run'],
  [Status.UNSUPPORTED]: [
    'UNSUPPORTED',
    'the node of this key lacks a feature that the request needs; the request did not run',
  ],
  [Status.PROTOCOL_ERROR]: ['PROTOCOL', 'the node reported a protocol error'],
};

/** The error for a status. `sentence` is the node's own explanation, or empty. */
export function errorOf(status: number, sentence: string, call: Call): HengeError {
  if (status === Status.NOT_READY && isAboveOne(call)) {
    const why = call.is(Mark.AWAITS_COPIES)
      ? "this level needs the key's value, and the nodes that have it are away (see henge status)"
      : 'too few copies could be reached for this level';
    return new HengeError('NOT_ENOUGH_REPLICAS', `${why}; the request did not run`);
  }
  const [code, message] = MESSAGES[status] ?? ['PROTOCOL', `the node answered with the unknown status ${status}`];
  const maybeApplied = call.isWrite && (status === Status.NOT_ENOUGH_REPLICAS || status === Status.IN_DOUBT);
  return new HengeError(code, sentence === '' || status === Status.MOVED ? message : sentence, { maybeApplied });
}

/** Whether the call needs a number of copies that no failover lowers. */
function isAboveOne(call: Call): boolean {
  return call.opcode === Opcode.GET ? call.level === ReadFlag.QUORUM : call.isWrite && call.level > 0;
}

/** `cause`: why there is no connection. */
export const unsentError = (what: string, cause?: HengeError, code: HengeErrorCode = 'UNREACHABLE'): HengeError =>
  new HengeError(code, cause === undefined ? what : `${what}: ${cause.message}`, { cause });

/** No node can respond, and waiting would not help. */
export const unreachableError = (cause?: HengeError): HengeError =>
  unsentError('the client reaches no node that could answer, and goes on connecting', cause);

/** No response came in time. `isUnsent`: the request never left this process. */
export function deadlineError(call: Call, isUnsent: boolean, cause?: HengeError): HengeError {
  if (isUnsent) return unsentError('the request could not be sent within the deadline', cause);
  return new HengeError('DEADLINE', 'no answer came within the deadline', { maybeApplied: call.isWrite });
}

export const fullError = (what: string): HengeError =>
  new HengeError('QUEUE_FULL', `too many ${what} to one node: wait for answers before sending more`);

export const shedError = (): HengeError =>
  new HengeError('QUEUE_FULL', 'the node or its link is overloaded; the request was not sent');

export const lostError = (call: Call, error: HengeError): HengeError =>
  new HengeError('CONNECTION_LOST', error.message, { maybeApplied: call.isWrite, cause: error.cause });
