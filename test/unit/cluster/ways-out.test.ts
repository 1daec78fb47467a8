/** A node that wants to join dials the members, and reports the result in its alive record. */
import { expect, test } from 'vitest';
import { WaysOut } from '../../../src/cluster/control/ways-out.js';
import type { MemberRecord } from '../../../src/cluster/index.js';

const TICK_MS = 100;

const recordsOf = (names: string) => [...names].map((name) => ({ name, address: `${name}:1` }) as MemberRecord);

/** A node whose dials end after `dialMs`, and fail if they go to a blocked member. */
function newcomer(blocked: string, dialMs = TICK_MS) {
  const node = { nowMs: 0, dials: 0, blocked };
  const running: { endMs: number; end: () => void }[] = [];
  const dial = ({ name }: MemberRecord, timeoutMs: number, done: (why: string | undefined) => void) => {
    node.dials++;
    const why = dialMs < timeoutMs && !node.blocked.includes(name) ? undefined : 'no answer';
    running.push({ endMs: node.nowMs + dialMs, end: () => done(why) });
  };
  const ways = new WaysOut({ monoMs: () => node.nowMs, dial }, () => {});
  const after = (forMs: number, names: string, applicants = '', isGathering = false) => {
    for (const untilMs = node.nowMs + forMs; node.nowMs < untilMs; node.nowMs += TICK_MS) {
      while (running[0] && running[0].endMs <= node.nowMs) running.shift()?.end();
      ways.test({ members: recordsOf(names), applicants: recordsOf(applicants) }, isGathering);
    }
    return ways.report.undialled;
  };
  return { node, after, ways };
}

test('it names the members that it cannot dial until it has reached all', () => {
  const { node, after } = newcomer('abcd');

  expect(after(60_000, 'abcd')).toEqual([...'abcd']);
  node.blocked = 'd';
  expect(after(2_000, 'abcd')).toEqual(['d']);
  node.blocked = '';
  expect(after(2_000, 'abcd')).toBeUndefined();
});

test('slow dials are waited for, and blame nobody', () => {
  const { node, after } = newcomer('', 3_000);

  expect(after(2_500, 'abc')).toEqual([]);
  expect(after(60_000, 'abc')).toBeUndefined();
  expect(node.dials).toBe(3);
});

test('it dials each member at most once a second', () => {
  const { node, after } = newcomer('abc');

  after(60_000, 'abc');

  expect(node.dials).toBeLessThanOrEqual(3 * 60);
});

test('it does not wait for members that are no longer present', () => {
  const { after } = newcomer('bc');

  expect(after(2_000, 'abc')).toEqual([...'bc']);
  expect(after(TICK_MS, 'a')).toBeUndefined();
});

test('the dials before one join do not count for the next', () => {
  const { node, after } = newcomer('');
  after(2_000, 'ab');
  after(TICK_MS, '');

  node.blocked = 'ab';

  expect(after(2_000, 'ab')).toEqual([...'ab']);
});

test('a member reports each applicant that it has dialled, and dials none while more are starting', () => {
  const { node, after, ways } = newcomer('e');

  after(2_000, '', 'de', true);
  expect([node.dials, ways.report]).toEqual([0, {}]);
  after(2_000, '', 'de');
  expect(ways.report).toEqual({ applicants: { d: true, e: false }, dialFailures: { e: 'no answer' } });
  after(TICK_MS, '');
  expect(ways.report).toEqual({});
});
