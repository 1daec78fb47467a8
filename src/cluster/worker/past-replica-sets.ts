/**
 * The replica sets of earlier epochs, worked out from the topology's log of absences (../absences.ts). The rule is that
 * of ring/replica-sets.ts: absent members are struck out, and the next ones in the slot table stand in for them.
 * Receivers are left out, because the old replica set gets every write until a change ends.
 *
 * Only the *head* of a slot's row matters: as many members as it takes to find RF present ones in every epoch. The
 * published table usually has it. Otherwise the ring is built here, which takes tens of milliseconds.
 */
import { buildSlotTable, RF_MAX, readTable, STAND_INS, TABLE_RANKS } from '../../ring/index.js';
import { type BaseMember, baseOf, type TopologyView } from '../records.js';

/** A slot's replica set in one epoch. */
export interface PastReplicaSet {
  readonly epoch: number;
  /** The nodes to which writes were sent. */
  readonly voters: readonly number[];
  /** A member that holds the slot by the table was absent. */
  readonly isShort: boolean;
  /**
   * `quorum`: the replica set could acknowledge writes at that level. Otherwise its leader has said that it took writes
   * (`lone`), or has not (`none`).
   */
  readonly writes: 'quorum' | 'lone' | 'none';
}

interface PastEpoch {
  readonly epoch: number;
  /** By node number: 'away', 'returning' or 'gone'. */
  readonly absent: ReadonlyMap<number, string>;
  readonly loneWriters: readonly number[];
}

/** For each slot `ranks` node numbers, in the order in which they hold it or stand in; 0 where there are fewer. */
interface Ranking {
  readonly numbers: Uint16Array;
  readonly ranks: number;
}

/** Bounds the work for one slot. A full log has about half as many epochs. */
const EPOCHS_MAX = 1_024;

export class PastReplicaSets {
  /** The newest first. */
  #epochs: readonly PastEpoch[] = [];
  /** Epochs in which a member was present that the published table passes over behind its first RF_MAX ranks. */
  #unpublished: readonly PastEpoch[] = [];
  #view: TopologyView | undefined;
  #base: readonly BaseMember[] = [];
  #published: Ranking = { numbers: new Uint16Array(), ranks: 0 };
  /** By slot. */
  readonly #heads = new Map<number, Uint16Array>();
  /** Whether the beginning of a row is a whole head. Many slots share one, and the log may be long. */
  readonly #isHead = new Map<string, boolean>();
  /** The last ranking that was built here, and the members that it is valid for. */
  #built: Ranking | undefined;
  #members = '';

