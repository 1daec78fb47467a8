/** How a client handles the events of nodes, and nodes that send none. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Henge, type KeyEvent } from '../../../src/client/index.js';
import { EventKind, Opcode, responseFrame, Status } from '../../../src/protocol/index.js';
import { PORT, ReferenceServer } from '../../support/client-server.js';
import { until, useSteadyTime } from '../../support/steady-time.js';

useSteadyTime();

let server: ReferenceServer;
let client: Henge | undefined;

beforeEach(async () => {
  server = await ReferenceServer.start('a', PORT);
});

afterEach(async () => {
  await client?.close();
  await server.stop();
});

const numbered = (number: number): Buffer => {
  const extras = Buffer.alloc(8);
  extras.writeBigUInt64LE(BigInt(number));
  return extras;
};
const written = (number: number, key: string): Buffer => {
  const value = Buffer.from([EventKind.WRITTEN, key.length, 0, ...Buffer.from(key)]);
  return responseFrame({ status: Status.OK, id: 0, extras: numbered(number), value });
};

/** Responds to every WATCH; `more` follows the second response. From the `silentFrom`th on there is no response. */
function respondToWatches(more: readonly Buffer[], silentFrom: number): void {
  let count = 0;
  server.intercept = ({ opcode, id }) => {
    if (opcode !== Opcode.WATCH) return 'serve';
    if (++count >= silentFrom) return 'ignore';
    return Buffer.concat([responseFrame({ status: Status.OK, id, extras: numbered(0) }), ...(count === 2 ? more : [])]);
  };
}

it("reports a gap if the events' numbers are not consecutive", async () => {
  respondToWatches([written(0, 'a'), written(1, 'b'), written(3, 'c')], Number.POSITIVE_INFINITY);
  client = await Henge.connect({ seeds: server.address });
  const events: KeyEvent[] = [];
  for await (const event of client.watch()) if (events.push(event) === 5) break;
  expect(events.map((event) => ('key' in event ? event.key : event.kind))).toEqual(['gap', 'a', 'b', 'gap', 'c']);
  expect(events.map(({ sequence }) => sequence)).toEqual([1, 2, 3, 4, 5]);
});

it("treats a node's silence as a gap, and keeps no near values meanwhile", async () => {
  respondToWatches([], 3);
  client = await Henge.connect({ seeds: server.address, near: true });
  const before = client.metrics().near.hits;
  await client.set('key', 'value');
  const near = client;
  const isNear = async (): Promise<boolean> => {
    const { hits } = near.metrics().near;
    await near.get('key');
    return near.metrics().near.hits > hits;
  };
  await until(isNear);
  await until(async () => !(await isNear()) && !(await isNear()));
  expect(client.metrics().near.hits).toBeGreaterThan(before);
});

it('sends every read to a node while it refuses to send events', async () => {
  client = await Henge.connect({ seeds: server.address, near: true });
  await client.set('key', 'value');
  for (let i = 0; i < 3; i++) expect(await client.get('key')).toBe('value');
  expect(client.metrics().near).toEqual({ hits: 0, misses: 3 });
});
