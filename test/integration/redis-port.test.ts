/** The Redis port as an operator sees it: its address, users, TLS, limits and metrics. */
// @module-tag slow
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis, type RedisOptions } from 'ioredis';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { pemOf, TestAuthority } from '../../rig/certificates.js';
import { withoutHenge } from '../../rig/daemon.js';
import { scratch } from '../../rig/folders.js';
import { MAIN } from '../../rig/paths.js';
import { freeAddress, freePort } from '../../rig/ports.js';
import { whereIs } from '../../src/cli/report.js';
import { Henge } from '../../src/client/index.js';
import { type User, userWith, writeUsers } from '../../src/daemon/index.js';
import { Opcode } from '../../src/protocol/index.js';
import { TestCluster } from '../support/cluster.js';
import { TestDaemon } from '../support/daemon.js';
import { NodeDoor } from '../support/node-door.js';

const REDIS = '--redis=127.0.0.1:0';
const POLL_TIMEOUT = { timeout: 30_000, interval: 50 };
/** Longer than the silence that ends a feed, and than the interval of gaps while one is missing. */
const [FEED_LOST_MS, DOUBT_OVER_MS] = [4_000, 11_000];
const KEYS = Array.from({ length: 30 }, (_, index) => `key:${index}`);

/** One connection that sends nothing by itself, and is not opened again. */
function open(url: string, options: Pick<RedisOptions, 'tls'> = {}): Redis & Disposable {
  const quiet = { protocol: 2, enableReadyCheck: false, disableClientInfo: true, retryStrategy: null } as const;
  const redis = new Redis(url, { ...quiet, ...options });
  // The commands fail too, and the tests look at those.
  redis.on('error', () => {});
  return Object.assign(redis, { [Symbol.dispose]: () => redis.disconnect() });
}

/** Everything that a server sends, until it closes the connection. */
async function allResponses(address: string, request: string): Promise<string> {
  const socket = connect(Number(address.split(':')[1]), '127.0.0.1');
  let responses = '';
  socket.on('error', () => {}).on('data', (bytes) => (responses += bytes.toString('latin1')));
  socket.write(request);
  await new Promise((resolve) => socket.once('close', resolve));
  return responses;
}

const user = (password: string, { roles = ['read', 'write'], prefixes = [''] }: Partial<User> = {}) =>
  userWith(password, { roles, prefixes });

