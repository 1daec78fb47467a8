/** Ids in keys: `--prefix` shows those that matter, and none becomes a label of a metric. */
import { createHash } from 'node:crypto';
import { beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { labelsOf } from '../../src/daemon/telemetry/usage-labels.js';
import { Henge } from '../../src/index.js';
import { readUsage } from '../../src/usage/gather.js';
import type { UsageReport } from '../../src/usage/report.js';
import { TestCluster } from '../support/cluster.js';
import { TestDaemon } from '../support/daemon.js';

const list = <T>(length: number, of: (at: number) => T): T[] => Array.from({ length }, (_, at) => of(at));
const fill = (cache: Henge, keys: readonly string[], value = 'v') => cache.setMany(keys.map((key) => [key, value]));
const itemsOf = ({ groups }: UsageReport) =>
  Object.fromEntries(groups.filter(({ items }) => items > 0).map(({ prefix, items }) => [prefix, items]));
const digest = (seed: number) => createHash('sha256').update(String(seed)).digest();

const IDS: Readonly<Record<string, (seed: number) => string>> = {
  number: (seed) => String(seed),
  numbered: (seed) => `t${seed % 100}`,
  uuid: (seed) =>
    digest(seed)
      .toString('hex', 0, 16)
      .replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-'),
  hex: (seed) => digest(seed).toString('hex', 0, 12),
  token: (seed) => digest(seed).toString('base64url', 0, 24),
  mail: (seed) => `${['ada.lovelace', 'bob', 'eve_x'][seed % 3]}${seed}@example.com`,
  tagged: (seed) => `{${seed}}`,
};
const SEPARATORS = [':', '::', '/', '|', '#', '.', '_', '-', ' ', ',', ';', '%2F', '%3A'];

describe('one node', () => {
  let cache: Henge;
  beforeAll(async () => {
    const folder = scratch();
    const node = await TestDaemon.start(folder.path, '--workers=1');
    cache = await Henge.connect({ seeds: node.address, deadlineMs: 30_000 });
    return async () => {
      await cache.close();
      await node[Symbol.asyncDispose]();
      folder[Symbol.dispose]();
    };
  });
  beforeEach(async () => void (await cache.clear()));

  test.for(SEPARATORS)('no id between "%s" becomes a label', async (separator) => {
    const first = 1_000 * (1 + SEPARATORS.indexOf(separator));
    for (const [kind, idOf] of Object.entries(IDS)) {
      // Each id is large enough for a label of its own.
      const keys = list(8 * 30, (at) => [kind, idOf(first + (at % 8)), 'report', at].join(separator));
      await fill(cache, [...keys, ...list(30, (at) => ['session', idOf(first + at)].join(separator))]);
      const labels = [...labelsOf(await readUsage(cache, { isForLabels: true })).keys()];
      const words = labels.flatMap((label) => label.replaceAll(separator, ':').split(/[:{}*]/));
      expect(new Set(['', kind, 'report', 'session', ...words]).size, `${labels}`).toBe(4);
      expect(labels.join()).toContain(kind);
      await cache.clear();
    }
  });

  test.for([':', '/', '.', '_', '-'])('the prefix shows a large id of any kind between "%s"', async (separator) => {
    for (const [kind, idOf] of Object.entries(IDS)) {
      // Nothing tells where such a token ends.
      if (kind === 'token' && '_-'.includes(separator)) continue;
      const prefix = ['app', kind, ''].join(separator);
      const start = (id: number) => [prefix + idOf(4_700 + id), 'report', ''].join(separator);
      await fill(cache, [...list(400, (at) => start(7) + at), ...list(80, (at) => start(10 + at) + at)]);
      const items = itemsOf(await readUsage(cache, { prefix }));
      expect(items).toMatchObject({ [start(7)]: 400 });
      expect(Object.keys(items), `${Object.keys(items)}`).toHaveLength(2);
    }
  });

  test('an id is shown for its bytes, its items or its reads, also behind a star', async () => {
    const keysOf = (year: number, length: number) => list(length, (at) => `tenant:${at % 5}:report:${year}:${at}`);
    await fill(cache, keysOf(2001, 10), 'v'.repeat(50_000));
    await fill(cache, [...keysOf(2002, 3_000), ...list(98, (at) => keysOf(2003 + at, 10)).flat()]);
    for (let round = 0; round < 5; round++) await cache.getMany(keysOf(2003, 20));
    const report = await readUsage(cache, { prefix: 'tenant:*:report:' });
    expect(itemsOf(report)).toEqual({
      'tenant:*:report:2001:': 10,
      'tenant:*:report:2002:': 3_000,
      'tenant:*:report:2003:': 10,
      'tenant:*:report:': 970,
    });
    expect(report.groups.find(({ reads }) => reads > 0)).toMatchObject({ items: 10, reads: 100, hits: 50 });
  });

  test('a session is not shown, however large or hot it is', async () => {
    const tokens = list(20, (at) => digest(at).toString('hex'));
    const keys = tokens.flatMap((token) => [`sess:${token}`, `sess:${token}:cart`, `sess:${token}:user`]);
    await fill(cache, keys);
    await fill(cache, keys.slice(0, 3), 'v'.repeat(100_000));
    for (let round = 0; round < 50; round++) await cache.getMany(keys.slice(0, 3));
    const { groups } = await readUsage(cache, { prefix: 'sess:' });
    expect(groups.map(({ prefix }) => prefix).sort()).toEqual(['sess:', 'sess:*:cart', 'sess:*:user']);
  });
});

test('large tenants are found among a million, on two nodes', { tags: ['slow'], timeout: 300_000 }, async () => {
  await using cluster = await TestCluster.start('ab', '--rf=1', '--memory=128mb');
  await cluster.isInSync();
  await using cache = await Henge.connect({ seeds: cluster.seeds, deadlineMs: 60_000 });
  const small = list(1_000_000, (at) => `tenant:${at}:report:1`);
  const [spread, tagged] = ['7', '{8}'].map((id) => list(50_000, (at) => `tenant:${id}:report:x${at}`));
  await fill(cache, [...small, ...(spread ?? []), ...(tagged ?? [])]);
  await cache.getMany([...small.slice(-200_000), ...(spread ?? [])]);
  const { groups, total, estimated } = await readUsage(cache, { prefix: 'tenant:' });
  const group = (prefix: string) => groups.find((one) => one.prefix === prefix);
  expect([groups.length, estimated.items]).toEqual([3, true]);
  expect(total.items / 1_100_000).toBeCloseTo(1, 1);
  expect((group('tenant:7:report:')?.items ?? 0) / 50_000).toBeCloseTo(1, 1);
  expect((group('tenant:{8}:report:')?.items ?? 0) / 50_000).toBeCloseTo(1, 1);
  expect((group('tenant:7:report:')?.reads ?? 0) / total.reads).toBeCloseTo(0.2, 1);
});
