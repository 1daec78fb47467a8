/** Replays of another region's invalidations on a slow node. */
// @module-tag slow
import { expect, test } from 'vitest';
import { Cluster } from '../../rig/cluster.js';
import { FaultProxy, urlThrough } from '../../rig/network/index.js';
import { Henge } from '../../src/client/index.js';
import { NoteKind } from '../../src/protocol/index.js';
import { Plan } from '../../src/regions/plan.js';
import { Replayer } from '../../src/regions/replay.js';
import { DEADLINE_MS } from '../../src/regions/vault.js';

test('a replay that missed its deadline gets a longer one', async () => {
  await using cluster = await new Cluster({ words: ['--rf=1'] }).bootstrap('a');
  using proxy = await FaultProxy.open(cluster.node('a').address);
  // A node's own client makes no late deletes either.
  const options = { deadlineMs: 20_000, suspectAfterMs: 20_000, lateDeletes: false };
  await using cache = await Henge.connect(urlThrough(proxy), options);
  await cache.set('shop:1', 'old');
  const records = [{ kind: NoteKind.CHANGE, bytes: Buffer.from('shop:1') }];
  const plan = new Plan([{ prefix: 'shop:', hasLocalSets: false }], records);
  const replayer = new Replayer(cache);

  proxy.delayMs.response = DEADLINE_MS * 1.25;
  await expect(replayer.run(plan)).rejects.toMatchObject({ retryable: true });
  await replayer.run(plan);

  proxy.delayMs.response = 0;
  expect(await cache.get('shop:1')).toBeUndefined();
});
