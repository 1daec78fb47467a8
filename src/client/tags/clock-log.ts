/**
 * The value of a scope's clock: a moment, its *base*, and the groups that were invalidated since. A missing marker of
 * any other group is refilled with the base, so an invalidation does not end the new values of unrelated tags.
 *
 *   28 hex digits, then for each invalidation of a group ':' and two characters that are no such digits
 *
 * Any other value has no base, and says nothing. Clients up to 0.6.0 write an empty one.
 */

import type { Version } from '../../protocol/index.js';
import { MOMENT_LENGTH } from '../codec/envelope.js';

const ENTRY_LENGTH = 3;
/** A quarter of the groups. Every read of the clock carries them. */
export const LOGGED_GROUPS_MAX = 256;
/** The 32 characters from ';' on are none of those of a moment. */
const FIRST_CODE = 0x3b;
const BASE = new RegExp(`^[0-9a-f]{${MOMENT_LENGTH}}`);

export interface ClockEntry {
  readonly version: Version;
  readonly value: unknown;
}

export const entryOf = (group: number): string =>
  `:${String.fromCharCode(FIRST_CODE + (group >> 5), FIRST_CODE + (group & 31))}`;

export const baseOf = (value: unknown): string | undefined =>
  typeof value === 'string' ? BASE.exec(value)?.[0] : undefined;

/** Whether the group may have been invalidated since the base. */
export const isLogged = (value: unknown, group: number): boolean =>
  baseOf(value) === undefined || (value as string).includes(entryOf(group));

/** A moment that is no older than the group's last invalidation. */
export const boundOf = ({ version, value }: ClockEntry, group: number): string =>
  isLogged(value, group) ? version : (baseOf(value) as string);

/** Whether a value of this length has a base, and room for more groups. */
export const isOpenLog = (length: number): boolean =>
  length % ENTRY_LENGTH === MOMENT_LENGTH % ENTRY_LENGTH && length < MOMENT_LENGTH + ENTRY_LENGTH * LOGGED_GROUPS_MAX;
