/** A client whose clock jumps between the iterations of its event loop, as in an app that computes. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { takeTimeFrom } from '../../../src/client/base/timers.js';
import { Henge } from '../../../src/index.js';
import { Opcode } from '../../../src/protocol/index.js';
import { ReferenceCluster } from '../../support/client-cluster.js';
import { errorOf, PORT } from '../../support/client-server.js';
import { pass, until, useSteadyTime } from '../../support/steady-time.js';

let cluster: ReferenceCluster;
let client: Henge;
let keys: string[];
let key: string;
let blockedMs: number;

useSteadyTime();

beforeEach(async () => {
  blockedMs = 0;
  takeTimeFrom({ setTimeout, setInterval, clearTimeout, performance: { now: () => performance.now() + blockedMs } });
  cluster = await ReferenceCluster.start(3, PORT, { rf: 2 });
  client = await Henge.connect({ seeds: cluster.seeds });
  keys = cluster.keysOf(['a'], 30);
  key = keys[0] as string;
  await client.set(key, 1);
});

afterEach(async () => {
  await client.close();
  await cluster.stop();
});

/** Lets 100 ms pass between any two checks of the deadlines, until the call has ended. */
async function inSlowIterations<T>(call: Promise<T>): Promise<T> {
  const ended = Promise.allSettled([call]);
  while ((await Promise.race([ended, pass(10)])) === undefined) blockedMs += 90;
  return call;
}

/** The time that passes, besides blocks, until the call fails. */
async function msUntilFailure(call: Promise<unknown>): Promise<number> {
  const from = performance.now();
  await errorOf(call);
  return performance.now() - from;
}

it('reads from the replica of a silent leader within the deadline', async () => {
  cluster.freeze('a');
  expect(await inSlowIterations(client.getEntry(key))).toMatchObject({ value: 1, isDegraded: true });
});

it('suspects no node that responds, although calls time out', async () => {
  cluster.server('a').intercept = ({ opcode }) => (opcode === Opcode.DELETE ? 'ignore' : 'serve');
  await inSlowIterations(Promise.all(keys.map((one) => errorOf(client.delete(one)))));
  expect((await inSlowIterations(client.getEntry(key)))?.isDegraded).toBeFalsy();
});

it('fails a call right after a block if its node was silent all the time', async () => {
  cluster.freeze('a');
  const call = client.delete(key);
  await until(() => cluster.server('a').count(Opcode.DELETE) === 1);
  blockedMs += 5_000;
  expect(await msUntilFailure(call)).toBeLessThanOrEqual(20);
});

it('gives a call at the end of a long tick its whole deadline', async () => {
  cluster.server('a').intercept = ({ opcode }) => (opcode === Opcode.DELETE ? 'ignore' : 'serve');
  const first = client.get(key);
  blockedMs += 180;
  expect(await msUntilFailure(client.delete(key, { deadlineMs: 200 }))).toBeGreaterThanOrEqual(200);
  expect(await first).toBe(1);
});

it("ends the wait for a lock on a silent node before the request's deadline", async () => {
  await using patient = await Henge.connect({ seeds: cluster.seeds, deadlineMs: 20_000 });
  await patient.getMany(Array.from({ length: 100 }, (_, at) => `warm:${at}`));
  for (const name of 'abc') cluster.freeze(name);
  expect(await msUntilFailure(patient.lock('job', { wait: 400 }))).toBeLessThanOrEqual(420);
});
