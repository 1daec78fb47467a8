/** Writes a call's options into the request's extras, its fixed fields. */

import { Encoding, RequestFlag, type Version, writeVersion } from '../../protocol/index.js';
import { shown } from '../base/arguments.js';
import {
  type CreateOptions,
  type IncrementOptions,
  parseProtect,
  parseVersion,
  type StoreOptions,
} from '../base/call-options.js';
import { wrongArgument } from '../base/errors.js';
import { parseTtl } from '../base/times.js';
import { ResultKind } from './call.js';
import type { Draft } from './request.js';

/** Offset of the time to live in the extras of SET, TOUCH and APPEND. */
export const TTL_AT = 0;
const TWO_TO_32 = 2 ** 32;
/** Offsets in the extras of INCREMENT. */
export const DELTA_AT = 0;
export const INITIAL_AT = 8;
export const CREATED_TTL_AT = 16;

export function putTtl(draft: Draft, at: number, ttlMs: number): void {
  putSafeInteger(draft, at, ttlMs);
}

/** Writes 64 bits in two's complement. */
function putSafeInteger({ extrasView }: Draft, at: number, value: number): void {
  extrasView.setUint32(at, value >>> 0, true);
  extrasView.setInt32(at + 4, Math.floor(value / TWO_TO_32), true);
}

const isSafeInteger = Number.isSafeInteger as (value: unknown) => value is number;

export function putVersion(draft: Draft, version: Version): void {
  writeVersion(draft.extras, draft.extrasBytes, version);
  draft.extrasBytes += 16;
  draft.flags |= RequestFlag.IF_VERSION;
}

export function integerOf(what: string, value: number | bigint): bigint {
  if (typeof value === 'bigint' ? BigInt.asIntN(64, value) === value : Number.isSafeInteger(value))
    return BigInt(value);
  throw wrongArgument(`${what} must be a safe integer or a 64-bit bigint, not ${shown(value)}`);
}

/** Writes what an INCREMENT adds, and the options of a key that it creates. */
export function putIncrement(
  draft: Draft,
  by: number | bigint,
  options: IncrementOptions<number | bigint> | undefined,
  ttlMsDefault: number,
): void {
  draft.encoding = typeof by === 'bigint' ? Encoding.BIGINT : Encoding.INTEGER;
  draft.extrasBytes = 24;
  // The node stores `initial` unchanged when it creates the key, so it must already include the increment.
  const initial = options?.initial ?? 0;
  if (isSafeInteger(by) && isSafeInteger(initial) && isSafeInteger(initial + by)) {
    putSafeInteger(draft, DELTA_AT, by);
    putSafeInteger(draft, INITIAL_AT, initial + by);
  } else {
    const delta = integerOf('by', by);
    const created = integerOf('initial', initial) + delta;
    draft.extrasView.setBigInt64(DELTA_AT, delta, true);
    draft.extrasView.setBigInt64(INITIAL_AT, integerOf('initial and by together', created), true);
  }
  putCreateOptions(draft, CREATED_TTL_AT, options, ttlMsDefault);
}

/** Writes the time to live, and the flag that protects the item for that time. */
function putExpiry(draft: Draft, at: number, options: CreateOptions | undefined, ttlMsDefault: number): void {
  const ttlMs = options?.ttl === undefined ? ttlMsDefault : parseTtl(options.ttl);
  putTtl(draft, at, ttlMs);
  if (parseProtect(options?.protect, ttlMs > 0)) draft.flags |= RequestFlag.PROTECT;
}

export function putCreateOptions(
  draft: Draft,
  ttlAt: number,
  options: CreateOptions | undefined,
  ttlMsDefault: number,
): void {
  putExpiry(draft, ttlAt, options, ttlMsDefault);
  if (options?.create === false) draft.flags |= RequestFlag.NO_CREATE;
}

const UNDEFINED_VERSION =
  'ifVersion is undefined, so the write would have no condition. ' +
  'For a set, pass entry ? { ifVersion: entry.version } : { ifAbsent: true }. ' +
  'Skip a delete if there is no entry. For a write without a condition, leave the option out';

/**
 * Whether a write compares versions.
 * @throws HengeError INVALID_ARGUMENT for an undefined version, as after getEntry() of a missing key
 */
export function hasVersion(options: Pick<StoreOptions, 'ifVersion'>): boolean {
  if (!('ifVersion' in options)) return false;
  if (options.ifVersion === undefined) throw wrongArgument(UNDEFINED_VERSION);
  return true;
}

/** Writes the options of a SET. */
export function putSetOptions(draft: Draft, options: StoreOptions, ttlMsDefault: number): void {
  const { keepTtl, ifAbsent } = options;
  const isCompared = hasVersion(options);
  putExpiry(draft, TTL_AT, options, ttlMsDefault);
  if (keepTtl) draft.flags |= RequestFlag.KEEP_TTL;
  if (ifAbsent && isCompared) throw wrongArgument('ifAbsent and ifVersion exclude each other');
  if (ifAbsent) draft.flags |= RequestFlag.IF_ABSENT;
  if (isCompared) putVersion(draft, parseVersion(options.ifVersion));
  if (ifAbsent || isCompared) {
    draft.flags |= RequestFlag.WANT_META;
    draft.resultKind = ResultKind.STORED;
  }
}