describe('with users', () => {
  const folder = scratch();
  const file = `${folder.path}/users.json`;
  const users = {
    default: user('plain'),
    app: user('pässword'),
    reader: user('reading', { roles: ['read'] }),
    shop: user('shopping', { prefixes: ['cart:'] }),
    guessed: user('secret'),
    changed: user('before'),
  };
  let cluster: TestCluster;

  async function as(...login: readonly string[]): Promise<Redis & Disposable> {
    const redis = open(cluster.node('a').redisUrl);
    expect(await redis.call('AUTH', ...login)).toBe('OK');
    return redis;
  }

  beforeAll(async () => {
    writeUsers(file, users);
    const words = ['--lease-ttl=1m'];
    cluster = await TestCluster.start('ab', '--workers=1', `--users=${file}`, REDIS, ...words);
    await cluster.isInSync();
  });
  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
    folder[Symbol.dispose]();
  });

  test('commands run only after the right password', { tags: ['smoke'] }, async () => {
    using redis = open(cluster.node('a').redisUrl);
    await expect(redis.set('key', 'value')).rejects.toThrow(/^NOAUTH/);
    for (const login of [['app', 'wrong'], ['nobody', 'pässword'], ['.node', ''], ['wrong']]) {
      await expect(redis.call('AUTH', ...login)).rejects.toThrow(/^WRONGPASS invalid username-password pair/);
    }
    await expect(redis.get('key')).rejects.toThrow(/^NOAUTH/);
    expect(await cluster.node('a').event('sign-in-refused')).toMatchObject({ user: 'app', address: '127.0.0.1' });
    const pipelined = [redis.call('AUTH', 'app', 'pässword'), redis.get('key'), redis.call('ACL', 'WHOAMI')];
    expect(await Promise.all(pipelined)).toEqual(['OK', null, 'app']);
  });

  test('a set that is too large deletes only keys that its user may write', async () => {
    using app = await as('app', 'pässword');
    using reader = await as('reader', 'reading');
    using shop = await as('shop', 'shopping');
    const large = Buffer.alloc(5_000_000);
    await app.mset('foreign', 'old', 'cart:own', 'old');
    await expect(reader.set('foreign', large)).rejects.toThrow('--max-value');
    await expect(shop.mset('cart:own', large, 'foreign', 'new')).rejects.toThrow('--max-value');
    await expect(shop.multi().set('cart:own', large).set('foreign', 'new').exec()).rejects.toThrow('EXECABORT');
    expect([await app.getdel('foreign'), await app.get('cart:own')]).toEqual(['old', null]);
  });

  test('a password alone is that of the user default', async () => {
    using redis = await as('plain');
    expect(await redis.call('ACL', 'WHOAMI')).toBe('default');
  });

  test('HELLO signs in too', async () => {
    const commands = ['HELLO 3 AUTH reader wrong', 'GET absent', 'HELLO 3 AUTH reader reading', 'GET absent', 'QUIT'];
    const responses = await allResponses(cluster.node('a').redis, `${commands.join('\r\n')}\r\n`);
    expect(responses).toMatch(/^-WRONGPASS [^\r]*\r\n-NOAUTH [^\r]*\r\n%\d+\r\n.*\r\n_\r\n\+OK\r\n$/s);
  });

  test('roles and prefixes hold for the keys of every node', { tags: ['smoke'] }, async () => {
    using app = await as('app', 'pässword');
    using reader = await as('reader', 'reading');
    using shop = await as('shop', 'shopping');
    await app.mset(KEYS.flatMap((key) => [key, key]));
    await shop.set('cart:7', 'full');
    for (const key of KEYS) {
      const forbidden = [reader.set(key, 'x'), reader.getdel(key), shop.get(key), shop.rename('cart:7', key)];
      await Promise.all(forbidden.map((call) => expect(call).rejects.toThrow(/^NOPERM/)));
    }
    await expect(shop.mget('cart:7', 'key:1')).rejects.toThrow(/^NOPERM/);
    for (const redis of [reader, shop]) await expect(redis.flushdb()).rejects.toThrow(/^NOPERM/);
    expect([await shop.keys('*'), await shop.dbsize()]).toEqual([['cart:7'], 1]);
    expect(await reader.mget(KEYS)).toEqual(KEYS);
  });

  test('roles and prefixes hold for channels, patterns and PUBSUB', async () => {
    using app = await as('app', 'pässword');
    using reader = await as('reader', 'reading');
    using shop = await as('shop', 'shopping');
    await reader.subscribe('cart:1', 'secret');
    await reader.psubscribe('cart:?', 'c*');
    const forbidden = ['PUBLISH secret x', 'SPUBLISH secret x', 'SUBSCRIBE cart:1 secret', 'SSUBSCRIBE secret'];
    for (const line of [...forbidden, 'PSUBSCRIBE *', 'PSUBSCRIBE cart?*', 'PUBSUB NUMSUB cart:1 secret']) {
      const [name = '', ...words] = line.split(' ');
      await expect(shop.call(name, ...words)).rejects.toThrow(/^NOPERM/);
    }
    await expect(shop.multi().publish('secret', 'x').exec()).rejects.toThrow(/^EXECABORT/);
    expect([await shop.pubsub('CHANNELS'), await shop.pubsub('NUMPAT')]).toEqual([['cart:1'], 1]);
    expect([await app.pubsub('NUMPAT'), await shop.publish('cart:1', 'x')]).toEqual([2, 3]);
    expect(await shop.psubscribe('cart:*')).toBe(1);
    using other = await as('reader', 'reading');
    await expect(other.publish('cart:1', 'x')).rejects.toThrow(/^NOPERM/);
  });

  test('a subscriber that signs in as a user without the right to its channels is disconnected', async () => {
    const commands = ['HELLO 3 AUTH app pässword', 'SUBSCRIBE secret', 'AUTH reader reading', 'ECHO kept'];
    const request = `${[...commands, 'AUTH shop shopping', 'ECHO lost'].join('\r\n')}\r\n`;
    expect(await allResponses(cluster.node('a').redis, request)).toMatch(/kept\r\n\+OK\r\n$/);
  });

  test('a wrong password leaves a connection the user that it had', async () => {
    using redis = await as('shop', 'shopping');
    await expect(redis.call('AUTH', 'app', 'wrong')).rejects.toThrow(/^WRONGPASS/);
    await expect(redis.get('key:1')).rejects.toThrow(/^NOPERM/);
    expect(await redis.call('ACL', 'WHOAMI')).toBe('shop');
  });

  test('guesses are limited', async () => {
    using redis = open(cluster.node('b').redisUrl);
    const guess = () => redis.call('AUTH', 'guessed', 'guess');
    for (let count = 0; count < 10; count++) await expect(guess()).rejects.toThrow(/^WRONGPASS/);
    await expect(guess()).rejects.toThrow(/^ERR too many wrong passwords/);
  });

  test('a user that changes loses its connections, and others keep theirs', async () => {
    using changed = await as('changed', 'before');
    using app = await as('app', 'pässword');
    writeUsers(file, { ...users, changed: user('after') });
    await once(changed, 'end');
    expect(await app.ping()).toBe('PONG');
    await expect(app.call('AUTH', 'changed', 'before')).rejects.toThrow(/^WRONGPASS/);
    expect(await app.call('AUTH', 'changed', 'after')).toBe('OK');
  });
});

