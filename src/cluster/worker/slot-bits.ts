/** Sets of slots as bits: slot s is bit s & 7 of byte s >> 3, in memory as on the wire. */
import { SLOTS } from '../../protocol/index.js';
import { type SlotBits, VERSION_MS_MAX } from '../../store/index.js';

const ZEROS = new Uint8Array(SLOTS / 8);

export const noSlots = (slots: number): SlotBits => new Uint8Array(Math.ceil(slots / 8));

export const hasSlot = (bits: SlotBits, slot: number): boolean =>
  ((bits[slot >> 3] as number) & (1 << (slot & 7))) !== 0;

export function addSlot(bits: SlotBits, slot: number): void {
  bits[slot >> 3] = (bits[slot >> 3] as number) | (1 << (slot & 7));
}

/** The slots of which `isIn` is true. */
export function slotsWhere(slots: number, isIn: (slot: number) => boolean): SlotBits {
  const bits = noSlots(slots);
  for (let slot = 0; slot < slots; slot++) if (isIn(slot)) addSlot(bits, slot);
  return bits;
}

/** Those of the slots for which `isWanted` is true. */
export function filterSlots(slots: SlotBits, isWanted: (slot: number) => boolean): SlotBits {
  if (isNoSlot(slots)) return slots;
  const wanted = new Uint8Array(slots.length);
  for (const slot of slotsOf(slots)) if (isWanted(slot)) addSlot(wanted, slot);
  return wanted;
}

/** The lowest slot of a set that is not below `from`; -1 if there is none. */
export function firstSlotOf(bits: SlotBits, from = 0): number {
  for (let at = from >> 3, mask = 0xff << (from & 7); at < bits.length; at++, mask = 0xff) {
    const byte = (bits[at] as number) & mask;
    if (byte !== 0) return at * 8 + 31 - Math.clz32(byte & -byte);
  }
  return -1;
}

export function slotsBelow(bits: SlotBits, end: number): SlotBits {
  if (end >= bits.length * 8) return bits;
  const below = new Uint8Array(bits.length);
  below.set(bits.subarray(0, end >> 3));
  below[end >> 3] = (bits[end >> 3] as number) & ((1 << (end & 7)) - 1);
  return below;
}

/**
 * Adds every slot to the sets that its replica set names. `replicaSetOf` has the replica set of each slot. HOT when an
 * epoch begins, and not compiled yet then: no call and no allocation for a slot.
 */
export function addSlotsByReplicaSet(
  replicaSetOf: Uint16Array,
  bitsByReplicaSet: readonly (readonly SlotBits[])[],
): void {
  for (let slot = 0; slot < replicaSetOf.length; slot++) {
    const sets = bitsByReplicaSet[replicaSetOf[slot] as number] as readonly SlotBits[];
    for (let at = 0; at < sets.length; at++) ((sets[at] as SlotBits)[slot >> 3] as number) |= 1 << (slot & 7);
  }
}

export function* slotsOf(bits: SlotBits): Generator<number> {
  for (let at = 0; at < bits.length; at++) {
    if (bits[at] === 0) continue;
    for (let bit = 0; bit < 8; bit++) if (((bits[at] as number) & (1 << bit)) !== 0) yield at * 8 + bit;
  }
}

/** One comparison in native code: an idle node asks this several times a tick. Zeros are not above more zeros. */
export const isNoSlot = (bits: SlotBits): boolean => Buffer.compare(bits, ZEROS) <= 0;

export function countSlots(bits: SlotBits): number {
  if (isNoSlot(bits)) return 0;
  const words = isAligned(bits) ? wordsIn(bits) : bits;
  let count = 0;
  for (let at = 0; at < words.length; at++) for (let word = words[at] as number; word !== 0; word &= word - 1) count++;
  return count;
}

// HOT: a maintenance worker combines sets several times a tick for each peer, and most sets are empty. So these three
// may return an operand instead of a new set, and callers must not change what they get. Hand-overs mostly combine
// equal sets, which one comparison in native code finds.

export function bothBits(a: SlotBits, b: SlotBits): SlotBits {
  if (isNoSlot(a)) return a;
  if (a.length === b.length && isNoSlot(b)) return b;
  if (Buffer.compare(a, b) === 0) return a;
  const [both, left, right] = wordsOf(a, b);
  for (let at = 0; at < both.length; at++) both[at] = (left[at] as number) & (right[at] ?? 0);
  return new Uint8Array(both.buffer);
}

export function eitherBits(a: SlotBits, b: SlotBits): SlotBits {
  if (isNoSlot(b)) return a;
  if (a.length === b.length && isNoSlot(a)) return new Uint8Array(b);
  const [either, left, right] = wordsOf(a, b);
  for (let at = 0; at < either.length; at++) either[at] = (left[at] as number) | (right[at] ?? 0);
  return new Uint8Array(either.buffer);
}

export function withoutBits(a: SlotBits, b: SlotBits): SlotBits {
  if (isNoSlot(a) || isNoSlot(b)) return a;
  if (Buffer.compare(a, b) === 0) return new Uint8Array(a.length);
  const [rest, left, right] = wordsOf(a, b);
  for (let at = 0; at < rest.length; at++) rest[at] = (left[at] as number) & ~(right[at] ?? 0);
  return new Uint8Array(rest.buffer);
}

type Words = Int32Array | Uint8Array;

/** An empty set as long as `a`, and both operands: in words of four bytes if their addresses and lengths allow it. */
function wordsOf(a: SlotBits, b: SlotBits): readonly [result: Words, a: Words, b: Words] {
  if (!isAligned(a) || !isAligned(b)) return [new Uint8Array(a.length), a, b];
  return [new Int32Array(a.length / 4), wordsIn(a), wordsIn(b)];
}

const isAligned = (bits: SlotBits): boolean => ((bits.byteOffset | bits.length) & 3) === 0;

const wordsIn = (bits: SlotBits): Words => new Int32Array(bits.buffer, bits.byteOffset, bits.length / 4);

/** Bit i: the segment's i-th slot. A segment has 16 slots, or a smaller power of two. */
export function segmentMask(bits: SlotBits, segment: number, slotsPerSegment: number): number {
  const first = segment * slotsPerSegment;
  const word = (bits[first >> 3] ?? 0) | ((bits[(first >> 3) + 1] ?? 0) << 8);
  return (word >> (first & 7)) & ((1 << slotsPerSegment) - 1);
}

/** The earliest moment of these slots; VERSION_MS_MAX if there is no slot. */
export function earliestOf(bits: SlotBits, moments: Float64Array): number {
  let earliest = VERSION_MS_MAX;
  for (const slot of slotsOf(bits)) earliest = Math.min(earliest, moments[slot] as number);
  return earliest;
}
