import { describe, expect, it } from 'vitest';
import { CopyRead } from '../../../src/client/calls/copy-read.js';
import { parsePushed, parseTopology, Routes } from '../../../src/client/routing/routes.js';
import type { TopologyView } from '../../../src/cluster/index.js';
import { handedSlotsFrame, readHandedSlots, readResponse } from '../../../src/protocol/index.js';
import { epochReplicaSets, NO_NODE, REPLICAS_MAX, SLOTS, slotOf } from '../../../src/ring/index.js';
import { withTables } from '../../support/tables.js';

const NAMES = ['a', 'b', 'c', 'd', 'e'];

interface World {
  readonly epoch?: number;
  readonly rf?: number;
  readonly count?: number;
  readonly away?: readonly string[];
  readonly returning?: readonly string[];
}

function topology({ epoch = 1, rf = 1, count = 3, away = [], returning = [] }: World = {}) {
  const stateOf = (name: string): TopologyView['members'][number]['state'] =>
    away.includes(name) ? 'away' : returning.includes(name) ? 'returning' : 'in';
  const members = NAMES.slice(0, count).map((name, index) => ({
    name,
    number: index + 1,
    address: `h:${index}`,
    zone: '',
    weight: 1,
    state: stateOf(name),
  }));
  return withTables({ epoch, rf, members });
}

const slots = Array.from({ length: SLOTS }, (_, slot) => slot);

describe('routes', () => {
  it('send every key to one of the members, and use all of them', () => {
    const routes = new Routes(topology());
    const used = new Set(Array.from({ length: 1_000 }, (_, key) => routes.leaderOf(slotOf(`key:${key}`))));
    expect([...used].sort()).toEqual([0, 1, 2]);
  });

  it('are never made from a malformed topology', () => {
    for (const json of ['null', '{}', '{"epoch":1,"rf":1}', '{"epoch":1,"rf":1,"members":[{}]}', '"x"']) {
      expect(() => parseTopology(json)).toThrow(TypeError);
    }
  });

  it('skip a member that is away, and keep all other leaders', () => {
    const before = new Routes(topology({ rf: 2 }));
    const after = new Routes(topology({ rf: 2, epoch: 2, away: ['a'] }));
    for (const slot of slots) {
      const [leader, other] = before.copiesOf(slot);
      expect(after.leaderOf(slot)).toBe(leader === 0 ? other : leader);
    }
  });

  it('leave out a node that died for good before it had joined', () => {
    const { members, ...rest } = topology({ rf: 2, count: 4 });
    const living = members.filter(({ name }) => name !== 'b');
    const dead = members.filter(({ name }) => name === 'b').map((member) => ({ ...member, isJoining: true }));
    const routes = new Routes(withTables({ ...rest, members: living, next: members, isCancelled: true }, SLOTS, dead));
    for (const slot of slots) expect(routes.replicaSetOf(slot)).not.toContain(NO_NODE);
  });

  it('read neither from stand-ins nor from returning members', () => {
    const routes = new Routes(topology({ rf: 2, count: 4, epoch: 3, away: ['a'], returning: ['b'] }));
    const base = new Routes(topology({ rf: 2, count: 4 }));
    for (const slot of slots) {
      const copies = routes.copiesOf(slot);
      const inSync = base.copiesOf(slot).filter((member) => member !== 0 && member !== 1);
      // If both members are away, a stand-in leads, and has the only copy.
      expect(copies).toEqual(inSync.length > 0 ? inSync : [routes.leaderOf(slot)]);
    }
  });

  it('have no leader if all members are away', () => {
    const routes = new Routes(topology({ rf: 1, count: 2, away: ['a', 'b'] }));
    expect(routes.leaderOf(5)).toBe(NO_NODE);
    expect(routes.copiesOf(5)).toEqual([]);
  });
});

describe('routes during a change of members', () => {
  const changing = (world: World) => {
    const before = topology({ count: 5, ...world });
    return withTables({ ...before, next: before.members.slice(1) });
  };

  it.each<World>([{ rf: 1 }, { rf: 2, away: ['c'] }, { rf: 3, away: ['b'], returning: ['e'] }])(
    'have the replica sets that nodes compute, with %j',
    (world) => {
      const view = changing(world);
      const [routes, { replicaSetOf, replicaSets }] = [new Routes(view), epochReplicaSets(view)];
      const numbersOf = (setIndex: number) =>
        replicaSets.subarray(setIndex * REPLICAS_MAX, (setIndex + 1) * REPLICAS_MAX).filter(Boolean);
      const found = slots.map((slot) => routes.replicaSetOf(slot).map((member) => member + 1));
      expect(found.join(' ')).toBe(Array.from(replicaSetOf, numbersOf).join(' '));
    },
  );

  it('follow handed-over slots, but not those of another epoch or an unknown node', () => {
    const routes = new Routes(changing({ rf: 2 }));
    const before = slots.map((slot) => routes.leaderOf(slot));
    const tell = (epoch: number, leader: number, bits: Uint8Array) =>
      routes.follow(readHandedSlots(readResponse(handedSlotsFrame({ epoch, leader, slots: bits }), 0)));
    const all = new Uint8Array(SLOTS / 8 + 9).fill(0xff);
    tell(2, 5, all);
    tell(1, 77, all);
    tell(1, 0, all);
    tell(1, 5, Uint8Array.of(0, 0x81));
    expect(slots.map((slot) => routes.leaderOf(slot))).toEqual(before.with(8, 4).with(15, 4));
  });
});

