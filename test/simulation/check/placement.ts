/**
 * Where copies must be at the end of a run. The newest slot table names the nodes: their copies are in sync and equal,
 * and one of them leads. Other nodes have dropped theirs.
 */

import { hasSlot } from '../../../src/cluster/worker/slot-bits.js';
import { ReplicaRole } from '../../../src/ring/index.js';
import { type NativeWorker, SlotState } from '../../../src/store/index.js';
import { SLOTS } from '../world/node.js';
import type { World } from '../world/world.js';
import { mayBeEvicted } from './facts.js';
import type { Complaint } from './history.js';

interface Copy {
  readonly name: string;
  readonly state: number;
  readonly digest: string;
}

/** `mayAwaitDrops`: a node may still have the items of slots in which it takes no part. */
export function checkPlacement(world: World, mayAwaitDrops = false): Complaint[] {
  const nodes = world.nodes
    .filter(({ isUp, hasLeft }) => isUp && !hasLeft)
    .map((node) => ({ node, native: node.workers.find(({ isDead }) => !isDead)?.native, states: node.states() }));
  return Array.from({ length: SLOTS }, (_, slot) => {
    const floor = nodes.flatMap(({ native }) => native?.forgotten(slot) ?? []).reduce(higher, NO_FLOOR);
    const held = nodes.flatMap(({ node, native, states }): Copy[] => {
      const isHeld = states[slot] !== SlotState.NONE || (!mayAwaitDrops && (native?.digest(slot).items ?? 0) > 0);
      if (!isHeld) return [];
      return [{ name: node.name, state: states[slot] as number, digest: native ? digestOf(native, slot, floor) : '' }];
    });
    return checkSlot(world, slot, held);
  }).flat();
}

type Floor = Pick<ReturnType<NativeWorker['forgotten']>, 'floorEpoch' | 'floorMs'>;

const NO_FLOOR: Floor = { floorEpoch: 0, floorMs: 0 };
const higher = (a: Floor, b: Floor): Floor => ((a.floorEpoch - b.floorEpoch || a.floorMs - b.floorMs) >= 0 ? a : b);

/** Up to the floor only live items count: a copy may keep an old tombstone where another one's item was cleared. */
function digestOf(native: NativeWorker, slot: number, { floorEpoch, floorMs }: Floor): string {
  let [sum, liveSum, items, cursor] = [0n, 0n, 0, 0];
  do {
    const step = native.digestStep(slot, cursor, floorEpoch, floorMs);
    [sum, liveSum, items, cursor] = [sum + step.sum, liveSum + step.liveSum, items + step.items, step.next];
  } while (cursor !== 0);
  return `${items} recent records, ${[sum, liveSum].map((one) => BigInt.asUintN(64, one).toString(16))}`;
}

function checkSlot({ layout, facts }: World, slot: number, held: readonly Copy[]): Complaint[] {
  const show = (list: readonly string[]): string => [...list].sort().join(', ');
  const wanted = layout.view.members.filter(({ number }) => hasSlot(layout.slotsOf(number, ReplicaRole.MEMBER), slot));
  const [wantedNames, heldNames] = [wanted.map(({ name }) => name), held.map(({ name }) => name)];
  if (show(wantedNames) !== show(heldNames)) {
    return [`slot ${slot} is held by ${show(heldNames)}, but should be held by ${show(wantedNames)}`];
  }
  const complaints: Complaint[] = [];
  const leaders = held.filter(({ state }) => state === SlotState.PRIMARY).map(({ name }) => name);
  const leader = layout.view.members.find(({ number }) => number === layout.leaderOf(slot))?.name;
  if (leaders.length !== 1) complaints.push(`slot ${slot} is led by ${leaders.join(' and ')}`);
  else if (leaders[0] !== leader)
    complaints.push(`slot ${slot} is led by ${leaders[0]}, but should be led by ${leader}`);
  // Each node evicts on its own, and remembers only some of the evicted items.
  if (new Set(held.map(({ digest }) => digest)).size > 1 && !mayBeEvicted(facts)) {
    complaints.push(`copies of slot ${slot} differ: ${held.map(({ name, digest }) => `${name} ${digest}`).join('; ')}`);
  }
  return complaints;
}
