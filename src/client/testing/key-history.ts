/** Remembers why keys of the in-memory node are gone, and responds to `explain` as a real node does. */

import { EventKind, type KeyFacts, type MissCause, Status, type Version } from '../../protocol/index.js';
import { LinkedMap } from '../base/linked-map.js';
import { type Item, idOf, type Listener, wrapperOf } from './memory-items.js';
import type { Reply } from './memory-node.js';

/** About 100,000 removals. Older ones are forgotten, as on a real node. */
const REMOVALS_BYTES_MAX = 16 * 2 ** 20;
const REMOVAL_BYTES = 150;
/** Values up to this size are told whole, since they may be the markers of tags. */
const MARKER_BYTES_MAX = 64;

interface Removal {
  readonly cause: MissCause;
  readonly keyBytes: number;
  atMs: number;
}

export class KeyHistory implements Listener {
  /** By key, as latin1. */
  readonly #removals = new LinkedMap<string, Removal>(({ keyBytes }) => REMOVAL_BYTES + keyBytes);

  /** `next` is told of all events too. */
  constructor(
    private readonly items: () => ReadonlyMap<string, Item>,
    private readonly next: Listener,
    private readonly bytesMax = REMOVALS_BYTES_MAX,
  ) {}

  happened(kind: number, key: Buffer, expired?: Item): void {
    if (expired !== undefined) this.#note(idOf(key), 'expired', expired.expiresAt);
    if (kind === EventKind.DELETED) this.#note(idOf(key), 'deleted', Date.now());
    this.next.happened(kind, key);
  }

  clearing(prefix: Buffer): void {
    this.next.clearing(prefix);
  }

  evicted(id: string): void {
    this.#note(id, 'evicted', Date.now());
  }

  /** Makes all removals older, as if this time had passed. */
  age(ms: number): void {
    for (const id of this.#removals.keys()) (this.#removals.get(id) as Removal).atMs -= ms;
  }

  /** Takes the value of an OPERATE. Undefined: it is another question. */
  respond(question: Buffer): Reply | undefined {
    const { kind, keys } = JSON.parse(question.toString()) as { kind?: string; keys: string[] };
    if (kind !== 'explain') return undefined;
    const facts = keys.map((key) => this.#factsOf(Buffer.from(key, 'base64').toString('latin1')));
    return { status: Status.OK, value: Buffer.from(JSON.stringify(facts)) };
  }

  #note(id: string, cause: MissCause, atMs: number): void {
    this.#removals.set(id, { cause, atMs, keyBytes: id.length });
    this.#removals.trim({ bytesMax: this.bytesMax });
  }

  #factsOf(id: string): KeyFacts {
    const [item, removal] = [this.items().get(id), this.#removals.get(id)];
    const known = { nowMs: Date.now(), role: 'leader' } as const;
    if (item === undefined) return { ...known, removal: removal && { cause: removal.cause, atMs: removal.atMs } };
    const { writtenAt: atMs = 0, expiresAt } = item;
    if (expiresAt <= known.nowMs) return { ...known, removal: { cause: 'expired', atMs: expiresAt } };
    return {
      ...known,
      // Epoch 1 and node 1, as in the node's other responses.
      write: { version: `00000001${item.time.toString(16).padStart(16, '0')}0001` as Version, atMs },
      item: {
        encoding: item.encoding,
        valueBytes: item.value.length,
        memoryBytes: id.length + item.value.length,
        expiresAt: Number.isFinite(expiresAt) ? expiresAt : 0,
        isProtected: item.isProtected === true,
        wrapping: (item.value.length <= MARKER_BYTES_MAX ? item.value : wrapperOf(item)).toString('base64'),
      },
    };
  }
}
