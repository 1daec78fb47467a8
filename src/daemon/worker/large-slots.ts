/**
 * Finds the slots that hash tags have made large, and the tag of the largest. ring/tag-skew.ts judges them.
 *
 * The store estimates the bytes of any set of slots, so ranges are halved while they can hold a large slot. That takes
 * about 64 estimates on a full node with even keys, and none on an empty one.
 */
import { noSlots } from '../../cluster/index.js';
import { ITEM_RECORD_BYTES, ItemKind } from '../../protocol/index.js';
import { type LargeSlots, roomOf } from '../../ring/index.js';
import type { NativeArena, NativeStats, NativeWorker } from '../../store/index.js';

/** A large slot has this share of the node's room. The store does not tell slots apart below 1 %. */
const LARGE_SHARE = 0.02;
/** A result is used again for so long, unless the store has grown or shrunk by this share of its room. */
const FRESH_MS = 5_000;
const CHANGE_SHARE = 0.05;
/** Requests wait during a step of a sample. The first steps may yield only the traces of evicted items. */
const STEP_BYTES = 128 * 1024;
const STEPS_MAX = 64;
/** A sample copies values too. It ends at this size, once it has enough keys to compare. */
const SAMPLE_BYTES = 256 * 1024;
const SAMPLE_KEYS_MIN = 4;
/** Fields of an item record (protocol/spec.ts). */
const [KIND_AT, KEY_LENGTH_AT] = [4, 40];
const HASH_TAG = /^[^{]*(\{[^}]+\})/;

/** A tag with its braces, and a key that has it. Both have a character for each byte. */
interface Tag {
  readonly text: string;
  readonly key: string;
}

interface Found {
  readonly slots: LargeSlots;
  readonly tag: Tag | undefined;
}

export class LargeSlotFinder {
  #last: (Found & { readonly atMs: number; readonly bytes: number }) | undefined;

  constructor(
    private readonly arena: Pick<NativeArena, 'slots' | 'slotsPerSegment'>,
    private readonly native: Pick<NativeWorker, 'bytesIn' | 'collect'>,
  ) {}

  find({ bytes, memory }: NativeStats): Found {
    const [last, room, atMs] = [this.#last, roomOf(memory), performance.now()];
    if (bytes <= LARGE_SHARE * room) return { slots: [], tag: undefined };
    if (last && atMs - last.atMs < FRESH_MS && Math.abs(bytes - last.bytes) < CHANGE_SHARE * room) return last;
    const slots = this.#slotsAbove(LARGE_SHARE * room).toSorted((a, b) => b.bytes - a.bytes);
    // On a small node, one large value makes a large slot too.
    const tag = slots[0] && sharedTagOf(this.#sample(slots[0].slot));
    this.#last = { slots: tag ? slots : [], tag, atMs, bytes };
    return this.#last;
  }

  #slotsAbove(bytesMin: number): LargeSlots {
    const search = (first: number, count: number, bytes: number): LargeSlots => {
      if (bytes <= bytesMin) return [];
      if (count === 1) return [{ slot: first, bytes: Math.round(bytes) }];
      const half = count / 2;
      const lower = this.#bytesIn(first, half);
      return [...search(first, half, lower), ...search(first + half, half, bytes - lower)];
    };
    return search(0, this.arena.slots, this.#bytesIn(0, this.arena.slots));
  }

  /** `count` is a power of two, and `first` a multiple of it. */
  #bytesIn(first: number, count: number): number {
    const bits = count < 8 ? (2 ** count - 1) << (first % 8) : 0xff;
    return this.native.bytesIn(noSlots(this.arena.slots).fill(bits, first >> 3, (first + count + 7) >> 3));
  }

  /** The sizes of some items, by key. The index has them in the order of their hashes, so its beginning is fair. */
  #sample(slot: number): Map<string, number> {
    const { slotsPerSegment } = this.arena;
    const [segment, mask] = [Math.floor(slot / slotsPerSegment), 1 << (slot % slotsPerSegment)];
    const sizes = new Map<string, number>();
    for (let step = 0, cursor = 0, sampled = 0; step < STEPS_MAX; step++) {
      const { bytes: records, next } = this.native.collect(segment, mask, cursor, 0, STEP_BYTES, false);
      for (let at = 0; at < records.length; at += records.readUInt32LE(at)) {
        if (records[at + KIND_AT] !== ItemKind.ITEM) continue;
        const [keyAt, size] = [at + ITEM_RECORD_BYTES, records.readUInt32LE(at)];
        sizes.set(records.toString('latin1', keyAt, keyAt + records.readUInt16LE(at + KEY_LENGTH_AT)), size);
        sampled += size;
      }
      if (next === 0 || (sampled >= SAMPLE_BYTES && sizes.size >= SAMPLE_KEYS_MIN)) break;
      cursor = next;
    }
    return sizes;
  }
}

/** The tag with the most bytes, among those that several keys have. */
function sharedTagOf(sizes: ReadonlyMap<string, number>): Tag | undefined {
  const tags = new Map<string, Tag & { bytes: number; isShared: boolean }>();
  for (const [key, size] of sizes) {
    const text = HASH_TAG.exec(key)?.[1];
    if (text) tags.set(text, { text, key, bytes: size + (tags.get(text)?.bytes ?? 0), isShared: tags.has(text) });
  }
  return [...tags.values()].filter(({ isShared }) => isShared).sort((a, b) => b.bytes - a.bytes)[0];
}
