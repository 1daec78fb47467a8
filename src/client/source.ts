/** The forms in which an app gives a client to an adapter. All adapters share them, so `henge` exports them. */

import type { Keyspace } from './keyspace/keyspace.js';
import type { ConnectOptions } from './options.js';

/**
 * A client or one of its namespaces, a promise of one, or a function that returns one: the caller closes it. Or a URL,
 * seeds, or the options of a client: the adapter makes a client and closes it. Without a URL or seeds, the adapter
 * reads HENGE_URL, then HENGE_SEEDS, and the variables for a user and TLS.
 */
export type ClientSource = ClientOrUrl | ConnectOptions;

/** A `ClientSource` that an adapter can tell from its own options. */
export type ClientOrUrl = Keyspace | PromiseLike<Keyspace> | (() => Keyspace | PromiseLike<Keyspace>) | string;
