/** The callers of a burst of responses go on in two halves, so that the node has work while the client does. */
import { Socket } from 'node:net';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Pipeline } from '../../../src/client/connection/pipeline.js';
import { Henge } from '../../../src/index.js';
import { PORT, ReferenceServer } from '../../support/client-server.js';

const keysOf = (count: number): string[] => Array.from({ length: count }, (_, index) => `key:${index}`);

async function connect(): Promise<Henge> {
  const server = await ReferenceServer.start('a', PORT);
  const client = await Henge.connect({ seeds: server.address, deadlineMs: 10_000 });
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await client.close();
    await server.stop();
  });
  await client.get('key');
  await nextIteration();
  return client;
}

it.each([
  [8, 8],
  [64, 32],
])('resolves %i calls of one tick in their order, %i of them in the first iteration', async (count, atOnce) => {
  const client = await connect();
  const taken = vi.spyOn(Pipeline.prototype, 'takeFrame');
  const order: string[] = [];
  let takenAtFirst: number | undefined;
  const keys = keysOf(count);
  const ended = (key: string): void => {
    takenAtFirst ??= taken.mock.calls.length;
    order.push(key);
  };
  await Promise.all(keys.map((key) => client.increment(key).then(() => ended(key))));
  expect(takenAtFirst).toBe(atOnce);
  expect(order).toEqual(keys);
});

it('loses no response that has arrived if the socket fails between the halves', async () => {
  const client = await connect();
  const write = vi.spyOn(Socket.prototype, 'write');
  const counts = keysOf(64).map((key) => client.increment(key));
  await counts[0];
  const socket = write.mock.contexts.find((it) => (it as Socket).remotePort === PORT) as Socket;
  socket.destroy(new Error('reset'));
  expect(await Promise.all(counts)).toEqual(counts.map(() => 1));
});
