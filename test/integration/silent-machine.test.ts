/**
 * A machine stands still, with its ports open. The processes and registries are real. Leases are too long to lapse in a
 * test, so only suspicions end them.
 * @module-tag slow
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { Etcd } from '../../rig/etcd.js';
import { KeyvHenge } from '../../src/adapters/keyv.js';
import { HengeSessionStore } from '../../src/adapters/session/index.js';
import { Henge } from '../../src/client/index.js';
import { TestCluster } from '../support/cluster.js';
import { isEtcdInstalled } from '../support/etcd.js';
import { chartRules, hasKubernetes, START_MS_MAX, TestKubernetes } from '../support/kubernetes.js';

const WORDS = ['--rf=2', '--lease-ttl=1m', '--suspect-after=300ms', '--redis=127.0.0.1:0'];
const TIMEOUT = { timeout: 90_000 };
const POLL_TIMEOUT = { timeout: 30_000, interval: 100 };
const STEP_MS = 10;

type Calls = Record<string, (step: number) => Promise<unknown>>;

/** An open load. Each kind of call is made once in each step. */
function load(calls: Calls) {
  const [failures, open] = [[] as string[], [] as Promise<unknown>[]];
  let steps = 0;
  const timer = setInterval(() => {
    for (const [kind, call] of Object.entries(calls))
      open.push(call(steps).catch((error) => failures.push(`${kind} ${steps}: ${error.message}`)));
    steps++;
  }, STEP_MS);
  onTestFinished(() => clearInterval(timer));
  return async () => {
    clearInterval(timer);
    await Promise.all(open);
    return { failures, steps };
  };
}

const keysOf = (prefix: string, length: number): string[] => Array.from({ length }, (_, at) => `${prefix}${at}`);
const sumOf = (counts: readonly unknown[]): number => counts.reduce<number>((sum, one) => sum + Number(one ?? 0), 0);

async function losesItsPower(cluster: TestCluster, role: string): Promise<void> {
  await using cache = await Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 20_000 });
  const rows = keysOf('row', 3_000);
  await Promise.all(rows.map((key) => cache.set(key, 'old', { ack: 'all' })));
  await cluster.isInSync();
  const { name: coordinator } = (await cluster.record('coordinator')) as { readonly name: string };
  const victim = cluster.nodes.find(({ name }) => (name === coordinator) === (role === 'the coordinator'));
  const witness = cluster.nodes.find((node) => node !== victim);
  // Two nodes have no quorum without each other.
  const level = { ack: cluster.nodes.length > 2 ? 'quorum' : 'one' } as const;
  const stop = load({
    set: (step) => cache.set(`page${step}`, step, level),
    delete: (step) => cache.delete(`row${step}`, level),
    increment: (step) =>
      cache.increment(`count${step}`, 1, level).catch((error) => error.maybeApplied || Promise.reject(error)),
  });
  await sleep(2_000);
  await victim?.freeze();
  await cluster.topology(witness?.name as string, ({ away }) => String(away) === victim?.name);
  await sleep(500);
  const { failures, steps } = await stop();

  // Only a write that the node had replicated, and not yet answered, is in doubt: one of each kind at most.
  expect(failures.length).toBeLessThanOrEqual(2);
  const counts = await cache.getMany(keysOf('count', steps));
  expect(counts.filter((count) => count !== 1).map((count) => count ?? 1)).not.toContain(2);
  const stale = async () => (await cache.getMany(rows.slice(0, steps))).filter((value) => value === 'old').length;
  await expect.poll(stale, POLL_TIMEOUT).toBeLessThanOrEqual(level.ack === 'one' ? 1 : 0);
}

const PLOTS = [
  ['abc', 'an ordinary node'],
  ['abc', 'the coordinator'],
  ['ab', 'the coordinator'],
] as const;

describe('with a folder', TIMEOUT, () => {
  test.for(PLOTS)('writes go on in %s if %s falls silent', async ([names, role]) => {
    await using cluster = await TestCluster.start(names, ...WORDS);
    await losesItsPower(cluster, role);
  });
});

