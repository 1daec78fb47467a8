/**
 * The replica sets of an epoch: for every slot the members that take part in it, the leader first. They follow from the
 * slot table that the coordinator published (published.ts), and from which members are away or returning. Nodes,
 * clients and tools all compute them by this one function.
 *
 * Members that are away are struck out, and the others keep their order. The slot table of the shorter list of members
 * would not do: with zones, it gives a quarter to a half of a dead node's slots to a node that holds nothing. As many
 * stand-ins follow as were struck out, so that the number of copies can be restored. A member that is back but not yet
 * in sync stands behind them.
 *
 *   table          A  B  C | D  E      (3 copies, then the possible stand-ins; A is away)
 *   replica set    B  C  D  A          MEMBER MEMBER STAND_IN AWAY
 *
 * While the list of members changes there is a second table, for the new list. The slot's replica set then has the old
 * set, and behind it the members that get a copy by the new list:
 *
 *   old set     A  B               new set    D  B
 *   combined    A MEMBER+HOME+FORMER   B MEMBER+NEXT   D RECEIVER+GOAL+NEXT
 *
 * Every node in the replica set gets new writes, and the receivers are also streamed what was written before. Once they
 * are in sync the slot is handed over from its FORMER leader to its GOAL, by itself and in the middle of the epoch. The
 * former leader keeps its copy until the change ends, so that the change can be cancelled at any moment: then GOAL and
 * FORMER change places. Only the nodes know which of the two leads at a given moment. A client asks one, and is sent to
 * the other if necessary.
 *
 * While the replication factor changes, by one, both tables are the same and no leader changes. One of the two factors
 * is even, and its majorities are majorities of the other too. So NEXT marks the copies of the even one (rule 35):
 *
 *   2 to 3      A NEXT   B NEXT   C RECEIVER          3 to 2      A NEXT   B NEXT   C
 *   1 to 2      A NEXT   B RECEIVER+NEXT              2 to 1      A NEXT   B NEXT
 */
import { type PublishedTable, RF_MAX, readTable, TABLE_RANKS } from './published.js';

/** A replica's role in its set; the numbers are those of the native store. */
export const ReplicaRole = {
  /** Holds a copy by the table, and is present. */
  MEMBER: 0,
  /** Takes part until the member that it stands in for is in sync again; begins empty. */
  STAND_IN: 1,
  /** Is back and catches up with missed writes; clients do not read it, and it does not lead. */
  RETURNING: 2,
  /** Is away: nothing is sent to it, and the writes that it misses are noted. */
  AWAY: 3,
  /** Gets a copy by the new list of members; begins empty. */
  RECEIVER: 4,
} as const;
export type ReplicaRole = (typeof ReplicaRole)[keyof typeof ReplicaRole];

/** Marks of a replica while the list of members changes; the numbers are those of the native store. */
export const ReplicaMark = {
  /** Leads by the old list. */
  HOME: 0x10,
  /** Hands the slot over. */
  FORMER: 0x20,
  /** Leads the slot after the hand-over. */
  GOAL: 0x40,
  /** Has a copy by the new list. */
  NEXT: 0x80,
} as const;

const ROLE = 0x0f;

export const roleOf = (roleBits: number): ReplicaRole => (roleBits & ROLE) as ReplicaRole;

/** The most replicas in a set, here and in the store: the copies, a stand-in for each, and as many receivers. */
export const REPLICAS_MAX = 3 * RF_MAX;

/** The parts of a topology that decide its replica sets. */
export interface ReplicaSetSource {
  readonly rf: number;
  /** The replication factor after the change under way, if it differs. */
  readonly nextRf?: number;
  readonly table: PublishedTable;
  /** The table of the new list of members, while the list changes. */
  readonly nextTable?: PublishedTable;
  /** The change was cancelled: slots that were handed over go back. */
  readonly isCancelled?: boolean;
  /** 'away' and 'returning' are struck out of the copies. */
  readonly members: readonly { readonly number: number; readonly state: string }[];
}

