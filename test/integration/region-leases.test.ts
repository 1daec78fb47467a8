/** A link between regions whose failovers take different times. */
// @module-tag slow
import { expect, test } from 'vitest';
import { FaultProxy, urlThrough } from '../../rig/network/index.js';
import { LONG_TIMEOUT, TestRegion } from '../support/regions.js';

const LONG_FAILOVER_MS = 12_000;

test.for([
  { origin: '10s', follower: '3s' },
  { origin: '3s', follower: '10s' },
])('a link is behind after the longer failover, with leases of $origin and $follower', async (leases) => {
  await using origin = await TestRegion.start('o', `--lease-ttl=${leases.origin}`);
  await using follower = await TestRegion.start('f', `--lease-ttl=${leases.follower}`);
  using proxy = await FaultProxy.open(origin.cluster.seeds[0] as string);
  await follower.follow('origin', urlThrough(proxy), '--prefix=shop:');
  await follower.catchUp(origin, 'shop:');

  proxy.cut();
  const seen: { readonly state: string; readonly lagMs: number }[] = [];
  const lagMs = async (): Promise<number | undefined> => {
    seen.push(...(await follower.status()).follows);
    return seen.at(-1)?.lagMs;
  };
  await expect.poll(lagMs, { ...LONG_TIMEOUT, interval: 250 }).toBeGreaterThan(LONG_FAILOVER_MS);
  expect(seen.filter((link) => (link.state === 'behind') !== link.lagMs > LONG_FAILOVER_MS)).toEqual([]);
});
