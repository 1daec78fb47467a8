import { expect, it } from 'vitest';
import { publishTable, redundancyOf, SLOTS } from '../../../src/ring/index.js';

const membersOf = (...states: readonly string[]) =>
  states.map((state, at) => ({ name: `n${at}`, number: at + 1, zone: '', weight: 1, state }));

function cluster(rf: number, ...states: readonly string[]) {
  const members = membersOf(...states);
  return { rf, members, table: publishTable(members) };
}

it('a cluster that never had as many members as copies is not under-replicated', () => {
  expect(redundancyOf(cluster(2, 'in'))).toEqual({ copiesMin: 1, underReplicatedSlots: 0 });
  expect(redundancyOf(cluster(3, 'in', 'in'))).toEqual({ copiesMin: 2, underReplicatedSlots: 0 });
});

it('nor is a single node while a second one joins', () => {
  const both = membersOf('in', 'in').map((member) => ({ ...member, isJoining: member.number === 2 }));
  const joining = { ...cluster(2, 'in'), members: both, nextTable: publishTable(both) };
  expect(redundancyOf(joining)).toEqual({ copiesMin: 1, underReplicatedSlots: 0 });
});

it('a cluster that shrank is under-replicated only below the replication factor', () => {
  expect(redundancyOf({ ...cluster(2, 'in', 'drain'), sizeMax: 3 }).underReplicatedSlots).toBe(0);
  expect(redundancyOf({ ...cluster(2, 'in'), sizeMax: 3 }).underReplicatedSlots).toBe(SLOTS);
});

it('dead members count before they are out of the list', () => {
  const members = membersOf('in', 'in');
  const gone = ['n1'];
  const topology = { rf: 2, members: members.slice(0, 1), gone, table: publishTable(members, { gone }) };
  expect(redundancyOf(topology)).toEqual({ copiesMin: 1, underReplicatedSlots: SLOTS });
});

it.each(['away', 'returning'])('the slots of a member that is %s are under-replicated', (state) => {
  const { underReplicatedSlots } = redundancyOf(cluster(2, 'in', 'in', state));
  expect(underReplicatedSlots / SLOTS).toBeCloseTo(2 / 3, 1);
});
