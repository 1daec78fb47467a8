/**
 * What a node holds, as far as the topology cannot tell: the items of the slots that it leads, and the slots of which
 * its copy is incomplete. STATS carries both, and status/assessment.ts adds them up for the cluster.
 *
 * Items are counted in the index, because keys may be spread over the slots in any way. A large store is sampled.
 */

import {
  addSlotsByReplicaSet,
  bothBits,
  countSlots,
  eitherBits,
  isNoSlot,
  noSlots,
  SlotSets,
  type TopologyView,
  withoutBits,
} from '../../cluster/index.js';
import { epochReplicaSets, REPLICAS_MAX, ReplicaMark, ReplicaRole, roleOf } from '../../ring/index.js';
import type { Holdings, ItemCounts } from '../../status/reports.js';
import { type NativeStats, type NativeWorker, type SlotBits, SlotFlag, SlotState } from '../../store/index.js';

/** Bounds of one count. It takes a few milliseconds then, and a sample of this size errs by less than one per cent. */
const RECORDS_READ_MAX = 50_000;
const INDEX_BYTES_READ_MAX = 4 * 1024 * 1024;
/** Requests wait during a native call, so a count takes several. */
const SEGMENTS_PER_CALL = 128;
/** A count is used again for so long, however many clients ask. */
const FRESH_MS = 200;
/** Every change of a leader puts replicas out of sync for a moment. A copy lags if so many looks found it so. */
const LOOKS_UNTIL_LAGGING = 3;

/** Groups of slots. The members follow, by their index in the topology. */
const [OTHER, LED, FIRST_MEMBER] = [0, 1, 2];
const GROUPS = 256;

/** This node's position in the replica sets of an epoch. */
interface Places {
  readonly epoch: number;
  readonly standIn: SlotBits;
  readonly replicaSetOf: Uint16Array;
  /** For each replica set the group of the member that this node would succeed as leader, or OTHER. */
  readonly backed: Uint8Array;
  /** Slots that this node led when the epoch began. */
  readonly handed: SlotBits;
}

export class Inventory {
  #places: Places | undefined;
  #counted: { readonly atMs: number; readonly sets: SlotSets; readonly counts: ItemCounts } | undefined;
  /** The slots that were not in sync at the last looks in one epoch. */
  #looks: { readonly epoch: number; readonly lacking: readonly SlotBits[] } = { epoch: 0, lacking: [] };
  #sets: SlotSets | undefined;

  constructor(
    private readonly self: number,
    private readonly slotsPerSegment: number,
    private readonly native: Pick<NativeWorker, 'slotSets' | 'countItems'>,
  ) {}

  /** Call this every two seconds or so. */
  look({ epoch }: TopologyView): void {
    const earlier = this.#looks.epoch === epoch ? this.#looks.lacking : [];
    this.#looks = { epoch, lacking: [...earlier, this.#readSets().lacking].slice(-LOOKS_UNTIL_LAGGING) };
  }

