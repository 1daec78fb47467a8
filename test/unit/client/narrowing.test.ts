/** No call deletes more than its caller asked for, because it ignored an argument. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { hengeDriver } from '../../../src/adapters/bentocache.js';
import { KeyvHenge, KeyvHenge6 } from '../../../src/adapters/keyv.js';
import { HengeRateLimitStore } from '../../../src/adapters/rate-limit/index.js';
import { HengeSessionStore } from '../../../src/adapters/session/index.js';
import { type FakeHenge, fakeHenge } from '../../../src/client/testing/index.js';

let cache: FakeHenge;
beforeEach(async () => {
  cache = fakeHenge();
  await cache.set('k', 1);
});
afterEach(() => cache.close());

/** Calls a method as JavaScript may. Of a scan it takes the first step. */
function call(target: object, method: string, words: unknown[]): Promise<unknown> {
  const result = Reflect.get(target, method).apply(target, words);
  return method === 'scan' ? result.next() : result;
}

it.each<[string, unknown[]]>([
  ['clear', [{ prefix: 'user:' }]],
  ['clear', [{ namespace: 'user' }]],
  ['clear', [{ namespace: '' }]],
  ['clear', [{ tags: [] }]],
  ['clear', [{ match: 'user:*' }]],
  ['clear', [{ pattern: 'user:*', ack: 'all' }]],
  ['clear', [{ tenant: 7 }]],
  ['clear', [{ dryRun: true }]],
  ['clear', ['user:']],
  ['clear', [/^user:/]],
  ['clear', [Buffer.from('user:')]],
  ['clear', [new Set(['a'])]],
  ['clear', [{}, 'user:']],
  ['scan', [{ MATCH: 'user:*' }]],
  ['scan', [{ tags: ['users'] }]],
  ['scan', [/^user:/]],
  ['scan', [undefined, 'user:']],
  ['delete', ['k', { version: '1' }]],
  ['delete', ['k', { namespace: 'user' }]],
  ['delete', ['k', undefined, { ifVersion: '1' }]],
  ['deleteMany', [['k'], { ifValue: 2 }]],
  ['take', ['k', { ifVersion: '1' }]],
  ['invalidateTags', ['users', { namespace: 'user' }]],
  ['invalidateTags', ['users', {}, 'user']],
])('%s refuses %o', async (method, words) => {
  await expect(call(cache, method, words)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
  expect(await cache.ttl('k')).toBe(Number.POSITIVE_INFINITY);
});

it('clear refuses a namespace as its argument', async () => {
  await expect(call(cache, 'clear', [cache.namespace('user')])).rejects.toThrow('namespace(name).clear()');
});

it.each<[string, unknown[]]>([
  ['clear', [{ ttl: '1h', timeout: 500, force: true, requestId: 'r', prefix: undefined, dryRun: false }]],
  ['clear', [{ pattern: '*' }]],
  ['scan', [{ match: '*', count: 100, prefix: 'k' }]],
  ['delete', ['k', { ttl: '1h', tags: ['users'], ifAbsent: true, caller: 'logout' }]],
  ['take', ['k', { ifVersion: undefined }]],
])('%s still takes %o', async (method, words) => {
  expect(await call(cache, method, words)).toBeTruthy();
});

it.each<[string, string, () => object]>([
  ['Keyv 5', 'clear', () => new KeyvHenge(cache)],
  ['Keyv 6', 'clear', () => new KeyvHenge6(cache)],
  ['bentocache', 'clear', () => hengeDriver({ client: cache }).factory({})],
  ['sessions', 'clear', () => new HengeSessionStore(cache)],
  ['rate limits', 'resetAll', () => new HengeRateLimitStore(cache, { name: 'login' })],
])('the store for %s refuses a scope for %s', async (_, method, make) => {
  for (const scope of ['user:', { namespace: 'user' }, /^user:/]) {
    await expect(call(make(), method, [scope])).rejects.toThrow('cannot be narrowed');
  }
});
