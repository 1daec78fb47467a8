/** A client reaches nodes through mapped ports (docker -p, a port-forward), and not at the addresses they advertise. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { beforeAll, expect, test, vi } from 'vitest';
import { endpointOf } from '../../src/client/address.js';
import type { Dial } from '../../src/client/node/secure.js';
import { Fleet } from '../../src/client/routes/fleet.js';
import { type ConnectOptions, Henge } from '../../src/index.js';
import { henge } from '../support/command.js';
import { FixedCluster, freeAddress } from '../support/fixed-cluster.js';
import { TODAY } from '../support/releases/builds.js';

const ENTRIES = Array.from({ length: 60 }, (_, index) => [`k${index}`, index] as const);
const SOON = { timeout: 30_000, interval: 50 };

let cluster: FixedCluster;
beforeAll(async () => {
  cluster = await FixedCluster.start(TODAY, 'abc');
  return () => cluster[Symbol.asyncDispose]();
});

/** Forwards connections to the targets in turn. Without a target, it accepts them and stays silent. */
async function forward(targets: readonly string[], port = 0) {
  const sockets = new Set<Socket>();
  let turn = 0;
  const server = createServer((near) => {
    sockets.add(near.on('error', () => undefined));
    const target = targets[turn++ % targets.length];
    if (target === undefined) return;
    const far = connect(endpointOf(target)).on('error', () => undefined);
    near.on('close', () => far.destroy()).pipe(far);
    far.on('close', () => near.destroy()).pipe(near);
  });
  await once(server.listen(port, '127.0.0.1'), 'listening');
  const cut = (): void => {
    for (const socket of sockets) socket.destroy();
  };
  const close = (): void => {
    server.close();
    cut();
  };
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, cut, [Symbol.dispose]: close };
}

/** A client whose connections to the nodes' own ports end up at `instead`. */
function outside(instead: string, options: ConnectOptions): Henge {
  return new Henge({ deadlineMs: 10_000, ...options }, (settings, events) => {
    const dial: Dial = (to) => {
      const isInside = 'port' in to && cluster.seeds.includes(`${to.host}:${to.port}`);
      return settings.dial(isInside ? { ...to, ...endpointOf(instead) } : to);
    };
    return new Fleet({ ...settings, dial }, events, () => Math.floor(performance.now()), Math.random);
  });
}

async function servesAll(client: Henge): Promise<void> {
  await vi.waitFor(async () => expect(await client.health()).toEqual({ ok: true, problems: [] }), SOON);
  await client.setMany(ENTRIES);
  await vi.waitFor(() => expect(client.metrics().connections).toBe(3), SOON);
}

test.for(['refuse', 'are silent'])('seeds stay in use while the advertised addresses %s', async (how) => {
  using silent = await forward([]);
  using a = await forward([cluster.node('a').address]);
  using b = await forward([cluster.node('b').address]);
  using c = await forward([cluster.node('c').address]);
  const seeds = [a.address, b.address, c.address];
  await using client = outside(how === 'refuse' ? await freeAddress() : silent.address, { seeds });
  await servesAll(client);

  for (const broken of [[a], [b], [c], [a, b, c]]) {
    const up = vi.fn();
    client.on('up', up);
    for (const { cut } of broken) cut();
    await vi.waitFor(() => expect(up).toHaveBeenCalledTimes(broken.length), SOON);
    await servesAll(client);
  }
});

test('a seed whose port is mapped later leads to its node, and until then errors name --advertise', async () => {
  using a = await forward([cluster.node('a').address]);
  using b = await forward([cluster.node('b').address]);
  const later = await freeAddress();
  await using client = outside(await freeAddress(), { seeds: [a.address, b.address, later] });
  await vi.waitFor(async () => {
    const { problems } = await client.health({ deadlineMs: 300 });
    expect(problems).toEqual([expect.stringMatching(/^node c: .*--advertise.*addressMap/)]);
  }, SOON);

  using _ = await forward([cluster.node('c').address], Number(later.split(':')[1]));
  await servesAll(client);
});

test('addressMap gives the way to nodes, by advertised address or by name', async () => {
  using a = await forward([cluster.node('a').address]);
  using b = await forward([cluster.node('b').address]);
  using c = await forward([cluster.node('c').address]);
  const addressMap = { [cluster.node('b').address]: b.address, c: c.address };
  await using client = outside(await freeAddress(), { seeds: a.address, addressMap });
  await servesAll(client);
});

test.for([[['a=b']], { a: 1 }, { a: 'no address' }, 'a=127.0.0.1:1'])('addressMap %j is refused', (addressMap) => {
  const options = { seeds: cluster.seeds, addressMap } as ConnectOptions;
  expect(() => new Henge(options)).toThrow(expect.objectContaining({ code: 'INVALID_ARGUMENT' }));
});

test("a load balancer as the seed never gets one node's requests to another", async () => {
  using balancer = await forward(cluster.seeds);
  await using client = new Henge({ seeds: balancer.address, deadlineMs: 10_000 });
  await servesAll(client);
  const up = vi.fn();
  client.on('up', up);
  balancer.cut();
  await vi.waitFor(() => expect(up).toHaveBeenCalled(), SOON);

  for (const name of 'abc') expect(await client.stats(name)).toMatchObject({ name });
});

test('the command takes --address-map, and names it and --advertise if a node is not reached', async () => {
  const onlyA = `--seeds=${cluster.node('a').address}`;
  const lost = `--address-map=b=${await freeAddress()},c=${await freeAddress()}`;
  const failed = await henge(['scan', onlyA, lost]);
  expect(failed).toMatchObject({ status: 1, stderr: expect.stringMatching(/--advertise or set --address-map/) });

  using b = await forward([cluster.node('b').address]);
  expect(await henge(['scan', onlyA, '--deadline=10s', `--address-map=b=${b.address}`])).toMatchObject({ status: 0 });
  expect(await henge(['scan', onlyA, '--address-map=b'])).toMatchObject({ status: 2 });
});
