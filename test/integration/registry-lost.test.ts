/** A registry loses all records while nodes run, and one node restarts at that moment. The processes are real. */
// @module-tag slow
import { rm } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import type { LogLine } from '../../rig/daemon.js';
import { Etcd } from '../../rig/etcd.js';
import { scratch } from '../../rig/folders.js';
import { Henge } from '../../src/client/index.js';
import { TestCluster } from '../support/cluster.js';
import { TestDaemon } from '../support/daemon.js';
import { isEtcdInstalled } from '../support/etcd.js';

const TIMEOUT_MS = 90_000;
/** Limits the wait until a second node has its copies. */
const POLL_TIMEOUT = { timeout: 30_000, interval: 200 };
const KEYS = 300;
/** Pause between two reads of all keys, which leaves CPU time for the nodes. */
const ROUND_PAUSE_MS = 10;
const keys = Array.from({ length: KEYS }, (_, index) => `key-${index}`);

/** Reads all keys again and again, and records the missing ones. */
class Reader {
  readonly missing = new Set<string>();
  #isStopped = false;
  readonly #running: Promise<void>;

  constructor(private readonly client: Henge) {
    this.#running = this.#run();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      // A call may fail while its node is down, but it must not return a wrong result.
      const values = await Promise.allSettled(keys.map((key) => this.client.get(key)));
      values.forEach((read, index) => {
        if (read.status === 'fulfilled' && read.value !== index) this.missing.add(keys[index] ?? '');
      });
      await pause(ROUND_PAUSE_MS);
    }
  }
}

const isWhole = (line: LogLine): boolean =>
  (line.away as unknown[]).length + (line.returning as unknown[]).length === 0;

async function losesNothing(cluster: TestCluster, loseRegistry: () => Promise<void>): Promise<void> {
  const client = await Henge.connect({ seeds: cluster.seeds });
  await Promise.all(keys.map((key, index) => client.set(key, index, { ack: 'quorum' })));
  const config = await cluster.record('config');
  const leadership = await cluster.record('leadership');
  const reader = new Reader(client);
  const from = cluster.node('a').log.length;

  await loseRegistry();
  cluster.node('b').killAll();
  await cluster.node('b').ended;
  const restarted = await cluster.startNode('b');

  const isReturning = (line: LogLine): boolean => (line.returning as readonly string[]).includes('b');
  const { epoch } = await cluster.topology('a', isReturning, from);
  await cluster.topology('a', (line) => isWhole(line) && Number(line.epoch) > Number(epoch), from);
  await reader.stop();
  expect([...reader.missing]).toEqual([]);
  const values = await client.getMany(keys, { read: 'quorum' });
  expect(values).toEqual(keys.map((_, index) => index));
  await client.close();

  expect(await cluster.record('config')).toEqual(config);
  expect([leadership, await cluster.record('leadership')]).toEqual([{ isAuto: true }, { isAuto: true }]);
  expect(await cluster.record('members/a')).toMatchObject({ address: cluster.node('a').address, number: 1 });
  expect(await cluster.record('members/b')).toMatchObject({ address: restarted.address, number: 2 });
}

test('no data is lost if the registry is removed just before a node restarts', { timeout: TIMEOUT_MS }, async () => {
  await using cluster = await TestCluster.start('abc');
  await losesNothing(cluster, () => cluster.removeRegistry());
});

test('nodes found a new, empty cluster if the registry was lost while all of them were down', {
  timeout: TIMEOUT_MS,
}, async () => {
  using folder = scratch();
  const start = (name: string) =>
    TestDaemon.startBehind([], folder.path, `--name=${name}`, `--arena=${folder.path}/${name}.arena`);
  {
    await using a = await start('a');
    await using b = await start('b');
    const client = await Henge.connect({ seeds: [a.address] });
    await client.set('old', 1);
    await client.close();
    for (const node of [b, a]) {
      node.signal('SIGTERM');
      expect(await node.ended).toBe(0);
    }
  }
  await rm(`${folder.path}/registry`, { recursive: true });
  // The former second node starts first, and founds the cluster.
  await using b = await start('b');
  await using a = await start('a');
  await a.event('topology');
  const client = await Henge.connect({ seeds: [b.address] });
  expect(await client.get('old')).toBeUndefined();
  await expect
    .poll(() => client.set('new', 2, { ack: 'all' }).then(() => 'written', String), POLL_TIMEOUT)
    .toBe('written');
  await client.close();
});

describe.skipIf(!isEtcdInstalled)('with etcd', () => {
  test('no data is lost if etcd is replaced by an empty one just before a node restarts', {
    timeout: TIMEOUT_MS,
  }, async () => {
    await using etcd = await Etcd.start();
    await using cluster = await TestCluster.start('abc', `--registry=etcd:${etcd.url}/test`);
    await losesNothing(cluster, async () => {
      await etcd.kill();
      await etcd.restart({ isAfresh: true });
    });
  });
});