describe('a replica set with a stand-in and a bypassed member', () => {
  const subsetsOf = (all: readonly number[], size: number): number[][] =>
    size === 0 ? [[]] : all.flatMap((one, at) => subsetsOf(all.slice(at + 1), size - 1).map((rest) => [one, ...rest]));

  it.each([2, 3, 4])('is read without its leader, and meets every quorum, with %i copies', (rf) => {
    const view = topology({ rf, count: 5, returning: ['c'] });
    const members = view.members.map((one) => (one.name === 'c' ? { ...one, isDemoted: true, isBypassed: true } : one));
    const routes = new Routes({ ...view, members });
    expect(routes.idle).toEqual(['c']);
    for (const slot of slots.slice(0, 200)) {
      const read = new CopyRead(routes.detourOf(slot, (member) => member !== routes.leaderOf(slot)) ?? []);
      const asked = routes.replicaSetOf(slot).map(() => read.next());
      const quorums = subsetsOf(routes.replicaSetOf(slot), Math.floor(rf / 2) + 1);
      expect(quorums.filter((quorum) => !quorum.some((member) => asked.includes(member)))).toEqual([]);
    }
  });
});

describe('the detour to replicas', () => {
  it('has the replicas first and the leader last', () => {
    const routes = new Routes(topology({ rf: 3 }));
    const [leader = NO_NODE, ...others] = routes.copiesOf(5);
    const quotas = (isUsable: (member: number) => boolean) => routes.detourOf(5, isUsable)?.map(({ copies }) => copies);
    expect(quotas(() => true)).toEqual([[...others, leader]]);
    expect(quotas((member) => member !== leader)).toEqual([others]);
    expect(quotas((member) => member === leader)).toBeUndefined();
  });

  it('does not exist with one copy', () => {
    expect(new Routes(topology({ rf: 1 })).detourOf(5, () => true)).toBeUndefined();
  });

  it.each([2, 3, 4, 5])('asks enough of %i copies to meet every quorum', (rf) => {
    const quorum = Math.floor(rf / 2) + 1;
    const [quota] = new Routes(topology({ rf, count: 5 })).detourOf(5, () => true) ?? [];
    expect((quota?.needed ?? 0) + quorum).toBe(rf + 1);
  });

  it.each([2, 3, 4])('meets every quorum of both lists during a change of members, with %i copies', (rf) => {
    const before = topology({ rf, count: 5 });
    const next = before.members.slice(1);
    const routes = new Routes(withTables({ ...before, epoch: 2, next }));
    const lists = [before, withTables({ ...before, members: before.members.slice(1) })].map((one) => new Routes(one));
    const quorum = Math.floor(rf / 2) + 1;
    for (const slot of slots) {
      const leader = routes.leaderOf(slot);
      const quotas = routes.detourOf(slot, (member) => member !== leader) ?? [];
      const named = quotas.map(({ copies, needed }) => ({ needed, names: namesOf(routes, copies) }));
      for (const list of lists) {
        const voters = namesOf(list, list.copiesOf(slot));
        const meets = ({ needed, names }: (typeof named)[number]): boolean =>
          names.every((name) => voters.includes(name)) && needed + quorum > voters.length;
        expect(named.some(meets)).toBe(true);
      }
    }
  });
});

const namesOf = ({ topology }: Routes, members: readonly number[]): string[] =>
  members.flatMap((member) => topology.members[member]?.name ?? []);

describe('a pushed topology', () => {
  const known = topology();
  const push = (more: object): string => JSON.stringify({ ...known, epoch: 2, table: { id: known.table.id }, ...more });

  it('is completed with the slot tables that the client has', () => {
    expect(parsePushed(push({}), known)).toEqual({ epoch: 2, topology: { ...known, epoch: 2 } });
    const ended = { ...known, table: { id: 'old', rows: '' }, nextTable: known.table };
    expect(parsePushed(push({}), ended).topology?.table).toEqual(known.table);
  });

  it('makes the client ask a node if it names an unknown table', () => {
    expect(parsePushed(push({ table: { id: 'new' } }), known)).toEqual({ epoch: 2, topology: undefined });
    expect(parsePushed(push({ nextTable: { id: 'new' } }), known).topology).toBeUndefined();
    expect(parsePushed(push({})).topology).toBeUndefined();
    expect(() => parseTopology(push({}))).toThrow(TypeError);
  });
});
