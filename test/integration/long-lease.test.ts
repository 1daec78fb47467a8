/** Defaults that must outlast a failover, in clusters whose lease is longer than the usual 3 s. */
import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { commandFor } from '../../rig/command.js';
import { HengeSessionStore } from '../../src/adapters/session/index.js';
import { Henge } from '../../src/index.js';
import { TestCluster } from '../support/cluster.js';

test('the longest lease counts, twice if the cluster fences, from the first call of a client on', async () => {
  await using cluster = await TestCluster.startIn({ b: { words: ['--lease-ttl=20s'] } }, 'a', '--on-partition=fence');
  await cluster.startNode('b');
  await cluster.isInSync();
  await using client = new Henge({ seeds: cluster.node('a').address, forward: 'always', deadlineMs: 10_000 });
  await Promise.all([client.lock('default'), client.lock('chosen', { ttl: '15s' })]);
  expect(client.failoverMs).toBe(42_000);
  expect((await client.lockHolder('default'))?.ttlMs).toBeGreaterThan(90_000);
  expect((await client.lockHolder('chosen'))?.ttlMs).toBeLessThanOrEqual(15_000);
});

test('locks, tags, sessions and Redis commands outlast a silent node', {
  tags: ['slow'],
  timeout: 90_000,
}, async () => {
  await using cluster = await TestCluster.start(
    'abc',
    '--rf=3',
    '--lease-ttl=15s',
    '--workers=1',
    '--redis=127.0.0.1:0',
  );
  await cluster.isInSync();
  const forwarder = cluster.node('a');
  await using direct = await Henge.connect({ seeds: forwarder.address });
  await using forwarded = await Henge.connect({ seeds: forwarder.address, forward: 'always' });
  const redis = new Redis(`redis://${forwarder.redis}`);
  onTestFinished(() => redis.disconnect());
  await redis.ping();
  const names = Array.from({ length: 30 }, (_, at) => `name${at}`);
  const locks = await Promise.all(names.map((name, at) => (at % 2 ? direct : forwarded).lock(name)));

  await cluster.node('c').freeze();
  // The app's other writes time out, which opens the clients' circuit breakers.
  for (let round = 0; round < 4; round++)
    await Promise.allSettled([direct, forwarded].flatMap((client) => names.map((name) => client.set(name, round))));
  const calls = [direct, forwarded].flatMap((client, at) => {
    const store = new HengeSessionStore(client, { name: `store${at}` });
    const saves = names.map((name) => store.set(name, { cookie: {}, name }));
    return [client.invalidateTags(names), ...saves, ...names.map((name) => store.destroy(`old-${name}`))];
  });
  const command = commandFor(forwarder.address)('invalidate', ...names);
  const results = await Promise.allSettled([...calls, ...names.map((name) => redis.get(name))]);

  expect(results.flatMap((result, at) => (result.status === 'rejected' ? `${at}: ${result.reason}` : []))).toEqual([]);
  expect(await command).toMatchObject({ status: 0 });
  expect(await Promise.all(locks.map((lock) => lock.release()))).not.toContain(false);
});
