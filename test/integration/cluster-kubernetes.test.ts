/**
 * Real daemons under load, with the real API server of Kubernetes as their registry and the chart's rights. All
 * clusters share one namespace.
 * @module-tag slow
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { henge } from '../../rig/command.js';
import { Henge } from '../../src/client/index.js';
import type { RecordKey } from '../../src/cluster/index.js';
import { TestCluster } from '../support/cluster.js';
import { LONG_REVISION } from '../support/etcd.js';
import { chartRules, hasKubernetes, START_MS_MAX, TestKubernetes } from '../support/kubernetes.js';
import { SteadyLoad } from '../support/steady-load.js';

const KEYS = Array.from({ length: 200 }, (_, index) => `key-${index}`);
const POLL_TIMEOUT = { timeout: 60_000, interval: 100 };
const LEASE_MS = 3_000;
const ODD_NAME = 'Node_4.eu';

let kubernetes: TestKubernetes;
let command: readonly string[];

function start(name: string, ...words: readonly string[]): Promise<TestCluster> {
  const places = Object.fromEntries([...'abc', ODD_NAME].map((node) => [node, { command }]));
  return TestCluster.startIn(places, 'abc', `--registry=kubernetes:${name}`, '--rf=2', ...words);
}

async function loaded(client: Henge): Promise<SteadyLoad & AsyncDisposable> {
  const load = new SteadyLoad(client, KEYS, 'quorum');
  await load.goesOn(KEYS.length);
  return Object.assign(load, { [Symbol.asyncDispose]: () => load.stop() });
}

/** Resolves when exactly these members are `in` and no change is under way. */
function becomes(client: Henge, names: readonly string[]): Promise<void> {
  const states = async () => {
    const { members, next } = await client.topology();
    return next ? [] : members.map(({ name, state }) => `${name} ${state}`).sort();
  };
  return expect.poll(states, POLL_TIMEOUT).toEqual(names.map((name) => `${name} in`).sort());
}

const coordinatorOf = async (cluster: TestCluster): Promise<string> =>
  ((await cluster.record('coordinator')) as { readonly name: string } | undefined)?.name ?? '';

describe.runIf(hasKubernetes)('a cluster with its registry in Kubernetes', { timeout: 2 * START_MS_MAX }, () => {
  beforeAll(async () => {
    kubernetes = await TestKubernetes.start(LONG_REVISION);
    const variables = await kubernetes.account('shop', chartRules());
    for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
    command = ['env', ...Object.entries(variables).map(([name, value]) => `${name}=${value}`)];
  }, START_MS_MAX);
  afterAll(() => kubernetes[Symbol.asyncDispose]());

  test('joins, drains, restarts, fails over and restores its records, and loses no write', async () => {
    // No lease lapses in this test: peers end those of killed nodes.
    await using cluster = await start('changes', '--lease-ttl=1m');
    await using client = await Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 20_000 });
    await cluster.isInSync();
    await using load = await loaded(client);

    await cluster.startNode(ODD_NAME);
    await becomes(client, [...'abc', ODD_NAME]);
    expect(await henge(['drain', 'c', '--seeds', cluster.node('a').address])).toMatchObject({ status: 0 });
    const names = [...'ab', ODD_NAME];
    await becomes(client, names);
    const whole = async () => {
      await becomes(client, names);
      const isInSync = (name: string) => cluster.node(name).metric('henge_in_sync');
      await expect.poll(() => Promise.all(names.map(isInSync)), POLL_TIMEOUT).toEqual([1, 1, 1]);
    };
    cluster.node('b').signal('SIGTERM');
    expect(await cluster.node('b').ended).toBe(0);
    await cluster.startNode('b');
    await whole();

    const config = await cluster.record('config');
    await kubernetes.request('DELETE', '/api/v1/namespaces/shop/configmaps?labelSelector=henge.dev/cluster=changes');
    const keys = ['topology', 'coordinator', ...names.flatMap((name) => [`members/${name}`, `alive/${name}`] as const)];
    for (const key of keys as RecordKey[]) {
      await expect.poll(() => cluster.record(key), POLL_TIMEOUT).toBeDefined();
    }
    expect(await cluster.record('config')).toEqual(config);
    await load.goesOn(KEYS.length);
    expect(load.failures, String(load.lastFailure)).toBe(0);

    for (const isCoordinator of [false, true]) {
      await expect.poll(() => coordinatorOf(cluster), POLL_TIMEOUT).not.toBe('');
      const coordinator = await coordinatorOf(cluster);
      const victim = names.find((name) => (name === coordinator) === isCoordinator) ?? '';
      const witness = names.find((name) => name !== victim) ?? '';
      const from = cluster.node(witness).log.length;
      cluster.node(victim).killAll();
      await cluster.topology(witness, ({ away }) => String(away) === victim, from);
      await load.goesOn(2 * KEYS.length);
      await cluster.startNode(victim);
      await whole();
    }
    await load.stop();
    expect(await load.lost()).toEqual([]);
  });

  test('serves or fences while the API server is away, evicts nobody, and then replaces a silent node', async () => {
    const ttl = `--lease-ttl=${LEASE_MS}ms`;
    const clusters = await Promise.all([start('serving', ttl), start('fencing', ttl, '--on-partition=fence')]);
    await using serving = clusters[0];
    await using fencing = clusters[1];
    await Promise.all(clusters.map((cluster) => cluster.isInSync()));
    await using served = await Henge.connect({ seeds: [...serving.seeds], deadlineMs: 20_000 });
    await using fenced = await Henge.connect({ seeds: [...fencing.seeds], deadlineMs: 500 });
    await using steady = await loaded(served);
    await using halting = await loaded(fenced);

    const outage = async () => {
      await sleep(LEASE_MS);
      // Responses from before the fence may only be read now.
      await halting.fails(8);
      const before = halting.acknowledgements;
      await Promise.all([halting.fails(16), steady.goesOn(KEYS.length)]);
      expect(halting.acknowledgements).toBe(before);
    };
    await kubernetes.freeze(outage);
    await halting.goesOn(KEYS.length);
    await kubernetes.restart(outage);
    await halting.goesOn(KEYS.length);
    await sleep(LEASE_MS);
    expect(steady.failures, String(steady.lastFailure)).toBe(0);
    expect(serving.changes('a')).toEqual([]);
    expect(fencing.changes('a')).toEqual([]);

    const replaceCoordinator = async (cluster: TestCluster, load: SteadyLoad) => {
      const victim = await coordinatorOf(cluster);
      await cluster.node(victim).freeze();
      await cluster.topology(victim === 'a' ? 'b' : 'a', ({ away }) => String(away) === victim);
      await load.goesOn(2 * KEYS.length);
      cluster.node(victim).signalAll('SIGCONT');
      await load.stop();
    };
    await Promise.all([replaceCoordinator(serving, steady), replaceCoordinator(fencing, halting)]);
    await Promise.all([becomes(served, [...'abc']), becomes(fenced, [...'abc'])]);
    expect(await steady.lost()).toEqual([]);
    await expect.poll(() => halting.lost().catch(String), POLL_TIMEOUT).toEqual([]);
  });
});
