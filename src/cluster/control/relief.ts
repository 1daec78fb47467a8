/**
 * When a node that stops as planned may end (docs/internals/replication.md, rule 18). The new leaders of its slots
 * fetch from it what they lack. If it ends before a slow one has done so, `one` writes can be lost. So it waits for
 * their reports instead of a fixed time.
 */
import type { AliveRecord, TopologyView } from '../records.js';

/** The longest wait for other nodes. Service managers are told to allow 15 s beyond `--farewell`. */
export const RELIEF_MS_MAX = 10_000;

/** Whether the node rests in this epoch, and no other node has a take-over left. Nodes without a lease cannot tell. */
export function isRelieved(
  self: string,
  { epoch, members }: TopologyView,
  alive: ReadonlyMap<string, AliveRecord>,
): boolean {
  return members.every(({ name, state, isResting }) => {
    if (name === self) return isResting === true;
    const record = alive.get(name);
    if (state === 'away' || record === undefined) return true;
    // Slots that are being taken over count as possible losses, and keep a node from being in sync.
    return record.epoch >= epoch && (record.possibleLossSlots === 0 || record.syncedEpoch >= epoch);
  });
}