test('--redis-ack all does not confirm a write that a replica lacks', async () => {
  // A write waits for as long as a failover may take, so the lease must be short.
  await using cluster = await TestCluster.start('ab', '--workers=1', REDIS, '--redis-ack=all');
  await cluster.isInSync();
  using redis = open(cluster.node('a').redisUrl);
  await using cache = await Henge.connect({ seeds: cluster.seeds.join() });
  const led = (await whereIs(cache, KEYS)).filter(({ node }) => node === 'a');
  expect(led).not.toEqual([]);
  await cluster.node('b').freeze();
  const outcomes = await Promise.allSettled(led.map(({ key }) => redis.set(key, 'alone')));
  const reasons = outcomes.map((outcome) => (outcome.status === 'rejected' ? String(outcome.reason) : 'confirmed'));
  expect(reasons.filter((reason) => !/may have been applied|^ERR .* it was not applied/.test(reason))).toEqual([]);
});

test('with certificates the port speaks only TLS, and so does forwarding', async () => {
  using folder = scratch();
  const authority = new TestAuthority(folder.path);
  const words = [...authority.wordsFor(authority.issue('node')), '--tls-client-auth'];
  await using cluster = await TestCluster.start('ab', '--workers=1', REDIS, ...words);
  const { redis: address, redisUrl } = cluster.node('a');
  const ca = readFileSync(authority.file);
  using redis = open(redisUrl, { tls: { ca, ...pemOf(authority.issue('app', { purpose: 'client' })) } });
  await redis.mset(KEYS.flatMap((key) => [key, key]));

  using unproven = open(redisUrl, { tls: { ca } });
  await expect(unproven.set('key:1', 'unproven')).rejects.toThrow(/certificate required|Connection is closed/);
  expect(await allResponses(address, 'SET key:2 plain\r\n')).toMatch(/^-ERR .*TLS/);
  expect(await redis.mget(KEYS)).toEqual(KEYS);
});

