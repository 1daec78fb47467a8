/** The rig's TCP proxy between real sockets. The tests run its timers themselves. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { buffer, text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { FaultProxy, type ProxyOptions } from '../../../rig/network/proxy.js';
import { endpointOf } from '../../../src/client/base/address.js';

const POLL_TIMEOUT = { timeout: 30_000, interval: 5 };

function kept(socket: Socket): Socket {
  onTestFinished(() => void socket.destroy());
  return socket.on('error', () => {});
}

const dial = ({ address }: FaultProxy) => kept(connect(endpointOf(address)));
const closed = (socket: Socket) => new Promise((resolve) => socket.resume().on('close', resolve));

async function listen(serve?: (socket: Socket) => void) {
  const listener = createServer(serve).listen(0, '127.0.0.1');
  onTestFinished(() => void listener.close());
  await once(listener, 'listening');
  return { listener, address: `127.0.0.1:${(listener.address() as AddressInfo).port}` };
}

/** A proxy with one connection. `pair` makes further ones. */
async function begin(options?: ProxyOptions) {
  const { listener, address } = await listen();
  const proxy = await FaultProxy.open(address, options);
  onTestFinished(() => proxy[Symbol.dispose]());
  const pair = async () => ({ client: dial(proxy), server: kept((await once(listener, 'connection'))[0]) });
  return { proxy, pair, ...(await pair()) };
}

async function expectToCarry(from: Socket, to: Socket): Promise<void> {
  from.write('hello');
  expect(String(await once(to, 'data'))).toBe('hello');
}

test('gives connections to its targets in turn, and follows a change of them', async () => {
  const named = async (name: string) => (await listen((socket) => socket.end(name))).address;
  using proxy = await FaultProxy.open([await named('a'), await named('b')]);
  const ask = () => text(dial(proxy));
  expect([await ask(), await ask(), await ask()]).toEqual(['a', 'b', 'a']);
  proxy.target = await named('c');
  expect([await ask(), proxy.connections]).toEqual(['c', 4]);
});

test('stays silent without a target', async () => {
  using proxy = await FaultProxy.open([]);
  const client = dial(proxy).resume();
  await expect.poll(() => proxy.connections, POLL_TIMEOUT).toBe(1);
  await sleep(50);
  expect([client.readyState, client.bytesRead]).toEqual(['open', 0]);
});

test('a cut breaks open connections and new ones, until it is mended', async () => {
  const { proxy, pair, client, server } = await begin();
  proxy.cut();
  await Promise.all([client, server, dial(proxy)].map(closed));
  proxy.mend();
  const next = await pair();
  await expectToCarry(next.client, next.server);
});

test('a disconnect breaks only open connections', async () => {
  const { proxy, pair, client, server } = await begin();
  proxy.disconnect();
  await Promise.all([client, server].map(closed));
  const next = await pair();
  await expectToCarry(next.client, next.server);
});

test.for(['nothing', 'requests'] as const)('a forgotten connection carries %s, and hides its end', async (carries) => {
  const { proxy, pair, client, server } = await begin();
  proxy.forget(carries);
  client.resume().write('request');
  server.resume().write('response');
  const next = await pair();
  await expectToCarry(next.server, next.client);
  await closed(client.end());
  await expectToCarry(next.client, next.server);
  expect([server.bytesRead, client.bytesRead, server.readyState]).toEqual([carries === 'nothing' ? 0 : 7, 0, 'open']);
});

test('delays one direction, and keeps the order when the delay ends', async () => {
  const timers: [run: () => void, delayMs: number][] = [];
  const { proxy, client, server } = await begin({ timer: (...timer) => timers.push(timer) });
  proxy.delayMs.response = 70;
  server.write('first ');
  await expect.poll(() => timers.map(([, delayMs]) => delayMs), POLL_TIMEOUT).toEqual([70]);
  await expectToCarry(client, server);
  proxy.delayMs.response = 0;
  await closed(server.end('second'));
  expect(client.bytesRead).toBe(0);
  timers[0]?.[0]();
  expect(await text(client)).toBe('first second');
});

test('a round trip takes both delays', async () => {
  const { client, server } = await begin({ delayMs: 50 });
  server.pipe(server);
  const beganAtMs = performance.now();
  await expectToCarry(client, client);
  // Timers read a coarse clock.
  expect(performance.now() - beganAtMs).toBeGreaterThan(95);
});

test('a filter drops a chunk, or holds it with all that follows', async () => {
  const { proxy, client, server } = await begin();
  const seen: string[] = [];
  for (const verdict of ['drop', 'hold', 'pass'] as const) {
    proxy.filter = ({ bytes, direction, connection }) => {
      seen.push(`${connection} ${direction} ${bytes}`);
      return verdict;
    };
    client.write(verdict);
    await expect.poll(() => seen, POLL_TIMEOUT).toContain(`0 request ${verdict}`);
  }
  await closed(client.end());
  expect([proxy.held, server.bytesRead]).toEqual([1, 0]);
  proxy.release();
  expect(await text(server)).toBe('holdpass');
});

test('stops reading while its queue is full, and loses nothing', async () => {
  const { proxy, client, server } = await begin();
  let readBytes = 0;
  proxy.filter = ({ bytes }) => {
    readBytes += bytes.length;
    return readBytes === bytes.length ? 'hold' : 'pass';
  };
  const sent = randomBytes(24 * 2 ** 20);
  client.end(sent);
  await expect.poll(() => readBytes, POLL_TIMEOUT).toBeGreaterThan(16 * 2 ** 20);
  await sleep(50);
  expect(readBytes).toBeLessThan(17 * 2 ** 20);
  proxy.release();
  expect((await buffer(server)).equals(sent)).toBe(true);
});
