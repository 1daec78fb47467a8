/** getOrSetMany: each distinct key is a call of getOrSet (flight.ts), and they share their loader (batcher.ts). */

import { parseCount, shown } from '../base/arguments.js';
import { resultOf } from '../base/background.js';
import { wrongArgument } from '../base/errors.js';
import { checkKey, joinKeys, type Key } from '../base/key.js';
import { ackFlags } from '../calls/options.js';
import type { ReadNote } from '../reading/counts.js';
import { BatchEntry, Batcher } from './batcher.js';
import type { Flights } from './flight.js';
import { idOf } from './ids.js';
import { ListBulks } from './list-bulks.js';
import { type BatchLoader, type GetOrSetManyOptions, LIST_OPTIONS, type Task } from './options.js';

export interface ListCall {
  readonly keys: Iterable<Key>;
  readonly load: BatchLoader<Key, unknown>;
  readonly options: GetOrSetManyOptions;
  readonly scope: string;
  readonly note: ReadNote | undefined;
  /** The key as it is stored, without its namespace. */
  storedKeyOf(key: Key): Key;
  /** Paces the first reads, and orders them with later calls, as for getMany. */
  readAll(tasks: readonly Task[], read: (task: Task) => Promise<unknown>): Promise<unknown>;
}

/** @throws HengeError for a wrong argument, before any key is read */
export function loadList(flights: Flights, list: ListCall): Promise<unknown[]> {
  const { load, options, scope, note } = list;
  const { tags, deadlineMs, stamp, background } = flights.taskOf('', load, options, scope, undefined, LIST_OPTIONS);
  const { batchMax = Number.POSITIVE_INFINITY } = options;
  const batcher = new Batcher(load, batchMax === Infinity ? batchMax : parseCount('batchMax', batchMax));
  ackFlags(options.ack, 0);
  const bulks = new ListBulks(options.deadlineMs === undefined);
  const tasks: Task[] = [];
  const indexes = new Map<string, number>();
  const places = keysOf(list.keys).map((given) => {
    checkKey(given);
    const key = joinKeys(scope, list.storedKeyOf(given));
    const id = idOf(key);
    const index = indexes.get(id) ?? tasks.length;
    if (index < tasks.length) return index;
    indexes.set(id, index);
    // The caller may reuse its buffer.
    const entry = new BatchEntry(batcher, typeof given === 'string' ? given : copyOf(given), index);
    const own = note && { nearHits: 0 };
    tasks.push({ key, id, load, options, tags, deadlineMs, scope, stamp, background, note: own, entry, bulks });
    return index;
  });
  const all = valuesOf(flights, tasks, list).then((values) => places.map((index) => values[index]));
  const traced = note === undefined ? all : all.finally(() => sumUp(note, tasks, places));
  return resultOf(traced, options.signal, background);
}

/** Rejects with the first error. The other keys go on, and end their leases themselves. */
function valuesOf(flights: Flights, tasks: readonly Task[], { readAll }: ListCall): Promise<unknown[]> {
  return new Promise((resolve, reject) => {
    const values: unknown[] = new Array(tasks.length);
    let openCount = tasks.length;
    if (openCount === 0) resolve(values);
    const begin = (task: Task): Promise<unknown> => {
      const entry = task.entry as BatchEntry;
      const { found, result } = flights.begin(task);
      void task.background?.add(result);
      result.then(
        (value) => {
          entry.leave();
          values[entry.index] = value;
          if (--openCount === 0) resolve(values);
        },
        (error) => {
          entry.leave();
          reject(error);
        },
      );
      return found.catch(leaveToResult);
    };
    readAll(tasks, begin).catch((error) => {
      for (const { entry } of tasks) entry?.setPending(false);
      reject(error);
    });
  });
}

const leaveToResult = (): undefined => undefined;
const copyOf = (key: Uint8Array): Uint8Array => (Buffer.isBuffer(key) ? Buffer.from(key) : key.slice());

function keysOf(keys: Iterable<Key>): Key[] {
  if (typeof keys === 'object' && keys !== null && Symbol.iterator in keys) return Array.from(keys);
  throw wrongArgument(`getOrSetMany needs a list of keys, not ${shown(keys)}`);
}

/** The keys wait side by side, so the longest wait is that of the call. */
function sumUp(note: ReadNote, tasks: readonly Task[], places: readonly number[]): void {
  note.outcomes = {};
  for (const index of places) {
    const { nearHits, outcome = nearHits > 0 ? 'nearHit' : 'hit', ...own } = (tasks[index] as Task).note as ReadNote;
    note.outcomes[outcome] = (note.outcomes[outcome] ?? 0) + 1;
    if (own.loadSeconds !== undefined) note.loadSeconds = Math.max(note.loadSeconds ?? 0, own.loadSeconds);
    if (own.appSeconds !== undefined) note.appSeconds = Math.max(note.appSeconds ?? 0, own.appSeconds);
    if (own.isAppError) note.isAppError = true;
  }
}
