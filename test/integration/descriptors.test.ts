/** A node whose clients want more file descriptors than it has. */
// @module-tag slow
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { connect, type NetConnectOpts, type Socket } from 'node:net';
import { expect, test } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { isInstalled } from '../../rig/process.js';
import { Henge } from '../../src/client/index.js';
import { TestCluster } from '../support/cluster.js';
import { TestDaemon } from '../support/daemon.js';
import { skipWithout } from '../support/io-uring.js';

const LIMIT = 128;
const LONG_TIMEOUT = { timeout: 60_000 };
const SLOW = { timeout: 120_000 };
const NO_PRLIMIT = [!isInstalled('prlimit'), 'prlimit is not installed (util-linux)'] as const;

function limit(pid: number | undefined, files = LIMIT): void {
  execFileSync('prlimit', [`--pid=${pid}`, `--nofile=${files}:`]);
}

const targetOf = (address: string): NetConnectOpts => ({ host: '127.0.0.1', port: Number(address.split(':').at(-1)) });

/** An application's pool: it sends `greeting` on each connection, and replaces those that end. */
function pool(target: NetConnectOpts, size: number, greeting = '') {
  const sockets = new Set<Socket>();
  const replies: string[] = [];
  let isOver = false;
  const open = (): void => {
    if (isOver) return;
    const socket = connect(target).on('error', () => {});
    sockets.add(socket);
    socket.on('data', (reply) => replies.push(String(reply))).write(greeting);
    socket.on('close', () => sockets.delete(socket) && setTimeout(open, 500));
  };
  for (let i = 0; i < size; i++) open();
  return {
    replies,
    [Symbol.dispose]() {
      isOver = true;
      for (const socket of sockets) socket.destroy();
    },
  };
}

test.for(['io_uring', 'epoll'] as const)('clients are refused and nodes connect, by %s', SLOW, async (io, context) => {
  context.skip(...NO_PRLIMIT);
  skipWithout(io, context);
  await using cluster = await TestCluster.start('ab', '--rf=2', '--workers=1', '--redis=127.0.0.1:0', `--io=${io}`);
  const a = cluster.node('a');
  await using client = await Henge.connect({ seeds: [...cluster.seeds] });
  const isCopied = (): Promise<boolean> =>
    Promise.all([...'abcdefghijklmnop'].map((key) => client.set(key, 'value', { ack: 'all' }))).then(
      () => true,
      () => false,
    );
  await expect.poll(isCopied, LONG_TIMEOUT).toBe(true);
  // Clients have every descriptor below the new limit already.
  using redis = pool(targetOf(a.redis), LIMIT + 10, 'PING\r\n');
  await expect.poll(() => redis.replies.length, LONG_TIMEOUT).toBe(LIMIT + 10);
  limit(a.workerPids[0]);

  await expect.poll(() => redis.replies, LONG_TIMEOUT).toContain('-ERR max number of clients reached\r\n');
  const refusal = () => Henge.connect({ seeds: a.address, connectDeadlineMs: 1_000 }).then((it) => it.close(), String);
  await expect.poll(refusal, LONG_TIMEOUT).toMatch('out of file descriptors');
  expect((await a.event('out-of-descriptors')).msg).toMatch(/only 128 open files.*LimitNOFILE/);
  await expect.poll(() => a.metric('henge_connections_rejected_total'), LONG_TIMEOUT).toBeGreaterThan(0);

  using _silent = pool(targetOf(a.address), 50);
  const b = cluster.node('b');
  const lines = b.log.length;
  process.kill(b.workerPids[0] as number, 'SIGKILL');
  await b.event('worker-ready', lines);
  await expect.poll(isCopied, LONG_TIMEOUT).toBe(true);
  expect(a.log.filter(({ event }) => event === 'out-of-descriptors')).toHaveLength(1);
});

test('the HTTP port and the Unix socket leave descriptors for the node itself', SLOW, async (context) => {
  context.skip(...NO_PRLIMIT);
  using folder = scratch();
  const path = `${folder.path}/socket`;
  await using node = await TestDaemon.start(folder.path, '--workers=1', `--unix=${path}`);
  const refusals = () => node.metric('henge_out_of_descriptors_total').catch(() => 0);
  limit(node.workerPids[0]);
  {
    using _local = pool({ path }, LIMIT);
    await expect.poll(refusals, LONG_TIMEOUT).toBeGreaterThan(0);
  }

  limit(node.child.pid);
  const lines = node.log.length;
  using _idle = pool(targetOf(node.http), LIMIT);
  expect((await node.event('out-of-descriptors', lines)).pid).toBe(node.child.pid);
  // A new worker takes descriptors of the primary process.
  process.kill(node.workerPids[0] as number, 'SIGKILL');
  await node.event('worker-ready', lines);
  expect((await fetch(`${node.http}/livez`)).status).toBe(200);
});

test('a worker without any descriptor says so, and accepts again when it has some', SLOW, async (context) => {
  context.skip(...NO_PRLIMIT);
  using folder = scratch();
  await using node = await TestDaemon.start(folder.path, '--workers=1', '--redis=127.0.0.1:0');
  limit(node.workerPids[0], 8);
  const socket = connect(targetOf(node.redis));
  socket.write('PING\r\n');
  // A listener that did not pause would try thousands of times.
  expect((await node.event('out-of-descriptors')).refusals).toBeLessThan(100);

  limit(node.workerPids[0]);
  expect(String(await once(socket, 'data'))).toBe('+PONG\r\n');
  socket.destroy();
});
