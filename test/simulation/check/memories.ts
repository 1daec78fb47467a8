/** Reads the nodes' memories, to tell who has a write. */
import type { NativeWorker } from '../../../src/store/index.js';
import { GEOMETRY, type SimNode, SLOTS } from '../world/node.js';

/** Offsets in an item's record, as a walk returns it (protocol/spec.ts). */
const RECORD = { kind: 4, time: 8, epoch: 16, node: 20, keyBytes: 40, key: 44 } as const;
const KIND_ITEM = 0;
const WALK_BYTES_MAX = 2 ** 20;
const COUNTER_BITS = 16n;

/** Undefined: the node has no worker that could read its memory. */
type Walk = NativeWorker['collect'] | undefined;

export interface Write {
  readonly key: string;
  readonly slot: number;
  readonly version: string;
}

/** The items that this node has stamped. Keys with a `cleared` prefix do not count: a clear leaves no newer version. */
export function ownWritesOf(node: SimNode, cleared: readonly Buffer[]): Write[] {
  return Array.from({ length: SLOTS }, (_, slot) =>
    itemsOf(node, slot)
      .filter(({ stamper }) => stamper === node.member.number)
      .filter(({ key }) => !cleared.some((prefix) => prefix.equals(key.subarray(0, prefix.length))))
      .map(({ key, version }) => ({ key: String(key), slot, version })),
  ).flat();
}

/** The version of the key's item on this node. */
export const versionOn = (node: SimNode, { key, slot }: Write): string | undefined =>
  itemsOf(node, slot).find((item) => String(item.key) === key)?.version;

/** Whether the first version wins by its epoch, although it was written over `skewMs` before the second. */
export const overrules = (winner: string, loser: string, skewMs: number): boolean =>
  winner > loser && msOf(winner) + skewMs < msOf(loser);

const msOf = (version: string): number => Number(BigInt(`0x${version.slice(8, 24)}`) >> COUNTER_BITS);

const itemsOf = ({ walk }: SimNode, slot: number): ReturnType<typeof itemsIn> =>
  [...walkThrough(walk, slot, 0)].flatMap(itemsIn);

function itemsIn(bytes: Buffer): { key: Buffer; version: string; stamper: number }[] {
  const items = [];
  for (let at = 0; at < bytes.length; at += bytes.readUInt32LE(at)) {
    if (bytes[at + RECORD.kind] !== KIND_ITEM) continue;
    const key = bytes.subarray(at + RECORD.key, at + RECORD.key + bytes.readUInt16LE(at + RECORD.keyBytes));
    items.push({ key, version: versionAt(bytes, at), stamper: bytes.readUInt16LE(at + RECORD.node) });
  }
  return items;
}

/** Whether the memory has the write, a newer version of the key, or a delete that is newer than the write. */
export function holds(walk: Walk, { key, slot, version }: Write): boolean {
  if (walk === undefined) return true;
  const sinceMs = msOf(version);
  for (const bytes of walkThrough(walk, slot, sinceMs)) if (isAmong(bytes, key, version)) return true;
  return false;
}

function* walkThrough(walk: Walk, slot: number, sinceMs: number): Generator<Buffer> {
  if (walk === undefined) return;
  const { slotsPerSegment } = GEOMETRY;
  const mask = 1 << (slot % slotsPerSegment);
  let cursor = 0;
  do {
    const { bytes, next } = walk(Math.floor(slot / slotsPerSegment), mask, cursor, sinceMs, WALK_BYTES_MAX, false);
    yield bytes;
    cursor = next;
  } while (cursor !== 0);
}

function isAmong(bytes: Buffer, key: string, version: string): boolean {
  for (let at = 0; at < bytes.length; at += bytes.readUInt32LE(at)) {
    const isItem = bytes[at + RECORD.kind] === KIND_ITEM;
    const keyAt = at + RECORD.key;
    const isOther = isItem && bytes.toString('utf8', keyAt, keyAt + bytes.readUInt16LE(at + RECORD.keyBytes)) !== key;
    if (!isOther && versionAt(bytes, at) >= version) return true;
  }
  return false;
}

function versionAt(bytes: Buffer, at: number): string {
  const hex = (value: bigint | number, digits: number): string => value.toString(16).padStart(digits, '0');
  const { time, epoch, node } = RECORD;
  const stamped = hex(bytes.readUInt32LE(at + epoch), 8) + hex(bytes.readBigUInt64LE(at + time), 16);
  return stamped + hex(bytes.readUInt16LE(at + node), 4);
}
