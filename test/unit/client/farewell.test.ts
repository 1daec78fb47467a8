/** The client of a node that stops as planned: every call has a certain outcome. */
import { expect, it } from 'vitest';
import { Henge } from '../../../src/index.js';
import { Opcode } from '../../../src/protocol/index.js';
import { ReferenceCluster } from '../../support/client-cluster.js';
import { PORT } from '../../support/client-server.js';
import { until, useSteadyTime } from '../../support/steady-time.js';

useSteadyTime();

it('sends requests that the node did not run to the next leader, writes too', async () => {
  const cluster = await ReferenceCluster.start(3, PORT, { rf: 2 });
  await using client = await Henge.connect({ seeds: cluster.seeds, deadlineMs: 5_000 });
  const keys = cluster.keysOf(['a'], 20);
  const leaving = cluster.server('a');
  cluster.freeze('a');
  const writes = client.setMany(keys.map((key) => [key, key] as const));
  await until(() => leaving.count(Opcode.SET) >= keys.length);

  cluster.publish(['a']);
  leaving.sayFarewell();

  await writes;
  expect(await client.getMany(keys)).toEqual(keys);
  await cluster.stop();
});

it('gets the topology from another node if the one that it asked ends', async () => {
  const cluster = await ReferenceCluster.start(3, PORT, { rf: 2 });
  await using client = await Henge.connect({ seeds: cluster.seeds, deadlineMs: 5_000 });
  await client.getMany(['a', 'b', 'c'].flatMap((name) => cluster.keysOf([name], 1)));
  const leaving = cluster.server('a');
  const asked = leaving.count(Opcode.TOPOLOGY);
  cluster.freeze('a');
  const topology = client.topology();
  await until(() => leaving.count(Opcode.TOPOLOGY) > asked);

  leaving.sayFarewell();

  expect((await topology).members).toHaveLength(3);
  await cluster.stop();
});
