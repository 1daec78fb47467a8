/** `getEntry` with the option `known`, on a real node and on the fake client. */
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { fakeHenge } from '../../src/client/testing/index.js';
import { type Entry, Henge } from '../../src/index.js';
import { TestDaemon } from '../support/daemon.js';

const folder = scratch();
const HELD = 'the value of the caller';
const held = (entry: Entry<unknown> | undefined) => ({ ...entry, value: HELD });
let daemon: TestDaemon;
let real: Henge;
const fake = fakeHenge({ largeValues: true });

beforeAll(async () => {
  daemon = await TestDaemon.start(folder.path);
  const timeouts = { connectDeadlineMs: 30_000, deadlineMs: 30_000 };
  real = await Henge.connect({ seeds: daemon.address, largeValues: true, ...timeouts });
});

afterAll(async () => {
  await Promise.all([real?.close(), fake.close()]);
  await daemon?.[Symbol.asyncDispose]();
  folder[Symbol.dispose]();
});

describe.each(['real', 'fake'])('a known entry on a %s client', (kind) => {
  const keysIn = (name: string) => (kind === 'real' ? real : fake).namespace(name);

  it.each([
    ['plain', 'text', {}],
    ['tagged', { id: 7 }, { tags: ['a'] }],
    ['chunked', randomBytes(1_500_000).toString('base64'), { tags: ['a'] }],
  ])('stands for a %s value until that changes', async (name, value, options) => {
    const keys = keysIn(name);
    await keys.set('key', value, options);
    const known = held(await keys.getEntry('key'));
    expect(await keys.getEntry('key', { known })).toEqual(known);
    expect((await keys.getEntry('key', { known: { ...known, version: undefined } }))?.value).toEqual(value);
    expect((await keys.getEntry('key', { known: { ...known, value: undefined } }))?.value).toEqual(value);
    await keys.set('key', value, options);
    expect(await keys.getEntry('key', { known })).toEqual(await keys.getEntry('key'));
    await keys.delete('key');
    expect(await keys.getEntry('key', { known })).toBeUndefined();
  });

  it('is judged by its stored tags and the named ones, whatever tags the caller remembers', async () => {
    const keys = keysIn('judged');
    await keys.set('key', 1, { tags: ['a', 'b'] });
    const known = held(await keys.getEntry('key'));
    await keys.invalidateTags('named');
    expect(await keys.getEntry('key', { known, tags: ['named'] })).toBeUndefined();
    expect(await keys.getEntry('key', { known: { ...known, tags: ['a', 'b', 'named'] } })).toEqual(known);
    await keys.invalidateTags('b', { staleFor: '1h' });
    expect(await keys.getEntry('key', { known: { ...known, tags: ['a'] } })).toBeUndefined();
    expect(await keys.getEntry('key', { known, stale: true })).toEqual({ ...known, isStale: true });
    await keys.invalidateTags('b');
    expect(await keys.getEntry('key', { known, stale: true })).toBeUndefined();
    await keys.set('key', 2, { tags: ['a'] });
    expect((await keys.getEntry('key', { known }))?.value).toBe(2);
  });

  it('is judged by the markers of its own namespace when it is read from outside', async () => {
    const outer = keysIn('outer');
    await outer.namespace('inner').set('key', 1, { tags: ['a'] });
    const known = held(await outer.getEntry('inner:key'));
    await outer.namespace('inner').invalidateTags('a');
    expect(await outer.getEntry('inner:key', { known })).toBeUndefined();
  });

  it('is stale after the ttl of getOrSet', async () => {
    const keys = keysIn('aged');
    await keys.getOrSet('key', () => 1, { ttl: 1, staleIfError: '1h' });
    const known = held(await keys.getEntry('key', { stale: true }));
    await expect.poll(() => keys.getEntry('key', { known })).toBeUndefined();
    expect(await keys.getEntry('key', { known, stale: true })).toMatchObject({ value: HELD, isStale: true });
  });
});