test('clients of both ports count for --max-connections, and forwarding nodes do not', async () => {
  await using cluster = await TestCluster.start('ab', '--workers=1', '--max-connections=3', REDIS);
  const [a, b] = [cluster.node('a'), cluster.node('b')];
  using other = open(b.redisUrl);
  await other.mset(KEYS.flatMap((key) => [key, key]));
  using _onDataPort = await NodeDoor.open(a.address);
  using first = open(a.redisUrl);
  using second = open(a.redisUrl);
  expect([await first.ping(), await second.ping()]).toEqual(['PONG', 'PONG']);

  expect(await allResponses(a.redis, 'PING\r\n')).toBe('-ERR max number of clients reached\r\n');
  expect(await other.mget(KEYS)).toEqual(KEYS);
  await second.quit();
  await expect.poll(() => allResponses(a.redis, 'QUIT\r\n'), POLL_TIMEOUT).toBe('+OK\r\n');
});

test('the workers of a node share the port, also after their daemon was killed, and count together', async () => {
  using folder = scratch();
  await using node = await TestDaemon.start(folder.path, '--workers=2', `--redis=${await freeAddress()}`);
  expect(node.log).toContainEqual(expect.objectContaining({ transport: 'redis', address: node.redis }));
  // The kernel gives all of them to one worker once in 2^31 runs.
  const clients = Array.from({ length: 32 }, () => open(node.redisUrl));
  await Promise.all(clients.map((redis) => redis.incr('count')));
  const infos = await Promise.all(clients.map((redis) => redis.info('server')));
  expect(new Set(infos.map((info) => /^run_id:\w{40}/m.exec(info)?.[0])).size).toBe(1);
  expect(infos[0]).toContain(`process_id:${node.child.pid}\r\n`);
  expect(infos[0]).toContain(`tcp_port:${node.redis.split(':')[1]}\r\n`);
  await expect.poll(() => node.metric('henge_redis_connections'), POLL_TIMEOUT).toBe(clients.length);
  await expect.poll(() => node.metric('henge_redis_commands_total'), POLL_TIMEOUT).toBe(2 * clients.length);
  const door = await NodeDoor.open(node.address);
  expect(await door.ask(Opcode.OPERATE, '', '{"kind":"traffic"}')).toContain('"name":"Redis client"');
  door[Symbol.dispose]();

  process.kill(node.workerPids[0] ?? Number.NaN, 'SIGKILL');
  await expect.poll(() => node.workerPids.length, POLL_TIMEOUT).toBe(3);
  expect(clients.map(({ status }) => status)).toEqual(expect.arrayContaining(['ready', 'end']));
  for (const redis of clients) redis.disconnect();

  node.signal('SIGKILL');
  await node.ended;
  await using next = await TestDaemon.start(folder.path, `--listen=${node.address}`, `--redis=${node.redis}`);
  await next.event('orphans-ended');
  using redis = open(node.redisUrl);
  expect(await redis.get('count')).toBe('32');
});

test('a node stops gracefully without waiting for an idle client that never closes', async () => {
  using folder = scratch();
  await using node = await TestDaemon.start(folder.path, '--workers=1', '--shutdown-timeout=1h', REDIS);
  // Like a connection in the pool of a client that blocks.
  const idle = connect({ port: Number(node.redis.split(':')[1]), host: '127.0.0.1', allowHalfOpen: true });
  idle.on('error', () => {}).write('PING\r\n');
  await once(idle, 'data');
  node.signal('SIGTERM');
  expect(await node.ended).toBe(0);
  idle.destroy();
});

test('a node stops gracefully without waiting for a subscriber that never closes', async () => {
  using folder = scratch();
  await using node = await TestDaemon.start(folder.path, '--workers=1', '--shutdown-timeout=1h', REDIS);
  const idle = connect({ port: Number(node.redis.split(':')[1]), host: '127.0.0.1', allowHalfOpen: true });
  // Another client that has pipelined gets 30 s.
  idle.on('error', () => {}).write('SUBSCRIBE a\r\nSUBSCRIBE b\r\n');
  await once(idle, 'data');
  node.signal('SIGTERM');
  expect(await Promise.race([node.ended, sleep(15_000, 'running', { ref: false })])).toBe(0);
  idle.destroy();
});

