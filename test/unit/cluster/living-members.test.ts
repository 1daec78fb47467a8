/** A newcomer tells the operator to remove all members if none lives. */
import { expect, test } from 'vitest';
import { aliveKey, type ControlEnv, ControlPlane } from '../../../src/cluster/index.js';
import { smallTopology } from '../../support/tables.js';

test('a member that is still starting counts as living', () => {
  const timeouts = { ttlMs: 3_000, graceMs: 30_000, rejoinWindowMs: 600_000, isFencing: false };
  const options = { ...timeouts, name: 'new', number: 2, incarnation: 'new', rf: 2 };
  const plane = new ControlPlane({ monoMs: () => 0 } as ControlEnv, options, { value: smallTopology(1), revision: 1 });
  expect(plane.hasLivingMembers).toBe(false);

  const value = { name: 'n1', incarnation: 'first', epoch: 0, syncedEpoch: 0, isStarting: true };
  plane.onRecord({ key: aliveKey('n1'), value, revision: 2 });

  expect(plane.hasLivingMembers).toBe(true);
});
