/** An epoch as a worker's core sees it: which node leads each slot, and which others are in its row, in which role. */
import { epochRows, ROW_MAX, RowMark, RowRole, roleOf, TABLE_RANKS } from '../../ring/index.js';
import type { Installation, SlotBits } from '../../store/index.js';
import type { TopologyView } from '../records.js';
import { changesIn, installationOf, leadersIn } from '../rows.js';
import { addSlot, eitherBits, noSlots, slotsWhere, slotsWithRow } from './slot-bits.js';

export const ANY_ROLE = [RowRole.MEMBER, RowRole.STAND_IN, RowRole.RETURNING, RowRole.AWAY, RowRole.RECEIVER] as const;

export class Layout {
  readonly slots: number;
  readonly installation: Installation;
  /** TABLE_RANKS node numbers a row; the first ones hold its slots when nobody is away. */
  readonly #table: Uint16Array;
  /** For each row the number of the node that leads its slots; 0 if none does. */
  readonly #leaders: Uint16Array;
  /** The slots that change, by the number of the node that leads them after the change. */
  readonly goalSlots: ReadonlyMap<number, SlotBits>;
  /** Slots that get another leader or other copies. */
  readonly changing: SlotBits;
  /** Slots that keep their leader and change other copies. Empty if the change is cancelled: the copies stay then. */
  readonly settling: SlotBits;
  /** The slots in whose rows a node has a role, by node number and role. */
  #slotsByRole: ReadonlyMap<number, readonly SlotBits[]> | undefined;
  /** Results of slotsOf(), because every tick asks. */
  readonly #slotsOf = new Map<string, SlotBits>();

  constructor(readonly view: TopologyView) {
    const made = epochRows(view);
    this.slots = made.rowOf.length;
    this.#table = made.table;
    this.#leaders = leadersIn(made);
    this.installation = installationOf(view, false, made);
    const changes = view.next && changesIn(made, view.isCancelled === true);
    this.goalSlots = changes ? slotsByGoal(made.rowOf, changes.goals) : new Map();
    this.changing = [...this.goalSlots.values()].reduce(eitherBits, noSlots(this.slots));
    this.settling = changes ? this.#slotsWhere((row) => changes.settling[row] === 1) : noSlots(this.slots);
  }

  get epoch(): number {
    return this.view.epoch;
  }

  /** Number of acknowledgements that make a quorum, the leader's own included. */
  get quorum(): number {
    return Math.floor(this.view.rf / 2) + 1;
  }

  /** Slots in whose rows a node has one of these roles. Nobody changes the sets it returns. */
  slotsOf(number: number, ...roles: readonly RowRole[]): SlotBits {
    const question = `${number} ${roles}`;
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
    const filled = this.view.isFilling === true ? [RowRole.STAND_IN] : [];
    return this.slotsOf(number, RowRole.MEMBER, RowRole.RETURNING, RowRole.RECEIVER, ...filled);
  }

  /** Number of the node that leads a slot; 0 if none does. */
  leaderOf(slot: number): number {
    return this.#leaders[this.installation.rowOf[slot] as number] as number;
  }

  /** Numbers of the nodes in a slot's row that are not away, the leader first. */
  presentIn(slot: number): number[] {
    return this.#inRow(slot, (entry) => roleOf(entry) !== RowRole.AWAY);
  }

  /** Numbers of the present nodes whose acknowledgements count until the slot is handed over or settled. */
  votersIn(slot: number): number[] {
    return this.#inRow(slot, (entry) => roleOf(entry) !== RowRole.AWAY && roleOf(entry) !== RowRole.RECEIVER);
  }

  /** While the list of members changes: numbers of the present nodes in the slot's new row. */
  comingRow(slot: number): number[] {
    return this.#inRow(slot, (entry) => (entry & RowMark.NEXT) !== 0 && roleOf(entry) !== RowRole.AWAY);
  }

  /** Whether a slot is to be handed over from this node, or to it. */
  isPartner(slot: number, number: number): boolean {
    const isMarked = (entry: number): boolean => (entry & (RowMark.GOAL | RowMark.FORMER)) !== 0;
    return this.view.next !== undefined && this.#inRow(slot, isMarked).includes(number);
  }

  /** Numbers of the nodes in a slot's row whose entry, a RowRole with its RowMarks, is wanted. */
  #inRow(slot: number, isWanted: (entry: number) => boolean): number[] {
    const { rowOf, rows, roles } = this.installation;
    const row = rowOf[slot] as number;
    const found: number[] = [];
    for (let at = row * ROW_MAX; at < (row + 1) * ROW_MAX && rows[at] !== 0; at++) {
      if (isWanted(roles[at] as number)) found.push(rows[at] as number);
    }
    return found;
  }

  /** Numbers of the nodes in the base row, which hold the slot when nobody is away. */
  baseRow(slot: number): readonly number[] {
    const first = (this.installation.rowOf[slot] as number) * TABLE_RANKS;
    return [...this.#table.subarray(first, first + this.view.rf)].filter((number) => number !== 0);
  }

  /**
   * Whether `peer` stands before `leader` in the base row. It would lead the slot if it were in sync, so it may have
   * taken writes before `leader` did.
   */
  precedes(slot: number, peer: number, leader: number): boolean {
    const base = this.baseRow(slot);
    const [peerAt, leaderAt] = [base.indexOf(peer), base.indexOf(leader)];
    return peerAt !== -1 && (leaderAt === -1 || peerAt < leaderAt);
  }

  /** The slots of wanted rows. */
  #slotsWhere(isWanted: (row: number) => boolean): SlotBits {
    const { rowOf, rows } = this.installation;
    return slotsWithRow(rowOf, slotsWhere(rows.length / ROW_MAX, isWanted));
  }
}

/** The slots that change, by their goal. One pass, however many nodes there are. `goals` has the goal of each row. */
function slotsByGoal(rowOf: Uint16Array, goals: Uint16Array): ReadonlyMap<number, SlotBits> {
  const byGoal = new Map<number, SlotBits>();
  for (let slot = 0; slot < rowOf.length; slot++) {
    const goal = goals[rowOf[slot] as number] as number;
    if (goal === 0) continue;
    if (!byGoal.has(goal)) byGoal.set(goal, noSlots(rowOf.length));
    addSlot(byGoal.get(goal) as SlotBits, slot);
  }
  return byGoal;
}

/** The slots in whose rows a node has a role, by node number and role. One pass, however many nodes there are. */
function slotsByRole({ rowOf, rows, roles }: Installation): ReadonlyMap<number, readonly SlotBits[]> {
  const byNumber = new Map<number, readonly SlotBits[]>();
  for (let slot = 0; slot < rowOf.length; slot++) {
    const first = (rowOf[slot] as number) * ROW_MAX;
    for (let at = first; at < first + ROW_MAX && rows[at] !== 0; at++) {
      let byRole = byNumber.get(rows[at] as number);
      if (byRole === undefined) {
        byRole = ANY_ROLE.map(() => noSlots(rowOf.length));
        byNumber.set(rows[at] as number, byRole);
      }
      addSlot(byRole[roleOf(roles[at] as number)] as SlotBits, slot);
    }
  }
  return byNumber;
}
