/** `waitUntil` gets the work that a call leaves behind, before the call settles. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeEach, expect, test, vi } from 'vitest';
import { type FakeHenge, fakeHenge } from '../../../src/client/testing/index.js';
import { Henge } from '../../../src/index.js';
import { PORT, ReferenceServer } from '../../support/client-server.js';

const STALE = { ttl: '1h', staleWhileRevalidate: '1d' };
const slowly = (value: string) => () => sleep(5, value);
const failing = () => sleep(5).then(() => Promise.reject(new Error('down')));

let cache: FakeHenge;
let pending: Promise<void>[];
const waitUntil = (promise: Promise<void>) => pending.push(promise);

beforeEach(async () => {
  pending = [];
  cache = fakeHenge({ waitUntil });
  await cache.getOrSet('k', () => 'old', STALE);
  cache.advance('2h');
  return () => cache.close();
});

test('calls that leave nothing behind pass nothing', async () => {
  await cache.set('a', 1, { signal: new AbortController().signal });
  await cache.setMany({ b: 2 });
  await cache.getOrSet('a', failing);
  await cache.getOrSet('c', slowly('loaded'));
  await cache.invalidateTags('t');
  expect(pending).toEqual([]);
});

test('the promise of every stale hit lasts until the new value is stored', async () => {
  const load = vi.fn(slowly('new'));
  expect(await Promise.all([1, 2].map(() => cache.getOrSet('k', load, STALE)))).toEqual(['old', 'old']);
  expect(pending).toHaveLength(2);
  await pending[1];
  expect(await cache.get('k')).toBe('new');
  expect(load).toHaveBeenCalledOnce();
});

test('a failed refresh resolves its promise, and the next call tries again', async () => {
  for (const load of [failing, slowly('new')]) {
    await cache.getOrSet('k', load, STALE);
    await pending.pop();
  }
  expect(await cache.get('k')).toBe('new');
});

test("a call's own function replaces the client's, and runs in the caller's async context", async () => {
  const request = new AsyncLocalStorage<number>();
  const seen: unknown[] = [];
  const options = { ...STALE, waitUntil: () => seen.push(request.getStore()) };
  await Promise.all([1, 2].map((id) => request.run(id, () => cache.getOrSet('k', slowly('new'), options))));
  expect([seen, pending]).toEqual([[1, 2], []]);
});

test('a function that throws causes a warning, and fails neither call nor refresh', async () => {
  using warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  const refuse = (promise: Promise<void>) => {
    pending.push(promise);
    throw new Error('outside a request');
  };
  expect(await cache.getOrSet('k', slowly('new'), { ...STALE, waitUntil: refuse })).toBe('old');
  await pending[0];
  expect(await cache.get('k')).toBe('new');
  expect(warn).toHaveBeenCalledWith(expect.stringContaining('outside a request'), expect.anything());
});

test('the promise of a failed invalidation lasts until it was repeated', async () => {
  cache.fail();
  await expect(cache.invalidateTags('t', { deadlineMs: 50 })).rejects.toThrow('keeps trying');
  expect(await Promise.race([pending[0], sleep(20, 'open')])).toBe('open');
  cache.recover();
  await pending[0];
  await cache.set('a', 1, { tags: ['t'] });
  expect(await cache.get('a')).toBe(1);
});

test.each(['withLock', 'release'])('the promise of %s lasts until a failed release was repeated', async (call) => {
  const lock = call === 'release' ? await cache.lock('l', { ttl: '1h' }) : undefined;
  if (lock !== undefined) cache.fail();
  await (lock?.release() ?? cache.withLock('l', () => cache.fail(), { ttl: '1h' }));
  cache.recover();
  await Promise.all(pending);
  expect(await cache.lockHolder('l')).toBeUndefined();
});

test('requests that are under way when a call fails are waited for', async ({ onTestFinished }) => {
  const server = await ReferenceServer.start('a', PORT);
  onTestFinished(() => server.stop());
  await using client = await Henge.connect({ seeds: server.address, deadlineMs: 20_000, waitUntil });
  const calls: ((signal: AbortSignal) => Promise<unknown>)[] = [
    () => client.getOrSet('a', failing),
    () => client.setMany({ b: 1, c: undefined }),
    (signal) => client.set('d', 1, { signal }),
    (signal) => client.getOrSet('e', slowly('late'), { signal }),
  ];
  for (const call of calls) {
    const controller = new AbortController();
    const result = call(controller.signal);
    controller.abort();
    expect(await result.catch(() => pending.length)).toBe(1);
    await pending.pop();
    expect(Henge.routerOf(client).awaited).toBe(0);
  }
});
