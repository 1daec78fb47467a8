/** A client reaches nodes through mapped ports (docker -p, a port-forward), and not at the addresses they advertise. */
import { beforeAll, expect, test, vi } from 'vitest';
import { henge } from '../../rig/command.js';
import { FaultProxy } from '../../rig/network/index.js';
import { freeAddress } from '../../rig/ports.js';
import { type ConnectOptions, Henge } from '../../src/index.js';
import { TestCluster } from '../support/cluster.js';
import { clientOutside } from '../support/outside.js';

const ENTRIES = Array.from({ length: 60 }, (_, index) => [`k${index}`, index] as const);
const SOON = { timeout: 30_000, interval: 50 };

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start('abc', '--lease-ttl=2s');
  return () => cluster[Symbol.asyncDispose]();
});

/** A client whose connections to the nodes' own ports end up at `instead`, and that has no seed forward for it. */
function outside(instead: string, options: ConnectOptions): Henge {
  const routeOf = (address: string): string => (cluster.seeds.includes(address) ? instead : address);
  return clientOutside(routeOf, { deadlineMs: 10_000, forward: 'never', ...options });
}

async function servesAll(client: Henge): Promise<void> {
  await vi.waitFor(async () => expect(await client.health()).toEqual({ ok: true, problems: [] }), SOON);
  await client.setMany(ENTRIES);
  await vi.waitFor(() => expect(client.metrics().connections).toBe(3), SOON);
}

test.for([
  ['refuse', 'never'],
  ['are silent', 'never'],
  ['refuse', 'auto'],
  ['are silent', 'auto'],
] as const)('seeds stay in use while the advertised addresses %s, with forward: %s', async ([how, forward]) => {
  using silent = await FaultProxy.open([]);
  using a = await FaultProxy.open(cluster.node('a').address);
  using b = await FaultProxy.open(cluster.node('b').address);
  using c = await FaultProxy.open(cluster.node('c').address);
  const seeds = [a.address, b.address, c.address];
  await using client = outside(how === 'refuse' ? await freeAddress() : silent.address, { seeds, forward });
  const forwarded = new Set<string>();
  client.on('forwarding', (name) => forwarded.add(name)).on('direct', (name) => forwarded.delete(name));
  await servesAll(client);

  for (const broken of [[a], [b], [c], [a, b, c]]) {
    await vi.waitFor(() => expect([...forwarded]).toEqual([]), SOON);
    const up = new Set<string>();
    client.on('up', (address) => seeds.includes(address) && up.add(address));
    for (const proxy of broken) proxy.disconnect();
    await vi.waitFor(() => expect([...up].sort()).toEqual(broken.map(({ address }) => address).sort()), SOON);
    await servesAll(client);
  }
});

test('a seed whose port is mapped later leads to its node, and until then errors name --advertise', async () => {
  using a = await FaultProxy.open(cluster.node('a').address);
  using b = await FaultProxy.open(cluster.node('b').address);
  const later = await freeAddress();
  await using client = outside(await freeAddress(), { seeds: [a.address, b.address, later] });
  await vi.waitFor(async () => {
    const { problems } = await client.health({ deadlineMs: 300 });
    expect(problems).toEqual([expect.stringMatching(/^node c: .*--advertise.*addressMap/)]);
  }, SOON);

  using _ = await FaultProxy.open(cluster.node('c').address, { port: Number(later.split(':')[1]) });
  await servesAll(client);
});

test('addressMap gives the way to nodes, by advertised address or by name', async () => {
  using a = await FaultProxy.open(cluster.node('a').address);
  using b = await FaultProxy.open(cluster.node('b').address);
  using c = await FaultProxy.open(cluster.node('c').address);
  const addressMap = { [cluster.node('b').address]: b.address, c: c.address };
  await using client = outside(await freeAddress(), { seeds: a.address, addressMap });
  await servesAll(client);
});

test.for([[['a=b']], { a: 1 }, { a: 'no address' }, 'a=127.0.0.1:1'])('addressMap %j is refused', (addressMap) => {
  const options = { seeds: cluster.seeds, addressMap } as ConnectOptions;
  expect(() => new Henge(options)).toThrow(expect.objectContaining({ code: 'INVALID_ARGUMENT' }));
});

test("a load balancer as the seed never gets one node's requests to another", async () => {
  using balancer = await FaultProxy.open(cluster.seeds);
  await using client = new Henge({ seeds: balancer.address, deadlineMs: 10_000 });
  await servesAll(client);
  const up = vi.fn();
  client.on('up', up);
  balancer.disconnect();
  await vi.waitFor(() => expect(up).toHaveBeenCalled(), SOON);

  for (const name of 'abc') expect(await client.stats(name)).toMatchObject({ name });
});

test('the command takes --address-map, and names it and --advertise if a node is not reached', async () => {
  const onlyA = `--seeds=${cluster.node('a').address}`;
  const lost = `--address-map=b=${await freeAddress()},c=${await freeAddress()}`;
  const failed = await henge(['scan', onlyA, lost, '--forward=never']);
  expect(failed).toMatchObject({ status: 1, stderr: expect.stringMatching(/--advertise or set --address-map/) });

  using b = await FaultProxy.open(cluster.node('b').address);
  expect(await henge(['scan', onlyA, '--deadline=10s', `--address-map=b=${b.address}`])).toMatchObject({ status: 0 });
  expect(await henge(['scan', onlyA, '--address-map=b'])).toMatchObject({ status: 2 });
});
