/**
 * The slot table as the coordinator publishes it and everybody else reads it: for each slot the numbers of its nodes,
 * and behind them those of the nodes that would stand in for them.
 *
 *   slot 0   3 1 2 5 4 0 0 0 0 0     the first RF are the copies, the leader first; the others stand in for them
 *   slot 1   1 3 5 2 4 0 0 0 0 0     0: there are no more members
 *
 * Numbers have two bytes, the lower one first. All of them are compressed by zlib and written in base64: 13 KB for 5
 * members, 124 KB for 32. A table of the worst kind has 437 KB, so that both tables of a change fit into one request to
 * etcd, which takes 1.5 MB.
 */
import assert from 'node:assert';
import { deflateSync, inflateSync } from 'node:zlib';
import { type Leaders, withDemoted, withLeaders } from './leaders.js';
import type { RingMember } from './points.js';
import { SLOTS } from './slot.js';
import { buildSlotTable, NO_NODE } from './table.js';

/** The highest number of copies that a cluster can have. */
export const RF_MAX = 5;
/** Node numbers that a published table has for each slot: the copies, and a stand-in for each. */
export const TABLE_RANKS = 2 * RF_MAX;
/** While no more members than this are away, every slot finds its stand-ins among the nodes behind its copies. */
export const STAND_INS = TABLE_RANKS - RF_MAX;

const NUMBER_BYTES = 2;

/** The slot table as nodes send it. */
export interface PublishedTable {
  /** Two tables with the same id are equal, so whoever has one need not be sent the other. */
  readonly id: string;
  /** The replica sets of all slots, encoded. */
  readonly rows: string;
}

/** A member with the number that stands for it in published tables. */
export interface TableMember extends RingMember {
  readonly number: number;
}

export interface PublishOptions {
  /** Members that died for good. The next member in a replica set takes their place. */
  readonly gone?: readonly string[];
  /** Members that cannot stand in for others. They keep their own copies. */
  readonly passedOver?: readonly string[];
  /** Preferred leaders, which apply among the first `rf` members of a row. */
  readonly leaders?: Leaders | undefined;
  /** Members that come last among those. */
  readonly demoted?: readonly string[];
  readonly rf?: number;
  /** A power of two; fewer than SLOTS in small worlds of tests only. */
  readonly slots?: number;
}

/** Builds the table of a list of members. @throws AssertionError when the list makes no ring */
export function publishTable(
  members: readonly TableMember[],
  { gone = [], passedOver = [], leaders = [], demoted = [], rf = 1, slots = SLOTS }: PublishOptions = {},
): PublishedTable {
  const ranks = Math.min(members.length, TABLE_RANKS + gone.length + passedOver.length);
  // Exceptions come before gone members are left out. Afterwards they could put an empty stand-in first.
  const table = withDemoted(withLeaders(buildSlotTable(members, ranks, { slots }), leaders, rf), demoted, rf);
  const numberOf = new Map(members.map(({ name, number }) => [name, number]));
  const numbers = table.members.map((name) => (gone.includes(name) ? 0 : (numberOf.get(name) as number)));
  const isPassedOver = table.members.map((name) => passedOver.includes(name));
  const rows = Buffer.alloc(slots * TABLE_RANKS * NUMBER_BYTES);
  for (let slot = 0; slot < slots; slot++) {
    let rank = 0;
    for (let at = slot * ranks; at < (slot + 1) * ranks && rank < TABLE_RANKS; at++) {
      const member = table.rows[at] as number;
      if (member === NO_NODE) break;
      if (numbers[member] === 0 || (rank >= RF_MAX && isPassedOver[member])) continue;
      rows.writeUInt16LE(numbers[member] as number, (slot * TABLE_RANKS + rank++) * NUMBER_BYTES);
    }
  }
  return published(rows);
}

/** The table of a cluster with one member, which needs no ring. */
export function publishSoleMember(number: number): PublishedTable {
  const row = Buffer.alloc(TABLE_RANKS * NUMBER_BYTES);
  row.writeUInt16LE(number);
  return published(Buffer.alloc(SLOTS * row.length, row));
}

function published(rows: Buffer): PublishedTable {
  const text = deflateSync(rows).toString('base64');
  // Loaded here and not with this file, because clients import this file too and publish nothing.
  const { createHash } = process.getBuiltinModule('node:crypto');
  return { id: createHash('sha256').update(text).digest('hex').slice(0, 16), rows: text };
}

/** The tables that were read last, because every epoch uses the same ones until the list of members changes. */
const readBefore: { readonly rows: string; readonly table: Uint16Array }[] = [];
/** Enough for the present table, the next one, and those before them. */
const READ_BEFORE_MAX = 4;

/**
 * Reads a table: TABLE_RANKS node numbers a slot, 0 where a row is shorter. Callers share the result, and must not
 * write to it. @throws Error if the text is not a table
 */
export function readTable({ rows }: PublishedTable): Uint16Array {
  const known = readBefore.find((one) => one.rows === rows);
  if (known !== undefined) return known.table;
  const table = inflateTable(rows);
  readBefore.unshift({ rows, table });
  readBefore.length = Math.min(readBefore.length, READ_BEFORE_MAX);
  return table;
}

function inflateTable(rows: string): Uint16Array {
  const maxOutputLength = SLOTS * TABLE_RANKS * NUMBER_BYTES;
  const bytes = inflateSync(Buffer.from(rows, 'base64'), { maxOutputLength });
  const slots = bytes.length / (TABLE_RANKS * NUMBER_BYTES);
  assert(slots >= 1 && Number.isInteger(Math.log2(slots)), `a slot table cannot have ${slots} slots`);
  // A copy of its own, for two-byte numbers must begin at an even address.
  return new Uint16Array(new Uint8Array(bytes).buffer);
}
