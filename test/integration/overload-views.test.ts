/** What operators see of full links, and of a stop behind a link that carries nothing. */
// @module-tag slow
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { describe, expect, type TestContext, test } from 'vitest';
import { commandFor } from '../../rig/command.js';
import { bothWays, Network, obstacleToShaping } from '../../rig/network/index.js';
import { Henge } from '../../src/client/index.js';
import type { ClusterFinding } from '../../src/status/assessment.js';
import { TestCluster } from '../support/cluster.js';

const PATIENTLY = { timeout: 90_000, interval: 1_000 };

async function openNetwork(skip: TestContext['skip']): Promise<Network> {
  const obstacle = obstacleToShaping();
  skip(obstacle !== undefined, obstacle);
  const network = await Network.open();
  network.addLocalHost();
  return network;
}

/** Keeps so many calls under way until it is disposed. */
function load(calls: number, call: (loop: number) => Promise<unknown>): AsyncDisposable {
  let isOn = true;
  const loops = Array.from({ length: calls }, async (_, loop) => {
    while (isOn) await Promise.all([call(loop), sleep(10)]);
  });
  return {
    async [Symbol.asyncDispose]() {
      isOn = false;
      await Promise.all(loops);
    },
  };
}

async function overloadOf(cluster: TestCluster): Promise<ClusterFinding | undefined> {
  const view = (await (await fetch(`${cluster.node('a').http}/v1/cluster`)).json()) as { findings: ClusterFinding[] };
  return view.findings.find(({ code }) => code === 'overloaded');
}

describe('an overload', { timeout: 240_000 }, () => {
  test('names the value that fills a link, and ends when the advice is followed', async ({ skip }) => {
    await using network = await openNetwork(skip);
    const host = await network.addHost();
    await using cluster = await TestCluster.startIn({ a: { host } }, 'a', '--insecure', '--memory=128mb');
    const options = { seeds: cluster.seeds, name: 'shop', deadlineMs: 30_000 };
    await using plain = await Henge.connect(options);
    await using second = await Henge.connect(options);
    await using third = await Henge.connect(options);
    await using near = await Henge.connect({ ...options, near: { prefixes: ['catalog'] } });
    await plain.setMany({ catalog: randomBytes(500_000), small: 1 });
    await network.shape(bothWays(host), { megabitsPerSecond: 20, queueMs: 100 });
    let clients = [plain, second, third];
    await using _ = load(3, (loop) =>
      Promise.all(['catalog', ...Array(9).fill('small')].map((key) => clients[loop]?.get(key))),
    );

    await expect.poll(() => overloadOf(cluster), PATIENTLY).toMatchObject({ resources: ['network'] });
    const { stdout } = await commandFor(cluster.node('a').address)('status');
    expect(stdout).toMatch(/link of a is full\n.*clients: shop at .*keys: catalog \([^)]*\)\n.*near cache/);
    expect(await (await fetch(`${cluster.node('a').http}/metrics`)).text()).toContain(
      'overloaded{resource="network"} 1',
    );

    clients = [near];
    await expect.poll(() => overloadOf(cluster), PATIENTLY).toBeUndefined();
  });

  test('names the writer that outruns a copy', async ({ skip }) => {
    await using network = await openNetwork(skip);
    const [a, b] = [await network.addHost(), await network.addHost()];
    await using cluster = await TestCluster.startIn({ a: { host: a }, b: { host: b } }, 'ab', '--insecure');
    await cluster.isInSync();
    await using job = await Henge.connect({ seeds: cluster.seeds, name: 'job', ack: 'all', deadlineMs: 30_000 });
    await network.shape([{ from: a, to: b }], { megabitsPerSecond: 5, queueMs: 100 });
    const page = randomBytes(10_000);
    let pages = 0;
    await using _ = load(24, () => job.set(`page:${pages++ % 200}`, page));
    await expect
      .poll(() => overloadOf(cluster), PATIENTLY)
      .toMatchObject({
        text: expect.stringContaining('replication from a (to b)'),
        cause: expect.stringContaining('job at'),
      });
  });

  test('names a Redis client that outruns a copy through its forwarder', async ({ skip }) => {
    await using network = await openNetwork(skip);
    const [a, b] = [await network.addHost(), await network.addHost()];
    const nodes = { a: { host: a }, b: { host: b } };
    await using cluster = await TestCluster.startIn(nodes, 'ab', '--insecure', '--redis=0.0.0.0:6379');
    await cluster.isInSync();
    const job = new Redis(6379, b.ip, { connectionName: 'nightly-job' });
    using _closed = { [Symbol.dispose]: () => job.disconnect() };
    await network.shape([{ from: a, to: b }], { megabitsPerSecond: 5, queueMs: 100 });
    const page = randomBytes(10_000);
    let pages = 0;
    await using _ = load(100, () => job.set(`page:${pages++ % 200}`, page));
    await expect
      .poll(() => overloadOf(cluster), PATIENTLY)
      .toMatchObject({ nodes: expect.arrayContaining(['a']), cause: expect.stringContaining('nightly-job at') });
  });
});

describe('a graceful stop beside a replica that', { timeout: 240_000 }, () => {
  test.for([
    ['is cut off', 'b'],
    ['is the frozen coordinator', 'a'],
  ] as const)('%s undoes no acknowledged delete, and records no loss', async ([, faulty], { skip }) => {
    await using network = await openNetwork(skip);
    const [a, b] = [await network.addHost(), await network.addHost()];
    const words = ['--insecure', '--lease-ttl=60s', '--shutdown-timeout=2s'];
    await using cluster = await TestCluster.startIn({ a: { host: a }, b: { host: b } }, 'ab', ...words);
    await cluster.isInSync();
    await using client = await Henge.connect({ seeds: cluster.seeds, deadlineMs: 20_000 });
    const keys = Array.from({ length: 200 }, (_, at) => `key:${at}`);
    await client.setMany(keys.map((key) => [key, 1]));
    network.cut([{ from: b, to: a }]);
    const deletes = await Promise.allSettled(keys.map((key) => client.delete(key, { deadlineMs: 1_000 })));
    const acknowledged = keys.filter((_, at) => deletes[at]?.status === 'fulfilled');
    expect(acknowledged.length).toBeLessThan(keys.length);
    const pid = cluster.node('a').pid;
    if (faulty === 'a') process.kill(pid, 'SIGSTOP');
    await cluster
      .node('b')
      .stop()
      .finally(() => process.kill(pid, 'SIGCONT'));
    const { stdout } = await commandFor(cluster.node('a').address)('losses', '--json');
    expect(JSON.parse(stdout).incidents).toEqual([]);
    await using reader = await Henge.connect({ seeds: cluster.node('a').address, deadlineMs: 20_000 });
    expect(await reader.getMany(acknowledged)).toEqual(acknowledged.map(() => undefined));
  });
});
