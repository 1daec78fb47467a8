/**
 * Keeps the order of calls for a write of many keys, which drafts its requests batch by batch (keyspace/batches.ts).
 * Its rest is the items that no batch has reached yet. A later request for one of their keys takes them along.
 */

import { joinKeys, type Key } from '../base/key.js';
import { idOf } from './key-order.js';

interface Listed<I, R> {
  readonly items: readonly I[];
  /** The namespace of the keys. */
  readonly prefix: string;
  keyOf(item: I): unknown;
  write(item: I): Promise<R>;
}

interface Rest {
  readonly prefix: string;
  /** Resolves when it is empty, or its call has failed. */
  readonly ended: Promise<void>;
  has(id: string): boolean;
  take(id: string): void;
}

export class Rests {
  /** In the order of their calls. */
  readonly #all: Rest[] = [];
  /** The one whose item is being drafted. */
  #drafting: Rest | undefined;

  get isEmpty(): boolean {
    return this.#all.length === 0;
  }

  /** Whether a call that was made before the present one has yet to draft a write of the key. */
  has(key: Key): boolean {
    return this.#all[0] !== this.#drafting && this.#earlier().some((rest) => rest.has(idOf(key)));
  }

  /** Drafts and sends those writes, which changes any draft that is reused. */
  take(key: Key): void {
    for (const rest of this.#earlier()) rest.take(idOf(key));
  }

  /** Resolves when the calls that may have keys with this prefix have drafted all their writes. */
  async drafted(prefix: string): Promise<void> {
    const related = this.#all.filter((rest) => rest.prefix.startsWith(prefix) || prefix.startsWith(rest.prefix));
    await Promise.all(related.map(({ ended }) => ended));
  }

  /** `run` must call its argument once for each item, in their order. */
  async keep<I, R>(list: Listed<I, R>, run: (write: (item: I) => Promise<R>) => Promise<R[]>): Promise<R[]> {
    const { items, prefix } = list;
    const taken = new Map<number, Promise<R>>();
    let next = 0;
    let positions: Map<string, number[]> | undefined;
    let resolveEnded = (): void => {};
    const rest: Rest = {
      prefix,
      ended: new Promise((resolve) => {
        resolveEnded = resolve;
      }),
      has: (id) => {
        positions ??= positionsOf(list, next);
        return (positions.get(id)?.at(-1) ?? -1) >= next;
      },
      take: (id) => {
        if (!rest.has(id)) return;
        const open = positions?.get(id)?.filter((at) => at >= next) ?? [];
        positions?.delete(id);
        for (const at of open) {
          const result = this.#draft(rest, list, items[at] as I);
          // Its batch may come much later, or never.
          result.catch(() => {});
          taken.set(at, result);
        }
      },
    };
    const end = (): void => {
      if (this.#all.includes(rest)) this.#all.splice(this.#all.indexOf(rest), 1);
      resolveEnded();
    };
    this.#all.push(rest);
    try {
      return await run((item) => {
        const result = taken.get(next++) ?? this.#draft(rest, list, item);
        if (next === items.length) end();
        return result;
      });
    } finally {
      end();
    }
  }

  #draft<I, R>(rest: Rest, list: Listed<I, R>, item: I): Promise<R> {
    const outer = this.#drafting;
    this.#drafting = rest;
    try {
      return list.write(item);
    } finally {
      this.#drafting = outer;
    }
  }

  #earlier(): Rest[] {
    const own = this.#drafting === undefined ? -1 : this.#all.indexOf(this.#drafting);
    return this.#all.slice(0, own < 0 ? undefined : own);
  }
}

/** Made only once another call comes between two batches. */
function positionsOf<I>({ items, prefix, keyOf }: Listed<I, unknown>, from: number): Map<string, number[]> {
  const positions = new Map<string, number[]>();
  for (let at = from; at < items.length; at++) {
    const key = keyOf(items[at] as I);
    if (typeof key !== 'string' && !(key instanceof Uint8Array)) continue;
    const id = idOf(joinKeys(prefix, key));
    const known = positions.get(id);
    if (known === undefined) positions.set(id, [at]);
    else known.push(at);
  }
  return positions;
}
