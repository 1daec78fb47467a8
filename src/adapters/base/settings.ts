/** Checks of an adapter's own options. */
import { HengeError } from '../../index.js';

/** The longest time to live that Henge accepts: 100 years. */
const TTL_MS_MAX = 3_155_760_000_000;

/** For each option, a test and the words for what passes it. */
export type Rules = Readonly<Record<string, readonly [isValid: (value: unknown) => boolean, wanted: string]>>;

/** Refuses unknown options and wrong values. An option that is undefined counts as not given. */
export function checkSettings(whose: string, options: unknown, rules: Rules): void {
  const wrong = (text: string) => new HengeError('INVALID_ARGUMENT', `${whose}: ${text}`);
  if (typeof options !== 'object' || options === null) throw wrong(`options must be an object, not ${options}`);
  for (const [name, value] of Object.entries(options)) {
    const rule = Object.hasOwn(rules, name) ? rules[name] : undefined;
    if (rule === undefined) throw wrong(`there is no option '${name}'; it has ${Object.keys(rules).join(', ')}`);
    if (value !== undefined && !rule[0](value)) throw wrong(`${name} must be ${rule[1]}, not '${String(value)}'`);
  }
}

/** For a method that deletes all keys of a store. A callback or empty options narrow nothing. @throws HengeError */
export function refuseScope(method: string, scope: unknown): void {
  if (scope === undefined || scope === null || scope === '*' || typeof scope === 'function') return;
  const isRecord = Object.prototype.toString.call(scope) === '[object Object]';
  if (isRecord && Object.values(scope).every((value) => value === undefined)) return;
  throw new HengeError('INVALID_ARGUMENT', `${method}() deletes all keys of its store, and cannot be narrowed`);
}

export const NAME: Rules[string] = [(value) => typeof value === 'string' && value !== '', 'a text'];
export const BOOLEAN: Rules[string] = [(value) => typeof value === 'boolean', 'true or false'];

export function milliseconds(least: number): Rules[string] {
  return [(value) => Number.isFinite(value) && (value as number) >= least, `milliseconds from ${least} on`];
}

/** A time to live that Henge accepts, and that ends: 0 and Infinity would mean never. */
export function finiteTtl(ms: number): number {
  return Math.min(Math.max(Math.ceil(ms), 1), TTL_MS_MAX);
}
