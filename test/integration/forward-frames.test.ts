/** FORWARD as docs/internals/protocol.md describes it, sent frame by frame to real nodes. */
// @module-tag slow
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { Credentials } from '../../src/client/connection/credentials.js';
import { userWith, writeUsers } from '../../src/daemon/index.js';
import { Opcode, Status } from '../../src/protocol/index.js';
import { TestCluster } from '../support/cluster.js';
import { NodeDoor } from '../support/node-door.js';

const POLL_TIMEOUT = { timeout: 30_000, interval: 50 };
const DEADLINE_MS = 10_000;
/** The level of a write that waits for every copy. */
const ALL = 2;
const KEYS = Array.from({ length: 30 }, (_, index) => `any:${index}`);

/** A connection to `address` that forwards to `target`. */
function forwarding(address: string, target: string, credentials?: Credentials): Promise<NodeDoor> {
  // On a busy machine the nodes may need more than the second that FORWARD waits for.
  return vi.waitFor(async () => {
    const door = await NodeDoor.open(address, credentials);
    const response = await door.ask(Opcode.FORWARD, target);
    if (response === 'OK') return door;
    door[Symbol.dispose]();
    throw new Error(response);
  }, POLL_TIMEOUT);
}

const jsonOf = (response: string) => JSON.parse(response.replace(/^OK /, ''));

describe('a node of a cluster with users', () => {
  const folder = scratch();
  const as = (user: string) => new Credentials(user, 'password');
  const direct = (name: string) => NodeDoor.open(cluster.node(name).address, as('admin'));
  const through = (target: string, user = 'admin') => forwarding(cluster.node('a').address, target, as(user));
  let cluster: TestCluster;

  beforeAll(async () => {
    const file = `${folder.path}/users.json`;
    writeUsers(file, {
      admin: userWith('password', { roles: ['read', 'write', 'admin'], prefixes: [''] }),
      reader: userWith('password', { roles: ['read'], prefixes: [''] }),
      shop: userWith('password', { roles: ['read', 'write'], prefixes: ['cart:'] }),
    });
    cluster = await TestCluster.start('abc', '--rf=3', '--lease-ttl=1m', `--users=${file}`);
    await cluster.isInSync();
    for (const target of 'bc') (await through(target))[Symbol.dispose]();
  });
  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
    folder[Symbol.dispose]();
  });

  test('takes any key after FORWARD without a name', async () => {
    using door = await through('');
    const written = await Promise.all(KEYS.map((key) => door.set(key, key, 'quorum', DEADLINE_MS)));
    expect(written).toEqual(KEYS.map(() => 'OK'));
    expect(await Promise.all(KEYS.map((key) => door.ask(Opcode.GET, key)))).toEqual(KEYS.map((key) => `OK ${key}`));
    expect(jsonOf(await door.ask(Opcode.STATS)).name).toBe('a');
    expect(await door.ask(Opcode.WATCH)).toMatch(/^REFUSED/);
  });

  test('stands for the member that FORWARD names', async () => {
    using b = await direct('b');
    using c = await direct('c');
    using door = await through('b');
    const key = await b.ledKey('named:');
    expect(await door.set(key, 'value', 'one', DEADLINE_MS)).toBe('OK');
    expect(await b.ask(Opcode.GET, key)).toBe('OK value');
    expect(await door.ask(Opcode.GET, await c.ledKey('named:'))).toBe('MOVED');
    expect(jsonOf(await door.ask(Opcode.STATS)).name).toBe('b');
    const slots = JSON.stringify({ kind: 'slots' });
    expect(await door.ask(Opcode.OPERATE, '', slots)).toBe(await b.ask(Opcode.OPERATE, '', slots));
    await expect
      .poll(() => door.ask(Opcode.OPERATE, '', '{"kind":"traffic"}'), POLL_TIMEOUT)
      .toContain('forwarded by a');
    expect(await door.ask(Opcode.OPERATE, '', 'no JSON')).toMatch(/^REFUSED unknown command/);
  });

  test('serves a client that names the node itself', async () => {
    using b = await direct('b');
    using door = await through('a');
    expect(jsonOf(await door.ask(Opcode.STATS)).name).toBe('a');
    expect(await door.ask(Opcode.GET, await b.ledKey('own:'))).toBe('MOVED');
  });

  test('refuses an unknown member, and a second FORWARD', async () => {
    using door = await direct('a');
    expect(await door.ask(Opcode.FORWARD, 'z')).toBe('REFUSED the cluster has no member "z"');
    expect(await door.ask(Opcode.FORWARD, 'b')).toBe('OK');
    expect(await door.ask(Opcode.FORWARD, 'c')).toMatch(/^REFUSED .* already/);
    expect(jsonOf(await door.ask(Opcode.STATS)).name).toBe('b');
  });

  test.for(['', 'b'])('keeps users to their roles and prefixes (target "%s")', async (target) => {
    using b = await direct('b');
    using reader = await through(target, 'reader');
    using shop = await through(target, 'shop');
    const [cart, other] = [await b.ledKey('cart:'), await b.ledKey('other:')];
    expect(await reader.set(cart, 'value', 'one', DEADLINE_MS)).toBe('REFUSED');
    expect(await shop.set(other, 'value', 'one', DEADLINE_MS)).toBe('REFUSED');
    expect(await shop.ask(Opcode.GET, other)).toMatch(/^REFUSED/);
    const clear = { opcode: Opcode.CLEAR, extras: Buffer.alloc(16) };
    const scan = { opcode: Opcode.SCAN, extras: Buffer.from([0, 0, 0, 0, 0, 0, 0, 0, 10, 0]) };
    for (const walk of [clear, scan]) expect((await shop.request(walk)).status).toBe(Status.REFUSED);
    expect(await shop.ask(Opcode.OPERATE, '', '{"kind":"traffic"}')).toMatch(/^REFUSED .* needs admin/);
    expect([await b.ask(Opcode.GET, cart), await b.ask(Opcode.GET, other)]).toEqual(['NOT_FOUND', 'NOT_FOUND']);
    expect(await shop.set(cart, 'value', 'one', DEADLINE_MS)).toBe('OK');
    expect(await reader.ask(Opcode.GET, cart)).toBe('OK value');
  });

  test('takes no plain password on its data port', async () => {
    using door = await NodeDoor.open(cluster.node('a').address, as('reader'));
    expect(await door.ask(Opcode.LOGIN, 'admin', 'password')).toMatch(/^(PROTOCOL_ERROR|REFUSED)/);
  });

  test('counts what it forwards, and only nodes that were asked to forward connect for it', async () => {
    const metric = (name: string, metric: string) => () => cluster.node(name).metric(metric, 'admin:password');
    await expect.poll(metric('a', 'henge_forwarded_total'), POLL_TIMEOUT).toBeGreaterThan(KEYS.length);
    await expect.poll(metric('b', 'henge_forwarder_connections'), POLL_TIMEOUT).toBe(1);
    expect(await metric('a', 'henge_forwarder_connections')()).toBe(0);
  });

  test('passes deadlines on', async () => {
    using b = await direct('b');
    using door = await through('b');
    const write = { opcode: Opcode.SET, flags: ALL, extras: Buffer.alloc(8), key: Buffer.from(await b.ledKey('due:')) };
    await cluster.node('c').freeze();
    // Without their deadlines, the first write would give up first.
    const patient = door.request({ ...write, deadlineMs: 60_000 });
    expect((await door.request({ ...write, deadlineMs: 50 })).status).toBe(Status.NOT_ENOUGH_REPLICAS);
    cluster.node('c').signalAll('SIGCONT');
    expect((await patient).status).toBe(Status.OK);
  });
});

