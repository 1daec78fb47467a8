/**
 * The calls that order.ts judges, and a plain model of what each does to its key.
 *
 * Calls bring values and times to live of their own. So the two tell the states of a key apart, and stand for its
 * version.
 */
import type { Level, ReadLevel, Span } from './history.js';

export interface Item {
  /** Text without its padding, or a counter. */
  readonly value: string | number;
  /** The number of the call that gave the item its time to live. */
  readonly ttl: number;
  readonly isTagged?: boolean;
  readonly isLarge?: boolean;
  readonly isCompressed?: boolean;
}

/** Undefined: the key is missing. */
export type State = Item | undefined;
export type Result = string | number | boolean | undefined;

/** `ifVersion` is the `entryOf` the item that had the version. */
export type Action =
  | { readonly kind: 'get' | 'getEntry' | 'has' | 'take' | 'clear' | 'invalidate' }
  | { readonly kind: 'set' | 'ifAbsent' | 'keepTtl'; readonly item: Item }
  | { readonly kind: 'ifVersion'; readonly item: Item; readonly ifVersion: string }
  | { readonly kind: 'delete'; readonly ifVersion?: string }
  | { readonly kind: 'touch'; readonly ttl: number }
  | { readonly kind: 'increment' | 'incrementEntry'; readonly delta: number; readonly ttl: number }
  | { readonly kind: 'append'; readonly text: string; readonly ttl: number };

export interface KeyAction {
  readonly key: string;
  readonly action: Action;
}

export interface OrderedCall extends Span {
  /** Counts the calls of its client. */
  readonly number: number;
  readonly method: string;
  readonly actions: readonly KeyAction[];
  /** A hedged read is one at `nearest`. */
  readonly level: Level | ReadLevel;
  readonly deadlineMs: number;
  readonly outcome: 'ok' | 'failed' | 'unknown';
  /** One for each action, or the number of actions whose result is true. */
  readonly results?: readonly Result[] | number;
  readonly error?: string;
}

export const isRead = ({ kind }: Action): boolean => kind === 'get' || kind === 'getEntry' || kind === 'has';

export const entryOf = ({ value, ttl }: Item): string => `${value} ttl ${ttl}`;

/** Whether the item depends on other keys: markers or chunks. */
export const hasParts = (state: State): boolean => state?.isTagged === true || state?.isLarge === true;

export const itemOf = (action: Action): State => ('item' in action ? action.item : undefined);

export function apply(action: Action, state: State): readonly [State, Result] {
  switch (action.kind) {
    case 'get':
      return [state, state?.value];
    case 'getEntry':
      return [state, state && entryOf(state)];
    case 'has':
      return [state, state !== undefined];
    case 'set':
      return [action.item, undefined];
    case 'keepTtl':
      return [{ ...action.item, ttl: (state ?? action.item).ttl }, undefined];
    case 'ifAbsent':
      return [state ?? action.item, state === undefined];
    case 'ifVersion':
      return matches(state, action.ifVersion) ? [action.item, true] : [state, false];
    case 'delete':
      return matches(state, action.ifVersion) ? [undefined, true] : [state, false];
    case 'take':
      return [undefined, state?.value];
    case 'touch':
      return [state && { ...state, ttl: action.ttl }, state !== undefined];
    case 'increment':
    case 'incrementEntry':
      return increment(state ?? { value: 0, ttl: action.ttl }, action);
    case 'append':
      return append(state ?? { value: '', ttl: action.ttl }, action.text);
    case 'clear':
      return [undefined, undefined];
    case 'invalidate':
      return [state?.isTagged ? undefined : state, undefined];
  }
}

const matches = (state: State, ifVersion: string | undefined): boolean =>
  state !== undefined && (ifVersion === undefined || entryOf(state) === ifVersion);

function increment(item: Item, { kind, delta }: Extract<Action, { delta: number }>): [State, Result] {
  if (typeof item.value !== 'number') return [item, 'NOT_A_NUMBER'];
  const next = { ...item, value: item.value + delta };
  return [next, kind === 'increment' ? next.value : entryOf(next)];
}

function append(item: Item, text: string): [State, Result] {
  if (typeof item.value !== 'string' || hasParts(item) || item.isCompressed) return [item, 'NOT_TEXT'];
  const value = item.value + text;
  return [{ ...item, value }, value.length];
}
