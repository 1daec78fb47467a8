/** The flights of a list that share one run of its loader. Each has its own lease, tags and write (flight.ts). */

import { types } from 'node:util';
import { shown } from '../base/arguments.js';
import { wrongArgument } from '../base/errors.js';
import type { Key } from '../base/key.js';
import { BLANK, keepShape } from '../base/shapes.js';
import { idOf } from './ids.js';
import { type BatchLoader, LoaderContext } from './loader.js';
import { type LoaderRun, type Runner, runLoader } from './loader-run.js';
import type { Load } from './nesting.js';

/** Each value may bring tags, whose requests keep to no window. */
const STORED_AT_ONCE = 1_000;

/** A flight, as its batch sees it. */
export interface Batched extends Runner {
  readonly outcome: Promise<unknown>;
  onAbort(listener: (reason: unknown) => void): void;
  noteLoaderStart(): void;
  noteLoaderEnd(run: LoaderRun): void;
}

export interface Member {
  readonly flight: Batched;
  /** As the caller wrote it, and its place in the list. */
  readonly key: Key;
  readonly index: number;
  readonly addTags: LoaderContext['addTags'];
  resolve(value: unknown): void;
  reject(error: unknown): void;
}

export class Batch implements Runner {
  readonly load: Load;
  readonly loadDeadlineMs: number;
  readonly isRefresh: boolean;
  readonly #first: Batched;
  /** The members whose keys the loader has got. */
  #asked: readonly Member[] = [];
  #wantedCount = 0;
  readonly #controller = new AbortController();

  constructor(
    private readonly loader: BatchLoader<Key, unknown>,
    private readonly members: readonly Member[],
  ) {
    this.#first = (members[0] as Member).flight;
    this.load = this.#first.load;
    this.loadDeadlineMs = this.#first.loadDeadlineMs;
    this.isRefresh = this.#first.isRefresh;
  }

  /** Settles all members. */
  async run(): Promise<void> {
    const onAbort = (reason: unknown): void => void (--this.#wantedCount === 0 && this.abort(reason));
    this.#wantedCount = this.members.length;
    for (const { flight } of this.members) {
      if (flight !== this.#first) flight.load.mergeInto(this.load);
      if (flight.isAborted) onAbort(flight.signal.reason);
      else flight.onAbort(onAbort);
    }
    try {
      const values = (await runLoader(this)) as ReadonlyMap<string, unknown>;
      for (let at = 0; at < this.#asked.length; at += STORED_AT_ONCE) {
        const part = this.#asked.slice(at, at + STORED_AT_ONCE);
        for (const member of part) settle(member, values.get(idOf(member.key)));
        if (at + part.length < this.#asked.length) await Promise.allSettled(part.map(({ flight }) => flight.outcome));
      }
      for (const { flight, reject } of this.members) if (flight.isAborted) reject(flight.signal.reason);
    } catch (error) {
      for (const { reject } of this.members) reject(error);
    }
  }

  get isAborted(): boolean {
    return this.#wantedCount === 0;
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  abort(reason: unknown): void {
    this.#controller.abort(reason);
  }

  async callLoader(): Promise<ReadonlyMap<string, unknown>> {
    const { loader } = this;
    const asked = this.members.filter(({ flight }) => !flight.isAborted);
    this.#asked = asked;
    this.load.keyCount = asked.length;
    for (const { flight } of asked) flight.noteLoaderStart();
    const context = new LoaderContext(this, (...tags) => {
      // A late call only warns, and once is enough.
      for (const { addTags } of this.load.isRunning ? asked : asked.slice(0, 1)) addTags(...tags);
    });
    const keys = asked.map(({ key }) => key);
    return valuesById(await loader(keys, context));
  }

  loaderEnded(run: LoaderRun): void {
    for (const { flight } of this.#asked) flight.noteLoaderEnd(run);
    this.#first.loaderEnded(run);
  }
}

keepShape(new Batch(BLANK, [BLANK]));

/** A DataLoader gives an Error for a key that has failed. */
function settle({ resolve, reject }: Member, value: unknown): void {
  if (value instanceof Error || types.isNativeError(value)) reject(value);
  else resolve(value);
}

/** A Map by numbers would make all keys look deleted. @throws HengeError INVALID_ARGUMENT */
function valuesById(result: unknown): ReadonlyMap<string, unknown> {
  const refuse = (what: string): Error => wrongArgument(`the loader of getOrSetMany must return ${what}`);
  if (!types.isMap(result) && !(result instanceof Map)) {
    const kind = Array.isArray(result) ? 'an array' : Object(result) === result ? 'an object' : shown(result);
    throw refuse(`a Map by key, like new Map(rows.map((row) => [String(row.id), row])), not ${kind}`);
  }
  const values = new Map<string, unknown>();
  for (const [key, value] of result as ReadonlyMap<unknown, unknown>) {
    if (typeof key !== 'string' && !types.isUint8Array(key))
      throw refuse(`a Map with the keys that it was given, but one is of the type ${typeof key}`);
    if (typeof (value as Partial<PromiseLike<unknown>> | undefined)?.then === 'function')
      throw refuse('a Map of values, not of promises');
    values.set(idOf(key), value);
  }
  return values;
}
