/** The base of the objects that a loader and a lock's holder get. Most callers ignore the signal, which is costly. */

type Source = { readonly signal: AbortSignal };

/** Its `signal` is made on first use. It is an own property, so that a spread of the object copies it. */
export class LazySignal {
  declare readonly signal: AbortSignal;
  readonly #source: Source;

  constructor(source: Source) {
    this.#source = source;
    Object.defineProperty(this, 'signal', LazySignal.#SIGNAL);
  }

  /** All objects have the same getter, and so a shared shape in V8. A literal with a getter would be a hash table. */
  static readonly #SIGNAL: PropertyDescriptor = {
    enumerable: true,
    configurable: true,
    get(this: LazySignal): AbortSignal {
      return this.#source.signal;
    },
  };
}
