import { expect, test } from 'vitest';
import type { TopologyMember, TopologyView } from '../../../src/cluster/index.js';
import { changesOf } from '../../../src/daemon/log/member-events.js';

const view = (epoch: number, b: Partial<TopologyMember>): TopologyView => {
  const member = { number: 1, address: '', zone: 'default', weight: 1, state: 'in' } as const;
  return {
    epoch,
    rf: 2,
    members: [
      { ...member, name: 'a' },
      { ...member, name: 'b', ...b },
    ],
    table: { id: '', rows: '' },
  };
};
const told = (before: Partial<TopologyMember>, after: Partial<TopologyMember>) =>
  changesOf(view(1, before), view(2, after)).map(({ event, level, member }) => [event, level, member]);

test('a lost member causes a warning, and one that stops as planned does not', () => {
  expect(told({}, { state: 'away' })).toEqual([['failover', 'warn', 'b']]);
  expect(told({}, { state: 'away', isResting: true })).toEqual([['member-resting', 'info', 'b']]);
});

test("a member's return is reported in two steps", () => {
  expect(told({ state: 'away' }, { state: 'returning' })).toEqual([['member-returning', 'info', 'b']]);
  expect(told({ state: 'returning' }, {})).toEqual([['member-in', 'info', 'b']]);
});

test('joining and leaving members are reported', () => {
  const news = changesOf(view(1, {}), view(2, { name: 'c' })).map(({ event, member }) => [event, member]);
  expect(news).toEqual([
    ['member-joined', 'c'],
    ['member-left', 'b'],
  ]);
});

test.each([
  [{}, 'warn'],
  [{ isCancelled: true, isSuspended: true }, 'warn'],
  [{ isCancelled: true }, 'info'],
] as const)('a member that leaves during its join with %o is logged at %s', (change, level) => {
  const before = { ...view(1, { isJoining: true }), ...change };
  const after = { ...view(2, {}), members: before.members.slice(0, 1) };
  expect(changesOf(before, after)).toMatchObject([{ event: 'member-left', member: 'b', level }]);
});

test('an epoch that changes no member is not reported', () => {
  expect(told({}, {})).toEqual([]);
  expect(told({ state: 'away' }, { state: 'away' })).toEqual([]);
});
