/**
 * The replica sets of earlier epochs, worked out from the topology's log of absences (../absences.ts). The rule is that
 * of ring/replica-sets.ts: absent members are struck out, and the next ones in the slot table stand in for them.
 * Receivers are left out, because the old replica set gets every write until a change ends.
 */
import { buildSlotTable, readTable, STAND_INS, TABLE_RANKS } from '../../ring/index.js';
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
  /** The most members that were absent in one of them. */
  #absentMax = 0;
  #view: TopologyView | undefined;
  #ranking: Ranking = { numbers: new Uint16Array(), ranks: 0 };
  /** The last ranking of all members, which takes as long to build as a slot table. */
  #built: { readonly members: string; readonly ranking: Ranking } | undefined;

  /** The slot's replica sets from epoch `newest` back to the beginning of the log. */
  *of(view: TopologyView, slot: number, newest: number): Generator<PastReplicaSet> {
    const ranked = this.#rankedFor(view, slot);
    for (const past of this.#epochs) if (past.epoch <= newest) yield replicaSetIn(past, ranked, view.rf);
  }

  /** Slots with the same key have the same replica sets in every epoch of the log. */
  keyOf(view: TopologyView, slot: number): string {
    return this.#rankedFor(view, slot).join();
  }

  #rankedFor(view: TopologyView, slot: number): Uint16Array {
    if (view !== this.#view) this.#adopt(view);
    const { numbers, ranks } = this.#ranking;
    return numbers.subarray(slot * ranks, slot * ranks + Math.min(ranks, view.rf + this.#absentMax));
  }

  #adopt(view: TopologyView): void {
    this.#view = view;
    this.#epochs = epochsOf(view);
    this.#absentMax = Math.max(0, ...this.#epochs.map(({ absent }) => absent.size));
    const published = readTable(view.table);
    const gone = view.absences?.gone ?? [];
    if (gone.length === 0 && this.#absentMax <= STAND_INS) {
      this.#ranking = { numbers: published, ranks: TABLE_RANKS };
      return;
    }
    // The published table leaves out members that earlier tables had.
    const base = [...baseOf(view), ...gone];
    const members = JSON.stringify(base.map(({ name, number, zone, weight }) => [name, number, zone, weight]).sort());
    if (this.#built?.members !== members)
      this.#built = { members, ranking: rank(base, published.length / TABLE_RANKS) };
    this.#ranking = this.#built.ranking;
  }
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

function rank(base: readonly BaseMember[], slots: number): Ranking {
  const table = buildSlotTable(base, base.length, { slots });
  const numbers = table.members.map((name) => base.find((member) => member.name === name)?.number ?? 0);
  return { numbers: table.rows.map((member) => numbers[member] ?? 0), ranks: base.length };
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
