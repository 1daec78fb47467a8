/**
 * The promises of a cluster whose nodes stop and start in any order (docs/internals/replication.md, rules 63 to 66).
 * Every key begins as OLD, and is changed or deleted once at most.
 *
 * - **Nothing stale.** After an acknowledged write no read returns OLD. There is no excuse.
 * - **Nothing lost.** In the end every key has its last value. The only excuse: the world has destroyed all arenas of a
 *   replica set that took the key's write, or could take a later one.
 */
import type { Complaint } from './history.js';

export const OLD = 'old';

export interface KeyState {
  readonly key: string;
  readonly slot: number;
  /** The values that the key may have; undefined stands for a miss. Several after a write of unknown outcome. */
  values: readonly (string | undefined)[];
  /** When the oldest of them was written. */
  writtenAtMs: number;
}

/** @param destroyedAtMs the slot's writes up to this moment may be gone; Infinity while nodes are still down */
export function checkRead(
  { key, values, writtenAtMs }: KeyState,
  value: string | undefined,
  destroyedAtMs: number,
): Complaint[] {
  if (values.includes(value)) return [];
  if (value === undefined) return writtenAtMs <= destroyedAtMs ? [] : [`${key} is lost, although a node still had it`];
  return [
    values.includes(undefined) ? `a deleted key is back: ${key}` : `${key} is ${value}, not ${values.join(' or ')}`,
  ];
}
