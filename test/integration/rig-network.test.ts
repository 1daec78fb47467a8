/**
 * The rig's hosts, with real sockets. A busy machine only makes packets later, so times are lower bounds. A path keeps
 * the order of its packets: when a later one has arrived, a missing one is lost.
 */
// @module-tag slow
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { describe, expect, onTestFinished, test } from 'vitest';
import { bothWays, type Host, Network, obstacleToShaping } from '../../rig/network/index.js';
import { ROOT } from '../../rig/paths.js';
import { Henge } from '../../src/index.js';
import { processMark } from '../../src/system/processes.js';
import { TestCluster } from '../support/cluster.js';
import { echoOn, HEADER_BYTES, PORT, type Station, stationOn } from '../support/host-sockets.js';
import { mayPartition } from '../support/network.js';

const obstacle = obstacleToShaping();
if (obstacle !== undefined) console.warn(`skipped: shaped networks, because ${obstacle}`);

const FAMILIES = [
  { family: 'IPv4', ips: ['10.0.0.1', '10.0.0.2', '10.0.0.3'], headerBytes: HEADER_BYTES },
  { family: 'IPv6', ips: ['fd00::1', 'fd00::2', 'fd00::3'], headerBytes: HEADER_BYTES + 20 },
];
const HOUR_MS = 3_600_000;

async function open(): Promise<Network> {
  const network = await Network.open();
  onTestFinished(() => network[Symbol.asyncDispose]());
  return network;
}

async function threeStations(ips: readonly string[] = []) {
  const network = await open();
  const add = async (index: number) => stationOn(await network.addHost(ips[index]));
  const [a, b, c] = await Promise.all([add(0), add(1), add(2)]);
  return { network, a, b, c };
}

async function echoAfar() {
  const network = await open();
  const [near, far] = [network.addLocalHost(), await network.addHost()];
  await echoOn(far);
  return { network, near, far };
}

const textsAt = ({ received }: Station) => received.map(({ text }) => text);
const echoed = ({ ip }: Host, bytes: Buffer, port = PORT) => {
  const socket = connect(port, ip);
  socket.on('data', () => socket.bytesRead === bytes.length && socket.end()).write(bytes);
  return buffer(socket);
};
/** Asks the routing table, and sends nothing. */
const routeTo = (ip: string, launcher: readonly string[] = []) =>
  spawnSync('env', [...launcher, 'ip', 'route', 'get', ip], { encoding: 'utf8' });

/** Resolves to the time that the datagram took. */
async function deliver(from: Station, to: Station, text: string): Promise<number> {
  const sentAtMs = performance.now();
  await from.send(to, text);
  await expect.poll(() => textsAt(to)).toContain(text);
  return (to.received.at(-1)?.atMs ?? 0) - sentAtMs;
}

