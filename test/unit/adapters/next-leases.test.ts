import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Leases } from '../../../src/adapters/next/leases.js';
import { fakeHenge } from '../../../src/client/testing/index.js';

describe('fill leases of henge/next', () => {
  let cache: ReturnType<typeof fakeHenge>;
  let mine: Leases;
  let theirs: Leases;

  beforeEach(async () => {
    cache = fakeHenge();
    [mine, theirs] = [new Leases(cache), new Leases(cache)];
    expect(await mine.takeOrAwait('page')).toBe(true);
  });

  afterEach(() => cache.close());

  it('make another process wait until the release', async () => {
    const polls = vi.spyOn(cache, 'getEntry');
    const waiting = theirs.takeOrAwait('page');
    await vi.waitFor(() => expect(polls.mock.calls.length).toBeGreaterThan(1), { timeout: 30_000 });
    await mine.release('page');
    expect(await waiting).toBe(false);
    expect(await theirs.takeOrAwait('page')).toBe(true);
  });

  it('never make their holder wait', async () => {
    const polls = vi.spyOn(cache, 'getEntry');
    expect(await mine.takeOrAwait('page')).toBe(false);
    expect(polls).toHaveBeenCalledTimes(1);
  });

  it('make nobody wait for a key that gets no value', async () => {
    await mine.abandon('page');
    const polls = vi.spyOn(cache, 'getEntry');
    expect(await theirs.takeOrAwait('page')).toBe(false);
    expect(polls).toHaveBeenCalledTimes(1);
  });
});