describe.runIf(isEtcdInstalled)('with etcd', TIMEOUT, () => {
  test.for(PLOTS)('writes go on in %s if %s falls silent', async ([names, role]) => {
    await using etcd = await Etcd.start();
    await using cluster = await TestCluster.start(names, `--registry=etcd:${etcd.url}`, ...WORDS);
    await losesItsPower(cluster, role);
  });
});

describe.runIf(hasKubernetes)('with Kubernetes', TIMEOUT, () => {
  let kubernetes: TestKubernetes;
  let command: readonly string[];
  beforeAll(async () => {
    kubernetes = await TestKubernetes.start();
    const variables = await kubernetes.account('shop', chartRules());
    for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
    command = ['env', ...Object.entries(variables).map(([name, value]) => `${name}=${value}`)];
  }, START_MS_MAX);
  afterAll(() => kubernetes[Symbol.asyncDispose]());

  test.for(PLOTS)('writes go on in %s if %s falls silent', async ([names, role]) => {
    const places = Object.fromEntries([...names].map((name) => [name, { command }]));
    const registry = `--registry=kubernetes:${names}${role.length}`;
    await using cluster = await TestCluster.startIn(places, names, registry, ...WORDS);
    await losesItsPower(cluster, role);
  });
});

test('needless failovers cost no increment, lock, session or Redis command', TIMEOUT, async () => {
  await using cluster = await TestCluster.start('abc', ...WORDS);
  await using cache = await Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 20_000 });
  const redis = new Redis(cluster.node('a').redisUrl);
  onTestFinished(() => redis.disconnect());
  const sessions = new HengeSessionStore(cache);
  await cluster.isInSync();
  const stop = load({
    increment: (step) => cache.increment(`count${step % 20}`),
    'increment at quorum': (step) => cache.increment(`sure${step % 20}`, 1, { ack: 'quorum' }),
    lock: (step) => cache.withLock(`lock${step}`, () => step),
    session: (step) => sessions.set(`visitor${step}`, { cookie: {}, step }),
    INCR: (step) => redis.incr(`hits${step % 20}`),
    SET: (step) => redis.set(`page${step}`, step),
  });
  for (const name of 'bca') {
    await sleep(2_000);
    const witness = name === 'a' ? 'b' : 'a';
    const from = cluster.node(witness).log.length;
    await cluster.node(name).freeze();
    await cluster.topology(witness, ({ away }) => String(away) === name, from);
    await sleep(200);
    cluster.node(name).signalAll('SIGCONT');
    await cluster.topology(witness, ({ away, returning }) => `${away}${returning}` === '', from);
    await cluster.isInSync();
  }
  const { failures, steps } = await stop();

  expect(failures).toEqual([]);
  const counts = ['count', 'sure', 'hits'].map(async (prefix) => sumOf(await cache.getMany(keysOf(prefix, 20))));
  expect(await Promise.all(counts)).toEqual([steps, steps, steps]);
  expect(await Promise.all(keysOf('visitor', steps).map((id) => sessions.get(id)))).not.toContain(null);
  expect(await redis.exists(keysOf('page', steps))).toBe(steps);
});

test("an adapter's deletes are delivered after an outage, also those of its later batches", TIMEOUT, async () => {
  await using cluster = await TestCluster.start('a', '--rf=1');
  await using cache = await Henge.connect({ seeds: [...cluster.seeds] });
  const store = new KeyvHenge(cache);
  const keys = keysOf('row', 5_000);
  await store.setMany(keys.map((key) => ({ key, value: 'old' })));
  await cluster.node('a').freeze();
  await expect(store.deleteMany(keys)).rejects.toMatchObject({ maybeApplied: true });
  await expect.poll(() => cache.metrics().lateDeletes.waiting, POLL_TIMEOUT).toBe(keys.length);
  cluster.node('a').signalAll('SIGCONT');
  await expect.poll(() => cache.metrics().lateDeletes.waiting, POLL_TIMEOUT).toBe(0);
  expect(new Set(await store.getMany(keys))).toEqual(new Set([undefined]));
});