/** The replication factor by which settled slots count acknowledgements. */
export const settledRfOf = ({ rf, nextRf = rf }: Pick<ReplicaSetSource, 'rf' | 'nextRf'>): number =>
  rf % 2 === 0 ? rf : nextRf;

/**
 * Most slots share their replica set with others: 30 members with two copies have 870 different replica sets, and each
 * is worked out once. That matters because every node does this when an epoch begins, while requests wait for its
 * processors.
 */
export interface EpochReplicaSets {
  /** For each slot, which of the replica sets it has. */
  readonly replicaSetOf: Uint16Array;
  /** REPLICAS_MAX node numbers per replica set, the leader first, 0 where the replica set is shorter. */
  readonly replicaSets: Uint16Array;
  /** ReplicaRole and ReplicaMark of each replica in `replicaSets`. */
  readonly roles: Uint8Array;
  /**
   * The table behind the replica sets: TABLE_RANKS numbers per replica set. Only the first RF apply to all of its
   * slots.
   */
  readonly table: Uint16Array;
}

const setsOfSources = new WeakMap<ReplicaSetSource, EpochReplicaSets>();

/** Works them out once for a topology. Callers share the result, and must not write to it. */
export function epochReplicaSets(source: ReplicaSetSource): EpochReplicaSets {
  const made = setsOfSources.get(source) ?? makeReplicaSets(source);
  setsOfSources.set(source, made);
  return made;
}

/** @param slot the only slot whose replica set is wanted; all slots by default */
function makeReplicaSets(source: ReplicaSetSource, slot?: number): EpochReplicaSets {
  const tables = tablesOf(source);
  const struck = struckRoles(source.members);
  const { replicaSetOf, examples } =
    slot === undefined ? distinctSets(source, tables, struck) : { replicaSetOf: Uint16Array.of(0), examples: [slot] };
  const [table = new Uint16Array(), next] = tables.map((one) => picked(one, examples));
  const size = examples.length * REPLICAS_MAX;
  const made = { replicaSetOf, replicaSets: new Uint16Array(size), roles: new Uint8Array(size), table };
  writeReplicaSets(made, source.rf, struck);
  const [voters, isCancelled] = [settledRfOf(source), source.isCancelled === true];
  if (next !== undefined)
    addNextSets(made, next, { copies: Math.max(source.nextRf ?? 0, voters), voters, isCancelled, struck });
  return made;
}

/**
 * Returns a function that finds the replica set of one slot. It works out each different replica set once, when it is
 * first needed.
 */
export function replicaSetFinder(source: ReplicaSetSource): (slot: number) => EpochReplicaSets {
  const tables = tablesOf(source);
  const ranks = ranksOf(source, struckRoles(source.members));
  const known = new Map<string, EpochReplicaSets>();
  const bySlot: (EpochReplicaSets | undefined)[] = new Array((tables[0] as Uint16Array).length / TABLE_RANKS);
  const find = (slot: number): EpochReplicaSets => {
    let entries = '';
    for (const table of tables) {
      for (let rank = 0; rank < ranks; rank++)
        entries += String.fromCharCode(table[slot * TABLE_RANKS + rank] as number);
    }
    const replicaSet = known.get(entries) ?? makeReplicaSets(source, slot);
    known.set(entries, replicaSet);
    bySlot[slot] = replicaSet;
    return replicaSet;
  };
  return (slot) => bySlot[slot] ?? find(slot);
}

const tablesOf = ({ table, nextTable }: ReplicaSetSource): Uint16Array[] =>
  [table, ...(nextTable === undefined ? [] : [nextTable])].map(readTable);

/** The ranks of a table that decide a replica set: the copies, and one more for each member that is struck out. */
function ranksOf({ rf, nextRf = 0, members }: ReplicaSetSource, struck: Uint8Array): number {
  return Math.min(TABLE_RANKS, Math.max(rf, nextRf) + members.filter(({ number }) => struck[number] !== 0).length);
}

/** Each slot's replica set, and a slot of each replica set. Callers share it, and must not write to it. */
interface DistinctSets {
  readonly replicaSetOf: Uint16Array;
  readonly examples: readonly number[];
}

