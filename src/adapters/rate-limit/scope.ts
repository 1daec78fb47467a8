/**
 * The keys of one limiter. Limiters with equal parts share them, in every process. Nodes recognise the form of these
 * keys, and protect them in their reserve (native/store/protection.cc).
 */
import { createHash } from 'node:crypto';
import { HengeError, type Keyspace } from '../../index.js';
import type { Connection } from '../base/connection.js';
import { LOCAL } from '../base/local.js';
import { isForeign } from '../base/warnings.js';

/** Keys often come from a request, such as its token. Longer ones are shortened with a hash. */
const KEY_LENGTH_MAX = 256;
const FULL = "a node's reserve is full, so it may evict new counters; raise --memory or shorten the windows";

export class Scope {
  readonly #namespace: string;
  readonly #keys = new WeakMap<Keyspace, Keyspace>();
  readonly #open = (client: Keyspace): Keyspace => client.namespace(this.#namespace);

  constructor(
    private readonly connection: Connection,
    parts: readonly string[],
    /** The option `protect`. */
    private readonly protect: boolean | undefined,
  ) {
    // Escaped, so that no scope begins another, and braces do not put all counters on one node.
    this.#namespace = ['rate-limit', ...parts].map((part) => encodeURIComponent(part)).join('/');
  }

  /** If `work` fails for a foreign value under `key`, that is deleted, and `work` runs again. */
  runOn<T>(key: string, work: (keys: Keyspace) => Promise<T>): Promise<T> {
    return this.run((keys) =>
      work(keys).catch(async (error) => {
        if (!isForeign(error)) throw error;
        this.connection.warnings.foreign();
        await keys.delete(key, LOCAL);
        return work(keys);
      }),
    );
  }

  /** By default a full reserve fails no request, or a flood of keys would lock all new visitors out. */
  protecting<T>(write: (protect: boolean, wasRefused: boolean) => Promise<T>): Promise<T> {
    return write(this.protect ?? true, false).catch((error) => {
      if (this.protect !== undefined || !(error instanceof HengeError && error.code === 'PROTECTED_FULL')) throw error;
      this.connection.warnings.once('HENGE_RESERVE_FULL', FULL);
      return write(false, true);
    });
  }

  run<T>(work: (keys: Keyspace) => Promise<T>): Promise<T> {
    return this.connection.run((client) => work(this.#keys.getOrInsertComputed(client, this.#open)));
  }
}

/** A key generator may return anything, also an empty text, which is no key. */
export function keyOf(given: unknown): string {
  const key = `=${given}`;
  return key.length <= KEY_LENGTH_MAX ? key : `#${createHash('sha256').update(key).digest('base64url')}`;
}
