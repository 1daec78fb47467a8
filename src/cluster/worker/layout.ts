/**
 * An epoch as a worker's core sees it: which node leads each slot, and which others are in its replica set, in which
 * role.
 */
import { epochReplicaSets, REPLICAS_MAX, ReplicaMark, ReplicaRole, roleOf, TABLE_RANKS } from '../../ring/index.js';
import type { Installation, SlotBits } from '../../store/index.js';
import type { TopologyMember, TopologyView } from '../records.js';
import { changesIn, installationOf, leadersIn } from '../replica-sets.js';
import { addSlotsByReplicaSet, eitherBits, noSlots } from './slot-bits.js';

export const ANY_ROLE = [
  ReplicaRole.MEMBER,
  ReplicaRole.STAND_IN,
  ReplicaRole.RETURNING,
  ReplicaRole.AWAY,
  ReplicaRole.RECEIVER,
] as const;

export class Layout {
  readonly slots: number;
  readonly installation: Installation;
  /** TABLE_RANKS node numbers per replica set; the first ones hold its slots when nobody is away. */
  readonly #table: Uint16Array;
  /** For each replica set the number of the node that leads its slots; 0 if none does. */
  readonly #leaders: Uint16Array;
  /** The slots that change, by the number of the node that leads them after the change. */
  readonly goalSlots: ReadonlyMap<number, SlotBits>;
  /** Slots that get another leader or other copies. */
  readonly changing: SlotBits;
  /** Slots that keep their leader and change other copies. Empty if the change is cancelled: the copies stay then. */
  readonly settling: SlotBits;
  /** The slots in whose replica sets a node has a role, by node number and role. */
  #slotsByRole: ReadonlyMap<number, readonly SlotBits[]> | undefined;
  /** Results of slotsOf(), by node number and a bit for each role, because every tick asks. */
  readonly #slotsOf = new Map<number, SlotBits>();
  readonly #members: ReadonlyMap<number, TopologyMember>;
  readonly memberNumbers: readonly number[];

  constructor(readonly view: TopologyView) {
    this.#members = new Map(view.members.map((member) => [member.number, member]));
    this.memberNumbers = [...this.#members.keys()];
    const made = epochReplicaSets(view);
    this.slots = made.replicaSetOf.length;
    this.#table = made.table;
    this.#leaders = leadersIn(made);
    this.installation = installationOf(view, false, made);
    const { goalSlots, settling } = slotsByGoal(
      made.replicaSetOf,
      view.next && changesIn(made, view.isCancelled === true),
    );
    this.goalSlots = goalSlots;
    this.settling = settling;
    this.changing = [...goalSlots.values()].reduce(eitherBits, noSlots(this.slots));
  }

  get epoch(): number {
    return this.view.epoch;
  }

  /** Number of acknowledgements that make a quorum, the leader's own included. */
  get quorum(): number {
    return Math.floor(this.view.rf / 2) + 1;
  }

  memberOf(number: number): TopologyMember | undefined {
    return this.#members.get(number);
  }

  /** Whether the node is a member that is not away. */
  isPresent(number: number): boolean {
    return (this.memberOf(number)?.state ?? 'away') !== 'away';
  }

  /** Slots in whose replica sets a node has one of these roles. Nobody changes the sets it returns. */
  slotsOf(number: number, ...roles: readonly ReplicaRole[]): SlotBits {
    let question = number << ANY_ROLE.length;
    for (const role of roles) question |= 1 << role;
    const known = this.#slotsOf.get(question);
    if (known !== undefined) return known;
    this.#slotsByRole ??= slotsByRole(this.installation);
    const sets = roles.flatMap((role) => this.#slotsByRole?.get(number)?.[role] ?? []);
    const slots = sets.reduce(eitherBits, noSlots(this.slots));
    this.#slotsOf.set(question, slots);
    return slots;
  }

  /** Slots of which a node should have a complete copy. */
  copiesOf(number: number): SlotBits {
    const filled = this.view.isFilling === true ? [ReplicaRole.STAND_IN] : [];
    return this.slotsOf(number, ReplicaRole.MEMBER, ReplicaRole.RETURNING, ReplicaRole.RECEIVER, ...filled);
  }

  /** Number of the node that leads a slot; 0 if none does. */
  leaderOf(slot: number): number {
    return this.#leaders[this.installation.replicaSetOf[slot] as number] as number;
  }

  /** Numbers of the nodes in a slot's replica set that are not away, the leader first. */
  presentIn(slot: number): number[] {
    return this.#inReplicaSet(slot, (roleBits) => roleOf(roleBits) !== ReplicaRole.AWAY);
  }

  /** Numbers of the present nodes whose acknowledgements count until the slot is handed over or settled. */
  votersIn(slot: number): number[] {
    return this.#inReplicaSet(
      slot,
      (roleBits) => roleOf(roleBits) !== ReplicaRole.AWAY && roleOf(roleBits) !== ReplicaRole.RECEIVER,
    );
  }

  /**
   * While the list of members changes: numbers of the present nodes in the slot's new replica set. While the
   * replication factor changes there are none to ask, because every quorum is one of the old replica set too
   * (docs/internals/replication.md, rule 35).
   */
  comingReplicaSet(slot: number): number[] {
    if (this.view.nextRf !== undefined) return [];
    return this.#inReplicaSet(
      slot,
      (roleBits) => (roleBits & ReplicaMark.NEXT) !== 0 && roleOf(roleBits) !== ReplicaRole.AWAY,
    );
  }

