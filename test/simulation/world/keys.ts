/** Keys that lie in the few slots of a world. */
import { slotOf } from '../../../src/ring/index.js';
import { SLOTS } from './node.js';

/** For each slot of the world a hash tag, because clients know only clusters with all slots. */
const TAGS: string[] = [];
for (let tag = 0, found = 0; found < SLOTS; tag++) {
  const slot = slotOf(String(tag));
  if (slot >= SLOTS || TAGS[slot] !== undefined) continue;
  TAGS[slot] = String(tag);
  found++;
}

export const keyInSlot = (name: string, slot: number): string => `${name}{${TAGS[slot]}}`;

/** The key with this name, in a slot of the world. */
export const keyOf = (name: string): string => keyInSlot(name, slotOf(name) % SLOTS);
