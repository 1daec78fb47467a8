/**
 * The facts that nodes derive from the replica sets of an epoch: the leader of each slot, what a change does to it, and
 * each node's part.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  changesIn,
  changingSlots,
  countLed,
  haveSameLeaders,
  type TopologyMember,
  type TopologyView,
} from '../../../src/cluster/index.js';
import { ANY_ROLE, Layout } from '../../../src/cluster/worker/layout.js';
import { hasSlot } from '../../../src/cluster/worker/slot-bits.js';
import {
  type EpochReplicaSets,
  epochReplicaSets,
  REPLICAS_MAX,
  ReplicaMark,
  ReplicaRole,
  roleOf,
} from '../../../src/ring/index.js';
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

/** Node numbers and role bits of every slot. */
const replicasOf = ({ replicaSetOf, replicaSets, roles }: EpochReplicaSets): (readonly [number, number])[][] =>
  [...replicaSetOf].map((setIndex) =>
    [...replicaSets.subarray(setIndex * REPLICAS_MAX, (setIndex + 1) * REPLICAS_MAX)].flatMap((number, rank) =>
      number === 0 ? [] : [[number, roles[setIndex * REPLICAS_MAX + rank] as number] as const],
    ),
  );

const leaderIn = ([first]: readonly (readonly [number, number])[]): number =>
  first === undefined || roleOf(first[1]) === ReplicaRole.AWAY ? 0 : first[0];

describe('the replica sets of an epoch', () => {
  it('name the final leader of each changing slot, and count it once, for the node that gives it away', async () => {
    await fc.assert(
      fc.property(parts, fc.integer({ min: 1, max: 3 }), fc.boolean(), (all, rf, isCancelled) => {
        const view = viewOf(all, rf, { isCancelled });
        const made = epochReplicaSets(view);
        const { goals, settling } = changesIn(made, isCancelled);
        const counts = new Map<number, number>();
        replicasOf(made).forEach((replicaSet, slot) => {
          const marked = (mark: number) => replicaSet.find(([, roleBits]) => (roleBits & mark) !== 0)?.[0];
          const leader = leaderIn(replicaSet);
          const isOther = ([, roleBits]: readonly [number, number]) =>
            (roleBits & ReplicaMark.NEXT) === 0 || roleOf(roleBits) === ReplicaRole.RECEIVER;
          const settles = !isCancelled && leader !== 0 && replicaSet.some(isOther);
          const goal = marked(ReplicaMark.GOAL) ?? (settles ? leader : 0);
          const setIndex = made.replicaSetOf[slot] as number;
          expect(goals[setIndex]).toBe(goal);
          expect(settling[setIndex] === 1).toBe(marked(ReplicaMark.GOAL) === undefined && settles);
          const giver = marked(ReplicaMark.FORMER) ?? leader;
          if (goal !== 0) counts.set(giver, (counts.get(giver) ?? 0) + 1);
        });
        expect(changingSlots(view)).toEqual(counts);
      }),
      { numRuns: RUNS },
    );
  });

  it("tell each node's role in each slot, and the slot's leader", async () => {
    await fc.assert(
      fc.property(parts, fc.integer({ min: 1, max: 3 }), fc.boolean(), (all, rf, isChanging) => {
        const view = viewOf(all, rf, isChanging ? { isCancelled: false } : undefined);
        const layout = new Layout(view);
        const replicas = replicasOf(epochReplicaSets(view));
        expect(replicas.map((_, slot) => layout.leaderOf(slot))).toEqual(replicas.map(leaderIn));
        for (const { number } of view.members) {
          expect(countLed(view, number)).toBe(replicas.filter((replicaSet) => leaderIn(replicaSet) === number).length);
          for (const role of ANY_ROLE) {
            const isIn = replicas.map((replicaSet) =>
              replicaSet.some(([one, roleBits]) => one === number && roleOf(roleBits) === role),
            );
            const bits = layout.slotsOf(number, role);
            expect(isIn.map((_, slot) => hasSlot(bits, slot))).toEqual(isIn);
          }
        }
      }),
      { numRuns: RUNS },
    );
  });

  it('are worked out once for a topology, and counted again only if leaders may differ', () => {
    const partsWith = (state: number) => [0, 1, 2].map((zone) => ({ zone, nextWeight: 2, state, move: 0 }));
    const [view, changing] = [viewOf(partsWith(0), 2), viewOf(partsWith(0), 2, { isCancelled: false })];
    expect(epochReplicaSets(view)).toBe(epochReplicaSets(view));
    expect(haveSameLeaders(view, changing)).toBe(true);
    expect(haveSameLeaders(view, viewOf(partsWith(3), 2))).toBe(false);
    expect(haveSameLeaders(viewOf(partsWith(3), 2), view)).toBe(false);
    expect(haveSameLeaders(view, viewOf(partsWith(0).slice(1), 2))).toBe(false);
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
