/**
 * Hedged reads: if the first copy takes longer than most reads, a second copy is asked, but for at most 5 % of the
 * reads.
 */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Henge } from '../../../src/index.js';
import { Opcode, RequestFlag, type RequestFrame, Status } from '../../../src/protocol/index.js';
import { ReferenceCluster } from '../../support/client-cluster.js';
import { PORT } from '../../support/client-server.js';
import { pass, useSteadyTime } from '../../support/steady-time.js';

let cluster: ReferenceCluster;
let client: Henge;

useSteadyTime();

beforeEach(async () => {
  cluster = await ReferenceCluster.start(3, PORT, { rf: 3 });
  client = await Henge.connect({ seeds: cluster.seeds, hedge: true });
  // Enough reads to know the usual latency.
  for (let i = 0; i < 300; i++) await client.get(`warm:${i}`);
  // The hedge of the last read may still be on its way. A request behind it on each connection waits for it.
  const keys = cluster.servers.flatMap(({ name }) => cluster.keysOf([name], 1));
  await client.getMany(keys, { read: 'quorum' });
});

afterEach(async () => {
  await client.close();
  await cluster.stop();
});

const isRead = ({ opcode }: RequestFrame): boolean => opcode === Opcode.GET;
const levelOf = ({ flags }: RequestFrame): number => flags & RequestFlag.LEVEL_MASK;
const isHedge = (frame: RequestFrame): boolean => isRead(frame) && levelOf(frame) === 2;
const hedges = (): RequestFrame[] => cluster.servers.flatMap(({ seen }) => seen.filter(isHedge));

it('a read without a response from its node is served by another copy, once', async () => {
  const [key = ''] = cluster.keysOf(['a'], 1);
  await client.set(key, 'value');
  const before = hedges().length;
  cluster.disturb('a', (frame) => (isRead(frame) && frame.key.toString() === key ? 'ignore' : undefined));
  expect(await client.getEntry(key, { deadlineMs: 30_000 })).toMatchObject({ value: 'value', isDegraded: false });
  expect(hedges().length).toBe(before + 1);
});

it('the second response is ignored, and does not confuse later calls', async () => {
  const keys = cluster.keysOf(['a'], 8);
  await client.setMany(keys.map((key) => [key, key] as const));
  cluster.disturb('a', (frame) => (isRead(frame) ? { delayMs: 60 } : undefined));
  expect(await client.getMany(keys)).toEqual(keys);
  await pass(100);
  cluster.calm('a');
  expect(await client.getMany(keys)).toEqual(keys);
  for (const server of cluster.servers) expect(server.connections).toBe(1);
});

it('a response from a copy that is not in sync does not count', async () => {
  const [key = ''] = cluster.keysOf(['a'], 1);
  await client.set(key, 'value');
  cluster.disturb('a', (frame) => (isRead(frame) ? { delayMs: 60 } : undefined));
  for (const name of ['b', 'c']) {
    cluster.disturb(name, (frame) => (isHedge(frame) ? { status: Status.NOT_IN_SYNC } : undefined));
  }
  expect(await client.get(key)).toBe('value');
});

it('at most 5 % of the reads are sent twice, however slow all nodes become', async () => {
  const before = hedges().length;
  for (const { name } of cluster.servers) {
    cluster.disturb(name, (frame) => (isRead(frame) ? { delayMs: 20 } : undefined));
  }
  const reads = 2_000;
  for (let i = 0; i < reads; i += 100) {
    await client.getMany(Array.from({ length: 100 }, (_, j) => `slow:${i + j}`));
  }
  const count = hedges().length - before;
  expect(count).toBeGreaterThan(0);
  expect(count).toBeLessThanOrEqual(reads / 20);
});

it('quorum reads go to their leader only', async () => {
  const before = hedges().length;
  for (const { name } of cluster.servers) {
    cluster.disturb(name, (frame) => (isRead(frame) ? { delayMs: 60 } : undefined));
  }
  await client.getMany(
    Array.from({ length: 20 }, (_, i) => `key:${i}`),
    { read: 'quorum' },
  );
  expect(hedges().length).toBe(before);
});
