/** The functions that apps give to getOrSet and getOrSetMany. */

import type { Key } from '../base/key.js';
import { LazySignal } from '../base/lazy-signal.js';
import { BLANK, keepShape } from '../base/shapes.js';

/**
 * Loads a value from its origin. `signal` fires when no caller is waiting any more, or when the loader takes too long.
 */
export type Loader<T> = (context: {
  readonly signal: AbortSignal;
  /** Adds tags to the value, at any time until the loader returns. A later call has no effect, and emits a warning. */
  readonly addTags: (...tags: (string | readonly string[])[]) => void;
}) => T | PromiseLike<T>;

/**
 * Loads the values of the missing keys, and returns them by key. It leaves out keys without a value. `addTags` tags all
 * of its values.
 */
export type BatchLoader<K extends Key, T> = (
  missing: K[],
  context: Parameters<Loader<T>>[0],
) => ReadonlyMap<Key, T | undefined> | PromiseLike<ReadonlyMap<Key, T | undefined>>;

export class LoaderContext extends LazySignal {
  constructor(
    source: { readonly signal: AbortSignal },
    readonly addTags: Parameters<Loader<unknown>>[0]['addTags'],
  ) {
    super(source);
  }
}

keepShape(new LoaderContext(BLANK, BLANK));
