/**
 * Figures of the slot table: how evenly it spreads slots, how much a join moves, and how long building it and looking
 * up a key take.
 *
 * Evenness and movement are exact: they are the same on every machine and in every run. Only the two times are
 * measured. There is no other product to compare with, so the table is compared with plain consistent hashing, which is
 * the same table without bounded loads.
 */

import { buildSlotTable, NO_NODE, planMovement, type RingMember, type SlotTable, slotOf } from '../src/ring/index.js';
import type { Context, Measurement, Suite } from './suite.js';

/** Numbers of members for which tables are built. */
const SIZES = [4, 8, 16, 32, 64, 100] as const;
/** The number of copies of a slot, as in a node's default settings. */
const RF = 2;
const KEYS = 100_000;

export const ringSuite: Suite = {
  name: 'ring',
  summary: 'the slot table: evenness, movement on a join, time to build and to look up',
  async run(context) {
    const sizes = context.isQuick ? SIZES.filter((size) => size !== 64) : SIZES;
    return [...evenness(sizes), ...movement(sizes), buildTime(context), lookUpTime(context)];
  },
};

function evenness(sizes: readonly number[]): Measurement[] {
  const bounded = sizes.map((size) => peakToMean(buildSlotTable(membersOf(size), RF)));
  const plain = sizes.map((size) =>
    peakToMean(buildSlotTable(membersOf(size), RF, { loadFactorMax: Number.POSITIVE_INFINITY })),
  );
  return [
    {
      id: 'ring.peakToMean',
      unit: 'x mean',
      values: [Math.max(...bounded)],
      against: { name: 'no bounds', values: [Math.max(...plain)] },
    },
  ];
}

/** The highest number of slots of one node at any one rank, divided by the mean. */
function peakToMean({ rf, members, rows }: SlotTable): number {
  const loads = Array.from({ length: rf }, () => new Uint32Array(members.length));
  for (const [at, member] of rows.entries()) {
    const load = loads[at % rf];
    if (member !== NO_NODE && load !== undefined) load[member] = (load[member] ?? 0) + 1;
  }
  const mean = rows.length / rf / members.length;
  return Math.max(...loads.map((load) => Math.max(...load))) / mean;
}

/** The copies that move when a node joins, compared with the new node's fair share. */
function movement(sizes: readonly number[]): Measurement[] {
  const joins = sizes.map((size) => ({ size, moved: joinMoves(size) }));
  const worst = (of: typeof joins) => Math.max(...of.map(({ moved }) => moved));
  return [
    { id: 'ring.joinMoves32', unit: 'x ideal', values: [worst(joins.filter(({ size }) => size <= 32))] },
    { id: 'ring.joinMoves100', unit: 'x ideal', values: [worst(joins)] },
  ];
}

/** Copies moved by the join that makes a cluster of `size` nodes. */
function joinMoves(size: number): number {
  const before = buildSlotTable(membersOf(size - 1), RF);
  const after = buildSlotTable(membersOf(size), RF);
  return planMovement(before, after).copiesMoved / (after.rows.length / size);
}

function buildTime({ isQuick }: Context): Measurement {
  const members = membersOf(100);
  const build = () => milliseconds(() => buildSlotTable(members, RF));
  build(); // the first is slower: code not yet compiled
  return { id: 'ring.build100', unit: 'ms', values: times(isQuick ? 5 : 15, build) };
}

function lookUpTime({ isQuick }: Context): Measurement {
  const table = buildSlotTable(membersOf(100), RF);
  const keys = Array.from({ length: KEYS }, (_, index) => `user:${index.toString().padStart(15, '0')}`);
  let sum = 0;
  const lookUpAll = () => {
    const ms = milliseconds(() => {
      for (const key of keys) sum += table.rows[slotOf(key) * RF] as number;
    });
    return (ms * 1e6) / KEYS;
  };
  times(3, lookUpAll);
  const values = times(isQuick ? 5 : 15, lookUpAll);
  // Uses `sum`, so that the compiler cannot remove the loop.
  if (sum < 0) throw new Error('a look-up gave a negative member');
  return { id: 'ring.lookup', unit: 'ns/key', values };
}

function membersOf(count: number): RingMember[] {
  return Array.from({ length: count }, (_, index) => ({ name: `node-${index}` }));
}

function times(count: number, measure: () => number): number[] {
  return Array.from({ length: count }, measure);
}

function milliseconds(run: () => void): number {
  const start = performance.now();
  run();
  return performance.now() - start;
}
