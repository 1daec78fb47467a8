/** Commands that the Redis port refuses reach the operator, although the client may swallow their errors. */
// @module-tag slow
import { afterAll, beforeAll, expect, test } from 'vitest';
import { henge } from '../../rig/command.js';
import { scratch } from '../../rig/folders.js';
import { whereIs } from '../../src/cli/report.js';
import { Henge } from '../../src/client/index.js';
import { userWith, writeUsers } from '../../src/daemon/index.js';
import { complaintsOf, hasChromium, launchChromium, overflowOf } from '../support/browser.js';
import { TestCluster } from '../support/cluster.js';
import { type Command, encode, RespConnection } from '../support/differential/connection.js';

const POLL_TIMEOUT = { timeout: 30_000, interval: 100 };
const SECRET = 'hunter2';
const CLIENT = '<b>shop (ioredis 5.4.1) at 127.0.0.1';
const commandsOf = (...lines: string[]): Command[] => lines.map((line) => line.split(' '));
const GREETING = commandsOf(
  `AUTH app ${SECRET}`,
  'CLIENT SETNAME <b>shop',
  'CLIENT SETINFO lib-name ioredis',
  'CLIENT SETINFO lib-ver 5.4.1',
);
const folder = scratch();
let cluster: TestCluster;

const seedOf = (user: string): string => `henge://${user}:${SECRET}@${cluster.node('b').address}`;

async function page(path: string, user = 'admin', node = 'a'): Promise<string> {
  const headers = { authorization: `Basic ${btoa(`${user}:${SECRET}`)}` };
  return (await fetch(`${cluster.node(node).http}${path}`, { headers })).text();
}

async function counts(node = 'a'): Promise<Map<string, number>> {
  const text = await page('/metrics', 'admin', node);
  const series = text.matchAll(/^henge_redis_refused_total\{reason="(.*)",command="(.*)"\} (\d+)$/gm);
  return new Map([...series].map(([, reason, command, count]) => [`${reason} ${command}`, Number(count)]));
}

/** Sends the commands to node a, and returns the counters' growth. */
async function refusalsOf(commands: readonly Command[], greeting = GREETING): Promise<Record<string, number>> {
  const before = await counts();
  using redis = await RespConnection.open(Number(new URL(cluster.node('a').redisUrl).port));
  await redis.exchange([...greeting, ...commands].map(encode).join(''), greeting.length + commands.length);
  const growth = [...(await counts())].map(([name, count]) => [name, count - (before.get(name) ?? 0)] as const);
  return Object.fromEntries(growth.filter(([, count]) => count !== 0));
}

beforeAll(async () => {
  const file = `${folder.path}/users.json`;
  writeUsers(file, {
    admin: userWith(SECRET, { roles: ['read', 'admin'], prefixes: [''] }),
    app: userWith(SECRET, { roles: ['read', 'write'], prefixes: [''] }),
  });
  cluster = await TestCluster.start(
    'ab',
    `--users=${file}`,
    '--redis=127.0.0.1:0',
    '--scripts=false',
    '--max-value=64kb',
    '--workers=2',
    '--lease-ttl=1m',
  );
  await cluster.isInSync();
  await refusalsOf(commandsOf(`EVAL ${SECRET} 0`));
  await cluster.node('a').event('redis-refused');
}, 60_000);

afterAll(async () => {
  await cluster?.[Symbol.asyncDispose]();
  folder[Symbol.dispose]();
});

test('missing features and limits count by reason and command', async () => {
  const large = 'x'.repeat(70_000);
  const commands = commandsOf(
    ...['RPUSH s a', 'rpush s b', 'JSON.GET j', 'CLIENT TRACKING on', 'CLIENT KILL ID 1', 'FCALL f 0'],
    ...[`CONFIG SET requirepass ${SECRET}`, 'MSETNX a 1 b 2', `SET k ${large}`, 'SETRANGE k 70000 x'],
    `MSET ${'key value '.repeat(20_000)}k ${large}`,
  );
  expect(await refusalsOf(commands)).toEqual({
    'not-offered rpush': 2,
    'not-offered json.*': 1,
    'not-offered client|tracking': 1,
    'not-offered client|kill': 1,
    'not-offered fcall': 1,
    'not-offered config': 1,
    'cross-slot msetnx': 1,
    'too-large set': 1,
    'too-large setrange': 1,
    'too-large mset': 1,
  });
});

test.each(['a', 'b'])("a full hash on node %s counts once at the client's node, also in EXEC", async (leader) => {
  await using client = await Henge.connect({ seeds: seedOf('admin') });
  const key = (await whereIs(client, [...'cdefghijlmnopqrtuvw'])).find(({ node }) => node === leader)?.key;
  const half = 'x'.repeat(40_000);
  const commands = commandsOf(
    ...[`HSET ${key} a ${half}`, `HSET ${key} b ${half}`, 'MULTI', 'PING', 'DISCARD', 'MULTI', `HGETALL ${key}`],
    ...['MULTI', `HMSET ${key} b ${half}`, 'PUBLISH c m', `HSCAN ${key} 0`, `HSETNX ${key} b ${half}`, 'EXEC'],
  );
  expect(await refusalsOf(commands)).toEqual({ 'hash-full hset': 1, 'hash-full hmset': 1 });
  expect(await counts('b')).toEqual(new Map());
});

