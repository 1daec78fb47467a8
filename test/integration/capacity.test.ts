/** Real nodes whose workers need many links. */
import { expect, test } from 'vitest';
import { Henge } from '../../src/client/index.js';
import { TestCluster } from '../support/cluster.js';

const WORKERS = 9;
/** Enough to reach every worker, which the kernel chooses for each connection. */
const CLIENTS = 30;

test('every worker of a node with the default memory has a link to every peer', { timeout: 90_000 }, async () => {
  const places = { a: { words: ['--memory=256mb', `--workers=${WORKERS}`] } };
  await using cluster = await TestCluster.startIn(places, 'abcd', '--rf=4', '--workers=1');
  for (let count = 0; count < CLIENTS; count++) {
    await using client = await Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 5_000 });
    const keys = Array.from({ length: 16 }, (_, at) => `key:${count}:${at}`);
    await Promise.all(keys.map((key) => client.set(key, key, { ack: 'all' })));
    expect(await client.get(`key:${count}:0`)).toBe(`key:${count}:0`);
  }
});
