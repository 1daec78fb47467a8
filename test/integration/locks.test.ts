/** Locks on real nodes: a single default one, one with users, and three of which some die. */
// @module-tag slow
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { commandFor } from '../../rig/command.js';
import { scratch } from '../../rig/folders.js';
import { MAIN } from '../../rig/paths.js';
import { type ConnectOptions, Henge } from '../../src/client/index.js';
import { lockKeyOf } from '../../src/client/locks/store.js';
import { RequestRouter } from '../../src/client/routing/request-router.js';
import { userWith, writeUsers } from '../../src/daemon/index.js';
import { type HeldLock, HengeError } from '../../src/index.js';
import { Opcode } from '../../src/protocol/index.js';
import { slotOf } from '../../src/ring/index.js';
import { TestCluster } from '../support/cluster.js';
import { TestDaemon } from '../support/daemon.js';

const LONG_TIMEOUT = { timeout: 20_000 };

async function connect(seeds: string | readonly string[], options: ConnectOptions = {}): Promise<Henge> {
  const client = await Henge.connect({ seeds, deadlineMs: 10_000, connectDeadlineMs: 20_000, ...options });
  onTestFinished(() => client.close());
  return client;
}

const hasWaiters = (client: Henge, name: string, waiting: number): Promise<void> =>
  expect.poll(() => client.lockHolder(name), { ...LONG_TIMEOUT, interval: 5 }).toMatchObject({ waiting });

