/** How `henge bench --against` puts its calls on the wire. */
import { expect, onTestFinished, test } from 'vitest';
import { CleanUps } from '../../rig/clean-ups.js';
import { startSource } from '../../rig/import/source.js';
import { FaultProxy } from '../../rig/network/index.js';
import { openRedis } from '../../src/cli/bench/redis/client.js';
import { accessOf } from '../../src/cli/import/address.js';
import { sourceProgram } from '../support/import.js';

test('the calls of a tick go out together, and wait for no earlier response', async ({ skip }) => {
  const { server } = sourceProgram('redis') ?? skip('Redis is not installed');
  const scope = new CleanUps();
  onTestFinished(scope.undo);
  using proxy = await FaultProxy.open(`127.0.0.1:${(await startSource(scope, server)).port}`);
  const access = accessOf(`redis://${proxy.address}`, { sourceTimeout: 20_000 });
  const route = { masters: undefined, hasScripts: false };
  const driver = await openRedis(access, route, { format: 'text', deadlineMs: 20_000 });
  scope.defer(() => driver.close());
  const batches: number[] = [];
  proxy.filter = ({ direction, bytes }) => {
    if (direction === 'response') return 'hold';
    batches.push(String(bytes).split('get').length - 1);
    return 'pass';
  };

  for (const sent of [[20], [20, 20]]) {
    // The responses never arrive, so closing the driver fails these calls.
    for (let call = 0; call < 20; call++) driver.get('k').catch(() => undefined);
    await expect.poll(() => batches, { timeout: 4_000 }).toEqual(sent);
  }
});
