import { expect, test } from 'vitest';
import { askMembers } from '../../../src/status/ask-members.js';

const topologyOf = (states: Record<string, string>) => ({
  members: Object.entries(states).map(([name, state]) => ({ name, state })),
});

test.each([
  ['nothing changes', { a: 'in', b: 'in' }, 1],
  ['a member joins', { a: 'in', b: 'in', c: 'in' }, 1],
  ['a member leaves', { a: 'in' }, 2],
  ['a member fails over', { a: 'in', b: 'away' }, 2],
])('the responses fit their topology if %s meanwhile', async (_, after, rounds) => {
  let topology = topologyOf({ a: 'in', b: 'in' });
  const asked: object[] = [];
  const [shown, response] = await askMembers(
    () => topology,
    async (known) => {
      topology = topologyOf(after);
      return asked.push(known);
    },
  );
  expect([shown, response]).toEqual([asked.at(-1), rounds]);
});
