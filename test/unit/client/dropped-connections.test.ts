/** Connections that die without notice, and nodes that only look like that. All calls have the default deadline. */
import { afterEach, describe, expect, it } from 'vitest';
import { FaultProxy } from '../../../rig/network/index.js';
import type { ConnectOptions, Henge } from '../../../src/index.js';
import { Opcode } from '../../../src/protocol/index.js';
import { ReferenceCluster } from '../../support/client-cluster.js';
import { errorOf, PORT } from '../../support/client-server.js';
import { clientThrough } from '../../support/outside.js';
import { pass, until, useSteadyTime } from '../../support/steady-time.js';

useSteadyTime();

let cluster: ReferenceCluster;
let proxies: FaultProxy[];
let client: Henge;

const connections = (): number => proxies.reduce((sum, proxy) => sum + proxy.connections, 0);

async function begin(nodes: number, rf: number, options: ConnectOptions = {}): Promise<void> {
  cluster = await ReferenceCluster.start(nodes, PORT, { rf });
  proxies = await Promise.all(cluster.seeds.map((seed) => FaultProxy.open(seed)));
  client = clientThrough(proxies, options);
  await client.set('key', 'value');
  await until(() => cluster.servers.every((server) => server.count(Opcode.SUBSCRIBE) > 0));
  await pass(20);
}

afterEach(async () => {
  await client.close();
  for (const proxy of proxies) proxy[Symbol.dispose]();
  await cluster.stop();
});

describe('after the network forgot all connections', () => {
  it.each([
    [1, 1, 'primary'],
    [3, 2, 'primary'],
    [3, 3, 'primary'],
    [5, 3, 'nearest'],
    [5, 5, 'primary'],
    [3, 3, 'quorum'],
  ] as const)('a read succeeds with %i nodes, %i copies, at %s', async (nodes, rf, read) => {
    await begin(nodes, rf, { read });
    for (const proxy of proxies) proxy.forget();
    expect(await client.get('key')).toBe('value');
  });

  it('reads succeed each time that it happens', async () => {
    await begin(1, 1);
    for (let round = 0; round < 3; round++) {
      for (const proxy of proxies) proxy.forget();
      expect(await client.get('key')).toBe('value');
      await pass(20);
    }
    expect(connections()).toBe(4);
  });

  it.each([1, 3])('a write that ran is not repeated, and a read beside it succeeds, with %i nodes', async (nodes) => {
    await begin(nodes, nodes);
    for (const proxy of proxies) proxy.forget('requests');
    const writes = Array.from({ length: 20 }, (_, index) => errorOf(client.increment(`count:${index}`)));
    expect(await client.get('key')).toBe('value');
    for (const error of await Promise.all(writes)) expect(error.maybeApplied).toBe(true);
    expect(await client.get('count:0')).toBe(1);
    expect(cluster.servers.reduce((sum, server) => sum + server.count(Opcode.INCREMENT), 0)).toBe(20);
  });

  it('a read succeeds although a write with a long deadline has waited for longer than the read would', async () => {
    await begin(1, 1);
    for (const proxy of proxies) proxy.forget();
    const write = errorOf(client.set('other', 1, { deadlineMs: 20_000 }));
    await pass(1_200);
    expect(await client.get('key')).toBe('value');
    expect(await write).toMatchObject({ code: 'CONNECTION_LOST', maybeApplied: true });
  });

  it('a write that was not sent yet goes out on the new connection', async () => {
    await begin(1, 1);
    for (const proxy of proxies) proxy.forget();
    const lost = errorOf(client.set('other', 1));
    await until(() => connections() === 2);
    expect(await client.increment('count')).toBe(1);
    expect((await lost).maybeApplied).toBe(true);
  });
});

describe('a slow node', () => {
  it('responds to a write in the end, although it greets a new connection sooner', async () => {
    await begin(1, 1);
    cluster.disturb('a', ({ opcode }) => (opcode === Opcode.HELLO ? undefined : { delayMs: 600 }));
    expect(await client.increment('count')).toBe(1);
    await until(() => cluster.server('a').connections === 1);
    expect(connections()).toBe(2);
  });

  it('keeps its connection, and gets one more, however many calls wait', async () => {
    await begin(1, 1);
    cluster.disturb('a', () => ({ delayMs: 600 }));
    await Promise.all(Array.from({ length: 200 }, (_, index) => client.get(`key:${index}`)));
    expect(cluster.server('a').count(Opcode.GET)).toBe(200);
    expect(connections()).toBe(2);
  });

  it('gets few connections if it greets them all and responds on none', async () => {
    await begin(1, 1, { suspectAfterMs: 40 });
    cluster.disturb('a', ({ opcode }) => (opcode === Opcode.HELLO ? undefined : 'ignore'));
    await errorOf(client.get('key'));
    expect(connections()).toBe(1 + 4);
  });
});
