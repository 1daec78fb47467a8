/**
 * An acknowledged write must be on as many copies as its level promises. During a change of members these are copies of
 * the old replica set, or of the new replica set once the slot was handed over or settled
 * (docs/internals/replication.md, rule 32). The check reads the nodes' memories at the moment of the acknowledgement.
 */

import { REPLICAS_MAX, ReplicaMark } from '../../../src/ring/index.js';
import type { World } from '../world/world.js';
import { mayBeLost } from './facts.js';
import type { Complaint } from './history.js';
import { holds } from './memories.js';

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

function nextReplicaSet({ layout }: World, slot: number): number[] {
  const { replicaSetOf, replicaSets, roles } = layout.installation;
  const from = (replicaSetOf[slot] as number) * REPLICAS_MAX;
  const replicaSet: number[] = [];
  for (let at = from; at < from + REPLICAS_MAX && replicaSets[at] !== 0; at++) {
    if (((roles[at] as number) & ReplicaMark.NEXT) !== 0) replicaSet.push(replicaSets[at] as number);
  }
  return replicaSet;
}
