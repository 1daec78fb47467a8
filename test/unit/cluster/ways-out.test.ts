/** A node that wants to join dials the members, and reports the result in its alive record. */
import { expect, test } from 'vitest';
import { WaysOut } from '../../../src/cluster/control/ways-out.js';
import type { MemberRecord } from '../../../src/cluster/index.js';

const TICK_MS = 100;

/** A node whose dials end after `dialMs`, and fail if they go to a blocked member. */
function newcomer(blocked: string, dialMs = TICK_MS) {
  const node = { nowMs: 0, dials: 0, blocked };
  const running: { endMs: number; end: () => void }[] = [];
  const connects = ({ name }: MemberRecord, timeoutMs: number, done: (isOpen: boolean) => void) => {
    node.dials++;
    running.push({ endMs: node.nowMs + dialMs, end: () => done(dialMs < timeoutMs && !node.blocked.includes(name)) });
  };
  const ways = new WaysOut({ monoMs: () => node.nowMs, connects }, () => {});
  const after = (forMs: number, names: string) => {
    for (const untilMs = node.nowMs + forMs; node.nowMs < untilMs; node.nowMs += TICK_MS) {
      while (running[0] && running[0].endMs <= node.nowMs) running.shift()?.end();
      ways.test([...names].map((name) => ({ name, address: `${name}:1` }) as MemberRecord));
    }
    return ways.undialled;
  };
  return { node, after };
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
