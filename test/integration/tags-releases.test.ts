/** Tagged and chunked values with the clients and the nodes of releases. */
// @module-tag slow
import { beforeAll, describe, expect, test } from 'vitest';
import { FIRST_RELEASE, PLAIN_RELEASES, TODAY } from '../support/releases/builds.js';
import { MixedCluster } from '../support/releases/mixed-cluster.js';
import { noise } from '../support/releases/stock.js';

const LARGE = noise('large', 3 * 2 ** 20);

describe("released clients on today's node", () => {
  let cluster: MixedCluster;
  beforeAll(async () => {
    cluster = await MixedCluster.start(TODAY, 'a', { hasUsers: false });
    return () => cluster[Symbol.asyncDispose]();
  });

  test.for([...PLAIN_RELEASES, ...(FIRST_RELEASE === undefined ? [] : [FIRST_RELEASE])])(
    '$name cannot read a tagged or a chunked value, but can replace and delete it',
    async (release) => {
      await using today = await cluster.connect(TODAY, { largeValues: true });
      await using old = await cluster.connect(release);
      await today.set('tagged', 'value', { tags: ['tag'] });
      await today.set('chunked', LARGE);
      for (const key of ['tagged', 'chunked']) {
        await expect(old.get(key)).rejects.toMatchObject({ code: 'CORRUPT_VALUE' });
        expect(await old.has(key)).toBe(true);
        await old.set(key, 'plain');
        expect(await today.get(key)).toBe('plain');
        expect(await old.delete(key)).toBe(true);
      }
    },
  );

  test.for(PLAIN_RELEASES)(
    "getOrSet of $name drops a value's tags, so a call with tags loads again",
    async (release) => {
      await using today = await cluster.connect(TODAY);
      await using old = await cluster.connect(release);
      const options = { tags: ['shared'] };
      await today.getOrSet('shared', () => 'first', options);
      expect(await old.getOrSet('shared', () => 'untagged')).toBe('untagged');
      await today.invalidateTags('shared');
      expect(await today.get('shared')).toBe('untagged');
      expect(await today.get('shared', options)).toBeUndefined();
      expect(await today.getOrSet('shared', () => 'second', options)).toBe('second');
    },
  );
});

test.for(PLAIN_RELEASES)("today's client uses tags on nodes of $name, whose HTTP port serves none", async (release) => {
  await using cluster = await MixedCluster.start(release, 'ab', { hasUsers: false });
  await using writer = await cluster.connect(TODAY);
  await using reader = await cluster.connect(TODAY);
  await writer.getOrSet('first', ({ addTags }) => {
    addTags('b');
    return 0;
  });
  expect(await reader.getEntry('first')).toMatchObject({ value: 0, tags: ['b'] });
  await writer.set('dead', 1, { tags: ['a', 'b'] });
  await writer.getOrSet('stale', () => 2, { tags: ['c'] });
  await writer.set('kept', 3, { tags: ['a'] });
  expect(await reader.getMany(['dead', 'stale', 'kept'])).toEqual([1, 2, 3]);
  await writer.invalidateTags('b');
  await writer.invalidateTags('c', { staleFor: '1h' });
  expect(await reader.getMany(['dead', 'stale', 'kept'])).toEqual([undefined, undefined, 3]);
  expect(await reader.has('first')).toBe(false);
  expect(await reader.getEntry('stale', { stale: true })).toMatchObject({ value: 2, isStale: true });
  const response = await fetch(`${cluster.node('a').http}/v1/cache/dead`);
  expect([response.status, await response.text()]).toEqual([500, expect.stringContaining('CORRUPT_VALUE')]);
});
