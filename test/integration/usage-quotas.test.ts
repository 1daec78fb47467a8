/** Quotas and tombstones in the report of the usage and in the metrics, for an admin and for a restricted user. */
import { expect, test } from 'vitest';
import { henge } from '../../rig/command.js';
import { scratch } from '../../rig/folders.js';
import { userWith, writeUsers } from '../../src/daemon/index.js';
import { Henge } from '../../src/index.js';
import { readUsage } from '../../src/usage/gather.js';
import { TestDaemon } from '../support/daemon.js';

test('a user sees the quotas of its own keys, with their share of all memory', { tags: ['slow'] }, async () => {
  using folder = scratch();
  writeUsers(`${folder.path}/users`, {
    root: userWith('secret', { roles: ['read', 'write', 'admin'], prefixes: [''] }),
    keeper: userWith('secret', { roles: ['admin'], prefixes: ['shop:'] }),
    shop: userWith('secret', { roles: ['read'], prefixes: ['shop:', 'bank:1'] }),
  });
  await using node = await TestDaemon.start(folder.path, '--workers=1', `--users=${folder.path}/users`);
  const connect = (user: string) =>
    Henge.connect({ seeds: node.address, user, password: 'secret', deadlineMs: 30_000 });
  await using root = await connect('root');
  await using shop = await connect('shop');
  for (const [prefix, length] of Object.entries({ 'shop:': 100, 'bank:': 310 })) {
    await root.setMany(Array.from({ length }, (_, at) => [`${prefix}${100 + at}`, 'value']));
    const words = ['quota', 'set', prefix, '--min=10%', '--max=32mb', `--seeds=${node.address}`, '--user=root'];
    expect(await henge([...words, '--deadline=10s'], { HENGE_PASSWORD: 'secret' })).toMatchObject({ status: 0 });
  }
  for (let at = 400; at < 410; at++) await root.delete(`bank:${at}`);

  const limits = { minBytes: null, minShare: 0.1, maxBytes: 32 * 2 ** 20, maxShare: null };
  const own = { prefix: 'shop:', ...limits, items: 100, bytes: 1_300, evictedItems: 0 };
  await expect
    .poll(() => readUsage(root))
    .toMatchObject({ quotas: [{ prefix: 'bank:', items: 300 }, own], tombstones: { count: 10 } });
  const seen = await readUsage(shop);
  expect(seen).toMatchObject({ quotas: [own], tombstones: null });
  const { memoryLimit } = (await root.stats('a')) as { memoryLimit: number };
  const [{ share = 0, memoryBytes = 0 } = {}] = seen.quotas;
  expect(memoryBytes / share / memoryLimit).toBeGreaterThan(0.7);
  expect(memoryBytes / share / memoryLimit).toBeLessThan(1);
  const elsewhere = await readUsage(shop, { prefix: 'bank:1' });
  expect(elsewhere).toMatchObject({ quotas: [], curveNotes: [{ code: 'quotas' }] });
  await expect.poll(() => node.metric('henge_quota_items{prefix="shop:"}', 'shop:secret')).toBe(100);
  const headers = { authorization: `Basic ${btoa('shop:secret')}` };
  expect(await (await fetch(`${node.http}/metrics`, { headers })).text()).not.toMatch(/^henge_quota.*bank/m);

  // An admin's prefixes do not limit its commands.
  await using keeper = await connect('keeper');
  const left = await keeper.operate('a', { kind: 'quota-remove', prefix: 'bank:' }, 10_000);
  expect(left).toMatchObject({ quotas: [{ prefix: 'shop:' }] });
});