describe('on a single default node', () => {
  let node: TestDaemon;
  beforeAll(async () => {
    const folder = scratch();
    node = await TestDaemon.start(folder.path, '--memory=32mb', '--workers=2');
    return async () => {
      await node[Symbol.asyncDispose]();
      folder[Symbol.dispose]();
    };
  });
  const clients = (count: number): Promise<Henge[]> =>
    Promise.all(Array.from({ length: count }, () => connect(node.address)));
  const pair = () => clients(2) as Promise<[Henge, Henge]>;

  /** Starts `henge lock` with a shell script, which runs until it is ended. */
  function startCommand(name: string, ...words: string[]) {
    const script = 'echo $HENGE_LOCK_TOKEN; sleep 60; echo survived';
    const child = spawn(process.execPath, [MAIN, 'lock', name, '-s', node.address, ...words, '--', 'sh', '-c', script]);
    const output = { stdout: '', stderr: '' };
    for (const stream of ['stdout', 'stderr'] as const) child[stream].on('data', (text) => (output[stream] += text));
    onTestFinished(() => void (child.kill('SIGCONT') && child.kill()));
    return { child, output, closed: once(child, 'close') };
  }

  test('locks count neither as hits nor as misses', async () => {
    const [one, other] = await pair();
    const counts = () => Promise.all(['henge_hits_total', 'henge_misses_total'].map((name) => node.metric(name)));
    const before = await counts();
    await one.withLock('uncounted', () => other.lockHolder('uncounted'));
    expect(await counts()).toEqual(before);
  });

  test('a holder keeps its lock beyond the time to live, over clears and under eviction', async () => {
    const [holder, other] = await pair();
    const lock = await holder.namespace('shop').lock('kept', { ttl: '2s' });
    await other.namespace('shop').clear();
    await other.clear();
    const filler = Buffer.alloc(100_000);
    for (let at = 0; at < 800; at++) await other.set(`filler${at}`, filler);
    await expect(other.lock('shop:kept', { wait: '2200ms' })).rejects.toMatchObject({ code: 'LOCK_TIMEOUT' });
    expect(await other.lockHolder('shop:kept')).toMatchObject({ token: lock.token });
    for await (const key of other.scan()) expect(key).toMatch(/^filler/);
    expect(await lock.release()).toBe(true);
  });

  test('a hundred clients get the lock in their order, for a few requests each', { timeout: 90_000 }, async () => {
    const [holder, ...others] = (await clients(101)) as [Henge, ...Henge[]];
    const lock = await holder.lock('queue');
    const order: number[] = [];
    const waits: Promise<unknown>[] = [];
    for (const [at, client] of others.entries()) {
      waits.push(client.withLock('queue', () => order.push(at), { wait: '60s' }));
      await hasWaiters(holder, 'queue', at + 1);
    }
    using issue = vi.spyOn(RequestRouter.prototype, 'issue');
    const beganAt = performance.now();
    await lock.release();
    await Promise.all([...waits, holder.withLock('queue', () => order.push(100))]);
    expect(order).toEqual([...others.keys(), 100]);
    // Besides taking the lock, each waiter sends ten requests a second.
    expect(issue.mock.calls.length / 100).toBeLessThan(20 + (performance.now() - beganAt) / 100);
  });

  test('a waiter that gives up or dies lets those behind it through', { tags: ['smoke'] }, async () => {
    const [holder, other] = await pair();
    const lock = await holder.lock('dead');
    await expect(other.lock('dead', { wait: 50 })).rejects.toMatchObject({ code: 'LOCK_TIMEOUT' });
    await hasWaiters(holder, 'dead', 0);
    const { child, closed } = startCommand('dead');
    await hasWaiters(holder, 'dead', 1);
    child.kill('SIGKILL');
    await closed;
    await lock.release();
    expect(await other.withLock('dead', ({ token }) => token > lock.token, { wait: '10s' })).toBe(true);
  });

  test.for(['plain', 'empty{}braces'])('no caller overtakes a waiter at the free lock %s', async (name) => {
    const [holder, waiter] = await pair();
    const lock = await holder.lock(name);
    const waiting = waiter.lock(name);
    await hasWaiters(holder, name, 1);
    await lock.release();
    await expect(holder.lock(name, { wait: 0 })).rejects.toMatchObject({ code: 'LOCK_TIMEOUT' });
    expect(await (await waiting).release()).toBe(true);
  });

  test('an acquisition whose response is lost is found out, or else released', async () => {
    const [client, other] = await pair();
    const { issue } = RequestRouter.prototype;
    let losses = 0;
    using spy = vi.spyOn(RequestRouter.prototype, 'issue').mockImplementation(function (this: RequestRouter, draft) {
      const isWrite = draft.opcode === Opcode.LOCK || draft.opcode === Opcode.SET;
      const isLost = isWrite && draft.key === lockKeyOf('doubt') && losses-- > 0;
      const lost = new HengeError('CONNECTION_LOST', 'lost', { maybeApplied: true });
      return issue.call(this, draft).then((result) => (isLost ? Promise.reject(lost) : result));
    });
    // With one node, a client whose connection has just broken has no other.
    using _cutOff = vi.spyOn(RequestRouter.prototype, 'isCutOff', 'get').mockReturnValue(true);
    for (const wait of ['10s', 0] as const) {
      losses = 1;
      expect(await client.withLock('doubt', () => 'held', { ttl: '1h', wait })).toBe('held');
    }
    losses = 2;
    await expect(client.lock('doubt', { ttl: '1h', wait: 0 })).rejects.toMatchObject({ code: 'CONNECTION_LOST' });
    expect(await other.withLock('doubt', () => 'free', { wait: '10s' })).toBe('free');
    expect(spy).toHaveBeenCalled();
  });

  test('an acquisition whose response is lost has its lock, although others have queued meanwhile', async () => {
    const [client, other] = await pair();
    const { issue } = RequestRouter.prototype;
    let locks = 0;
    let queued: Promise<string> | undefined;
    using _spy = vi.spyOn(RequestRouter.prototype, 'issue').mockImplementation(async function (
      this: RequestRouter,
      draft,
    ) {
      const isFirst = draft.opcode === Opcode.LOCK && locks++ === 0;
      const result = await issue.call(this, draft);
      if (!isFirst) return result;
      queued = other.withLock('queued', () => 'next', { wait: '10s' });
      await hasWaiters(other, 'queued', 1);
      throw new HengeError('NOT_ENOUGH_REPLICAS', 'unconfirmed', { maybeApplied: true });
    });
    expect(await client.withLock('queued', () => 'held', { ttl: '1h', wait: '5s' })).toBe('held');
    expect(await queued).toBe('next');
  });

  test('closing a client releases its locks, but that of a callback only when the callback ends', async () => {
    const [holder, other] = await pair();
    await holder.lock('handle', { ttl: '1h' });
    const work = async ({ signal, token }: HeldLock): Promise<string> => {
      await holder.close();
      expect(signal.reason).toMatchObject({ code: 'CLOSED' });
      await other.lock('handle', { wait: '5s' });
      // Longer than the lock lasts without a renewal.
      await expect(other.lock('callback', { wait: '3500ms' })).rejects.toMatchObject({ code: 'LOCK_TIMEOUT' });
      expect(await other.lockHolder('callback')).toMatchObject({ token });
      return 'done';
    };
    expect(await holder.withLock('callback', work, { ttl: '3s' })).toBe('done');
    expect(await other.lockHolder('callback')).toBeUndefined();
    await expect.poll(() => holder.metrics().connections).toBe(0);
  });

  test('a paused holder loses its lock to a greater token, and ends its command when it goes on', async () => {
    const other = await connect(node.address);
    const { child, output, closed } = startCommand('paused', '--ttl=1s');
    await once(child.stdout, 'data');
    child.kill('SIGSTOP');
    const lock = await other.lock('paused');
    child.kill('SIGCONT');
    expect(await closed).toEqual([1, null]);
    expect(output).toMatchObject({
      stdout: expect.stringMatching(/^\w{28}\n$/),
      stderr: expect.stringMatching(/renewed/),
    });
    expect(lock.token > output.stdout.trim()).toBe(true);
    expect(await lock.release()).toBe(true);
  });

  test('the command shows the holder, passes signals and statuses on, and releases', { tags: ['smoke'] }, async () => {
    const henge = commandFor(node.address);
    const { child, output, closed } = startCommand('shown');
    await once(child.stdout, 'data');
    const [shown, busy] = await Promise.all([
      henge('lock', 'shown', '--json'),
      henge('lock', 'shown', '--wait=0', '--', 'echo', 'ran'),
    ]);
    expect(JSON.parse(shown.stdout)).toMatchObject({ token: output.stdout.trim(), pid: child.pid });
    expect(busy).toMatchObject({ status: 1, stdout: '', stderr: expect.stringContaining('not free') });
    child.kill('SIGTERM');
    expect(await closed).toEqual([143, null]);
    const finished = await Promise.all([
      henge('lock', 'shown'),
      henge('lock', 'status', '--', 'sh', '-c', 'exit 7'),
      henge('lock', 'missing', '--', './no-such-program'),
      henge('lock', 'short', '--ttl=5ms', '--', 'true'),
    ]);
    expect(finished.map(({ status }) => status)).toEqual([1, 7, 127, 2]);
    expect(finished[0]?.stderr).toContain('is free');
  });

  test('the command line must have -- and a command behind it', async () => {
    const wrong = [['echo', '-q', 'hi'], ['echo', '--', 'hi'], ['--'], ['--', '']];
    const ended = await Promise.all(wrong.map((words) => commandFor(node.address)('lock', 'usage', ...words)));
    for (const result of ended) expect(result).toMatchObject({ status: 2, stdout: '' });
    const right = await commandFor(node.address)('lock', 'usage', '--wait=Infinity', '--', 'echo', '-q', 'hi');
    expect(right).toMatchObject({ status: 0, stdout: '-q hi\n' });
  });

  test('a command and its children end when henge lock is killed, even if they ignore SIGTERM', async () => {
    // A SIGINT comes back only after the watchdog has learned of the command.
    const stubborn = `(trap '' TERM; kill -INT $PPID; exec sleep 100)`;
    const script = `trap 'echo asked' TERM; trap 'echo ready' INT; ${stubborn} & wait; wait; wait`;
    const words = ['lock', 'killed', '-s', node.address, '--ttl=5s', '--', 'sh', '-c', script];
    const child = spawn(process.execPath, [MAIN, ...words]);
    await once(child.stdout, 'readable');
    child.kill('SIGKILL');
    // The output ends with the last process that has it.
    expect(await text(child.stdout)).toBe('ready\nasked\n');
  });

  test('a signal in the first moment of a command is passed on, and the lock is released', async () => {
    const words = ['lock', 'early', '-s', node.address, '--', 'sh', '-c', 'kill -TERM $PPID; exec sleep 100'];
    // The command often runs before its parent goes on.
    for (let round = 0; round < 5; round++)
      expect(await once(spawn(process.execPath, [MAIN, ...words]), 'exit')).toEqual([143, null]);
    expect(await (await connect(node.address)).lockHolder('early')).toBeUndefined();
  });

  test('a signal during the wait or at the grant leaves neither a holder nor a waiter', async () => {
    const other = await connect(node.address);
    const start = () => spawn(process.execPath, [MAIN, 'lock', 'grant', '-s', node.address, '--', 'sleep', '100']);
    const ends = async (child: ReturnType<typeof start>) => {
      child.kill('SIGTERM');
      expect(await once(child, 'exit')).toEqual([143, null]);
    };
    for (let round = 0; round < 3; round++) {
      const child = start();
      while ((await other.lockHolder('grant')) === undefined);
      await ends(child);
      expect(await other.lockHolder('grant')).toBeUndefined();
    }

    await using _held = await other.lock('grant');
    const waiter = start();
    await expect.poll(() => other.lockHolder('grant'), LONG_TIMEOUT).toMatchObject({ waiting: 1 });
    await ends(waiter);
    expect(await other.lockHolder('grant')).toMatchObject({ waiting: 0 });
  });

  test("after a signal, the lock is kept until the command's children have ended", async () => {
    const other = await connect(node.address);
    // The child ignores SIGTERM, and runs until its standard input ends.
    const script = `sh -c 'trap "" TERM; echo ready; cat'; true`;
    const child = spawn(process.execPath, [MAIN, 'lock', 'group', '-s', node.address, '--', 'sh', '-c', script]);
    onTestFinished(() => void child.stdin.destroy());
    const exited = once(child, 'exit');
    await once(child.stdout, 'data');
    child.kill('SIGTERM');
    await expect(other.lock('group', { wait: 700 })).rejects.toMatchObject({ code: 'LOCK_TIMEOUT' });
    child.stdin.end();
    expect(await exited).toEqual([143, null]);
    expect(await other.lockHolder('group')).toBeUndefined();
  });
});

