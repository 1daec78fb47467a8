import { expect, test } from 'vitest';
import { maskPasswords, parseRegistryLocation } from '../../../src/daemon/config/registry-location.js';

test('a folder is taken as it is', () => {
  expect(parseRegistryLocation('dir:/var/lib/henge')).toEqual({ kind: 'directory', path: '/var/lib/henge' });
});

test.each([
  ['etcd:http://10.0.0.1:2379', ['http://10.0.0.1:2379'], '/henge'],
  ['etcd:http://10.0.0.1:2379/', ['http://10.0.0.1:2379'], '/henge'],
  ['etcd:http://a:2379,http://b:2379', ['http://a:2379', 'http://b:2379'], '/henge'],
  ['etcd:http://a:2379,http://[::1]:2379/caches/eu', ['http://a:2379', 'http://[::1]:2379'], '/caches/eu'],
])('%s names its members and its prefix', (location, endpoints, prefix) => {
  expect(parseRegistryLocation(location)).toEqual({ kind: 'etcd', endpoints, prefix });
});

test('an address may have a user, whose password is never shown', () => {
  const location = 'etcd:https://a:2379,https://me:s%40cret@b:2379/x';
  expect(parseRegistryLocation(location)).toEqual({
    kind: 'etcd',
    endpoints: ['https://a:2379', 'https://b:2379'],
    prefix: '/x',
    user: { name: 'me', password: 's@cret' },
  });
  expect(maskPasswords(location)).toBe('etcd:https://a:2379,https://me:***@b:2379/x');
});

test.each(['a', '0', 'shop-henge', 'x'.repeat(63)])('kubernetes:%s names a cluster', (name) => {
  expect(parseRegistryLocation(`kubernetes:${name}`)).toEqual({ kind: 'kubernetes', name });
});

test.each(['Shop', 'a.b', 'a_b', '-a', 'a-', 'default/henge', 'https://10.0.0.1', 'x'.repeat(64)])(
  'kubernetes:%s is refused',
  (name) => expect(() => parseRegistryLocation(`kubernetes:${name}`)).toThrow('1 to 63 lower-case letters'),
);

test.each([
  ['kubernetes:', 'or kubernetes:NAME'],
  ['zookeeper:here', 'is not understood; write dir:PATH or etcd:URL'],
  ['dir:', 'is not understood'],
  ['etcd:10.0.0.1:2379', 'is not http://HOST:PORT'],
  ['etcd:ftp://me:secret@a:2379', 'ftp://me:***@a:2379 is not http://HOST:PORT'],
  ['etcd:http://a:2379/x,http://b:2379', 'the prefix /x stands once, after the last address'],
  ['etcd:http://a:2379/x?y', 'has a query or a fragment'],
])('%s is refused with a reason', (location, reason) => {
  expect(() => parseRegistryLocation(location)).toThrow(reason);
});

test.each(['sec/ret', '12/secret', '/secret', 'sec?ret', 'sec#ret', 'sec,ret', 'sec%ret', 'sec@r/et'])(
  'the password %s is refused with a remedy, and not shown',
  (password) => {
    const location = `etcd:http://a:2379,http://me:${password}@b:2379/x`;
    const shown = 'etcd:http://a:2379,http://me:***@b:2379/x';
    expect(maskPasswords(location)).toBe(shown);
    expect(() => parseRegistryLocation(location)).toThrow(`registry ${shown} is not understood; write / ? # , %`);
  },
);

test.each(['etcd3://me:secret@a:2379', 'etcd:me:secret@a:2379', 'http://me:sec/secret@a:2379'])(
  'the error for %s does not show the password',
  (location) => {
    expect(() => parseRegistryLocation(location)).toThrow(/^(?!.*secret).*me:\*\*\*@a:2379/);
  },
);

test('an encoded password and a prefix with an @ are accepted', () => {
  expect(parseRegistryLocation('etcd:http://me:a%2Fb@a:2379')).toMatchObject({ user: { password: 'a/b' } });
  for (const host of ['a:2379', 'me:p@a:2379', '[::1]:2379']) {
    expect(parseRegistryLocation(`etcd:http://${host}/team@eu`)).toMatchObject({ prefix: '/team@eu' });
  }
});
