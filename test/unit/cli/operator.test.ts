/** Which node carries out an operator's command, and what the operator is told if none does. */
import { expect, test } from 'vitest';
import { tellCluster } from '../../../src/cli/operator.js';
import { parseTopology } from '../../../src/client/routing/routes.js';
import { withTables } from '../../support/tables.js';

const ORPHANED = 'the primary process of this node is gone: ask another node';

/** A cluster whose nodes either refuse with a sentence or carry out the command. */
function clusterOf(refusals: Readonly<Record<string, string | undefined>>) {
  const members = Object.keys(refusals).map((name, index) => {
    return { name, number: index + 1, address: `${name}:1`, zone: '', weight: 1, state: 'in' } as const;
  });
  const topology = parseTopology(JSON.stringify(withTables({ epoch: 1, rf: 1, members })));
  return {
    topology: async () => topology,
    operate: async (name: string): Promise<unknown> => {
      if (refusals[name] !== undefined) throw new Error(refusals[name]);
      return `done by ${name}`;
    },
  };
}

test('a command goes to another node if a node has no primary process', async () => {
  expect(await tellCluster(clusterOf({ a: ORPHANED, b: undefined }), { kind: 'pause' })).toBe('done by b');
});

test('a reason that all nodes give is reported once', async () => {
  const all = clusterOf({ a: 'there is no member x', b: 'there is no member x' });
  await expect(tellCluster(all, { kind: 'drain', member: 'x' })).rejects.toThrow(/^there is no member x$/);
});

test('so is one whose figures change from node to node', async () => {
  const all = clusterOf({ a: 'a would hold 29.0 MiB', b: 'a would hold 29.2 MiB' });
  await expect(tellCluster(all, { kind: 'pause' })).rejects.toThrow(/^a would hold 29.2 MiB$/);
});
