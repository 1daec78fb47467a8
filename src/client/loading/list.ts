/**
 * getOrSetMany: each distinct key is a call of getOrSet (flights.ts), and they share their loader (batcher.ts).
 *
 * A missing key costs memory, and a lease that must be renewed. So a long list reads on only until it has enough
 * missing keys for a batch, and then waits for those.
 */

import { abortError } from '../base/abort.js';
import { parseCount, shown } from '../base/arguments.js';
import { resultOf } from '../base/background.js';
import { ackFlags } from '../base/call-options.js';
import { wrongArgument } from '../base/errors.js';
import { checkKey, joinKeys, type Key } from '../base/key.js';
import { BLANK, keepShape } from '../base/shapes.js';
import type { ReadNote } from '../reading/counts.js';
import { BatchEntry, Batcher } from './batcher.js';
import type { Flights, KeyListener } from './flights.js';
import { idOf } from './ids.js';
import { ListBulks } from './list-bulks.js';
import type { BatchLoader } from './loader.js';
import { type GetOrSetManyOptions, type LoadSpace, Task } from './options.js';

/** Their leases take 10,000 renewals a second. */
const BATCH_KEYS_DEFAULT = 5_000;
/** Fewer further keys are not worth their round trip. */
const STEP_KEYS_MIN = 500;

export interface ListCall extends LoadSpace {
  readonly keys: Iterable<Key>;
  readonly load: BatchLoader<Key, unknown>;
  readonly options: GetOrSetManyOptions;
  readonly note: ReadNote | undefined;
  /** The key as it is stored, without its namespace. */
  storedKeyOf(key: Key): Key;
}

export class ListLoad implements KeyListener {
  /** A task without a key, from which those of all keys are made. */
  readonly #common: Task;
  readonly #batcher: Batcher;
  readonly #openMax: number;
  /** The distinct keys, and the index among them of each of the caller's keys. */
  readonly #keys: Key[] = [];
  readonly #places: readonly number[];
  readonly #values: unknown[] = [];
  readonly #notes: ReadNote[] = [];
  /** Undefined once the call has failed. */
  #reject: ((error: unknown) => void) | undefined;

  /** @throws HengeError for a wrong argument */
  constructor(
    private readonly flights: Flights,
    private readonly call: ListCall,
  ) {
    const { load, options } = call;
    this.#common = flights.taskOf('', load, options, call, undefined, new ListBulks(options?.deadlineMs === undefined));
    ackFlags(options.ack, 0);
    const { batchMax = BATCH_KEYS_DEFAULT } = options;
    this.#batcher = new Batcher(load, batchMax === Infinity ? batchMax : parseCount('batchMax', batchMax));
    this.#openMax = Math.max(batchMax, BATCH_KEYS_DEFAULT);
    const indexes = new Map<string, number>();
    this.#places = [...listed(call.keys)].map((key) => {
      checkKey(key);
      const id = idOf(key);
      const index = indexes.get(id) ?? this.#keys.push(copyOf(key)) - 1;
      indexes.set(id, index);
      return index;
    });
  }

  /** Rejects with the first error. The keys that have begun go on, and end their leases themselves. */
  run(): Promise<unknown[]> {
    const { note, options } = this.call;
    const all = new Promise<unknown[]>((resolve, reject) => {
      this.#reject = reject;
      this.#loadAll().then(resolve, reject);
    });
    const traced = note === undefined ? all : all.finally(() => this.#sumUp(note));
    const result = resultOf(traced, options.signal, this.#common.background);
    return options.refresh ? result.catch((error: unknown) => this.#oweRest(error)) : result;
  }

  #oweRest(error: unknown): never {
    const { storedKeyOf, scope } = this.call;
    const rest = this.#keys.slice(this.#values.length).map((key) => storedKeyOf(key));
    this.flights.debts.addAll(rest, scope, error);
    throw error;
  }

  async #loadAll(): Promise<unknown[]> {
    const [batcher, { signal }, { length }] = [this.#batcher, this.call.options, this.#keys];
    while (this.#values.length < length && this.#reject !== undefined) {
      if (signal?.aborted) throw abortError(signal);
      // The keys that have yet to begin are pending too.
      batcher.addPending(1);
      try {
        for (let room = this.#openMax; room >= STEP_KEYS_MIN; room = this.#openMax - batcher.keyCount) {
          const count = Math.min(room, BATCH_KEYS_DEFAULT, length - this.#values.length);
          const reads: Promise<unknown>[] = [];
          while (reads.length < count) reads.push(this.#beginNext());
          if (this.#values.length === length) break;
          await Promise.all(reads);
        }
      } finally {
        batcher.addPending(-1);
      }
      await batcher.open.emptied();
    }
    return this.#places.map((index) => this.#values[index]);
  }

  /** Returns the key's first read. */
  #beginNext(): Promise<unknown> {
    const { scope, background } = this.#common;
    const batcher = this.#batcher;
    const index = this.#values.push(undefined) - 1;
    const entry = new BatchEntry(batcher, this.#keys[index] as Key, index);
    const key = joinKeys(scope, this.call.storedKeyOf(entry.key));
    const note = this.call.note && { nearHits: 0 };
    if (note !== undefined) this.#notes.push(note);
    const read = this.flights.begin(new Task(this.#common, key, note, entry), this);
    batcher.open.count++;
    return background?.add(read) ?? read;
  }

  resolved(task: Task, value: unknown): void {
    const entry = task.entry as BatchEntry;
    this.#values[entry.index] = value;
    entry.leave();
    this.#batcher.open.end(entry.index);
  }

  follow(task: Task, result: Promise<unknown>): void {
    void task.background?.add(result);
    result.then(
      (value) => this.resolved(task, value),
      (error) => {
        this.#reject?.(error);
        this.#reject = undefined;
        this.resolved(task, undefined);
      },
    );
  }

  /** The keys wait side by side, so the longest wait is that of the call. */
  #sumUp(note: ReadNote): void {
    note.outcomes = {};
    for (const own of this.#places.flatMap((index) => this.#notes[index] ?? [])) {
      const outcome = own.outcome ?? (own.nearHits > 0 ? 'nearHit' : 'hit');
      note.outcomes[outcome] = (note.outcomes[outcome] ?? 0) + 1;
      if (own.loadSeconds !== undefined) note.loadSeconds = Math.max(note.loadSeconds ?? 0, own.loadSeconds);
      if (own.appSeconds !== undefined) note.appSeconds = Math.max(note.appSeconds ?? 0, own.appSeconds);
      if (own.isAppError) note.isAppError = true;
    }
  }
}

keepShape(new ListLoad(BLANK, { keys: [], options: {} } as never));

/** The caller may reuse its buffer. */
const copyOf = (key: Key): Key => (Buffer.isBuffer(key) ? Buffer.from(key) : key.slice());

function listed(keys: Iterable<Key>): Iterable<Key> {
  if (typeof keys === 'object' && keys !== null && Symbol.iterator in keys) return keys;
  throw wrongArgument(`getOrSetMany needs a list of keys, not ${shown(keys)}`);
}
