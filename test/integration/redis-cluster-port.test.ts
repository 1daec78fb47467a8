/** The cluster port at rest, with TLS and users. Node c has no such port, and all have the Redis port. */
import type { Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { ownersAt, type Range, SecureCluster, slotOfKey } from '../support/redis-cluster.js';

const KEYS = Array.from({ length: 200 }, (_, index) => `key:${index}`);

let cluster: SecureCluster;
let [a, b, plain] = [] as unknown as [Redis, Redis, Redis];
let owners: string[];
/** A key that the node of this name leads. */
const led = { a: '', b: '', c: '' };

const keysOf = (name: string): string[] => KEYS.filter((key) => owners[slotOfKey(key)] === cluster.addressOf(name));
const movedToB = (): string => `MOVED ${slotOfKey(led.b)} ${cluster.addressOf('b')}`;
const fill = (): Promise<unknown> => plain.mset(KEYS.flatMap((key) => [key, key]));

beforeAll(async () => {
  cluster = await SecureCluster.start('ab', 'c', '--redis=127.0.0.1:0', '--lease-ttl=1m');
  await cluster.redirects('ab');
  [a, b] = [cluster.connect(cluster.addressOf('a')), cluster.connect(cluster.addressOf('b'))];
  plain = cluster.connect(cluster.nodes.node('a').redis);
  owners = await ownersAt(a);
  for (const key of KEYS.slice(0, 30)) led[(await cluster.henge.explain(key)).copies[0]?.node as 'a'] = key;
});

beforeEach(() => plain.flushall());

afterAll(() => cluster[Symbol.asyncDispose]());

test('all nodes have the same slot map, which covers all slots and names the leaders that have the port', async () => {
  expect(await b.cluster('SLOTS')).toEqual(await a.cluster('SLOTS'));
  expect(new Set(owners)).toEqual(new Set([cluster.addressOf('a'), cluster.addressOf('b')]));
  expect([owners[slotOfKey(led.a)], owners[slotOfKey(led.b)]]).toEqual([...'ab'].map((one) => cluster.addressOf(one)));
});

test('CLUSTER NODES, SHARDS, INFO and MYID agree with CLUSTER SLOTS', async () => {
  const id = await b.cluster('MYID');
  const ranges = ((await a.call('CLUSTER', 'SLOTS')) as Range[]).filter(([, , master]) => master[2] === id);
  const texts = ranges.map(([first, last]) => (first === last ? first : `${first}-${last}`));
  const { epoch } = await cluster.henge.topology();
  const [host, port] = ranges[0]?.[2] ?? [];
  const node = ['id', id, 'tls-port', port, 'ip', host, 'endpoint', host, 'role', 'master'];

  expect(await a.cluster('NODES')).toContain(
    `${id} ${host}:${port}@0 master - 0 0 ${epoch} connected ${texts.join(' ')}\n`,
  );
  expect(await b.cluster('NODES')).toContain(`${id} ${host}:${port}@0 myself,master `);
  expect(await a.call('CLUSTER', 'SHARDS')).toContainEqual([
    ...['slots', ranges.flatMap((range) => range.slice(0, 2))],
    ...['nodes', [[...node, 'replication-offset', 0, 'health', 'online']]],
  ]);
  expect(await a.cluster('INFO')).toMatch(/^cluster_state:ok\r\ncluster_slots_assigned:16384\r\n.*known_nodes:2\r/s);
});

test("a command on another node's slot gets MOVED, and has not run", async () => {
  const commands = [
    ['SET', 'v'],
    ['INCR'],
    ['GET'],
    ['SADD', 'm'],
    ['MSET', 'v', led.a, 'v'],
    ['WATCH'],
    ['SSUBSCRIBE'],
  ];
  for (const [name = '', ...words] of commands) await expect(a.call(name, led.b, ...words)).rejects.toThrow(movedToB());
  await expect(a.eval("return redis.call('INCR', KEYS[1])", 1, led.b)).rejects.toThrow(movedToB());

  expect(await plain.dbsize()).toBe(0);
});

test('every node serves the slots of a member without the port, and reports that member', async () => {
  expect([await a.incr(led.c), await b.incr(led.c)]).toEqual([1, 2]);
  expect((await cluster.command('status')).stdout).toMatch(/need a second hop for the slots of\s+c:/);
});

test('a transaction is redirected as a whole, or runs where it has begun', async () => {
  const [, moved, aborted] = (await a.pipeline().call('MULTI').incr(led.b).call('EXEC').exec()) ?? [];
  expect([moved?.[0]?.message, aborted?.[0]?.message]).toEqual([movedToB(), expect.stringMatching(/^EXECABORT/)]);
  expect(await b.get(led.b)).toBeNull();

  await a.multi().set(led.a, 1).set(led.b, 2).exec();
  expect(await a.mget(led.a, led.b)).toEqual(['1', '2']);
  await a.watch(led.a);
  expect(await a.get(led.b)).toBe('2');
  await a.unwatch();
});

test("SCAN, KEYS, DBSIZE and RANDOMKEY cover the node's own slots", async () => {
  await fill();
  for (const [name, node] of Object.entries({ a, b })) {
    const own = keysOf(name).sort();
    expect((await node.keys('*')).sort()).toEqual(own);
    expect((await Array.fromAsync(node.scanStream({ count: 7 }))).flat().sort()).toEqual(own);
    expect(await node.dbsize()).toBe(own.length);
    expect(own).toContain(await node.randomkey());
  }
});

test("FLUSHDB and FLUSHALL delete the keys of the node's own slots, and FLUSHDB only in its database", async () => {
  const inThree = cluster.connect(cluster.nodes.node('a').redis, { db: 3 });
  const crowd = Array.from({ length: 2_500 }, (_, index) => [`{${led.a}}${index}`, 'v']);
  await Promise.all([fill(), plain.mset(crowd.flat()), inThree.mset(KEYS.flatMap((key) => [key, key]))]);

  expect(await a.flushdb()).toBe('OK');
  expect((await plain.keys('*')).sort()).toEqual(keysOf('b').sort());
  expect(await inThree.dbsize()).toBe(KEYS.length);

  expect(await b.flushall()).toBe('OK');
  expect(await plain.dbsize()).toBe(0);
  expect((await inThree.keys('*')).sort()).toEqual(keysOf('a').sort());
});

test('rights come before redirects, and the slot map needs a user', async () => {
  const [shop, nobody] = [{ username: 'shop' }, { username: '', password: '' }].map((login) =>
    cluster.connect(cluster.addressOf('a'), login),
  ) as [Redis, Redis];
  await expect(shop.get(led.b)).rejects.toThrow('NOPERM');
  await expect(shop.flushall()).rejects.toThrow('NOPERM');
  expect(await ownersAt(shop)).toEqual(owners);
  await expect(nobody.get(led.b)).rejects.toThrow('NOAUTH');
  await expect(nobody.cluster('SLOTS')).rejects.toThrow('NOAUTH');
});

test('each port says what it is, also after RESET', async () => {
  const reset = cluster.connect(cluster.addressOf('a'));
  await reset.reset();
  expect(await reset.call('HELLO', 2, 'AUTH', 'app', 'secret')).toContain('cluster');
  const port = cluster.addressOf('a').split(':')[1];
  expect(await a.info()).toMatch(new RegExp(`redis_mode:cluster\r.*tcp_port:${port}\r.*cluster_enabled:1\r`, 's'));
  expect(await a.config('GET', 'port')).toEqual(['port', port]);
  expect([await a.readonly(), await a.readwrite(), await a.asking()]).toEqual(['OK', 'OK', 'OK']);
  await expect(a.call('CLUSTER', 'FAILOVER')).rejects.toThrow("unknown subcommand 'FAILOVER'. Try CLUSTER SLOTS");

  expect(await plain.info()).toMatch(/redis_mode:standalone\r.*cluster_enabled:0\r/s);
  await expect(plain.cluster('SLOTS')).rejects.toThrow('cluster support disabled');
  expect(await plain.incr(led.b)).toBe(1);
});

test('ioredis, node-redis, redis-py and redis-cli find every key', async () => {
  const keys = KEYS.slice(0, 20);
  for (const [name, client] of await cluster.clients('a')) {
    expect(await client.run(keys.map((key) => ['SET', key, name])), name).toEqual(keys.map(() => 'OK'));
    expect(await client.run(keys.map((key) => ['GET', key])), name).toEqual(await plain.mget(keys));
    expect(await plain.mget(keys)).toEqual(keys.map(() => name));
    // redis-py asks COMMAND GETKEYS for the keys of this one.
    if (name === 'redis-py') expect(await client.run([['SINTERCARD', '1', 'set']])).toEqual(['0']);
  }
});

test("node-redis' commands on all masters see each key once", async () => {
  await fill();
  const redis = await cluster.nodeRedis('b');
  expect(await redis.dbSize()).toBe(KEYS.length);
  expect((await redis.keys('*')).sort()).toEqual(KEYS.toSorted());
  await redis.flushAll();
  expect(await plain.dbsize()).toBe(0);
});

test('SCAN and a flush also cover the slots that a node has lost, which its client may not know', async () => {
  const scanned = async (node: Redis): Promise<string[]> => (await node.scanStream().toArray()).flat();
  await fill();
  await Promise.all([scanned(a), scanned(b)]);
  const before = await scanned(a);
  await cluster.command('demote', 'b');
  await expect.poll(() => b.dbsize(), { timeout: 30_000 }).toBe(0);
  expect(new Set([...before, ...(await scanned(b))])).toEqual(new Set(KEYS));
  expect(await scanned(b)).toEqual([]);

  await expect.poll(() => a.dbsize(), { timeout: 30_000 }).toBe(KEYS.length);
  await cluster.command('promote', 'b');
  await expect.poll(() => a.dbsize(), { timeout: 30_000 }).toBe(keysOf('a').length);
  expect(await a.flushall()).toBe('OK');
  expect(await plain.dbsize()).toBe(0);
}, 120_000);
