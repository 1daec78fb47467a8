/** The bytes that an invalidation costs the instances of a Next.js app, on a real node. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { Cluster } from '../../rig/cluster.js';
import { FaultProxy, urlThrough } from '../../rig/network/index.js';
import { Henge } from '../../src/index.js';
import { JOURNAL_KEY, Journal } from '../../src/next-journal/journal.js';
import { TAIL_PREFIX } from '../../src/next-journal/tail.js';

const ROUNDS = 5;
/** Longer than a bucket of the tail, so that the bytes do not depend on the machine's speed. */
const PAUSE_MS = 510;

test('an invalidation costs its writer and a reader no more with a journal of ten times the size', async () => {
  await using cluster = await new Cluster({ words: ['--rf=1'] }).bootstrap('a');
  const { address } = cluster.node('a');
  await using direct = await Henge.connect({ seeds: address, deadlineMs: 30_000, connectDeadlineMs: 30_000 });

  async function measure(rows: number) {
    using proxy = await FaultProxy.open(address);
    let bytes = 0;
    const pass = proxy.filter;
    proxy.filter = (chunk) => {
      bytes += chunk.bytes.length;
      return pass(chunk);
    };
    await using client = new Henge(urlThrough(proxy), { deadlineMs: 30_000 });
    const keys = direct.namespace(`app${rows}`);
    const [writer, reader] = [new Journal(client.namespace(`app${rows}`)), new Journal(client.namespace(`app${rows}`))];
    const earlier = Array.from({ length: rows }, (_, index) => `earlier${index}`);
    await new Journal(keys).record(earlier, 0, () => keys.invalidateTags('earlier'));
    for await (const key of keys.scan({ prefix: TAIL_PREFIX })) await keys.delete(key);
    await reader.sync();

    const costs: number[] = [];
    for (let round = 0; round < ROUNDS; round++) {
      await sleep(PAUSE_MS);
      bytes = 0;
      await writer.invalidate([`tag${round}`], 0);
      await reader.sync();
      costs.push(bytes);
      expect([`tag${round}`, 'other'].map((tag) => reader.judge([tag], 1))).toEqual(['dead', 'fresh']);
    }
    const median = costs.sort((one, other) => one - other)[ROUNDS >> 1] as number;
    return { median, journal: (await keys.get<string>(JOURNAL_KEY))?.length ?? 0 };
  }

  const [small, large] = await Promise.all([measure(150), measure(2_000)]);
  expect(large.journal).toBeGreaterThan(10 * small.journal);
  expect(large.median).toBeLessThan(1.5 * small.median);
  expect(large.median).toBeLessThan(small.journal);
});
