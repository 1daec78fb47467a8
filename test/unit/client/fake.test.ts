/** Features that only the fake client has. The others are tested in test/integration/fake.test.ts. */
import { afterEach, expect, it, vi } from 'vitest';
import { fakeHenge } from '../../../src/client/testing/index.js';
import type { HengeError } from '../../../src/index.js';

afterEach(() => {
  vi.useRealTimers();
});

it('is down when a test says so, and keeps its items', async () => {
  const cache = fakeHenge();
  await cache.set('k', 'old');
  cache.fail();
  await expect(cache.get('k')).rejects.toMatchObject({ code: 'UNREACHABLE', retryable: true, maybeApplied: false });
  await expect(cache.clear()).rejects.toMatchObject({ code: 'UNREACHABLE' });
  expect(await cache.getOrSet('k', () => 'loaded')).toBe('loaded');
  await expect(cache.getOrSet('k', () => 'loaded', { onCacheError: 'throw' })).rejects.toThrow('the test');
  expect(await cache.health()).toEqual({ ok: false, problems: ['the test made this call fail'] });
  cache.recover();
  expect(await cache.health()).toEqual({ ok: true, problems: [] });
  expect(await cache.get('k')).toBe('old');
});

it('fails with any error, and marks writes that may have run', async () => {
  const cache = fakeHenge();
  cache.fail('DEADLINE');
  await expect(cache.set('k', 1)).rejects.toMatchObject({ code: 'DEADLINE', maybeApplied: true });
  await expect(cache.get('k')).rejects.toMatchObject({ code: 'DEADLINE', maybeApplied: false });
});

it('gives callers the loaded value if it fails while their loader runs', async () => {
  vi.useFakeTimers();
  const cache = fakeHenge();
  const loaded = cache.getOrSet('k', async () => {
    cache.fail();
    // The lease of the loader is renewed twice in this time.
    await vi.advanceTimersByTimeAsync(1_200);
    return 'loaded';
  });
  expect(await loaded).toBe('loaded');
  cache.recover();
  expect(await cache.get('k')).toBeUndefined();
});

it('reports its failure like a real client', async () => {
  const cache = fakeHenge();
  const heard: string[] = [];
  cache.on('up', () => heard.push('up'));
  cache.on('down', (_, error: HengeError) => heard.push(error.code));
  cache.fail();
  cache.fail();
  cache.recover();
  await new Promise((resolve) => setImmediate(resolve));
  expect(heard).toEqual(['up', 'UNREACHABLE', 'up']);
});

it('works while all timers are frozen, and expires items by the clock that a test moves', async () => {
  vi.useFakeTimers();
  const cache = fakeHenge({ ttl: '1h' });
  await cache.set('k', 1);
  vi.setSystemTime(Date.now() + 3_500_000);
  expect(await cache.getOrSet('k', () => 2)).toBe(1);
  vi.setSystemTime(Date.now() + 200_000);
  expect(await cache.getOrSet('k', () => 2)).toBe(2);
  cache.advance('2h');
  expect(await cache.get('k')).toBeUndefined();
});

it('gives each test a cache of its own', async () => {
  await fakeHenge().set('k', 1);
  expect(await fakeHenge().get('k')).toBeUndefined();
});

it('a watch keeps the process alive while somebody waits for its next event, even without a connection', async () => {
  const timers = (): number => process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length;
  const before = timers();
  const watch = fakeHenge().watch()[Symbol.asyncIterator]();
  expect(await watch.next()).toMatchObject({ value: { kind: 'gap' } });
  expect(timers()).toBe(before);
  void watch.next();
  expect(timers()).toBe(before + 1);
  await watch.return?.();
  expect(timers()).toBe(before);
});

it('any number of calls may share a signal', async () => {
  const { signal } = new AbortController();
  const cache = fakeHenge();
  const warnings: Error[] = [];
  const note = (warning: Error): unknown => warnings.push(warning);
  process.on('warning', note);
  await Promise.all(Array.from({ length: 20 }, () => cache.get('key', { signal })));
  await new Promise(setImmediate);
  process.off('warning', note);
  expect(warnings).toEqual([]);
});