test('a transaction that is refused as a whole counts once', async () => {
  const commands = commandsOf('MULTI', 'SET a 1', 'LPUSH l x', 'EXEC', 'WATCH a', 'MULTI', 'SET b 1', 'EXEC');
  expect(await refusalsOf(commands)).toEqual({ 'not-offered lpush': 1, 'cross-slot set': 1 });
});

test('probes, mistakes and unauthenticated connections do not count', async () => {
  const harmless = commandsOf(
    ...['CLIENT MAINT_NOTIFICATIONS ON', 'CLIENT CAPA redirect', 'CLUSTER SLOTS', 'READONLY', 'SENTINEL MASTERS'],
    ...['MODULE LIST', 'LATENCY LATEST', 'MEMORY STATS', 'COMMAND DOCS', 'CONFIG GET save', 'HELLO 4'],
    ...['GET', 'SET text CROSSSLOT', 'GET text', 'INCR text', 'HGET text f', 'SELECT 99'],
  );
  expect(await refusalsOf(harmless)).toEqual({});
  expect(await refusalsOf(commandsOf('RPUSH s a', 'EVAL x 0', 'nonsense', 'CONFIG SET a b'), [])).toEqual({});
});

test('made-up names share one label, and no secret is recorded', async () => {
  const names = Array.from({ length: 300 }, (_, index) => [`${SECRET}${index}`, `bl${SECRET}${index}`]).flat();
  expect(await refusalsOf(names.map((name) => [name, SECRET]))).toEqual({ 'unknown (other)': 600 });
  await expect.poll(() => page('/v1/refusals'), POLL_TIMEOUT).toContain('(other)');
  const recorded = [cluster.node('a').log, await page('/v1/refusals'), await page('/metrics')];
  expect(JSON.stringify(recorded)).not.toContain(SECRET);
});

test('the log, status, doctor and the metric of the alert report a single refusal', async () => {
  const line = await cluster.node('a').event('redis-refused');
  expect(line).toMatchObject({ reason: 'scripts-off', command: 'eval', clients: [CLIENT], refusals: 1 });
  const status = await henge(['status', '-s', seedOf('admin')]);
  expect(status).toMatchObject({ status: 0, stdout: expect.stringContaining('Redis commands were refused') });
  const { stdout } = await henge(['doctor', '-s', seedOf('admin')]);
  expect(stdout).toMatch(/scripts are off\n +eval: once, .* ago, from .*\n +Take --scripts=false from all nodes/);
  expect(stdout).toContain(CLIENT);
  expect(await page('/metrics')).toMatch(/^henge_redis_last_refusal_timestamp_seconds{reason="scripts-off"} \d{10}$/m);
});

test.each(['admin', 'app'])('doctor finds them through a seed that forwards, as %s', async (user) => {
  const { stdout } = await henge(['doctor', '-s', seedOf(user), '--forward=always']);
  expect(stdout).toContain('eval: once');
  expect(stdout.includes(CLIENT)).toBe(user === 'admin');
});

test('only admins see the clients', async () => {
  const { stdout } = await henge(['doctor', '-s', seedOf('app')]);
  for (const text of [stdout, await page('/v1/refusals', 'app'), await page('/v1/cluster', 'app')]) {
    expect(text).toContain('eval');
    expect(text).not.toContain('shop');
  }
});

test.skipIf(!hasChromium('refused commands'))("another node's dashboard shows them, also on a phone", async () => {
  await refusalsOf(commandsOf('LINDEX s', 'LINDEX s', 'LINDEX s'));
  await using browser = await launchChromium();
  const tab = await browser.newPage({ httpCredentials: { username: 'admin', password: SECRET } });
  const complaints = complaintsOf(tab, cluster.node('b').http);
  await tab.goto(cluster.node('b').http);
  const row = tab.locator('#redis-commands tr', { hasText: 'lindex' });
  expect(await row.textContent()).toContain(`lindexnot offered${CLIENT}3`);
  expect(await tab.locator('#redis-remedies').textContent()).toContain('--scripts');
  await refusalsOf(commandsOf('LINDEX s'));
  await expect.poll(() => tab.locator('#refused').textContent(), POLL_TIMEOUT).toMatch(/^[1-9]/);
  await tab.setViewportSize({ width: 375, height: 800 });
  await expect.poll(() => overflowOf(tab), POLL_TIMEOUT).toBe(0);
  expect(complaints).toEqual([]);
});

test('totals stay exact with more clients than the table has rows', async () => {
  using redis = await RespConnection.open(Number(new URL(cluster.node('a').redisUrl).port));
  await redis.call('AUTH', 'app', SECRET);
  for (let index = 0; index < 300; index++) {
    await redis.exchange(commandsOf(`CLIENT SETNAME pod-${index}`, 'RPOP s').map(encode).join(''), 2);
  }
  await redis.call('LLEN', 'l');
  expect((await counts()).get('not-offered rpop')).toBe(300);
  await expect
    .poll(async () => JSON.parse(await page('/v1/refusals')).refusals, POLL_TIMEOUT)
    .toContainEqual(expect.objectContaining({ command: 'llen', clients: ['pod-299 at 127.0.0.1'] }));
});
