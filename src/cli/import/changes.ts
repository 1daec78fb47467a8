/**
 * The names of keys that have changed at the source and were not read since. Redis reports them by CLIENT TRACKING in
 * its broadcast mode, which needs no configuration, and names no database.
 */
import { Failure } from '../command.js';
import { type Connection, Refused } from './connection.js';
import { nameOf, type Selection, wireOf } from './selection.js';

/** Beyond this much memory the names are dropped, and all keys are compared instead. */
const BYTES_MAX = 128 * 2 ** 20;
/** Memory of a name in a Set, besides its characters. */
const NAME_BYTES = 64;

export class Changes {
  readonly #names = new Set<string>();
  #bytes = 0;

  /** `lost` is called when any key may have changed. */
  constructor(
    private readonly selection: Selection,
    private readonly lost: (why: string) => void,
  ) {}

  get size(): number {
    return this.#names.size;
  }

  /** Makes the connection report its server's changes. From then on it takes only PING. */
  async listenTo(connection: Connection): Promise<void> {
    connection.onInvalidation((names) => this.#add(names));
    const { prefix } = this.selection;
    try {
      const id = String(await connection.call('client', 'id'));
      const only = prefix === '' ? [] : ['prefix', wireOf(prefix)];
      // Changes before SUBSCRIBE are dropped. The scan that follows finds them.
      await connection.call('client', 'tracking', 'on', 'redirect', id, 'bcast', ...only);
      await connection.call('subscribe', '__redis__:invalidate');
      await connection.call('ping');
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      const needs = 'CLIENT ID, CLIENT TRACKING, PING, and SUBSCRIBE to __redis__:invalidate';
      throw new Failure(`${error.message}\n--follow needs ${needs}. An import without --follow does not.`);
    }
  }

  /** Removes the oldest names. A key that changes again is added again. */
  take(count: number): string[] {
    const taken: string[] = [];
    for (const name of this.#names) {
      if (taken.length === count) break;
      taken.push(name);
      this.#names.delete(name);
      this.#bytes -= NAME_BYTES + name.length;
    }
    return taken;
  }

  clear(): void {
    this.#names.clear();
    this.#bytes = 0;
  }

  #add(names: readonly Buffer[] | null): void {
    if (names === null) this.lost('a database of the source was flushed');
    for (const bytes of names ?? []) {
      const name = nameOf(bytes);
      if (this.#names.has(name) || !this.selection.hasName(name)) continue;
      this.#names.add(name);
      this.#bytes += NAME_BYTES + name.length;
    }
    if (this.#bytes <= BYTES_MAX) return;
    this.clear();
    this.lost('keys change faster than they are copied');
  }
}
