/** Tags and users: tenants with prefixes use tags without reaching each other's, and read-only users judge them. */
import { beforeAll, expect, test } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { Henge, type Loader } from '../../src/client/index.js';
import { userWith, writeUsers } from '../../src/daemon/index.js';
import { TestDaemon } from '../support/daemon.js';

const PASSWORD = 'correct horse';
const USERS = {
  ada: userWith(PASSWORD, { roles: ['read', 'write'], prefixes: ['ada:'] }),
  bob: userWith(PASSWORD, { roles: ['read', 'write'], prefixes: ['bob:'] }),
  reader: userWith(PASSWORD, { roles: ['read'], prefixes: ['ada:'] }),
};
const REFUSED = { code: 'REFUSED' };

let node: TestDaemon;
beforeAll(async () => {
  const folder = scratch();
  writeUsers(`${folder.path}/users.json`, USERS);
  node = await TestDaemon.start(folder.path, `--users=${folder.path}/users.json`);
  return async () => {
    await node[Symbol.asyncDispose]();
    folder[Symbol.dispose]();
  };
});

const as = (user: keyof typeof USERS): Promise<Henge> =>
  Henge.connect({ seeds: node.address, user, password: PASSWORD, deadlineMs: 20_000 });

test("a tenant's invalidation ends its own values, and not those of another tenant with the same tag", async () => {
  await using ada = await as('ada');
  await using bob = await as('bob');
  const [adas, bobs] = [ada.namespace('ada'), bob.namespace('bob')];
  await adas.set('set', 1, { tags: ['users'] });
  await adas.getOrSet('loaded', () => 2, { tags: ['users'] });
  await bobs.set('set', 3, { tags: ['users'] });
  expect(await adas.getMany(['set', 'loaded'])).toEqual([1, 2]);
  await adas.invalidateTags('users');
  expect(await adas.getMany(['set', 'loaded'])).toEqual([undefined, undefined]);
  expect(await bobs.get('set')).toBe(3);
});

test('a tenant is refused the tags of other namespaces, and keeps working', async () => {
  await using ada = await as('ada');
  await using bob = await as('bob');
  await ada.namespace('ada').set('guarded', 1, { tags: ['guarded'] });
  await expect(bob.namespace('ada').invalidateTags('guarded')).rejects.toMatchObject(REFUSED);
  await expect(bob.invalidateTags('guarded')).rejects.toMatchObject(REFUSED);
  await expect(bob.set('bob:key', 1, { tags: ['guarded'] })).rejects.toMatchObject(REFUSED);
  await bob.namespace('bob').set('key', 2, { tags: ['guarded'] });
  expect([await ada.get('ada:guarded'), await bob.get('bob:key')]).toEqual([1, 2]);
});

test('a tenant who may not read the clock caches values without tags, and is told of those with tags', async () => {
  await using bob = await as('bob');
  const unstored: unknown[] = [];
  bob.on('unstored', (key, { message }) => unstored.push([key, message]));
  const load: Loader<number> = ({ addTags }) => {
    addTags('users');
    return 2;
  };
  expect(await bob.getOrSet('bob:plain', () => 1, { onCacheError: 'throw' })).toBe(1);
  expect(await bob.getOrSet('bob:tagged', load)).toBe(2);
  expect(await bob.getMany(['bob:plain', 'bob:tagged'])).toEqual([1, undefined]);
  expect(unstored).toEqual([['bob:tagged', expect.stringContaining('on a namespace')]]);
});

test('a read-only user reads tagged values until they are invalidated, and cannot invalidate', async () => {
  await using ada = await as('ada');
  await using reader = await as('reader');
  const [written, read] = [ada.namespace('ada'), reader.namespace('ada')];
  await written.set('report', 'old', { tags: ['reports'] });
  await expect(read.invalidateTags('reports')).rejects.toMatchObject(REFUSED);
  expect(await read.get('report')).toBe('old');
  await written.invalidateTags('reports');
  expect(await read.get('report')).toBeUndefined();
  expect(await read.getOrSet('report', () => 'loaded', { tags: ['reports'] })).toBe('loaded');
  await written.set('report', 'new', { tags: ['reports'] });
  expect(await read.get('report')).toBe('new');
});

test('a read-only user may name a tag that has no marker', async () => {
  await using ada = await as('ada');
  await using reader = await as('reader');
  await ada.namespace('ada').set('named', 'value', { tags: ['own'] });
  expect(['value', undefined]).toContain(await reader.namespace('ada').get('named', { tags: ['never used'] }));
});
