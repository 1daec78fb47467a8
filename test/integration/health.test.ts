/** What a node reports while it starts, hangs and returns, and how other nodes react. The daemons are real. */
// @module-tag slow
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { commandFor } from '../../rig/command.js';
import { Henge } from '../../src/client/index.js';
import { TestCluster } from '../support/cluster.js';

const TIMEOUT_MS = 120_000;
/** How long a failover takes is tested with a fake clock, in test/unit/cluster/control.test.ts. */
const WAIT_TIMEOUT_MS = 60_000;

interface Readiness {
  readonly ready: boolean;
  readonly reasons: readonly string[];
  readonly warnings?: readonly string[];
}

/** Undefined if nothing listens there yet. */
async function readiness(http: string): Promise<Readiness | undefined> {
  return fetch(`${http}/readyz`).then(
    (response) => response.json() as Promise<Readiness>,
    () => undefined,
  );
}

test('a node whose only worker hangs reports it, loses its slots to others, and returns with a new worker', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await TestCluster.start('abc', '--workers=1', '--rf=3');
  const node = cluster.node('b');
  const [hung = 0] = node.workerPids;
  const coordinator = cluster.node('a').log.some(({ event }) => event === 'coordinator') ? 'a' : 'c';
  const from = cluster.node(coordinator).log.length;
  process.kill(hung, 'SIGSTOP');

  await node.event('workers-silent');
  expect(await readiness(node.http)).toMatchObject({ ready: false });
  await cluster.topology(coordinator, ({ away }) => String(away) === 'b', from);
  expect(await cluster.node(coordinator).event('failover', from)).toMatchObject({ level: 'warn', member: 'b' });
  // The new leaders take over when b's lease has ended, in about a second.
  await using client = await Henge.connect({ seeds: cluster.seeds, deadlineMs: WAIT_TIMEOUT_MS });
  for (let at = 0; at < 100; at++) await client.set(`key-${at}`, at, { ack: 'quorum' });

  expect(await node.event('worker-hung')).toMatchObject({ workerPid: hung, level: 'error' });
  await cluster.topology(coordinator, ({ away, returning }) => `${away}${returning}` === '', from);
  while ((await readiness(node.http))?.ready !== true) await sleep(50);
  expect(node.workerPids).toHaveLength(2);
});

test('a node that was paused as a whole returns by itself, with the same workers', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await TestCluster.start('abc', '--workers=2');
  const node = cluster.node('b');
  const from = node.log.length;
  node.signalAll('SIGSTOP');
  await cluster.topology('a', ({ away }) => String(away) === 'b');
  // Longer than a worker may be silent before it is replaced.
  await sleep(6_000);
  node.signalAll('SIGCONT');

  await cluster.topology('a', ({ away, returning }) => `${away}${returning}` === '', cluster.node('a').log.length);
  while ((await readiness(node.http))?.ready !== true) await sleep(50);
  expect(node.log.slice(from).filter(({ event }) => event === 'worker-hung' || event === 'worker-died')).toEqual([]);
});

test('henge status succeeds only when every node serves, and names the reason of one that does not', {
  tags: ['smoke'],
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await TestCluster.start('ab', '--workers=1');
  const status = commandFor(cluster.node('a').address);
  expect(await status('status')).toMatchObject({ status: 0, stderr: '' });

  const orphaned = cluster.node('b');
  orphaned.signal('SIGKILL');
  await orphaned.event('orphaned');
  const { status: exit, stdout, stderr } = await status('status');
  orphaned.killAll();
  expect(exit).toBe(1);
  expect(stdout).toContain('b: the primary process is gone: its workers serve on');
  expect(stderr).toContain('b: the primary process is gone');
  expect(stdout).toMatch(/^b .* orphaned /m);
  expect(stdout + stderr).not.toMatch(/not serving/i);
});

test('a node that others cannot reach does not join: henge status names it, and calls and other changes go on', {
  timeout: TIMEOUT_MS,
}, async () => {
  const places = { c: { words: ['--advertise=127.0.0.1:1'] } };
  await using cluster = await TestCluster.startIn(places, 'ab', '--workers=1');
  await cluster.startNode('c');
  const told = async () => (await commandFor(cluster.node('a').address)('status')).stdout;
  const why = 'cannot reach c at 127.0.0.1:1: connection refused';
  await expect.poll(told, { timeout: WAIT_TIMEOUT_MS }).toContain(why);

  await using client = await Henge.connect({ seeds: [cluster.node('a').address] });
  await client.setMany([...'xyz'].map((key) => [key, 1] as const));
  const found = [];
  for await (const key of client.scan()) found.push(String(key));
  expect(found.sort()).toEqual([...'xyz']);
  expect(await client.clear()).toBe(3);

  const from = cluster.node('a').log.length;
  await cluster.startNode('d');
  expect(await cluster.node('a').event('member-joined', from)).toMatchObject({ member: 'd' });
});
