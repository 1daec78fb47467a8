/** A node that responds late, but responds. Its writes take long without any replica being silent. */
import { expect, it, onTestFinished } from 'vitest';
import { clockKey } from '../../../src/client/tags/markers.js';
import { Henge } from '../../../src/index.js';
import { ReferenceCluster } from '../../support/client-cluster.js';
import { PORT } from '../../support/client-server.js';
import { pass, useSteadyTime } from '../../support/steady-time.js';

useSteadyTime();

it('lets no read pass a tagged set that waits for its clock on the slow node', async () => {
  const cluster = await ReferenceCluster.start(3, PORT, { rf: 2 });
  const client = await Henge.connect({ seeds: cluster.seeds, suspectAfterMs: 30_000 });
  onTestFinished(() => client.close().then(() => cluster.stop()));
  const names = Array.from({ length: 100 }, (_, at) => `space${at}`);
  const leaderOf = (key: string) => cluster.copiesOf(key)[0];
  const name = names.find((one) => leaderOf(clockKey(`${one}:`)) === 'c' && leaderOf(`${one}:key`) === 'a') as string;
  const space = client.namespace(name);
  const others = cluster.keysOf(['c'], 40);
  cluster.disturb('c', () => ({ delayMs: 300 }));
  for (const key of others.splice(0, 3)) await client.get(key);

  const both = Promise.all([space.set('key', 'new', { tags: ['tag'] }), space.get('key')]);
  const writes = [];
  for (const key of others.slice(0, 10)) {
    writes.push(client.set(key, 1));
    await pass(70);
  }

  expect((await both)[1]).toBe('new');
  await Promise.all(writes);
});