/** By table and number of ranks. A table serves the epoch of a change, and the epochs before or after it. */
const setsOfTables = new WeakMap<Uint16Array, DistinctSets[]>();

/** Slots share a replica set if they have the same copies in all tables, and the same stand-ins. */
function distinctSets(
  { rf, nextRf = 0 }: ReplicaSetSource,
  tables: readonly Uint16Array[],
  struck: Uint8Array,
): DistinctSets {
  const ranks = Math.max(rf, nextRf);
  const byCopies = tables
    .map((table) => {
      const known = setsOfTables.get(table) ?? [];
      setsOfTables.set(table, known);
      known[ranks] ??= setsOfTable(table, ranks);
      return known[ranks];
    })
    .reduce((replicaSets, { replicaSetOf }) => splitSets(replicaSets.replicaSetOf, replicaSetOf, 1));
  const standIns = struck.some((role) => role !== 0) ? standInsOf(tables[0] as Uint16Array, rf, struck) : [];
  return standIns.reduce((replicaSets, column) => splitSets(replicaSets.replicaSetOf, column, 1), byCopies);
}

/** Each slot's first stand-in, each slot's second one, and so on; 0 where it has none. HOT as writeReplicaSets(). */
function standInsOf(table: Uint16Array, rf: number, struck: Uint8Array): Uint16Array[] {
  const columns: Uint16Array[] = [];
  for (let slot = 0, slots = table.length / TABLE_RANKS; slot < slots; slot++) {
    const first = slot * TABLE_RANKS;
    let needed = 0;
    for (let at = first; at < first + rf; at++) if (struck[table[at] as number] !== 0) needed++;
    for (let at = first + rf, found = 0; found < needed && at < first + TABLE_RANKS; at++) {
      if (struck[table[at] as number] !== 0) continue;
      if (found === columns.length) columns.push(new Uint16Array(slots));
      (columns[found++] as Uint16Array)[slot] = table[at] as number;
    }
  }
  return columns;
}

function setsOfTable(table: Uint16Array, ranks: number): DistinctSets {
  let replicaSets: DistinctSets = { replicaSetOf: new Uint16Array(table.length / TABLE_RANKS), examples: [0] };
  for (let rank = 0; rank < ranks; rank++)
    replicaSets = splitSets(replicaSets.replicaSetOf, table.subarray(rank), TABLE_RANKS);
  return replicaSets;
}

/** Parts the slots of a replica set that differ in `column[slot * stride]`. HOT as writeReplicaSets(). */
function splitSets(before: Uint16Array, column: Uint16Array, stride: number): DistinctSets {
  const replicaSetOf = new Uint16Array(before.length);
  const known = new Map<number, number>();
  const examples: number[] = [];
  for (let slot = 0, slots = replicaSetOf.length; slot < slots; slot++) {
    const pair = ((before[slot] as number) << 16) | (column[slot * stride] as number);
    let setIndex = known.get(pair);
    if (setIndex === undefined) {
      setIndex = examples.push(slot) - 1;
      known.set(pair, setIndex);
    }
    replicaSetOf[slot] = setIndex;
  }
  return { replicaSetOf, examples };
}

/** The table's entries for these slots, one behind the other. */
function picked(table: Uint16Array, slots: readonly number[]): Uint16Array {
  const entries = new Uint16Array(slots.length * TABLE_RANKS);
  for (const [at, slot] of slots.entries())
    entries.set(table.subarray(slot * TABLE_RANKS, (slot + 1) * TABLE_RANKS), at * TABLE_RANKS);
  return entries;
}

/**
 * Returns a function that finds the number of the node that leads a slot, by the old list while the list changes; 0 if
 * all members of the slot are away. That is the first node of the slot's replica set, but found sooner.
 */
export function leaderFinder({ rf, table: published, members }: ReplicaSetSource): (slot: number) => number {
  const table = readTable(published);
  const struck = struckRoles(members);
  return (slot) => {
    // HOT after each epoch, when a client looks all slots up again: the usual case allocates nothing.
    const preferred = table[slot * TABLE_RANKS] as number;
    if (preferred !== 0 && struck[preferred] === 0) return preferred;
    const row = table.subarray(slot * TABLE_RANKS, (slot + 1) * TABLE_RANKS);
    const first = row.find((number) => number !== 0 && struck[number] === 0);
    // If nobody is left to stand in, a returning member leads.
    return first ?? row.subarray(0, rf).find((number) => number !== 0 && struck[number] !== ReplicaRole.AWAY) ?? 0;
  };
}

