/**
 * The promises of a cluster whose nodes stop and start in any order (docs/internals/replication.md, rules 18 to 20).
 * Every key begins as OLD, and is changed or deleted once at most.
 *
 * - **Nothing stale.** After an acknowledged write no read returns OLD. There is no excuse.
 * - **Nothing lost.** A key has its last value, unless the world has destroyed all arenas of a replica set that took
 *   the key's write, or could take a later one. While nodes are down, this holds for writes and reads at `quorum`.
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

export function checkRead({ key, values }: KeyState, value: string | undefined, mayMiss: () => boolean): Complaint[] {
  if (values.includes(value)) return [];
  if (value === undefined) return mayMiss() ? [] : [`${key} is lost, although a node still had it`];
  return [
    values.includes(undefined) ? `a deleted key is back: ${key}` : `${key} is ${value}, not ${values.join(' or ')}`,
  ];
}