  /** The slot's replica sets from epoch `newest` back to the beginning of the log. */
  *of(view: TopologyView, slot: number, newest: number): Generator<PastReplicaSet> {
    const ranked = this.#headOf(view, slot);
    for (const past of this.#epochs) if (past.epoch <= newest) yield replicaSetIn(past, ranked, view.rf);
  }

  /** Slots with the same key have the same replica sets in every epoch of the log. */
  keyOf(view: TopologyView, slot: number): string {
    return this.#headOf(view, slot).join();
  }

  #headOf(view: TopologyView, slot: number): Uint16Array {
    if (view !== this.#view) this.#adopt(view);
    const head = this.#heads.get(slot) ?? this.#publishedHead(view, slot) ?? this.#builtHead(view, slot);
    this.#heads.set(slot, head);
    return head;
  }

  /** Undefined if the published table may leave out a member that earlier tables had there. */
  #publishedHead(view: TopologyView, slot: number): Uint16Array | undefined {
    if ((view.absences?.gone?.length ?? 0) > 0) return undefined;
    const head = this.#headIn(this.#published, view, slot);
    if (head === undefined || head.length <= RF_MAX) return head;
    return fillsAll(head.subarray(0, RF_MAX), this.#unpublished, view.rf) ? head : undefined;
  }

  /** Doubles the ranks until they suffice, at the latest with all members. */
  #builtHead(view: TopologyView, slot: number): Uint16Array {
    for (;;) {
      const head = this.#built && this.#headIn(this.#built, view, slot);
      if (head !== undefined) return head;
      const ranks = Math.min(this.#base.length, this.#built ? 2 * this.#built.ranks : TABLE_RANKS);
      this.#built = rank(this.#base, { ranks, slots: this.#published.numbers.length / TABLE_RANKS });
    }
  }

  /** Undefined if the ranking has too few ranks. */
  #headIn({ numbers, ranks }: Ranking, { rf }: TopologyView, slot: number): Uint16Array | undefined {
    const first = slot * ranks;
    let key = '';
    for (let at = first; at < first + ranks; at++) {
      key += String.fromCharCode(numbers[at] as number);
      if (!this.#isHead.has(key))
        this.#isHead.set(key, numbers[at] === 0 || fillsAll(numbers.subarray(first, at + 1), this.#epochs, rf));
      if (this.#isHead.get(key)) return numbers.subarray(first, at + 1);
    }
    return ranks >= this.#base.length ? numbers.subarray(first, first + ranks) : undefined;
  }

  #adopt(view: TopologyView): void {
    this.#view = view;
    this.#epochs = epochsOf(view);
    this.#heads.clear();
    this.#isHead.clear();
    this.#published = { numbers: readTable(view.table), ranks: TABLE_RANKS };
    const absentNow = [...(this.#epochs[0]?.absent.keys() ?? [])];
    const passedOver = absentNow.length > STAND_INS ? absentNow : [];
    this.#unpublished = this.#epochs.filter(({ absent }) => passedOver.some((number) => !absent.has(number)));
    this.#base = [...baseOf(view), ...(view.absences?.gone ?? [])];
    const members = JSON.stringify(
      this.#base.map(({ name, number, zone, weight }) => [name, number, zone, weight]).sort(),
    );
    if (members !== this.#members) this.#built = undefined;
    this.#members = members;
  }
}

/** Whether `rf` of these members were present in each of the epochs. */
function fillsAll(numbers: Uint16Array, epochs: readonly PastEpoch[], rf: number): boolean {
  return epochs.every(({ absent }) => {
    let present = 0;
    for (let at = 0; at < numbers.length; at++) if (!absent.has(numbers[at] as number)) present++;
    return present >= rf;
  });
}

function epochsOf({ epoch: newest, members, absences }: TopologyView): PastEpoch[] {
  const { since = newest, changes = [], gone = [], loneWrites = [] } = absences ?? {};
  const absent = new Map<number, string>(gone.map(({ number }) => [number, 'gone']));
  for (const { number, state } of members) if (state === 'away' || state === 'returning') absent.set(number, state);
  const epochs: PastEpoch[] = [];
  for (let epoch = newest; epoch >= since && epochs.length < EPOCHS_MAX; epoch--) {
    const loneWriters = loneWrites.filter((one) => one.epoch === epoch).map(({ number }) => number);
    epochs.push({ epoch, absent: new Map(absent), loneWriters });
    for (const { number, was } of changes.filter((one) => one.epoch === epoch)) {
      if (was === 'in') absent.delete(number);
      else absent.set(number, was);
    }
  }
  return epochs;
}

function rank(base: readonly BaseMember[], { ranks, slots }: { ranks: number; slots: number }): Ranking {
  const table = buildSlotTable(base, ranks, { slots });
  const numbers = table.members.map((name) => base.find((member) => member.name === name)?.number ?? 0);
  return { numbers: table.rows.map((member) => numbers[member] ?? 0), ranks };
}

function replicaSetIn({ epoch, absent, loneWriters }: PastEpoch, ranked: Uint16Array, rf: number): PastReplicaSet {
  const voters: number[] = [];
  let [copies, present, away, returning] = [0, 0, 0, 0];
  for (let at = 0; at < ranked.length && ranked[at] !== 0 && present < rf; at++) {
    const number = ranked[at] as number;
    const state = absent.get(number);
    if (state === 'gone') continue;
    const isMember = copies++ < rf;
    if (state === undefined) present++;
    else if (!isMember) continue;
    else if (state === 'returning') returning++;
    if (state === 'away') away++;
    else voters.push(number);
  }
  const hasQuorum = away === 0 || voters.length >= Math.max(2, Math.floor(rf / 2) + 1);
  const withoutQuorum = voters.some((number) => loneWriters.includes(number)) ? 'lone' : 'none';
  return { epoch, voters, isShort: away + returning > 0, writes: hasQuorum ? 'quorum' : withoutQuorum };
}
