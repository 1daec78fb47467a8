/**
 * Whether the members have the memory for more copies. An estimate, like all bytes of a plan (plan.ts): a member knows
 * how much it holds, but not in which slots.
 */
import { planMovement } from './plan.js';
import type { SlotTable } from './table.js';

/** A member's bytes by kind, as its statistics give them. Together they are its whole memory. */
export type MemoryKinds = Readonly<Record<string, number | undefined>>;

export interface Shortage {
  readonly name: string;
  /** Bytes of items and index that the member would hold, and that it has room for. */
  readonly needed: number;
  readonly room: number;
}

/** The part of the room that items can fill before eviction begins. The rest is kept free, or lost at region ends. */
const USABLE = 0.9;

/** The members that get copies by the second table, and would have to evict items for them. */
export function shortagesOf(
  from: SlotTable,
  to: SlotTable,
  memories: ReadonlyMap<string, MemoryKinds>,
): readonly Shortage[] {
  const held = [...memories].map(
    ([name, { items = 0, index = 0 }]) => [name, { items: 0, bytes: items + index }] as const,
  );
  return planMovement(from, to, new Map(held)).members.flatMap(({ name, copiesGained, bytesAfter }) => {
    const { items = 0, index = 0, dead = 0, ends = 0, open = 0, free = 0 } = memories.get(name) ?? {};
    const room = Math.round((items + index + dead + ends + open + free) * USABLE);
    return copiesGained > 0 && room > 0 && bytesAfter > room ? [{ name, needed: bytesAfter, room }] : [];
  });
}
