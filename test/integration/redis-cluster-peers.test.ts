/** The cluster port beside a real Redis Cluster, with a replica that has more than its leader, and beside 0.7.0. */
// @module-tag slow
import { Cluster, Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { findProgram } from '../../rig/programs.js';
import { Random } from '../../rig/random.js';
import { RedisCluster } from '../../rig/redis/cluster.js';
import { TestCluster } from '../support/cluster.js';
import { CLUSTER_PORT, ownersAt, slotOfKey } from '../support/redis-cluster.js';
import { describeBuilds, RELEASES, TODAY } from '../support/releases/builds.js';
import { MixedCluster } from '../support/releases/mixed-cluster.js';
import { needed } from './redis-clients/programs.js';

const program = findProgram('redis');
const KEYS = Array.from({ length: 300 }, (_, index) => `key:${index}`);
/** K and L are keys of one slot, which changes with each line. */
const SCRIPTS = [
  'SET K 1; GET K; INCR K; DEL K L; EXISTS K',
  'MSET K 1 L 2; MGET K L; RENAME K L; COPY L K; TTL K; DEL K L',
  'HSET K f 1; HGETALL K; DEL K; SADD K m; SINTERCARD 2 K L; DEL K; ZADD K 1 m; ZCARD K; DEL K',
  'MULTI; SET K 1; INCR L; EXEC; DEL K L',
  'WATCH K; MULTI; INCR K; EXEC; DEL K',
  'EVAL return(1) 1 K; EVAL_RO return(KEYS[2]) 2 K L; EVAL return(1) 0',
  'CLUSTER KEYSLOT K; COMMAND GETKEYS MSET K 1 L 2; COMMAND GETKEYS EVAL_RO s 1 K x; COMMAND GETKEYS EVAL s 0',
  'COMMAND GETKEYS PING x; COMMAND GETKEYS NOTHING x; COMMAND GETKEYS GET K L; CLUSTER KEYSLOT; GET K L',
  'READONLY; READWRITE; ASKING; SELECT 0',
];

function open(url: string): Redis {
  const redis = new Redis(url, { protocol: 2, enableReadyCheck: false, retryStrategy: null }).on('error', () => {});
  onTestFinished(() => redis.disconnect());
  return redis;
}

/** The replies of a slot's owner or of another master, with a mark in place of the owner's address. */
async function repliesOf(seed: string) {
  const owners = await ownersAt(open(`redis://${seed}`));
  const nodes = new Map([...new Set(owners)].map((address) => [address, open(`redis://${address}`)]));
  return async (script: string, tag: string, isAtOwner: boolean): Promise<string[]> => {
    const owner = owners[slotOfKey(tag)] as string;
    const [, node] = [...nodes].find(([address]) => (address === owner) === isAtOwner) as [string, Redis];
    const replies = [];
    for (const command of script.replaceAll(/\b[KL]\b/g, `{${tag}}$&`).split('; ')) {
      const [name = '', ...words] = command.split(' ');
      replies.push((await node.call(name, words).then(JSON.stringify, String)).replace(owner, 'OWNER'));
    }
    return replies;
  };
}

test.runIf(needed(program !== undefined, 'Redis', 'npm test installs it'))(
  'owners and other masters reply as those of Redis Cluster do',
  async () => {
    await using cluster = await TestCluster.start('abc', '--workers=2', '--lease-ttl=1m', CLUSTER_PORT);
    const programs = { server: program?.server ?? '', cli: program?.cli ?? '' };
    const real = await RedisCluster.start({ defer: (cleanUp) => onTestFinished(cleanUp) }, 3, programs);
    await cluster.isInSync();
    const [ours, theirs] = [await repliesOf(cluster.node('a').redisCluster), await repliesOf(real.seeds[0] ?? '')];
    const random = new Random(1);
    let redirects = 0;
    for (let round = 0; round < 200; round++) {
      const given = [SCRIPTS[round % SCRIPTS.length] ?? '', `${random.word()}`, random.chance(0.5)] as const;
      const replies = await ours(...given);
      expect(replies, String(given)).toEqual(await theirs(...given));
      redirects += replies.filter((reply) => reply.includes('MOVED')).length;
    }

    const counts = () => Promise.all(cluster.nodes.map((node) => node.metric('henge_redis_redirects_total')));
    expect(redirects).toBeGreaterThan(100);
    await expect.poll(async () => (await counts()).reduce((sum, count) => sum + count)).toBe(redirects);
  },
);

test('a flushed key that only the replica had does not come back', async () => {
  const places = { a: { words: ['--memory=32mb'] }, b: { words: ['--memory=128mb'] } };
  const words = ['--workers=1', '--rf=2', '--lease-ttl=1m', '--redis=127.0.0.1:0', CLUSTER_PORT];
  await using cluster = await TestCluster.startIn(places, 'ab', ...words);
  await cluster.isInSync();
  const [a, b] = [open(`redis://${cluster.node('a').redisCluster}`), open(cluster.node('b').redisUrl)];
  const owners = await ownersAt(a);
  const isOfA = (key: string): boolean => owners[slotOfKey(key)] === cluster.node('a').redisCluster;
  const [keys, kept = ''] = [KEYS.filter(isOfA), KEYS.find((key) => !isOfA(key))];
  for (const key of keys) await a.set(key, Buffer.alloc(400_000));
  await b.set(kept, 'kept');
  expect(await a.dbsize()).toBeLessThan(keys.length);

  await a.flushall();
  cluster.node('a').killAll();
  await expect.poll(() => b.keys('*')).toEqual([kept]);
});

describeBuilds(RELEASES, 'beside a node of', (release) => {
  test('its slots are served and flushed, and a record that it rewrites keeps the port', async () => {
    await using cluster = await MixedCluster.start(release, 'a', { hasUsers: false, config: { rf: 2 } });
    cluster.configure({ redisCluster: '127.0.0.1:0' });
    for (const name of 'bc') await cluster.startNode(TODAY, name);
    await cluster.settles();
    const addresses = [...'bc'].map((name) => cluster.node(name).redisCluster);
    const redis = new Cluster(addresses.map((address) => `redis://${address}`));
    onTestFinished(() => redis.disconnect());
    await Promise.all(KEYS.map((key) => redis.set(key, key)));

    expect(await cluster.command(release, 'weight', 'b', '2', `--seeds=${cluster.node('a').address}`)).toMatchObject({
      status: 0,
    });
    await cluster.settles();
    await expect.poll(() => cluster.record('members/b')).toMatchObject({ weight: 2, redisCluster: addresses[0] });
    const c = open(`redis://${addresses[1]}`);
    await expect.poll(async () => new Set(await ownersAt(c))).toEqual(new Set(addresses));
    expect(await Promise.all(KEYS.map((key) => redis.get(key)))).toEqual(KEYS);

    expect(await c.flushall()).toBe('OK');
    expect(await Promise.all(KEYS.map((key) => redis.get(key)))).toEqual(KEYS.map(() => null));
  });
});