test('a single node that dies ends its locks before it is back without them', async () => {
  await using cluster = await TestCluster.start('a');
  const holder = await connect(cluster.seeds);
  const lock = await holder.lock('job', { ttl: '1h' });
  await cluster.node('a')[Symbol.asyncDispose]();
  await cluster.startNode('a');
  expect(lock.signal.reason).toMatchObject({ code: 'LOCK_LOST' });
  const other = await connect(cluster.seeds);
  expect(await other.withLock('job', ({ token }) => token > lock.token)).toBe(true);
});

test('a user locks names behind its prefixes, if it may write', async () => {
  const password = 'a password that is long enough';
  using folder = scratch();
  writeUsers(`${folder.path}/users.json`, {
    ada: userWith(password, { roles: ['read', 'write'], prefixes: ['ada:'] }),
    reader: userWith(password, { roles: ['read'], prefixes: ['ada:'] }),
  });
  await using node = await TestDaemon.start(folder.path, `--users=${folder.path}/users.json`);
  const as = (user: string) => connect(node.address, { user, password });
  const [ada, second, reader] = await Promise.all([as('ada'), as('ada'), as('reader')]);
  const lock = await ada.lock('ada:job');
  const waiting = second.namespace('ada').withLock('job', () => 'held');
  await hasWaiters(reader, 'ada:job', 1);
  await expect(ada.lock('bob:job')).rejects.toMatchObject({ code: 'REFUSED' });
  await expect(reader.lock('ada:other')).rejects.toMatchObject({ code: 'REFUSED' });
  await lock.release();
  expect(await waiting).toBe('held');
});

