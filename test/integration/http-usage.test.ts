/** The usage of the cache on the HTTP port: /v1/usage, /v1/explain and the metrics by group of keys. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { pause } from '../../rig/process.js';
import { userWith, writeUsers } from '../../src/daemon/index.js';
import { Henge } from '../../src/index.js';
import type { UsageReport } from '../../src/usage/report.js';
import { TestCluster } from '../support/cluster.js';
import { TestDaemon } from '../support/daemon.js';

const keysOf = (prefix: string, length: number) => Array.from({ length }, (_, at) => `${prefix}${at}`);
const fill = (client: Henge, keys: readonly string[]) => client.setMany(keys.map((key) => [key, 'value'] as const));

describe('a node with users', () => {
  const folder = scratch();
  let node: TestDaemon;
  const get = (user: string, path: string) =>
    fetch(node.http + path, { headers: { authorization: `Basic ${btoa(`${user}:secret`)}` } });
  const labelsFor = async (user: string) =>
    (await (await get(user, '/metrics')).text()).match(/(?<=^henge_group_items\{prefix=").*(?=")/gm)?.sort();

  beforeAll(async () => {
    const file = `${folder.path}/users.json`;
    writeUsers(file, {
      boss: userWith('secret', { roles: ['read', 'write', 'admin'], prefixes: [''] }),
      shop: userWith('secret', { roles: ['read'], prefixes: ['shop:'] }),
      writer: userWith('secret', { roles: ['write'], prefixes: [''] }),
    });
    node = await TestDaemon.start(folder.path, '--workers=1', `--users=${file}`);
    await using client = await Henge.connect({ seeds: node.address, user: 'boss', password: 'secret' });
    await fill(client, [...keysOf('shop:', 101), ...keysOf('bank:', 200), 'opensesame:cart']);
    await client.delete('shop:100');
    await client.getMany(keysOf('shop:', 101));
    for (let reads = 0; reads < 50; reads++) await client.get('opensesame:cart');
  });

  afterAll(async () => {
    await node?.[Symbol.asyncDispose]();
    folder[Symbol.dispose]();
  });

  it('labels the groups that a user may see, and never one hot key', async () => {
    await expect.poll(() => labelsFor('boss')).toEqual(['(other)', 'bank:', 'shop:']);
    await expect.poll(() => labelsFor('shop')).toEqual(['(other)', 'shop:']);
    expect(await labelsFor('writer')).toBeUndefined();
    const metric = (name: string) => node.metric(`henge_group_${name}`, 'shop:secret');
    expect(await metric('items{prefix="shop:"}')).toBe(100);
    expect(await metric('items{prefix="(other)"}')).toBe(0);
    const misses = await metric('misses_per_second{prefix="shop:",cause="deleted"}');
    expect(misses).toBeGreaterThan(0);
  });

  it('reports the usage of the keys that a user may see', async () => {
    const usageFor = async (user: string) => (await (await get(user, '/v1/usage')).json()) as UsageReport;
    expect((await usageFor('boss')).total.items).toBe(301);
    expect((await usageFor('shop')).groups).toMatchObject([{ prefix: 'shop:', items: 100, misses: { deleted: 1 } }]);
    expect((await get('writer', '/v1/usage')).status).toBe(403);
    expect((await get('nobody', '/v1/usage')).status).toBe(401);
  });

  it('explains the keys that a user may see', async () => {
    const explain = (user: string, key: string) => get(user, `/v1/explain?key=${key}`);
    expect(await (await explain('shop', 'shop:100')).json()).toMatchObject({ state: 'deleted' });
    expect(await (await explain('boss', 'bank:1')).json()).toMatchObject({ state: 'present' });
    expect((await explain('shop', 'bank:1')).status).toBe(403);
    expect((await explain('writer', 'bank:1')).status).toBe(403);
    expect((await explain('shop', '')).status).toBe(400);
  });
});

describe('the metrics', { tags: ['slow'] }, () => {
  const ITEMS = 'henge_group_items{prefix="user:"}';

  it('add up over nodes, with each item once', async () => {
    await using cluster = await TestCluster.start('ab', '--workers=1');
    await cluster.isInSync();
    await using client = await Henge.connect({ seeds: cluster.seeds });
    await fill(client, keysOf('user:', 1_000));
    const sum = async () => (await cluster.node('a').metric(ITEMS)) + (await cluster.node('b').metric(ITEMS));
    await expect.poll(sum).toBe(1_000);
  });

  it('are served while the worker stands still, and cost no traffic on the data port', async () => {
    using folder = scratch();
    await using node = await TestDaemon.start(folder.path, '--workers=1');
    const [pid] = node.workerPids as [number];
    await pause(pid);
    expect(await node.metric('henge_workers').finally(() => process.kill(pid, 'SIGCONT'))).toBe(1);
    await expect.poll(() => node.metric('henge_group_items{prefix="(other)"}')).toBe(0);
    expect(await node.metric('henge_received_bytes_total')).toBe(0);
  });

  it('never lower the hits, although clients correct some into misses', async () => {
    using folder = scratch();
    await using node = await TestDaemon.start(folder.path, '--workers=1');
    await using client = await Henge.connect({ seeds: node.address });
    const seen: number[] = [];
    for (const key of keysOf('page:', 20)) {
      await client.set(key, 'value', { tags: ['pages'] });
      await client.invalidateTags(['pages']);
      const [, hits] = await Promise.all([client.get(key), node.metric('henge_hits_total')]);
      seen.push(hits, await node.metric('henge_hits_total'));
    }
    expect(seen).toEqual(seen.toSorted((a, b) => a - b));
  });
});
