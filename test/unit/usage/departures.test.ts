/** A report does not wait for a member that the cluster has given up. */
import { expect, test } from 'vitest';
import type { Topology } from '../../../src/client/index.js';
import { readUsage } from '../../../src/usage/gather.js';

test('a frozen node is called away as soon as the cluster says so, also after a failed look', async () => {
  const states = ['in', undefined, 'away'];
  const topology = async () => {
    const state = states.shift();
    if (state === undefined) throw new Error('no answer');
    return { rf: 1, members: [{ name: 'a', state }] } as unknown as Topology;
  };
  const { incomplete } = await readUsage({ topology, operate: () => new Promise(() => {}) });
  expect(incomplete).toEqual([{ code: 'away', text: 'the items and reads of a are missing: it is away' }]);
});