  /** Whether a slot is to be handed over from this node, or to it. */
  isPartner(slot: number, number: number): boolean {
    const isMarked = (roleBits: number): boolean => (roleBits & (ReplicaMark.GOAL | ReplicaMark.FORMER)) !== 0;
    return this.view.next !== undefined && this.#inReplicaSet(slot, isMarked).includes(number);
  }

  /** Numbers of the nodes in a slot's replica set whose role bits, a ReplicaRole with its ReplicaMarks, are wanted. */
  #inReplicaSet(slot: number, isWanted: (roleBits: number) => boolean): number[] {
    const { replicaSetOf, replicaSets, roles } = this.installation;
    const setIndex = replicaSetOf[slot] as number;
    const found: number[] = [];
    for (let at = setIndex * REPLICAS_MAX; at < (setIndex + 1) * REPLICAS_MAX && replicaSets[at] !== 0; at++) {
      if (isWanted(roles[at] as number)) found.push(replicaSets[at] as number);
    }
    return found;
  }

  /** Numbers of the nodes in the base replica set, which hold the slot when nobody is away. */
  baseReplicaSet(slot: number): readonly number[] {
    const first = (this.installation.replicaSetOf[slot] as number) * TABLE_RANKS;
    return [...this.#table.subarray(first, first + this.view.rf)].filter((number) => number !== 0);
  }

  /**
   * Whether `peer` stands before `leader` in the base replica set. It would lead the slot if it were in sync, so it may
   * have taken writes before `leader` did.
   */
  precedes(slot: number, peer: number, leader: number): boolean {
    const base = this.baseReplicaSet(slot);
    const [peerAt, leaderAt] = [base.indexOf(peer), base.indexOf(leader)];
    return peerAt !== -1 && (leaderAt === -1 || peerAt < leaderAt);
  }
}

/** Sorts the slots that change into the sets of Layout. One pass, however many nodes there are. */
function slotsByGoal(replicaSetOf: Uint16Array, changes: ReturnType<typeof changesIn> | undefined) {
  const goalSlots = new Map<number, SlotBits>();
  const settling = noSlots(replicaSetOf.length);
  if (changes === undefined) return { goalSlots, settling };
  const bitsByReplicaSet = Array.from(changes.goals, (goal, setIndex) => {
    if (goal === 0) return [];
    const slots = goalSlots.get(goal) ?? noSlots(replicaSetOf.length);
    goalSlots.set(goal, slots);
    return changes.settling[setIndex] === 1 ? [slots, settling] : [slots];
  });
  addSlotsByReplicaSet(replicaSetOf, bitsByReplicaSet);
  return { goalSlots, settling };
}

/**
 * The slots in whose replica sets a node has a role, by node number and role. One pass, however many nodes there are.
 */
function slotsByRole({ replicaSetOf, replicaSets, roles }: Installation): ReadonlyMap<number, readonly SlotBits[]> {
  const byNumber = new Map<number, readonly SlotBits[]>();
  const bitsByReplicaSet: SlotBits[][] = [];
  for (let first = 0; first < replicaSets.length; first += REPLICAS_MAX) {
    const sets: SlotBits[] = [];
    for (let at = first; at < first + REPLICAS_MAX && replicaSets[at] !== 0; at++) {
      let byRole = byNumber.get(replicaSets[at] as number);
      if (byRole === undefined) {
        byRole = ANY_ROLE.map(() => noSlots(replicaSetOf.length));
        byNumber.set(replicaSets[at] as number, byRole);
      }
      sets.push(byRole[roleOf(roles[at] as number)] as SlotBits);
    }
    bitsByReplicaSet.push(sets);
  }
  addSlotsByReplicaSet(replicaSetOf, bitsByReplicaSet);
  return byNumber;
}
