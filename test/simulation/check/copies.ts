/**
 * An acknowledged write must be on as many copies as its level promises. During a change of members these are copies of
 * the old replica set, or of the new replica set once the slot was handed over or settled
 * (docs/internals/replication.md, rule 32). The check reads the nodes' memories at the moment of the acknowledgement.
 */

import { REPLICAS_MAX, ReplicaMark } from '../../../src/ring/index.js';
import type { NativeWorker } from '../../../src/store/index.js';
import { GEOMETRY, type SimNode, SLOTS } from '../world/node.js';
import type { World } from '../world/world.js';
import { mayBeLost } from './facts.js';
import type { Complaint } from './history.js';

/** Offsets in an item's record, as a walk returns it (protocol/spec.ts). */
const RECORD = { kind: 4, time: 8, epoch: 16, node: 20, keyBytes: 40, key: 44 } as const;
const KIND_ITEM = 0;
const WALK_BYTES_MAX = 2 ** 20;
const COUNTER_BITS = 16n;

/** Undefined: the node has no worker that could read its memory. */
type Walk = NativeWorker['collect'] | undefined;

export interface Acknowledged {
  readonly key: string;
  readonly slot: number;
  readonly version: string;
  readonly level: 'quorum' | 'all';
  readonly beganMs: number;
}

export function checkCopies(world: World, write: Acknowledged): Complaint[] {
  const { layout } = world;
  // The write belongs to another epoch, whose replica set is not known here.
  if (epochOf(write) !== layout.epoch) return [];
  const { rf, nextRf } = layout.view;
  const needed = write.level === 'all' ? Math.min(rf, nextRf ?? rf) : layout.quorum;
  const holders = new Set(world.nodes.filter((node) => node.isUp && holds(node.walk, write)).map(numberOf));
  const count = (replicaSet: readonly number[]): number => replicaSet.filter((number) => holders.has(number)).length;
  // While the factor changes, released clients know only the old replica set (rule 35).
  const coming = nextRf === undefined ? nextReplicaSet(world, write.slot) : [];
  const most = Math.max(count(layout.votersIn(write.slot)), count(coming));
  if (most >= needed) return [];
  return [
    `${write.key} ${write.version} was acknowledged at ${write.level} and is on ${most} of slot ${write.slot}'s row`,
  ];
}

/**
 * A new leader of a slot must have every write that a quorum acknowledged, or know that it may not. The check
 * reads its memory, because the run may never read the missing key again. A node that was paused may take a
 * hand-over of an epoch that is over. It cannot have later epochs' writes, and check/history.ts judges its responses.
 */
export function checkLeader(world: World, name: string, writes: readonly Acknowledged[]): Complaint[] {
  const leader = world.nodes.find((node) => node.name === name);
  const epoch = leader?.arena.epoch() ?? world.layout.epoch;
  return writes
    .filter((write) => epochOf(write) <= epoch && !holds(leader?.walk, write) && !mayLack(world, write))
    .map(({ key, version, slot, level }) => {
      return `${name} began to lead slot ${slot} without ${key} ${version}, which was acknowledged at ${level}`;
    });
}

/**
 * When the replication factor has changed, every earlier write at a level must be on a quorum of the new replica set.
 */
export function checkFactor(world: World, writes: readonly Acknowledged[]): Complaint[] {
  const { layout, nodes } = world;
  return writes.flatMap((write) => {
    const replicaSet = layout.votersIn(write.slot);
    const { length } = nodes.filter((node) => replicaSet.includes(numberOf(node)) && holds(node.walk, write));
    if (length >= Math.min(layout.quorum, replicaSet.length) || mayLack(world, write)) return [];
    return `${write.key} ${write.version} is on ${length} nodes when the replication factor becomes ${layout.view.rf}`;
  });
}

function mayLack({ facts, damage, schedule: { nowMs } }: World, { key, slot, beganMs }: Acknowledged): boolean {
  const { isQuorumAbsent } = facts.conditionOf(key, { beganMs: nowMs, endedMs: nowMs });
  return (
    mayBeLost(facts, key, { beganMs, endedMs: nowMs }) ||
    facts.excuses.allow('absentQuorum', isQuorumAbsent && damage.isReported(slot))
  );
}

const epochOf = ({ version }: Acknowledged): number => Number.parseInt(version.slice(0, 8), 16);

const numberOf = ({ member }: World['nodes'][number]): number => member.number;

/**
 * The slots with an item that this node has stamped, and of which no other node has that version or a newer one. Keys
 * with a `cleared` prefix do not count: a clear leaves no newer version.
 */
export function loneSlotsOf({ nodes }: World, node: SimNode, cleared: readonly Buffer[]): number[] {
  const others = nodes.filter((other) => other !== node && !other.hasLeft);
  const isLone = (slot: number): boolean =>
    [...walkThrough(node.walk, slot, 0)].some((bytes) =>
      itemsIn(bytes)
        .filter(({ stamper }) => stamper === node.member.number)
        .filter(({ key }) => !cleared.some((prefix) => prefix.equals(key.subarray(0, prefix.length))))
        .some(({ key, version }) => !others.some(({ walk }) => holds(walk, { key: String(key), slot, version }))),
    );
  return Array.from({ length: SLOTS }, (_, slot) => slot).filter(isLone);
}

function itemsIn(bytes: Buffer): { key: Buffer; version: string; stamper: number }[] {
  const items = [];
  for (let at = 0; at < bytes.length; at += bytes.readUInt32LE(at)) {
    if (bytes[at + RECORD.kind] !== KIND_ITEM) continue;
    const key = bytes.subarray(at + RECORD.key, at + RECORD.key + bytes.readUInt16LE(at + RECORD.keyBytes));
    items.push({ key, version: versionAt(bytes, at), stamper: bytes.readUInt16LE(at + RECORD.node) });
  }
  return items;
}

function nextReplicaSet({ layout }: World, slot: number): number[] {
  const { replicaSetOf, replicaSets, roles } = layout.installation;
  const from = (replicaSetOf[slot] as number) * REPLICAS_MAX;
  const replicaSet: number[] = [];
  for (let at = from; at < from + REPLICAS_MAX && replicaSets[at] !== 0; at++) {
    if (((roles[at] as number) & ReplicaMark.NEXT) !== 0) replicaSet.push(replicaSets[at] as number);
  }
  return replicaSet;
}

/** Whether the memory has the write, a newer version of the key, or a delete that is newer than the write. */
function holds(walk: Walk, { key, slot, version }: Pick<Acknowledged, 'key' | 'slot' | 'version'>): boolean {
  if (walk === undefined) return true;
  const sinceMs = Number(BigInt(`0x${version.slice(8, 24)}`) >> COUNTER_BITS);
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
