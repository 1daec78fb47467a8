/**
 * What nodes derive from the rows of an epoch: the leader of each slot, what a change does to it, and each node's part.
 */
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  changesIn,
  changingSlots,
  countLed,
  type TopologyMember,
  type TopologyView,
} from '../../../src/cluster/index.js';
import { ANY_ROLE, Layout } from '../../../src/cluster/worker/layout.js';
import { hasSlot } from '../../../src/cluster/worker/slot-bits.js';
import { type EpochRows, epochRows, ROW_MAX, RowMark, RowRole, roleOf } from '../../../src/ring/index.js';
import { withTables } from '../../support/tables.js';

const SLOTS_FEW = 64;
/** Each run makes its own tables and checks every slot. */
const RUNS = 40;
const STATES = ['in', 'in', 'in', 'away', 'returning', 'drain'] as const;

interface Part {
  readonly zone: number;
  readonly nextWeight: number;
  readonly state: number;
  /** 0: stays, 1: joins, 2: leaves. */
  readonly move: number;
}

const parts = fc.array(
  fc.record({
    zone: fc.integer({ min: 0, max: 3 }),
    nextWeight: fc.constantFrom(1, 1, 1, 2),
    state: fc.nat({ max: STATES.length - 1 }),
    move: fc.nat({ max: 4 }),
  }),
  { minLength: 1, maxLength: 9 },
);

function viewOf(all: readonly Part[], rf: number, change?: { readonly isCancelled: boolean }): TopologyView {
  const joins = ({ move }: Part, index: number) => change !== undefined && move === 1 && index > 0;
  const members = all.map((part, index): TopologyMember => {
    // Numbers do not follow the order of the names, as in a cluster whose members have changed.
    const [name, number, zone] = [`n${index}`, ((index * 7) % 11) + 1, `z${part.zone}`];
    const state = joins(part, index) ? 'in' : (STATES[part.state] ?? 'in');
    return { name, number, address: '', zone, weight: 1, state, ...(joins(part, index) && { isJoining: true }) };
  });
  const next = members.flatMap((member, index) => {
    const { move = 0, nextWeight = 1 } = all[index] ?? {};
    return move === 2 && index > 0 ? [] : [{ ...member, weight: nextWeight }];
  });
  return withTables({ epoch: 3, rf, members, ...(change && { next, ...change }) }, SLOTS_FEW);
}

/** Node numbers and entries of every slot. */
const entriesOf = ({ rowOf, rows, roles }: EpochRows): (readonly [number, number])[][] =>
  [...rowOf].map((row) =>
    [...rows.subarray(row * ROW_MAX, (row + 1) * ROW_MAX)].flatMap((number, rank) =>
      number === 0 ? [] : [[number, roles[row * ROW_MAX + rank] as number] as const],
    ),
  );

const leaderIn = ([first]: readonly (readonly [number, number])[]): number =>
  first === undefined || roleOf(first[1]) === RowRole.AWAY ? 0 : first[0];

describe('the rows of an epoch', () => {
  it('name the final leader of each changing slot, and count the slot once, for the node that gives it away', () => {
    fc.assert(
      fc.property(parts, fc.integer({ min: 1, max: 3 }), fc.boolean(), (all, rf, isCancelled) => {
        const view = viewOf(all, rf, { isCancelled });
        const made = epochRows(view);
        const { goals, settling } = changesIn(made, isCancelled);
        const counts = new Map<number, number>();
        entriesOf(made).forEach((row, slot) => {
          const marked = (mark: number) => row.find(([, entry]) => (entry & mark) !== 0)?.[0];
          const leader = leaderIn(row);
          const isOther = ([, entry]: readonly [number, number]) =>
            (entry & RowMark.NEXT) === 0 || roleOf(entry) === RowRole.RECEIVER;
          const settles = !isCancelled && leader !== 0 && row.some(isOther);
          const goal = marked(RowMark.GOAL) ?? (settles ? leader : 0);
          const rowNumber = made.rowOf[slot] as number;
          expect(goals[rowNumber]).toBe(goal);
          expect(settling[rowNumber] === 1).toBe(marked(RowMark.GOAL) === undefined && settles);
          const giver = marked(RowMark.FORMER) ?? leader;
          if (goal !== 0) counts.set(giver, (counts.get(giver) ?? 0) + 1);
        });
        expect(changingSlots(view)).toEqual(counts);
      }),
      { numRuns: RUNS },
    );
  });

  it("tell each node's role in each slot, and the slot's leader", () => {
    fc.assert(
      fc.property(parts, fc.integer({ min: 1, max: 3 }), fc.boolean(), (all, rf, isChanging) => {
        const view = viewOf(all, rf, isChanging ? { isCancelled: false } : undefined);
        const layout = new Layout(view);
        const entries = entriesOf(epochRows(view));
        expect(entries.map((_, slot) => layout.leaderOf(slot))).toEqual(entries.map(leaderIn));
        for (const { number } of view.members) {
          expect(countLed(view, number)).toBe(entries.filter((row) => leaderIn(row) === number).length);
          for (const role of ANY_ROLE) {
            const isIn = entries.map((row) => row.some(([one, entry]) => one === number && roleOf(entry) === role));
            const bits = layout.slotsOf(number, role);
            expect(isIn.map((_, slot) => hasSlot(bits, slot))).toEqual(isIn);
          }
        }
      }),
      { numRuns: RUNS },
    );
  });

  it('tell how many slots a node leads', () => {
    const view = viewOf(
      [0, 1, 2].map((zone) => ({ zone, nextWeight: 1, state: zone === 1 ? 3 : 0, move: 0 })),
      2,
    );
    const led = view.members.map(({ number }) => countLed(view, number));
    expect(led[1]).toBe(0);
    expect(led[0]).toBeGreaterThan(0);
    expect((led[0] ?? 0) + (led[2] ?? 0)).toBe(SLOTS_FEW);
  });
});
