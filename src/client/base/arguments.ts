/** Checks of arguments, for callers without TypeScript: whatever the client would ignore is explained. */

import { inspect } from 'node:util';
import { deprecate } from './deprecation.js';
import { wrongArgument } from './errors.js';

/**
 * Refuses options that are not an object, such as a time to live alone, and options that `whose` does not have.
 * `onSurplus` decides otherwise about the latter.
 * @throws HengeError INVALID_ARGUMENT
 */
export function checkOptions(
  options: unknown,
  known: object,
  whose: string,
  example: string,
  onSurplus = refuseSurplus,
): void {
  if (typeof options !== 'object' || options === null || Array.isArray(options)) {
    throw wrongArgument(`${whose} takes options like ${example}, not ${shown(options)}`);
  }
  for (const name in options) {
    // Hot path: most calls name only these two, and a constant name is found several times faster.
    const isKnown = name === 'ttl' ? 'ttl' in known : name === 'tags' ? 'tags' in known : Object.hasOwn(known, name);
    if (!isKnown) onSurplus(name, known, whose);
  }
  const { signal, waitUntil } = options as { signal?: Partial<AbortSignal> | null; waitUntil?: unknown };
  if (waitUntil !== undefined && typeof waitUntil !== 'function') {
    throw wrongArgument(`waitUntil must be a function that takes a promise, not ${shown(waitUntil)}`);
  }
  if (signal === undefined || typeof signal?.addEventListener === 'function') return;
  throw wrongArgument(`signal must be an AbortSignal, not ${shown(signal)}`);
}

const noOption = (name: string, known: object, whose: string): string =>
  `${whose} has no option '${name}'; it has ${Object.keys(known).join(', ')}`;

function refuseSurplus(name: string, known: object, whose: string): void {
  throw wrongArgument(noOption(name, known, whose));
}

/** For options of which a release ignored unknown names. */
export function warnOfSurplus(name: string, known: object, whose: string): void {
  const explain = () => `${noOption(name, known, whose)}. The option is ignored; passing it is deprecated.`;
  deprecate('HENGE_UNKNOWN_OPTION', `${whose} ${name}`, explain);
}

export function levelOf<L extends string>(what: string, level: L, flags: Readonly<Record<L, number>>): number {
  if (Object.hasOwn(flags, level)) return flags[level];
  throw wrongArgument(`${what} must be one of ${Object.keys(flags).join(', ')}; not ${String(level)}`);
}

export function parseCount(what: string, count: number, max: number = Number.MAX_SAFE_INTEGER): number {
  if (Number.isInteger(count) && count >= 1 && count <= max) return count;
  throw wrongArgument(`${what} must be an integer from 1 to ${max}, not ${shown(count)}`);
}

export function parseFlag(what: string, flag: unknown, missing = false): boolean {
  if (flag === undefined || typeof flag === 'boolean') return flag ?? missing;
  throw wrongArgument(`${what} must be true or false, not ${shown(flag)}`);
}

/** A wrong argument as error messages show it: on one line, short, and without passwords. */
export const shown = (value: unknown): string =>
  inspect(masked(value), { depth: 1, breakLength: Number.POSITIVE_INFINITY, maxArrayLength: 5, maxStringLength: 100 });

/** Masks as deep as `shown` looks. */
function masked(value: unknown, depth = 2): unknown {
  if (typeof value === 'string' || value instanceof URL) return withoutPassword(String(value));
  if (depth === 0 || typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return maskedList(value, depth);
  if (Object.getPrototypeOf(value) !== Object.prototype) return value;
  const entries = Object.entries(value);
  return Object.fromEntries(
    entries.map(([name, part]) => [name, name === 'password' ? '***' : masked(part, depth - 1)]),
  );
}

/** A URL that an app has split at its commas may have pieces of the password in every part up to the last @. */
function maskedList(list: readonly unknown[], depth: number): unknown[] {
  const end = list.findLastIndex((part) => typeof part === 'string' && part.includes('@'));
  return list.map((part, at) => (at < end ? '***' : masked(part, depth - 1)));
}

/** Hides all that may be a password in a URL or address: the text before the last @, and a query. */
export const withoutPassword = (text: string): string =>
  text.replace(/^(\s*[a-z]+:\/\/)?.*@/is, '$1***@').replace(/(:\/\/.*?[?#]).*/s, '$1***');
