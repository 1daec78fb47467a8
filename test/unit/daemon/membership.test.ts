/** What happens to operators' requests for a member, depending on the cluster's state in the registry. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { scratch } from '../../../rig/folders.js';
import { type BaseMember, type EpochRecord, memberKey, TopologyRecord } from '../../../src/cluster/index.js';
import { directMember } from '../../../src/daemon/membership/member-record.js';
import { DirectoryRegistry } from '../../../src/daemon/registry/directory/registry.js';
import { readTopology } from '../../../src/daemon/registry/records.js';

const memberOf = (name: string, number: number): BaseMember => ({ name, number, zone: '', weight: 1 });

let folder: ReturnType<typeof scratch>;
let registry: DirectoryRegistry;

beforeEach(async () => {
  folder = scratch();
  registry = await DirectoryRegistry.open(folder.path);
});
afterEach(async () => {
  registry.close();
  folder[Symbol.dispose]();
});

/** Founds a cluster of a and b. */
async function found(epoch: Partial<EpochRecord>): Promise<void> {
  const base = [memberOf('a', 1), memberOf('b', 2)];
  await registry.put(
    'topology',
    TopologyRecord.parse({ current: { epoch: 7, base, ...epoch }, table: { id: '', rows: '' } }),
    0,
  );
}

test.each([['away'], ['gone']])('no member can leave if all others are %s', async (state) => {
  await found({ [state]: ['b'] });
  await expect(directMember(registry, 'a', { wanted: 'drain' })).rejects.toThrow(
    'no other member is present that could take its items',
  );
});

test('a member can leave if another one stays', async () => {
  await found({});
  await directMember(registry, 'a', { wanted: 'drain' });
  expect((await registry.get(memberKey('a')))?.value).toMatchObject({ wanted: 'drain' });
});

test('a topology without a slot table is refused with a sentence that says what to do', async () => {
  await registry.put('topology', { cluster: '', current: { epoch: 7, base: [memberOf('a', 1)] } }, 0);
  await expect(readTopology(registry)).rejects.toThrow(
    /^the topology in dir:.* is damaged or has an unknown format.* start with an empty/,
  );
});
