/** The options of single calls, and the client's defaults for them. Features add options of their own. */

import { isVersion, localFlagOf, type Version } from '../../protocol/index.js';
import { checkOptions, levelOf, parseFlag, warnOfSurplus } from './arguments.js';
import type { WaitUntil } from './background.js';
import { wrongArgument } from './errors.js';
import { parseDeadline, parseTtl, type Ttl } from './times.js';

/**
 * Copies that must have a write before its promise resolves. 'one': a majority, or fewer while the cluster goes on
 * without failed nodes. 'quorum': always a majority. 'all': every copy.
 */
export type AckLevel = 'one' | 'quorum' | 'all';

/**
 * Copies that serve a read: the leader ('primary'), any copy in sync ('nearest'), or the leader once a majority
 * of the copies has the value ('quorum').
 */
export type ReadLevel = 'primary' | 'nearest' | 'quorum';

/** Options that every call takes. */
export interface CallOptions {
  /** Milliseconds of real time that the call may take, including retries. Default 1,000. */
  readonly deadlineMs?: number | undefined;
  /** Aborts the call. An aborted write may still have been applied. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Gets a promise for work that goes on after this call. Default: the client's `waitUntil`. Calls within a loader do
   * not inherit it.
   */
  readonly waitUntil?: WaitUntil | undefined;
}

/** Options of a read. */
export interface ReadOptions extends CallOptions {
  /** Copies that serve the read. Default: the client's `read`. A read with this option bypasses the near cache. */
  readonly read?: ReadLevel | undefined;
}

/** Options of a write. */
export interface WriteOptions extends CallOptions {
  /** Copies that must acknowledge the write. Default: the client's `ack`. */
  readonly ack?: AckLevel | undefined;
  /**
   * The write invalidates nothing in other regions, although its key is shared with them (docs/operating/regions.md).
   */
  readonly local?: boolean | undefined;
}

/** Options of a write that replaces the value. */
export interface StoreOptions extends WriteOptions {
  /** Time to live. Default: the `ttl` of the namespace or the client; without one the item never expires. */
  readonly ttl?: Ttl | undefined;
  /**
   * An existing item keeps its expiry and its protection. For a large value, pass `protect` again.
   */
  readonly keepTtl?: boolean | undefined;
  /**
   * Protects the item from eviction until it expires. Needs a ttl. Fails with PROTECTED_FULL if the node has reached
   * its limit of protected bytes.
   */
  readonly protect?: boolean | undefined;
  /** Stores the value only if the key is missing. */
  readonly ifAbsent?: boolean | undefined;
  /** Stores the value only if the item still has this version. If the key was missing, use `ifAbsent`. */
  readonly ifVersion?: Version;
}

/** Options of `delete`. */
export interface DeleteOptions extends WriteOptions {
  /** Deletes the item only if it still has this version. */
  readonly ifVersion?: Version;
}

/** @internal What an item must be for `touchIf`. */
export interface TouchCondition {
  readonly version: Version;
  /** True: only an item that is protected from eviction. */
  readonly mustBeProtected: boolean;
}

/** Options of `append` and of the counters, which create a missing key. */
export interface CreateOptions extends WriteOptions {
  /** Time to live if the key is created. An existing key keeps its own. */
  readonly ttl?: Ttl | undefined;
  /** Protects a key that is created from eviction until it expires. Needs a ttl. An existing key stays as it is. */
  readonly protect?: boolean | undefined;
  /** False: a missing key is not created, and the call resolves to undefined. */
  readonly create?: boolean | undefined;
}

/** Options of `increment`, `incrementEntry` and `decrement`. */
export interface IncrementOptions<N extends number | bigint> extends CreateOptions {
  /** Value of a missing key before the increment. Default 0. */
  readonly initial?: N | undefined;
}

