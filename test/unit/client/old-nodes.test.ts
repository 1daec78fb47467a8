/** The levels of sessions, tags and locks, with and without a node that lacks SAFE_WRITES. */
import { afterEach, expect, it, vi } from 'vitest';
import { HengeSessionStore } from '../../../src/adapters/session/index.js';
import { type ConnectOptions, Henge } from '../../../src/index.js';
import { Feature, Hint, isWrite, META_BYTES, Opcode, RequestFlag, Status } from '../../../src/protocol/index.js';
import { type Disturbance, ReferenceCluster } from '../../support/client-cluster.js';
import { PORT } from '../../support/client-server.js';

const FOR_EVER = { deadlineMs: 600_000 };

let cluster: ReferenceCluster;
let client: Henge;
let store: HengeSessionStore;
/** The level of each write that a node has got. */
let levels: number[];
let disturb: Disturbance;

async function start(count: number, old: string, options: ConnectOptions = {}, features = 0): Promise<void> {
  cluster = await ReferenceCluster.start(count, PORT, { rf: 2 });
  levels = [];
  disturb = () => undefined;
  for (const server of cluster.servers) {
    server.peers = cluster.servers;
    server.features |= features;
    if (old.includes(server.name)) server.features &= ~Feature.SAFE_WRITES;
    cluster.disturb(server.name, (frame) => {
      if (frame.opcode === Opcode.CLOCK) return { status: Status.OK, extras: Buffer.alloc(12) };
      if (isWrite(frame.opcode)) levels.push(frame.flags & RequestFlag.LEVEL_MASK);
      return disturb(frame);
    });
  }
  client = await Henge.connect({ seeds: cluster.server('a').address, suspectAfterMs: 30_000, ...FOR_EVER, ...options });
  store = new HengeSessionStore(client, { protect: false, ...FOR_EVER });
}

/** A session whose key has these copies, the leader first. */
function idAt(...copies: string[]): string {
  const ids = Array.from({ length: 100 }, (_, id) => `${id}`);
  return ids.find((id) => cluster.copiesOf(`session:${id}`).join() === copies.join()) as string;
}

afterEach(async () => {
  await client.close();
  await cluster.stop();
});

it.for([
  ['among new nodes', 3, '', {}, 0],
  ['beside one old node', 3, 'c', {}, 1],
  ['through a forwarder, which may hide an old node', 3, '', { forward: 'always' }, 1],
  ['on an old sole member', 1, 'a', {}, 0],
] as const)('sessions and invalidations %s', async ([, count, old, options, level]) => {
  await start(count, old, options);
  await client.invalidateTags('first');
  levels = [];

  await store.set('id', { cookie: {} });
  await store.destroy('id');
  await client.invalidateTags('second');

  expect(new Set(levels)).toEqual(new Set([level]));
});

it("an app's own write keeps its level beside an old node", async () => {
  await start(2, 'ab');

  await client.set('key', 1);

  expect(levels).toEqual([0]);
});

it('a logout that is sent again gets the level of its next leader', async () => {
  await start(3, 'c');
  const id = idAt('c', 'a');
  disturb = () => {
    disturb = () => undefined;
    cluster.publish(['c']);
    return { status: Status.NOT_READY };
  };

  await store.destroy(id);

  expect([levels[0], levels.at(-1)]).toEqual([1, 0]);
});

it('a logout that an old leader holds for its replica goes on when that is away', async () => {
  await start(2, 'ab');
  disturb = ({ flags, opcode }) => (isWrite(opcode) && (flags & RequestFlag.LEVEL_MASK) !== 0 ? 'ignore' : undefined);
  const logout = store.destroy(idAt('a', 'b'));
  await vi.waitFor(() => expect(levels).toEqual([1]), { timeout: 30_000 });

  cluster.publish(['b']);
  await logout;

  expect(levels).toEqual([1, 0]);
});

it.for([
  ['refuses', { status: Status.NOT_ENOUGH_REPLICAS }],
  ['defers', { status: Status.NOT_READY, hints: Hint.LACKING }],
] as const)('a set goes on behind a late delete whose quorum an old leader %s', async ([, refusal]) => {
  await start(2, 'ab', {}, Feature.REPEATS);
  disturb = ({ flags, opcode }) => (isWrite(opcode) && (flags & RequestFlag.LEVEL_MASK) !== 0 ? refusal : undefined);
  const deletes = () => cluster.servers.flatMap(({ seen }) => seen).filter(({ opcode }) => opcode === Opcode.DELETE);
  await expect(client.set('key', 1, { ack: 'quorum', deadlineMs: 200 })).rejects.toThrow();
  await vi.waitFor(() => expect(deletes()).not.toEqual([]), { timeout: 30_000 });
  expect(new Set(levels)).toEqual(new Set([1]));

  await client.set('key', 2, { deadlineMs: 3_000 });

  expect(await client.get('key')).toBe(2);
});

it.for([
  ['a new sole member', 1, '', [], 1],
  ['an old sole member', 1, 'a', [], 0],
  ['an old member whose partner is away', 2, 'ab', ['b'], 1],
] as const)('a lock on %s', async ([, count, old, away, level]) => {
  await start(count, old);
  if (away.length > 0) cluster.publish(away);
  await client.topology();

  await client.withLock('job', () => undefined);

  expect(levels).toEqual([level, level]);
});

it('an old sole member grants no lock in an epoch that the client does not know', async () => {
  await start(1, 'a');
  const extras = Buffer.alloc(META_BYTES);
  extras.writeUInt32LE(2, 8);
  disturb = ({ opcode }) => (opcode === Opcode.LOCK ? { status: Status.OK, extras } : undefined);

  await expect(client.lock('job', { wait: 0 })).rejects.toThrow('the cluster changed while the lock was written');
});