test('subscribers stay while another node stops gracefully, freezes or dies', async () => {
  await using cluster = await TestCluster.start('abcd', '--workers=2', REDIS);
  await cluster.isInSync();
  using subscriber = open(cluster.node('a').redisUrl);
  await subscriber.subscribe('news');
  for (const name of 'bcd') {
    using publisher = open(cluster.node(name).redisUrl);
    const received = once(subscriber, 'message');
    expect([await publisher.publish('news', name), await received]).toEqual([1, ['news', name]]);
    if (name !== 'b') continue;
    cluster.node(name).signal('SIGTERM');
    await cluster.node(name).ended;
  }
  const reaches = async (name: string) => {
    using publisher = open(cluster.node(name).redisUrl);
    await expect.poll(() => publisher.publish('news', name), POLL_TIMEOUT).toBe(1);
  };
  cluster.node('d').signalAll('SIGSTOP');
  await sleep(FEED_LOST_MS);
  await reaches('c');
  cluster.node('d').signalAll('SIGCONT');
  await reaches('d');
  cluster.node('d').killAll();
  await sleep(DOUBT_OVER_MS);
  await reaches('c');
}, 120_000);

test('idle connections are closed only if --idle-timeout is set', async () => {
  await using usual = await TestCluster.start('a', '--workers=1', REDIS);
  using redis = open(usual.node('a').redisUrl);
  expect(await redis.config('GET', 'timeout')).toEqual(['timeout', '0']);
  await using strict = await TestCluster.start('a', '--workers=1', '--idle-timeout=1s', REDIS);
  expect(await allResponses(strict.node('a').redis, 'PING\r\n')).toBe('+PONG\r\n');
});

describe('a port that another process has', () => {
  const other = createServer();
  const port = () => (other.address() as AddressInfo).port;

  beforeAll(() => once(other.listen(0, '127.0.0.1'), 'listening').then(() => undefined));
  afterAll(() => void other.close());

  test('stops henge serve, which names the option', async () => {
    using folder = scratch();
    await using node = await TestDaemon.launch([], folder.path, `--redis=127.0.0.1:${port()}`);
    expect((await node.event('fatal')).msg).toContain(
      'another process uses this port; choose another one with --redis',
    );
    expect(await node.ended).toBe(1);
  });

  test('makes henge dev choose another one, and print its URL', async () => {
    using folder = scratch();
    const ports = [`--base-port=${await freePort()}`, `--base-http-port=${await freePort()}`];
    const words = ['dev', '--nodes=1', '--memory=32mb', `--dir=${folder.path}`, `--base-redis-port=${port()}`];
    const dev = spawn(process.execPath, [MAIN, ...words, ...ports], { env: withoutHenge() });
    const ended = once(dev, 'close');
    try {
      const lines: string[] = [];
      createInterface(dev.stdout).on('line', (line) => lines.push(line));
      await expect.poll(() => lines.join('\n'), POLL_TIMEOUT).toContain('Ctrl-C');
      const [url = ''] = /redis:\/\/\S+/.exec(lines.join('\n')) ?? [];
      expect(new URL(url).port).not.toBe(String(port()));
      using redis = open(url);
      expect(await redis.incr('count')).toBe(1);
      expect(await redis.eval('return 7', 0)).toBe(7);
      const [, clusterAddress] = /redis:\/\/\S+ +(\S+)/.exec(lines.join('\n')) ?? [];
      using ofCluster = open(`redis://${clusterAddress}`);
      expect(await ofCluster.cluster('NODES')).toContain(`${clusterAddress}@0 myself,master`);
    } finally {
      dev.kill('SIGINT');
      await ended;
    }
  });
});