export interface CallDefaultOptions {
  /** Deadline of each call, retries included, in milliseconds. Default 1,000. */
  readonly deadlineMs?: number | undefined;
  /** Time to live of items that this client stores without one. Default: they never expire. */
  readonly ttl?: Ttl | undefined;
  /** Level of this client's writes. Default 'one', which outlasts the failure of a node. */
  readonly ack?: AckLevel | undefined;
  /** Level of this client's reads. Default 'primary'. */
  readonly read?: ReadLevel | undefined;
  /**
   * For serverless functions: gets a promise for work that goes on after a call, such as the refresh of a stale value.
   * See docs/client/connecting.md.
   */
  readonly waitUntil?: WaitUntil | undefined;
}

export interface CallDefaults {
  readonly deadlineMs: number;
  readonly ttlMs: number;
  readonly ackFlags: number;
  readonly readFlags: number;
  readonly waitUntil?: WaitUntil | undefined;
}

const DEADLINE_MS_DEFAULT = 1_000;
const ACK_FLAGS: Readonly<Record<AckLevel, number>> = { one: 0, quorum: 1, all: 2 };
const READ_FLAGS: Readonly<Record<ReadLevel, number>> = { primary: 0, quorum: 1, nearest: 2 };

/** The names of a call's options. An app may pass the same levels, deadline and signal to all its calls. */
export type Names<O> = Readonly<Record<keyof (O & ReadOptions & WriteOptions), true>>;
export const CALL_OPTIONS: Names<CallOptions> = {
  deadlineMs: true,
  signal: true,
  read: true,
  ack: true,
  local: true,
  waitUntil: true,
};
export const GET_OPTIONS: object = { ...CALL_OPTIONS, tags: true, uncounted: true };
export const ENTRY_OPTIONS: object = { ...GET_OPTIONS, stale: true, known: true };
export const DELETE_OPTIONS: Names<DeleteOptions> = { ...CALL_OPTIONS, ifVersion: true };
export const CREATE_OPTIONS: Names<CreateOptions> = { ...CALL_OPTIONS, ttl: true, protect: true, create: true };
export const INCREMENT_OPTIONS: Names<IncrementOptions<number>> = { ...CREATE_OPTIONS, initial: true };

/** @throws HengeError INVALID_ARGUMENT */
export const callDefaultsOf = (options: CallDefaultOptions): CallDefaults => ({
  deadlineMs: parseDeadline(options.deadlineMs ?? DEADLINE_MS_DEFAULT),
  ttlMs: parseTtl(options.ttl ?? Number.POSITIVE_INFINITY),
  ackFlags: ackFlags(options.ack, ACK_FLAGS.one),
  readFlags: readFlags(options.read, READ_FLAGS.primary),
  waitUntil: options.waitUntil,
});

/** The deadline of a call. Every call with options asks for it, so this warns of options that are not in `names`. */
export function deadlineOf(options: CallOptions | undefined, missing: number, names: object = CALL_OPTIONS): number {
  if (options === undefined) return missing;
  checkOptions(options, names, 'this call', 'ttl' in names ? "{ ttl: '5m' }" : '{ deadlineMs: 500 }', warnOfSurplus);
  return options.deadlineMs === undefined ? missing : parseDeadline(options.deadlineMs);
}

export const ackFlags = (level: AckLevel | undefined, missing: number): number =>
  level === undefined ? missing : levelOf('ack', level, ACK_FLAGS);

/** The flag that keeps a request with this opcode in its region, if that is wanted. @throws HengeError */
export const localFlag = (opcode: number, local: boolean | undefined): number =>
  parseFlag('local', local) ? localFlagOf(opcode) : 0;

export const readFlags = (level: ReadLevel | undefined, missing: number): number =>
  level === undefined ? missing : levelOf('read', level, READ_FLAGS);

/** Whether a write with this time to live is to be protected. @throws HengeError INVALID_ARGUMENT */
export function parseProtect(protect: boolean | undefined, hasTtl: boolean): boolean {
  if (!parseFlag('protect', protect)) return false;
  if (!hasTtl) throw wrongArgument('protect needs a ttl: an item is protected until it expires');
  return true;
}

/** @throws HengeError INVALID_ARGUMENT */
export function parseVersion(version: unknown): Version {
  if (isVersion(version)) return version;
  throw wrongArgument(`a version has 28 hex digits (see getEntry), not ${String(version)}`);
}
