/** Calls with many keys: they send one request per key, all pipelined. */

import { shown } from '../base/arguments.js';
import { wrongArgument } from '../base/errors.js';
import type { Sender } from '../requests/sender.js';
import type { Fleet } from '../routing/fleet.js';

/** Most requests that one getMany, setMany or deleteMany has in flight: enough to fill every node's pipeline. */
const MANY_IN_FLIGHT_MAX = 4_096;

/**
 * Values under their keys. The second type is for records whose type is an interface, which has no index signature. It
 * refuses lists, promises, dates and functions, which all have one of the language's own symbols. It cannot check the
 * values, so a namespace with a value type does not take it.
 */
export type ValuesByKey<V = unknown> =
  | Readonly<Record<string, V>>
  | ((unknown extends V ? object : never) & {
      readonly [S in Extract<SymbolConstructor[keyof SymbolConstructor], symbol>]?: never;
    });

export const countOf = (outcomes: readonly boolean[]): number => outcomes.filter(Boolean).length;

/** The items of a list, or the entries of a record. */
export function entriesOf<I>(items: Iterable<I> | ValuesByKey): Iterable<I> {
  const isRecord = typeof items === 'object' && items !== null && !(Symbol.iterator in items);
  return (isRecord ? Object.entries(items) : items) as Iterable<I>;
}

/** @throws HengeError INVALID_ARGUMENT for anything but a pair, such as a key of a list without values */
export function pairOf<P>(pair: P): P {
  if (Array.isArray(pair)) return pair;
  throw wrongArgument(`setMany takes pairs like ['key', 'value'], not ${shown(pair)}`);
}

/** The common options with an item's own ones over them. As in every call, an undefined option is none. */
export function laidOver<O extends object>(common: O | undefined, own: O | undefined): O | undefined {
  if (common === undefined || own === undefined) return own ?? common;
  const both = { ...common, ...own };
  for (const name in common) both[name] ??= common[name];
  return both;
}

/**
 * Sends one request per item, and resolves to the results in the order of the items. Rejects with the first error.
 * A string is refused: it is iterable too, but nobody means its characters.
 */
export async function inBatches<I, R>(
  { fleet, sender }: { readonly fleet: Fleet; readonly sender: Sender },
  items: Iterable<I>,
  send: (item: I) => Promise<R>,
): Promise<R[]> {
  if (typeof items !== 'object' || items === null) throw wrongArgument(`a list is needed, not ${shown(items)}`);
  const results: R[] = [];
  let batch: Promise<R>[] = [];
  try {
    for (const item of items) {
      batch.push(results.length === 0 ? send(item) : fleet.goOn(() => send(item)));
      if (batch.length < MANY_IN_FLIGHT_MAX && !sender.isCrowded) continue;
      results.push(...(await Promise.all(batch)));
      batch = [];
    }
  } catch (error) {
    // The caller's iterator failed. Without a handler, a failed request of this batch would end the process.
    void Promise.allSettled(batch);
    throw error;
  }
  results.push(...(await Promise.all(batch)));
  return results;
}