  read(topology: TopologyView, stats: NativeStats): Holdings {
    if (this.#places?.epoch !== topology.epoch) this.#places = placesOf(topology, this.self);
    const [places, sets, atMs] = [this.#places, this.#readSets(), performance.now()];
    if (this.#counted?.sets !== sets || atMs - this.#counted.atMs >= FRESH_MS) {
      this.#counted = { atMs, sets, counts: this.#count(groupsOf(places, sets), topology, stats) };
    }
    const empty = bothBits(places.standIn, eitherBits(sets.lacking, sets.flagged(SlotFlag.POSSIBLE_LOSS)));
    const failingOver = bothBits(places.standIn, sets.inState(SlotState.FAILING_OVER));
    const incomplete = [empty, failingOver].reduce(eitherBits, this.#lagging(topology, sets));
    return {
      ...this.#counted.counts,
      incomplete: isNoSlot(incomplete) ? '' : Buffer.from(incomplete).toString('base64'),
      standInSlots: topology.members.some(({ isBypassed }) => isBypassed) ? countSlots(empty) : 0,
    };
  }

  #readSets(): SlotSets {
    this.#sets = SlotSets.read(this.native, this.#sets);
    return this.#sets;
  }

  #lagging({ epoch, gone }: TopologyView, { lacking }: SlotSets): SlotBits {
    // The members that took the places of a dead one began empty.
    if (gone !== undefined) return lacking;
    const looks = this.#looks.epoch === epoch ? this.#looks.lacking : [];
    return looks.length < LOOKS_UNTIL_LAGGING ? noSlots(lacking.length * 8) : looks.reduce(bothBits, lacking);
  }

  #count(groups: Uint8Array, { members }: TopologyView, { items, tombstones, memory }: NativeStats): ItemCounts {
    const stride = Math.ceil(Math.max((items + tombstones) / RECORDS_READ_MAX, memory.index / INDEX_BYTES_READ_MAX));
    const seen = new Uint32Array(GROUPS);
    for (let first = 0; first < groups.length / this.slotsPerSegment; first += SEGMENTS_PER_CALL) {
      const counts = this.native.countItems(groups, first, first + SEGMENTS_PER_CALL, stride);
      for (let group = 0; group < GROUPS; group++) (seen[group] as number) += counts.readUInt32LE(group * 4);
    }
    const scale = items / (seen.reduce((sum, count) => sum + count) || 1);
    const itemsOf = (group: number): number => Math.round((seen[group] ?? 0) * scale);
    const backed = members.map(({ name }, index) => [name, itemsOf(FIRST_MEMBER + index)] as const);
    return { ledItems: itemsOf(LED), backedItems: backed.filter(([, count]) => count > 0) };
  }
}

function placesOf(topology: TopologyView, self: number): Places {
  const { replicaSetOf, replicaSets, roles } = epochReplicaSets(topology);
  const groups = new Map(topology.members.map(({ number }, index) => [number, FIRST_MEMBER + index]));
  const [standIn, handed] = [noSlots(replicaSetOf.length), noSlots(replicaSetOf.length)];
  const bySet = Array.from({ length: replicaSets.length / REPLICAS_MAX }, (_, setIndex) => {
    const numbers = replicaSets.subarray(setIndex * REPLICAS_MAX, (setIndex + 1) * REPLICAS_MAX);
    const marks = roles.subarray(setIndex * REPLICAS_MAX, (setIndex + 1) * REPLICAS_MAX);
    const place = numbers.indexOf(self);
    const heir = marks.findIndex((mark, at) => at > 0 && (mark & (ReplicaMark.GOAL | ReplicaMark.FORMER)) !== 0);
    const leader = place === 1 ? numbers[0] : place === 0 ? numbers[heir] : undefined;
    const isStandIn = place >= 0 && roleOf(marks[place] as number) === ReplicaRole.STAND_IN;
    const sets = [...(isStandIn ? [standIn] : []), ...(place === 0 ? [handed] : [])];
    return { sets, group: groups.get(leader ?? 0) ?? OTHER };
  });
  addSlotsByReplicaSet(
    replicaSetOf,
    bySet.map(({ sets }) => sets),
  );
  return { epoch: topology.epoch, standIn, handed, replicaSetOf, backed: Uint8Array.from(bySet, ({ group }) => group) };
}

/** HOT while slots move, and not compiled yet then: no call for a slot. */
function groupsOf({ replicaSetOf, backed, handed }: Places, sets: SlotSets): Uint8Array {
  const led = eitherBits(sets.led, sets.inState(SlotState.FAILING_OVER));
  // Once a slot is handed over, its former leader is next in line instead of the first replica.
  const passed = withoutBits(sets.flagged(SlotFlag.GOAL_HEARD), handed);
  const groups = new Uint8Array(replicaSetOf.length).fill(OTHER);
  for (let slot = 0, slots = replicaSetOf.length; slot < slots; slot++) {
    const bit = 1 << (slot & 7);
    if (((led[slot >> 3] as number) & bit) !== 0) groups[slot] = LED;
    else if (((passed[slot >> 3] as number) & bit) === 0) groups[slot] = backed[replicaSetOf[slot] as number] as number;
  }
  return groups;
}