describe.skipIf(!mayPartition)('a network', () => {
  test.for(FAMILIES)('cuts one direction of one pair, and counts what arrives: $family', async (given) => {
    const { network, a, b, c } = await threeStations(given.ips);
    network.cut([{ from: a, to: b }]);
    await a.send(b, 'lost');
    await Promise.all([deliver(a, c, '1'), deliver(b, a, '2'), deliver(c, b, '3')]);
    network.mend();
    await deliver(a, b, '4');

    expect(textsAt(b)).toEqual(['3', '4']);
    const paths = [{ from: a, to: b }, { from: a }, { to: a }, { from: b, to: c }];
    expect(paths.map((path) => network.deliveredBytes(path) / (given.headerBytes + 1))).toEqual([1, 2, 1, 0]);
  });

  test('blocks one port, silently or with a reset', { tags: ['smoke'] }, async () => {
    const { network, far } = await echoAfar();
    await echoOn(far, PORT + 1);
    const bytes = Buffer.from('hello');
    network.cut([{ to: far, toPort: PORT, isReset: true }]);
    await expect(echoed(far, bytes)).rejects.toMatchObject({ code: 'ECONNREFUSED' });

    network.cut([{ from: far, fromPort: PORT }]);
    const waiting = connect(PORT, far.ip);
    expect(await echoed(far, bytes, PORT + 1)).toEqual(bytes);
    expect(waiting.connecting).toBe(true);
    network.mend();
    await once(waiting.end().resume(), 'close');
  });

  test('is apart from other networks, even if they have its addresses', async () => {
    const ips = FAMILIES[0]?.ips;
    const [one, two] = await Promise.all([threeStations(ips), threeStations(ips)]);
    await Promise.all([deliver(one.a, one.b, 'one'), deliver(two.a, two.b, 'two')]);
    expect([textsAt(one.b), textsAt(two.b)]).toEqual([['one'], ['two']]);
  });

  test('gives its hosts no route to another network', async () => {
    const [one, two] = await Promise.all([echoAfar(), echoAfar()]);
    const script = `net.connect(${PORT}, '${two.far.ip}', process.exit).on('error', ({ code }) => console.log(code))`;
    expect(String(execFileSync('env', [...one.far.launcher, process.execPath, '-e', script]))).toBe('ENETUNREACH\n');
  });

  test('refuses chosen addresses beside local hosts, whose responses would leave the machine', async () => {
    const [attached, sealed] = [await open(), await open()];
    attached.addLocalHost();
    await sealed.addHost('10.0.0.1');
    await expect(attached.addHost('10.0.0.1')).rejects.toThrow('would leave the machine');
    expect(() => sealed.addLocalHost()).toThrow('would leave the machine');
  });

  test('ends the programs on its hosts, and leaves its addresses unreachable', async () => {
    const { network, far } = await echoAfar();
    const child = spawn('env', [...far.launcher, 'sh', '-c', 'echo; exec sleep 600']);
    await once(child.stdout, 'data');
    await network[Symbol.asyncDispose]();
    await expect.poll(() => child.signalCode).toBe('SIGKILL');
    expect(routeTo(far.ip).stderr).toContain('No route to host');
  });
});