test('a write is in doubt if its leader is killed, and forwarding resumes when the leader is back', async () => {
  await using cluster = await TestCluster.start('ab', '--lease-ttl=10s');
  await cluster.isInSync();
  const [forwarder, leader] = [cluster.node('a'), cluster.node('b')];
  using own = await NodeDoor.open(leader.address);
  const key = await own.ledKey('key:');
  using named = await forwarding(forwarder.address, 'b');
  using byKey = await forwarding(forwarder.address, '');

  await leader.freeze();
  const responses = [named, byKey].flatMap((door) => [door.set(key, 'value', 'one', 0), door.ask(Opcode.GET, key)]);
  // The forwarder serves this itself, after it has passed on the requests before it.
  for (const door of [named, byKey]) await door.ask(Opcode.TOPOLOGY);
  leader.killAll();

  expect(await Promise.all(responses)).toEqual(['IN_DOUBT', 'NOT_READY', 'IN_DOUBT', 'NOT_READY']);
  expect(await named.set(key, 'value', 'one', DEADLINE_MS)).toBe('NOT_READY');
  using late = await NodeDoor.open(forwarder.address);
  expect(await late.ask(Opcode.FORWARD, 'b')).toMatch(/^NOT_READY cannot forward to b/);
  await expect.poll(() => forwarder.metric('henge_forwarded_in_doubt_total'), POLL_TIMEOUT).toBe(2);

  await cluster.startNode('b');
  await expect.poll(() => named.set(key, 'value', 'one', DEADLINE_MS), POLL_TIMEOUT).toBe('OK');
});
