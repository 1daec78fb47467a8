/** No interruption or order of moves lets nodes start in two registries, or loses a record. */
import { expect, test } from 'vitest';
import { foundingTopology, type RecordKey } from '../../../src/cluster/index.js';
import { DraftRecords, type Records } from '../../../src/daemon/registry/migrations/dry-run.js';
import { type MoveOrder, moveCluster } from '../../../src/daemon/registry/migrations/move.js';

const SECRET = 'the secret that the folder keeps';

async function clusterIn(location: string, name = 'a'): Promise<DraftRecords> {
  const registry = new DraftRecords(location);
  const [cluster, member] = [`cluster of ${name}`, { name, number: 1, zone: 'z', weight: 1 }];
  await registry.put('config', { cluster, rf: 2, maxValue: 9, secretFingerprint: 'f', secret: SECRET }, 0);
  await registry.put('topology', foundingTopology([member], { cluster }), 0);
  await registry.put(`members/${name}`, { ...member, address: '', wanted: 'in', incarnation: 'i' }, 0);
  await registry.put('numbers/2', { name: 'joiner' }, 0);
  await registry.put('rebalance', { isPaused: true }, 0);
  return registry;
}

const move = (source: Records, target: Records, more: Partial<MoveOrder> = {}) =>
  moveCluster({ source, target, secureSecret: async () => {}, ...more });

const admitsNodes = (registry: Records): Promise<boolean> => registry.get('config').then(Boolean, () => false);

const COPIED: readonly RecordKey[] = ['topology', 'members/a', 'numbers/2', 'rebalance'];
const valuesIn = (registry: Records) => Promise.all(COPIED.map(async (key) => (await registry.get(key))?.value));

/** A move that fails after this many writes. */
function interruptedMove(source: Records, target: Records, writes: number): Promise<unknown> {
  let left = writes;
  const failing = (registry: Records): Records => ({
    location: registry.location,
    get: (key) => registry.get(key),
    list: (prefix) => registry.list(prefix),
    put: async (key, value, revision) => {
      if (!registry.location.startsWith('dir:')) expect(JSON.stringify(value)).not.toContain(SECRET);
      const written = await registry.put(key, value, revision);
      if (--left === 0) throw new Error('interrupted');
      return written;
    },
  });
  return move(failing(source), failing(target));
}

test.for([1, 2, 3, 4, 5, 6, 7, 8])('a move that fails after %i writes is finished by the next run', async (writes) => {
  const [source, target] = [await clusterIn('dir:/a'), new DraftRecords('etcd:b')];
  const before = await valuesIn(source);
  await expect(interruptedMove(source, target, writes)).rejects.toThrow('interrupted');
  expect([await admitsNodes(source), await admitsNodes(target)]).toEqual([writes === 1, writes === 8]);
  if (writes > 1) await expect(move(source, new DraftRecords('etcd:c'))).rejects.toThrow('has moved to etcd:b');
  if (writes < 8) await expect(move(target, source)).rejects.toThrow('unfinished');

  expect(await move(source, target)).toMatchObject({ wasMoved: writes === 8 });

  expect(await valuesIn(target)).toEqual(before);
  expect([await admitsNodes(source), await admitsNodes(target)]).toEqual([false, true]);
});

test('a move that is repeated overwrites nothing, also after the cluster has moved on', async () => {
  const [a, b, c] = [await clusterIn('dir:/a'), new DraftRecords('etcd:b'), new DraftRecords('etcd:c')];
  await move(a, b);
  await b.put('rebalance', { isPaused: false }, 1);
  await move(a, b);
  await move(b, c);
  await expect(move(a, b)).rejects.toThrow('has moved to etcd:b');
  await move(c, a);
  expect((await a.get('rebalance'))?.value).toEqual({ isPaused: false });
  expect((await a.get('config'))?.value).toMatchObject({ secret: SECRET, secretFingerprint: 'f' });
  expect(await Promise.all([a, b, c].map(admitsNodes))).toEqual([true, false, false]);
});

test('an attempt that was given up cannot be finished after a move elsewhere', async () => {
  const [a, b] = [await clusterIn('dir:/a'), new DraftRecords('etcd:b')];
  await expect(interruptedMove(a, b, 1)).rejects.toThrow('interrupted');
  await move(a, new DraftRecords('etcd:c'));
  await expect(move(a, b)).rejects.toThrow('has moved to etcd:c');
});

test('a cluster whose new registry is lost moves again only when the operator says so', async () => {
  const [a, empty] = [await clusterIn('dir:/a'), new DraftRecords('etcd:b')];
  await move(a, new DraftRecords('etcd:b'));
  await expect(move(a, empty)).rejects.toThrow('--target-lost');
  expect(await move(a, empty, { isTargetLost: true })).toMatchObject({ cluster: 'cluster of a', wasMoved: false });
});

test('another cluster is replaced only on request, and a copy of the same one never', async () => {
  const [a, other] = [await clusterIn('dir:/a'), await clusterIn('dir:/x', 'x')];
  await expect(move(a, other)).rejects.toThrow('holds another cluster (x)');
  await expect(move(a, await clusterIn('dir:/copy'), { mayReplace: true })).rejects.toThrow('may be the newer one');
  await move(a, other, { mayReplace: true });
  expect((await other.get('members/x'))?.value).toMatchObject({ wanted: 'gone', incarnation: '' });
});
