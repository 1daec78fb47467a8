/** The argument of a loader. */

import type { Loader } from './loader.js';

type Context = Parameters<Loader<unknown>>[0];

/** Its `signal` is made on first use. It is an own property, so that a spread of the context copies it. */
export class LoaderContext implements Context {
  declare readonly signal: AbortSignal;
  readonly #source: { readonly signal: AbortSignal };

  constructor(
    source: { readonly signal: AbortSignal },
    readonly addTags: Context['addTags'],
  ) {
    this.#source = source;
    Object.defineProperty(this, 'signal', LoaderContext.#SIGNAL);
  }

  /** All contexts have the same getter, and so the same shape in V8. */
  static readonly #SIGNAL: PropertyDescriptor = {
    enumerable: true,
    configurable: true,
    get(this: LoaderContext): AbortSignal {
      return this.#source.signal;
    },
  };
}
