/**
 * Marks make it possible to store values that MessagePack cannot tell apart: a Map and an object, -0 and 0, an instance
 * of a registered class and its data. pack.ts writes such a part as an object with the one key `~`, whose value is:
 *
 *   ['map', [[key, value], ...]]   ['object', [[key, value], ...]]   ['errors', [errors, message, cause]]   ['-0']
 *   ['class', [name, data]]
 *
 * An object that has a key `~` or `__proto__` is written as ['object', ...], so nothing is ambiguous. A value without
 * marks costs nothing more to read; only values of Encoding.MARKED are walked after decoding.
 */

import type { Classes } from '../classes.js';
import { isPlainObject } from './built-ins.js';

export const MARK = '~';
export type MarkKind = 'map' | 'object' | 'errors' | '-0' | 'class';

/** Replaces the marks in a value that was just decoded. @throws for a mark that is malformed or unknown */
export function unmark(value: unknown, classes: Classes | undefined): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => unmark(item, classes));
  if (value instanceof Set) return new Set(Array.from(value, (item) => unmark(item, classes)));
  if (value instanceof Error) value.cause = unmark(value.cause, classes);
  if (!isPlainObject(value)) return value;
  const marked = value[MARK];
  if (Array.isArray(marked)) return unmarkOne(marked, classes);
  for (const key of Object.keys(value)) {
    if (typeof value[key] === 'object') value[key] = unmark(value[key], classes);
  }
  return value;
}

function unmarkOne([kind, marked]: unknown[], classes: Classes | undefined): unknown {
  if (kind === '-0') return -0;
  if (!Array.isArray(marked)) throw new TypeError(`unknown mark ${String(kind)}`);
  const parts = unmark(marked, classes) as unknown[];
  switch (kind) {
    case 'map':
      return new Map(parts as [unknown, unknown][]);
    case 'object':
      // fromEntries defines properties, so a key `__proto__` stays a key.
      return Object.fromEntries(parts as [string, unknown][]);
    case 'errors':
      return new AggregateError(parts[0] as unknown[], parts[1] as string, { cause: parts[2] });
    case 'class':
      return classes === undefined ? parts[1] : classes.revive(parts[0] as string, parts[1]);
    default:
      throw new TypeError(`unknown mark ${String(kind)}`);
  }
}
