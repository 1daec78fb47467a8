import { expect, test } from 'vitest';
import { driftOf } from '../../../bench/soak/drift.js';
import { Mix } from '../../../bench/soak/mix.js';
import { seededRandom } from '../../../src/bench/workload/index.js';
import { fakeHenge } from '../../../src/client/testing/index.js';

type Cache = ConstructorParameters<typeof Mix>[0];

/** The messages of the errors that 5,000 calls meet on a cache with these faults. */
async function errorsWith(faults: (cache: Cache) => Partial<Cache>): Promise<string[]> {
  await using cache = fakeHenge();
  const names = ['get', 'getMany', 'set', 'delete', 'increment', 'getOrSet', 'invalidateTags'] as const;
  const sound = Object.fromEntries(names.map((name) => [name, cache[name].bind(cache)])) as unknown as Cache;
  const mix = new Mix({ ...sound, ...faults(sound) }, seededRandom(1));
  const errors: string[] = [];
  for (let call = 0; call < 5_000; call++) await mix.next().catch(({ message }: Error) => errors.push(message));
  return errors;
}

test('the calls of a soak pass on a sound cache', async () => {
  expect(await errorsWith(() => ({}))).toEqual([]);
});

test.each<[string, (cache: Cache) => object, RegExp]>([
  ['lost writes', () => ({ set: async () => undefined }), /^value:\d+ is missing/],
  ['lost invalidations', () => ({ invalidateTags: async () => undefined }), /^the load of page:/],
  ['increments that count twice', (cache) => ({ increment: (key: string) => cache.increment(key, 2) }), /^counter:/],
  [
    'damaged values',
    (cache) => ({ set: (key: string, value: object) => cache.set(key, { ...value, text: '' }) }),
    /is damaged/,
  ],
])('the calls of a soak find %s', async (_, faults, message) => {
  expect(await errorsWith(faults)).toContainEqual(expect.stringMatching(message));
});

test('a drift leaves out the warm-up and single peaks, and shows steady growth', () => {
  expect(driftOf([10, 50, 90, 100, 130, 100, 100, 100, 100, 100, 100, 140])?.percent).toBe(0);
  expect(driftOf([1, 100, 105, 110])?.percent).toBeCloseTo(10);
  expect(driftOf([100, 110])).toBeUndefined();
});
