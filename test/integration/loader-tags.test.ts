/** Loaders that add tags in calls without the option `tags`, on a real node and in the fake client. */
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { clockKey } from '../../src/client/tags/markers.js';
import { fakeHenge } from '../../src/client/testing/index.js';
import { Henge, type Keyspace, type Loader } from '../../src/index.js';
import { TestDaemon } from '../support/daemon.js';

type Context = Parameters<Loader<unknown>>[0];

const LONG_TIMEOUT = { connectDeadlineMs: 30_000, deadlineMs: 30_000 };
const DISGUISES: Readonly<Record<string, <T>(load: Loader<T>) => Loader<T>>> = {
  plain: (load) => load,
  bound: (load) => load.bind(undefined),
  wrapped:
    (load) =>
    (...all) =>
      load(...all),
  mocked: (load) => vi.fn(load),
  proxied: (load) => new Proxy(load, {}),
  'given a copy later': (load) => (context) => Promise.resolve({ ...context }).then(load),
};

const folder = scratch();
let daemon: TestDaemon;
let remote: Henge;
let spaces = 0;

beforeAll(async () => {
  daemon = await TestDaemon.start(folder.path);
  remote = await Henge.connect({ ...LONG_TIMEOUT, seeds: daemon.address });
});

afterAll(async () => {
  await remote?.close();
  await daemon?.[Symbol.asyncDispose]();
  folder[Symbol.dispose]();
});

/** Returns the number of its run. `first` happens in the first run, before the tag is added. */
function counting(first?: (context: Context) => unknown): Loader<number> {
  let runs = 0;
  return async (context) => {
    const run = ++runs;
    if (run === 1) await first?.(context);
    context.addTags('cities');
    return run;
  };
}

describe.each(['a real node', 'a near cache', 'the fake'])('with %s', (kind) => {
  let client: Henge;
  /** Another client, except for the fake. */
  let second: Henge;
  let cache: Keyspace;
  let other: Keyspace;
  let scope: string;

  beforeEach(async () => {
    const options = { ...LONG_TIMEOUT, seeds: daemon.address, near: kind === 'a near cache', largeValues: true };
    client = kind === 'the fake' ? fakeHenge({ largeValues: true }) : await Henge.connect(options);
    second = kind === 'the fake' ? client : remote;
    scope = `space${++spaces}`;
    [cache, other] = [client.namespace(scope), second.namespace(scope)];
  });

  afterEach(() => client.close());

  const twice = async (load: Loader<number>, key = 'k'): Promise<number[]> => [
    await cache.getOrSet(key, load),
    await cache.getOrSet(key, load),
  ];

  async function loadWithoutTags(count: number): Promise<void> {
    for (let at = 0; at < count; at++) await cache.getOrSet(`plain${at}`, () => at);
  }

  it.each(Object.entries(DISGUISES))('a loader that is %s is cached until its tag ends', async (_, disguise) => {
    const load = disguise(counting());
    expect(await twice(load)).toEqual([1, 1]);
    await cache.invalidateTags('cities');
    expect(await twice(load)).toEqual([2, 2]);
  });

  describe.each(['new', 'used', 'long without tags'])('in a namespace that is %s', (state) => {
    beforeEach(async () => {
      if (state === 'used') await other.invalidateTags('cities');
      if (state === 'long without tags') await loadWithoutTags(20);
    });

    it('an invalidation ends the running load, before and after addTags', async () => {
      const before = counting(() => other.invalidateTags('cities'));
      const after = counting(({ addTags }) => {
        addTags('cities');
        return other.invalidateTags('cities');
      });
      await Promise.all([cache.getOrSet('before', before), cache.getOrSet('after', after)]);
      expect(await other.getMany(['before', 'after'])).toEqual([undefined, undefined]);
    });

    it('an invalidation ends the running load although the clock is lost again', async () => {
      const load = counting(async () => {
        await other.invalidateTags('cities');
        await second.delete(clockKey(`${scope}:`));
      });
      expect(await twice(load)).toEqual([1, 2]);
    });

    it('a caller that joins after an invalidation gets a new value', async () => {
      let release: (() => void) | undefined;
      const load = counting(async () => {
        await other.invalidateTags('cities');
        await new Promise<void>((resolve) => {
          release = resolve;
        });
      });
      const first = cache.getOrSet('k', load);
      await vi.waitFor(() => expect(release).toBeDefined(), { timeout: 30_000, interval: 2 });
      const joined = cache.getOrSet('k', load);
      await cache.has('k');
      release?.();
      expect(await Promise.all([first, joined])).toEqual([1, 2]);
    });

    it('loads that overlap with other first uses of tags are all cached', async () => {
      const load = counting(async () => {
        await other.set('set', 1, { tags: ['cities'] });
        await other.getOrSet('inner', counting());
      });
      expect(await Promise.all([twice(load), twice(counting(), 'beside')])).toEqual([
        [1, 1],
        [1, 1],
      ]);
    });

    it('a load that follows an invalidation is cached', async () => {
      await cache.invalidateTags('cities');
      expect(await twice(counting())).toEqual([1, 1]);
    });

    it('a load that follows a clear is cached', async () => {
      await cache.clear();
      expect(await twice(counting())).toEqual([1, 1]);
    });
  });

  it("a load that follows another client's first invalidation is cached", async () => {
    await loadWithoutTags(3);
    await other.invalidateTags('cities');
    expect(await twice(counting())).toEqual([1, 1]);
  });

  it('loaders that add no tags leave plain values and no further key', async () => {
    await loadWithoutTags(20);
    expect(await cache.increment('plain7')).toBe(8);
    expect(await cache.stamp({ create: false })).toBeUndefined();
    expect(await cache.clear()).toBe(20);
  });

  it('a refresh in the background and a large value get their tags', async () => {
    const large = Buffer.alloc(2 ** 21, 7);
    const load = vi.fn<Loader<Buffer>>(({ addTags }) => {
      addTags('cities');
      return large;
    });
    await cache.getOrSet('k', () => Buffer.alloc(1), { ttl: 1, staleWhileRevalidate: '1h' });
    await vi.waitFor(async () => {
      const value = await cache.getOrSet('k', load, { ttl: '1h', staleWhileRevalidate: '1h' });
      expect(value.length).toBe(large.length);
    }, 30_000);
    expect(load).toHaveBeenCalledTimes(1);
    await other.invalidateTags('cities');
    expect(await other.has('k')).toBe(false);
  });

  it('addTags after the loader has returned changes nothing, and warns once', async () => {
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    const contexts: Context[] = [];
    await cache.getOrSet(
      'k',
      counting((context) => contexts.push(context)),
    );
    for (const tag of ['cities', 'late', 'later']) contexts[0]?.addTags(tag);
    expect(warn.mock.calls).toEqual([[expect.stringContaining("'late'"), { code: 'HENGE_LATE_TAGS' }]]);
    warn.mockRestore();
    expect(await cache.getEntry('k')).toMatchObject({ tags: ['cities'] });
  });
});

it('the fake caches the first value with tags after its time was advanced', async () => {
  await using cache = fakeHenge();
  for (let at = 0; at < 20; at++) await cache.getOrSet(`plain${at}`, () => at);
  cache.advance('1h');
  await cache.getOrSet('k', counting());
  expect(await cache.get('k')).toBe(1);
});