/** For each node number, AWAY or RETURNING if the member is struck out, and 0 otherwise. */
function struckRoles(members: ReplicaSetSource['members']): Uint8Array {
  const struck = new Uint8Array(1 + Math.max(0, ...members.map(({ number }) => number)));
  for (const { number, state } of members) {
    if (state === 'away') struck[number] = ReplicaRole.AWAY;
    else if (state === 'returning') struck[number] = ReplicaRole.RETURNING;
  }
  return struck;
}

/**
 * Writes the replica sets of the present table. HOT when an epoch begins in a large cluster, and not compiled yet then:
 * plain loops over typed arrays, with no allocation and no call for a replica set.
 */
function writeReplicaSets({ replicaSets, roles, table }: EpochReplicaSets, rf: number, struck: Uint8Array): void {
  for (let first = 0, from = 0; first < table.length; first += TABLE_RANKS, from += REPLICAS_MAX) {
    let [end, at] = [from, first];
    for (; at < first + rf && table[at] !== 0; at++) {
      if (struck[table[at] as number] === 0) replicaSets[end++] = table[at] as number;
    }
    const copies = at - first;
    if (end - from === copies) continue;
    for (at = first + rf; at < first + TABLE_RANKS && table[at] !== 0 && end - from < copies; at++) {
      if (struck[table[at] as number] !== 0) continue;
      replicaSets[end] = table[at] as number;
      roles[end++] = ReplicaRole.STAND_IN;
    }
    for (let role: number = ReplicaRole.RETURNING; role <= ReplicaRole.AWAY; role++) {
      for (at = first; at < first + copies; at++) {
        if (struck[table[at] as number] !== role) continue;
        replicaSets[end] = table[at] as number;
        roles[end++] = role;
      }
    }
  }
}

interface NextSets {
  /** Ranks of the next table that have a copy, and those that acknowledge writes once a slot has changed. */
  readonly copies: number;
  readonly voters: number;
  readonly isCancelled: boolean;
  readonly struck: Uint8Array;
}

/**
 * Adds the members of the next table behind them. A member that is missing takes no part in the change, and gets
 * stand-ins only with the next epoch that has this table as its base. HOT as writeReplicaSets().
 */
function addNextSets(
  { replicaSets, roles }: EpochReplicaSets,
  next: Uint16Array,
  { copies, voters, isCancelled, struck }: NextSets,
): void {
  for (let first = 0, from = 0; first < next.length; first += TABLE_RANKS, from += REPLICAS_MAX) {
    let goal = -1;
    for (let at = first; at < first + copies && next[at] !== 0; at++) {
      const number = next[at] as number;
      if (struck[number] !== 0) continue;
      let place = from;
      while (replicaSets[place] !== 0 && replicaSets[place] !== number) place++;
      if (replicaSets[place] === 0) {
        replicaSets[place] = number;
        roles[place] = ReplicaRole.RECEIVER;
      }
      if (at < first + voters) roles[place] = (roles[place] as number) | ReplicaMark.NEXT;
      if (goal < 0) goal = place;
    }
    const leader = roles[from] as number;
    if (replicaSets[from] === 0 || (leader & ROLE) === ReplicaRole.AWAY) continue;
    roles[from] = leader | ReplicaMark.HOME;
    // A stand-in cannot be the goal: it leads by neither list until it is a member.
    if (goal <= from || ((roles[goal] as number) & ROLE) === ReplicaRole.STAND_IN) continue;
    roles[from] = leader | ReplicaMark.HOME | (isCancelled ? ReplicaMark.GOAL : ReplicaMark.FORMER);
    roles[goal] = (roles[goal] as number) | (isCancelled ? ReplicaMark.FORMER : ReplicaMark.GOAL);
  }
}
