/** Usage that the release ddd0d02 accepted works, and is warned of once. */
import { afterEach, beforeEach, expect, it, type MockInstance, vi } from 'vitest';
import { settingsOf } from '../../../src/client/options.js';
import { fakeHenge } from '../../../src/client/testing/index.js';

let emit: MockInstance<typeof process.emitWarning>;
beforeEach(() => {
  emit = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
});
afterEach(() => emit.mockRestore());

const warning = (text: string, code: string) => [expect.stringContaining(text), { type: 'DeprecationWarning', code }];

it('an undefined version makes a write unconditional', async () => {
  await using cache = fakeHenge();
  await cache.set('k', 1);
  expect(emit).not.toHaveBeenCalled();
  await cache.set('k', 2, { ifVersion: undefined });
  expect(await cache.set('k', 3, { ifVersion: undefined, ifAbsent: true })).toBeUndefined();
  expect(await cache.get('k')).toBe(2);
  expect(await cache.delete('k', { ifVersion: undefined })).toBe(true);
  expect(emit.mock.calls).toEqual([warning('ifVersion is undefined', 'HENGE_UNDEFINED_VERSION')]);
});

it('surplus options of a call are ignored', async () => {
  await using cache = fakeHenge();
  for (const value of [1, 2]) await cache.set('k', value, { EX: 60, ttl: '1h' } as object);
  cache.advance('2m');
  expect(await cache.get('k', { deadline: 5 } as object)).toBe(2);
  expect(emit.mock.calls).toEqual(["'EX'", "'deadline'"].map((name) => warning(name, 'HENGE_UNKNOWN_OPTION')));
});

it('surplus options of a client are ignored, and their values are not shown', () => {
  const given = { token: 'SECRET', compression: { method: 'deflate', level: 9 }, hedge: { percentile: 99, after: 5 } };
  expect(settingsOf(given as object)).toEqual(settingsOf({ compression: 'deflate', hedge: { percentile: 99 } }));
  expect(emit.mock.calls).toEqual(
    ["'token'", "'after'", "'level'"].map((name) => warning(name, 'HENGE_UNKNOWN_OPTION')),
  );
  expect(JSON.stringify(emit.mock.calls)).not.toContain('SECRET');
});

it('a listener of an event that never comes is accepted', async () => {
  await using cache = fakeHenge();
  expect(cache.on('error' as 'up', () => undefined)).toBe(cache);
  expect(emit.mock.calls).toEqual([warning("no event 'error'", 'HENGE_UNKNOWN_EVENT')]);
});
