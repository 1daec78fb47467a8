/** How an adapter gets its client: it is given one, or it makes one when it is first used. */

import { type ConnectOptions, Henge, HengeError, type Keyspace } from '../../index.js';

/**
 * A client or one of its namespaces, a promise of one, or a function that returns one: the caller closes it. Or a URL,
 * seeds, or the options of a client: the adapter makes a client and closes it. Without a URL or seeds, the adapter
 * reads HENGE_URL, then HENGE_SEEDS.
 */
export type ClientSource = ClientOrUrl | ConnectOptions;
export type ClientOrUrl = Keyspace | PromiseLike<Keyspace> | (() => Keyspace | PromiseLike<Keyspace>) | string;

export class Connection {
  readonly #source: ClientSource;
  readonly #defaults: ConnectOptions;
  #client: Promise<Keyspace> | undefined;
  #own: Henge | undefined;

  /** `defaults` are options of a client that is made here; those of the source override them. */
  constructor(source: ClientSource = {}, defaults: ConnectOptions = {}) {
    if (source === null || Array.isArray(source) || !['object', 'function', 'string'].includes(typeof source)) {
      const kind = source === null ? 'null' : Array.isArray(source) ? 'a list' : `a ${typeof source}`;
      throw new HengeError('INVALID_ARGUMENT', `an adapter takes a client, a URL or a client's options, not ${kind}`);
    }
    this.#source = source;
    this.#defaults = defaults;
    // The calls report a rejected promise. Before the first call it must not end the process as unhandled.
    if (isPromise(source)) source.then(undefined, () => {});
  }

  /**
   * The client. One that is made here connects in the background, and again after failures. A function that failed is
   * called again.
   */
  client(): Promise<Keyspace> {
    if (this.#client !== undefined) return this.#client;
    const client = this.#open();
    this.#client = client;
    client.catch(() => {
      if (this.#client === client) this.#client = undefined;
    });
    return client;
  }

  /** Closes the client if it was made here. A later call makes a new one. */
  async close(): Promise<void> {
    const own = this.#own;
    if (own === undefined) return;
    this.#own = undefined;
    this.#client = undefined;
    // Calls that have already asked for the client send their requests first.
    await new Promise((resolve) => process.nextTick(resolve));
    await own.close();
  }

  async #open(): Promise<Keyspace> {
    const source = this.#source;
    if (typeof source === 'function') return source();
    if (isClient(source) || isPromise(source)) return source;
    const options = typeof source === 'string' ? { seeds: source } : source;
    const isLocated = options.url !== undefined || options.seeds !== undefined;
    const seeds = process.env.HENGE_URL || process.env.HENGE_SEEDS || undefined;
    this.#own = new Henge({ ...this.#defaults, ...options, ...(isLocated ? {} : { seeds }) });
    return this.#own;
  }
}

/** For an adapter whose options have a `client`: takes that client or a URL in place of the options too. */
export function optionsWithClient<O extends { readonly client?: ClientSource | undefined }>(
  given: O | ClientOrUrl = {} as O,
): O {
  const isOptions = typeof given === 'object' && given !== null && !isPromise(given);
  return (isOptions && !Array.isArray(given) && !isClient(given) ? given : { client: given }) as O;
}

/** Goes by shape: bundlers and hot reloads make several copies of the class. */
export function isClient(value: unknown): value is Keyspace {
  return typeof (value as Partial<Keyspace> | undefined)?.getOrSet === 'function';
}

function isPromise(value: unknown): value is PromiseLike<Keyspace> {
  return typeof (value as Partial<PromiseLike<unknown>>).then === 'function';
}
