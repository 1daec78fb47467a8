/**
 * Where the clock and the markers of tags live in a world. A world has only a few slots, so these keys get a hash tag
 * on their way to the network.
 */
import type { Key } from '../../../src/client/base/key.js';
import { reservedKey } from '../../../src/client/base/reserved.js';
import { clockKey, groupKey, tagKey } from '../../../src/client/tags/markers.js';
import { slotOf } from '../../../src/ring/index.js';
import { SlotState } from '../../../src/store/index.js';
import { keyInSlot } from './keys.js';
import { SLOTS } from './node.js';
import type { World } from './world.js';

export const slotInWorld = (key: string): number => slotOf(key) % SLOTS;

export const isTagKey = (key: Key): boolean => typeof key === 'string' && key.includes(reservedKey('', ''));

/** A key of the world stays as it is. */
export const placed = (key: string): string => (slotOf(key) < SLOTS ? key : keyInSlot('', slotInWorld(key)) + key);

/** The keys that decide whether a value of the tag is valid. */
export const ownKeysOf = (tag: string): string[] => [tagKey('', tag), groupKey('', tag), clockKey('')];

const tagSlotsOf = (tag: string): number[] => ownKeysOf(tag).map(slotInWorld);

/** The slots that a node that has missed an epoch still serves, in a role that this epoch took from it. */
export function slotsInDoubt(world: World, slots: readonly number[]): number[] {
  const behind = world.nodes.filter(({ isUp, arena }) => isUp && arena.epoch() < world.view.epoch);
  return behind.flatMap((node) => {
    const [states, { number }, { layout }] = [node.states(), node.member, world];
    const isOusted = (slot: number): boolean =>
      states[slot] === SlotState.PRIMARY
        ? layout.leaderOf(slot) !== number
        : states[slot] === SlotState.REPLICA && !layout.presentIn(slot).includes(number);
    return slots.filter(isOusted);
  });
}

export function tagsInDoubt(world: World, tags: readonly string[]): string[] {
  const slots = slotsInDoubt(world, tags.flatMap(tagSlotsOf));
  return slots.length === 0 ? [] : tags.filter((tag) => tagSlotsOf(tag).some((slot) => slots.includes(slot)));
}
