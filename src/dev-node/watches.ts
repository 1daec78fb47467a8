/** Sends the key events of the development node to its watchers (docs/internals/protocol.md, WATCH and "Locks"). */
import { LOCK_MARK } from '../client/locks/store.js';
import { idOf, type Listener } from '../client/testing/memory-items.js';
import type { Reply } from '../client/testing/memory-node.js';
import { byteList, EventKind, Limit, Status } from '../protocol/index.js';
import { crc16 } from '../ring/index.js';
import type { Connection, Push } from './connection.js';
import { refusal } from './requests.js';

class Watch {
  prefixes: readonly string[] = [];
  next = 0n;

  /** A frame without events. It is a gap if the client expects another number. */
  readonly position = (): Push => {
    const extras = Buffer.alloc(8);
    extras.writeBigUInt64LE(this.next);
    return { extras };
  };
}

export class Watches implements Listener {
  readonly #watches = new Map<Connection, Watch>();

  watch(connection: Connection, list: Buffer): Reply {
    const prefixes = prefixesIn(list);
    if (prefixes === undefined) return refusal('the list of prefixes is malformed or too long');
    const watch = this.#watches.get(connection) ?? new Watch();
    watch.prefixes = prefixes;
    this.#watches.set(connection, watch);
    return { status: Status.OK, ...watch.position() };
  }

  forget(connection: Connection): void {
    this.#watches.delete(connection);
  }

  happened(kind: number, key: Buffer): void {
    if (this.#watches.size === 0) return;
    const id = idOf(key);
    this.#tell(kind, id);
    const waiter = kind === EventKind.DELETED && id.includes(LOCK_MARK) && /\}:bell:([^:]+)$/.exec(id)?.[1];
    if (waiter) this.#tell(kind, `\0henge:bell:${waiter}:${crc16(key)}`);
  }

  /** A clear is a gap, because it also ends evicted items that a near cache may have. */
  clearing(prefix: Buffer): void {
    const cleared = idOf(prefix);
    for (const [connection, watch] of this.#watches) {
      if (!watch.prefixes.some((watched) => watched.startsWith(cleared) || cleared.startsWith(watched))) continue;
      watch.next++;
      connection.push(watch.position(), watch.position);
    }
  }

  #tell(kind: number, id: string): void {
    let value: Buffer | undefined;
    for (const [connection, watch] of this.#watches) {
      if (!watch.prefixes.some((prefix) => id.startsWith(prefix))) continue;
      value ??= Buffer.concat([Buffer.of(kind), byteList([Buffer.from(id, 'latin1')])]);
      connection.push({ ...watch.position(), value }, watch.position);
      watch.next++;
    }
  }
}

function prefixesIn(list: Buffer): string[] | undefined {
  if (list.length > Limit.WATCH_BYTES_MAX) return undefined;
  const prefixes: string[] = [];
  let at = 0;
  while (at + 2 <= list.length) {
    const end = at + 2 + list.readUInt16LE(at);
    prefixes.push(idOf(list.subarray(at + 2, end)));
    at = end;
  }
  return at === list.length && prefixes.length <= Limit.WATCH_PREFIXES_MAX ? prefixes : undefined;
}
