/** A leader that refuses all writes for long, as one that has lost its lease does under `--on-partition fence`. */
import { expect, it, onTestFinished } from 'vitest';
import { Henge } from '../../../src/index.js';
import { Feature, isWrite, Opcode, Status } from '../../../src/protocol/index.js';
import { ReferenceCluster } from '../../support/client-cluster.js';
import { PORT } from '../../support/client-server.js';
import { pass, useSteadyTime } from '../../support/steady-time.js';

useSteadyTime();

it('lets a read be a miss behind a late delete and a set, without waiting until its last try', async () => {
  const cluster = await ReferenceCluster.start(2, PORT, { rf: 2 });
  for (const server of cluster.servers) server.features |= Feature.REPEATS;
  let isFenced = false;
  for (const { name } of cluster.servers) {
    cluster.disturb(name, ({ opcode }) => {
      if (opcode === Opcode.CLOCK) return { status: Status.OK, extras: Buffer.alloc(12) };
      return isFenced && isWrite(opcode) ? { status: Status.NOT_READY } : undefined;
    });
  }
  const client = await Henge.connect({ seeds: cluster.seeds, deadlineMs: 2_000 });
  onTestFinished(() => client.close().then(() => cluster.stop()));
  await client.set('key', 'old');
  isFenced = true;
  await expect(client.set('key', 'failed')).rejects.toMatchObject({ code: 'NOT_READY' });

  const set = client.set('key', 'new', { deadlineMs: 600_000 });
  expect(await Promise.race([client.get('key'), pass(1_000).then(() => 'still waits')])).toBeUndefined();

  isFenced = false;
  await set;
  expect(await client.get('key')).toBe('new');
});
