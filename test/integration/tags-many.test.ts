/** Calls with many keys whose values each have their own tags: the markers outnumber the requests of the call. */
import { expect, test } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { Henge } from '../../src/index.js';
import { TestDaemon } from '../support/daemon.js';

test('setMany and getMany work when the markers of one batch exceed inFlightMax', async () => {
  using folder = scratch();
  await using daemon = await TestDaemon.start(folder.path);
  await using cache = await Henge.connect({ seeds: daemon.address, inFlightMax: 2_048, deadlineMs: 30_000 });
  const keys = Array.from({ length: 600 }, (_, n) => `row:${n}`);
  const tagsOf = (key: string) => Array.from({ length: 8 }, (_, n) => `${key}/${n}`);

  await cache.setMany(keys.map((key) => [key, key, { tags: tagsOf(key) }] as const));
  expect(await cache.getMany(keys)).toEqual(keys);

  await cache.invalidateTags(keys.map((key) => `${key}/7`));
  expect(await cache.getMany(keys)).toEqual(keys.map(() => undefined));
});
