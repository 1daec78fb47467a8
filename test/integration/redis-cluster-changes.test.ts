/** Clients of Redis Cluster with their default settings, TLS and users, while the cluster changes. */
// @module-tag slow
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { CLUSTER_PORT, type ClusterClient, ownersAt, SecureCluster, slotOfKey } from '../support/redis-cluster.js';

const KEYS = 24;
const PAUSE_MS = 20;
/** A busy machine must not cost a node its lease. A killed node is found by its refused connections. */
const LONG_LEASE = '--lease-ttl=1m';

/** One client that increments its counters in rounds. Their values show a command that ran twice, or not at all. */
class Counters {
  readonly unexpected: string[] = [];
  #rounds = 0;
  #isStopped = false;
  readonly #keys: string[];
  readonly #ended: Promise<void>;

  constructor(
    private readonly name: string,
    private readonly client: ClusterClient,
  ) {
    this.#keys = Array.from({ length: KEYS }, (_, index) => `${name}:${index}`);
    this.#ended = this.#count();
  }

  async #count(): Promise<void> {
    while (!this.#isStopped) {
      const replies = await this.client.run(this.#keys.map((key) => ['INCR', key]));
      this.#rounds++;
      if (replies.length !== KEYS) this.unexpected.push(`${this.name}: ${replies}`);
      for (const reply of replies) if (reply !== String(this.#rounds)) this.unexpected.push(`${this.name}: ${reply}`);
      await sleep(PAUSE_MS);
    }
  }

  async goesOn(): Promise<void> {
    const rounds = this.#rounds;
    await expect.poll(() => this.#rounds, { message: this.name }).toBeGreaterThan(rounds + 2);
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#ended;
  }

  /** Calls may fail until the client has found the next leaders, but none may get another value. */
  async areFound(): Promise<void> {
    const missing = async (): Promise<string[]> => {
      const replies = await this.client.run(this.#keys.map((key) => ['GET', key])).catch((error) => [`${error}`]);
      const others = replies.filter((reply) => reply !== String(this.#rounds));
      this.unexpected.push(...others.filter((reply) => /^\d*$/.test(reply)).map((reply) => `${this.name}: ${reply}`));
      return others;
    };
    await expect.poll(missing, { message: this.name, timeout: 60_000 }).toEqual([]);
    const next = await this.client.run(this.#keys.map((key) => ['INCR', key]));
    expect(next, this.name).toEqual(this.#keys.map(() => String(this.#rounds + 1)));
  }
}

test('no call fails or runs twice in a join and a drain, and all keys are found after a failover', {
  timeout: 240_000,
}, async () => {
  await using cluster = await SecureCluster.start('abc', '', LONG_LEASE);
  await cluster.redirects('abc');
  const all = [...(await cluster.clients('a'))].map(([name, client]) => new Counters(name, client));
  const goOn = async (names: string): Promise<void> => {
    await cluster.nodes.settles(cluster.henge);
    await cluster.redirects(names);
    await Promise.all(all.map((counters) => counters.goesOn()));
    expect(all.flatMap(({ unexpected }) => unexpected)).toEqual([]);
  };
  try {
    await goOn('abc');
    await cluster.nodes.startNode('d', { words: [CLUSTER_PORT] });
    await goOn('abcd');
    expect(await cluster.command('drain', 'b')).toMatchObject({ status: 0 });
    await cluster.nodes.node('b').ended;
    cluster.nodes.node('b').isGone = true;
    await goOn('acd');
  } finally {
    await Promise.all(all.map((counters) => counters.stop()));
  }

  cluster.nodes.node('c').killAll();
  await Promise.all(all.map((counters) => counters.areFound()));
  expect(all.flatMap(({ unexpected }) => unexpected)).toEqual([]);
});

test('a drained node sends MOVED before it closes its connections', async () => {
  await using cluster = await SecureCluster.start('abc', '', LONG_LEASE);
  await cluster.redirects('abc');
  const b = cluster.connect(cluster.addressOf('b'));
  const [owners, keys] = [await ownersAt(b), Array.from({ length: 100 }, (_, index) => `key:${index}`)];
  const key = keys.find((one) => owners[slotOfKey(one)] === cluster.addressOf('b')) as string;
  const drained = cluster.command('drain', 'b');
  let count = 0;
  const counting = async (): Promise<void> => {
    for (;;) count = await sleep(PAUSE_MS).then(() => b.incr(key));
  };

  await expect(counting()).rejects.toThrow(/^MOVED/);
  expect(await drained).toMatchObject({ status: 0 });
  expect(await cluster.ioredis('a').get(key)).toBe(String(count));
});

test('subscribers of shard channels follow their slots, and get each message once', async () => {
  await using cluster = await SecureCluster.start('ab', '', LONG_LEASE);
  await cluster.redirects('ab');
  const channels = Array.from({ length: KEYS }, (_, index) => `channel:${index}`);
  const [ioredis, nodeRedis] = [cluster.ioredis('a', { shardedSubscribers: true }), await cluster.nodeRedis('a')];
  const heard: string[] = [];
  ioredis.on('smessage', (channel) => heard.push(channel));
  for (const channel of channels) await ioredis.ssubscribe(channel);
  for (const channel of channels) await nodeRedis.sSubscribe(channel, () => heard.push(channel));

  await cluster.nodes.startNode('c', { words: [CLUSTER_PORT] });
  await cluster.nodes.settles(cluster.henge);
  await cluster.redirects('abc');
  const node = cluster.connect(cluster.addressOf('c'));
  await expect.poll(() => node.info('stats')).toMatch(/pubsubshard_channels:[1-9]/);
  await expect.poll(() => node.info('clients')).toContain('pubsub_clients:2');
  const counts = () => node.call('PUBSUB', 'SHARDNUMSUB', ...channels);
  await expect.poll(counts).toEqual(channels.flatMap((channel) => [channel, 2]));

  expect(await Promise.all(channels.map((channel) => node.spublish(channel, 'hello')))).toEqual(channels.map(() => 2));
  await expect.poll(() => heard.toSorted()).toEqual([...channels, ...channels].sort());
});

test('a flush clears the whole cluster while a member is away', async () => {
  await using cluster = await SecureCluster.start('abc', '', LONG_LEASE);
  await cluster.redirects('abc');
  const keys = Array.from({ length: KEYS }, (_, index) => `key:${index}`);
  await Promise.all(keys.map((key) => cluster.henge.set(key, 'old')));
  cluster.nodes.node('c').killAll();
  await cluster.nodes.topology('a', ({ away }) => String(away) === 'c');

  expect(await cluster.connect(cluster.addressOf('a')).flushall()).toBe('OK');
  expect(await cluster.henge.getMany(keys)).toEqual(keys.map(() => undefined));
});