describe.skipIf(obstacle !== undefined)('a shaped network', () => {
  test.for(FAMILIES)('adds up the delays of sender, pair and receiver: $family', async ({ ips, headerBytes }) => {
    const { network, a, b } = await threeStations(ips);
    await network.shape([{ from: a, to: b }, { from: a }, { to: b }], { delayMs: 100 });
    expect(await deliver(a, b, '1')).toBeGreaterThanOrEqual(300);
    expect(network.deliveredBytes({ to: b })).toBe(headerBytes + 1);
  });

  test('delays no other direction and no other pair', async () => {
    const { network, a, b, c } = await threeStations();
    await network.shape(bothWays(a), {});
    await network.shape([{ from: a, to: b }], { delayMs: HOUR_MS });
    await a.send(b, 'late');
    await Promise.all([deliver(a, c, '1'), deliver(b, a, '2'), deliver(c, b, '3')]);
    expect(textsAt(b)).toEqual(['3']);
  });

  test('keeps the order of packets when a delay ends', async () => {
    const { network, a, b } = await threeStations();
    await network.shape([{ to: b }], { delayMs: 500 });
    await a.send(b, 'first');
    await network.shape([{ to: b }], {});
    await deliver(a, b, 'second');
    expect(textsAt(b)).toEqual(['first', 'second']);
  });

  test('shares a rate among connections', async () => {
    const { network, far } = await echoAfar();
    await network.shape([{ from: far }], { megabitsPerSecond: 8 });
    const [bytes, beganAtMs] = [randomBytes(400_000), performance.now()];
    const copies = await Promise.all([echoed(far, bytes), echoed(far, bytes)]);
    expect(performance.now() - beganAtMs).toBeGreaterThanOrEqual(800);
    expect(copies.map((copy) => copy.equals(bytes))).toEqual([true, true]);
  });

  test('drops what does not fit into the queue', async () => {
    const { network, a, b, c } = await threeStations();
    // A packet takes 100 ms: one is sent, and four wait.
    await network.shape([{ to: b }], { megabitsPerSecond: 0.08, queueMs: 450 });
    await network.shape([{ to: c }], {});
    const beganAtMs = performance.now();
    for (let sent = 0; sent < 50; sent++) await a.send(b, 'x'.repeat(1_000 - HEADER_BYTES));
    await deliver(a, c, 'all are queued');
    const freedPlaces = Math.ceil((performance.now() - beganAtMs) / 100);
    await network.shape([{ to: b }], {});
    await deliver(a, b, 'end');

    expect(b.received.length - 1).toBeGreaterThanOrEqual(5);
    expect(b.received.length - 1).toBeLessThanOrEqual(5 + freedPlaces);
  });

  test('loses the given share of packets', async () => {
    const { network, a, b, c } = await threeStations();
    await network.shape([{ from: a }], {});
    await network.shape([{ to: b }], { loss: 0.25 });
    for (let sent = 0; sent < 2_000; sent++) await a.send(b, 'x');
    await deliver(a, c, 'end');
    // Seven standard deviations. The router counts, because the receiver's buffer may overflow.
    expect(Math.abs(network.deliveredBytes({ to: b }) / (HEADER_BYTES + 1) - 1_500)).toBeLessThan(136);
  });

  test.for(FAMILIES)('tells a sender of the smallest MTU on its way: $family', async ({ ips }) => {
    const { network, a, b } = await threeStations(ips);
    await network.shape([{ from: a }, { to: b }], { mtu: 1_400 });
    await network.shape([{ to: b }], { mtu: 1_300 });
    await a.send(b, 'x'.repeat(1_420));
    await expect.poll(() => routeTo(b.ip, a.launcher).stdout).toContain('mtu 1300');
    await deliver(a, b, 'y'.repeat(1_420));
  });

  test('swallows large packets in a black hole, until that ends', async () => {
    const { network, a, b } = await threeStations();
    const [fitting, large] = ['x'.repeat(1_000 - HEADER_BYTES), 'x'.repeat(1_001 - HEADER_BYTES)];
    await network.shape([{ to: b }], { mtu: 1_000, isMtuBlackHole: true });
    await a.send(b, large);
    await deliver(a, b, fitting);
    expect(textsAt(b)).toEqual([fitting]);
    expect(routeTo(b.ip, a.launcher).stdout).not.toContain('mtu');
    await network.shape([{ to: b }], {});
    await deliver(a, b, large);
  });

  test('refuses values out of range', async () => {
    const network = await open();
    const paths = bothWays(await network.addHost());
    for (const wrong of [{ loss: 5 }, { delayMs: Number.NaN }, { megabitsPerSecond: 0 }, { mtu: 9_000 }]) {
      await expect(network.shape(paths, wrong)).rejects.toThrow(`${Object.keys(wrong)} must be from`);
    }
  });

  test('leaves no process, device or route when its process group is killed', async () => {
    const program = join(ROOT, 'dist-test/test/programs/network-holder.js');
    const { pid, stdout } = spawn(process.execPath, [program], {
      stdio: ['ignore', 'pipe', 'inherit'],
      detached: true,
    });
    const prefix = (JSON.parse(String(await once(stdout, 'data'))) as Host).ip.replace(/\.\d+$/, '');
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim().split(' ').map(Number);
    const traces = () => ({
      processes: children.filter(processMark).length,
      hasDevice: String(execFileSync('ip', ['link'])).includes(`${prefix}@`),
      hasRoute: String(execFileSync('ip', ['route'])).includes(`${prefix}.0/24`),
    });
    const before = traces();

    process.kill(-(pid as number), 'SIGKILL');

    expect(before).toEqual({ processes: 5, hasDevice: true, hasRoute: true });
    await expect.poll(traces).toEqual({ processes: 0, hasDevice: false, hasRoute: false });
  });

  test('carries a cluster, whose writes wait for the distant copy', { timeout: 120_000 }, async () => {
    const network = await open();
    const [app, a, b] = [network.addLocalHost(), await network.addHost(), await network.addHost()];
    await using cluster = await TestCluster.startIn({ a: { host: a }, b: { host: b } }, 'ab', '--insecure');
    await using cache = await Henge.connect({ seeds: cluster.seeds, deadlineMs: 30_000 });
    await cluster.isInSync();
    await network.shape(bothWays(a, b), { delayMs: 40, megabitsPerSecond: 50, mtu: 1_200 });
    await network.shape(bothWays(app), { loss: 0.01 });
    const replicated = () => bothWays(a, b).reduce((sum, path) => sum + network.deliveredBytes(path), 0);
    const [value, before] = [randomBytes(50_000), replicated()];

    for (const key of 'abcdefghij') {
      const beganAtMs = performance.now();
      await cache.set(key, value, { ack: 'all' });
      expect(performance.now() - beganAtMs).toBeGreaterThanOrEqual(80);
      expect(value.equals((await cache.get(key)) as Buffer)).toBe(true);
    }
    expect(replicated() - before).toBeGreaterThan(10 * value.length);
  });
});