test('a lock outlasts the death of its leader, and is lost with its quorum', { timeout: 90_000 }, async () => {
  await using cluster = await TestCluster.start('abc', '--rf=3');
  await cluster.isInSync();
  const options = { deadlineMs: 1_000 };
  const [holder, other] = await Promise.all([connect(cluster.seeds, options), connect(cluster.seeds, options)]);
  using issue = vi.spyOn(RequestRouter.prototype, 'issue');
  const first = await holder.lock('job');
  const leader = (issue.mock.contexts[0] as RequestRouter).leaderOf(lockKeyOf('job')) as string;
  const waiting = other.lock('job', { ttl: '2s', wait: '60s' });
  await hasWaiters(holder, 'job', 1);

  cluster.node(leader).killAll();
  // This lock has the same slot, so it waits for the failover.
  await holder.withLock(`other{${slotOf('job')}}`, () => undefined);
  expect(await holder.lockHolder('job')).toMatchObject({ token: first.token });
  expect(await first.release()).toBe(true);
  const second = await waiting;
  expect(second.token > first.token).toBe(true);

  cluster.node(leader === 'a' ? 'b' : 'a').killAll();
  await expect.poll(() => second.signal.reason, LONG_TIMEOUT).toMatchObject({ code: 'LOCK_LOST' });
  await expect(holder.lock('job', { wait: '1s' })).rejects.toMatchObject({ retryable: true });
});
