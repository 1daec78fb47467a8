/** Equal reads that are not sent yet share one request, and their callers notice nothing of it. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { FrameBuffer } from '../../../src/client/calls/call.js';
import { Draft } from '../../../src/client/calls/request.js';
import { keyHashAt } from '../../../src/client/calls/shared-reads.js';
import { writeFrame } from '../../../src/client/connection/frame-writer.js';
import { type ConnectOptions, Henge } from '../../../src/client/index.js';
import { Opcode, RequestFlag, type RequestFrame, Status } from '../../../src/protocol/index.js';
import { ReferenceCluster } from '../../support/client-cluster.js';
import { errorOf, PORT, ReferenceServer } from '../../support/client-server.js';
import { seededRandom } from '../../support/seeded-random.js';
import { until, useSteadyTime } from '../../support/steady-time.js';

useSteadyTime();

const times = <T>(count: number, call: (index: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length: count }, (_, index) => call(index)));

function collidingKeys(): [string, string] {
  const [buffer, draft, random] = [new FrameBuffer(100), new Draft(), seededRandom(1)];
  const keys = new Map<number, string>();
  for (;;) {
    const key = random().toFixed(12);
    draft.key = key;
    writeFrame(buffer, draft, 1, 0);
    const known = keys.get(keyHashAt(buffer.view, 0)) ?? key;
    if (known !== key) return [known, key];
    keys.set(keyHashAt(buffer.view, 0), key);
  }
}

let client: Henge;

describe('with one node', () => {
  let server: ReferenceServer;
  const gets = (): RequestFrame[] => server.seen.filter(({ opcode }) => opcode === Opcode.GET);

  beforeEach(async () => {
    server = await ReferenceServer.start('a', PORT);
    client = await Henge.connect({ seeds: server.address });
    await client.set('key', 'old');
  });

  afterEach(async () => {
    await client.close();
    await server.stop();
  });

  it('sends one request for each key, whatever form the key has', async () => {
    const keys = Array.from({ length: 1_000 }, (_, index) => `n:{ü}${index}`);
    await client.setMany(keys.map((key) => [key, key] as const));
    const values = await Promise.all([
      client.getMany(keys),
      client.getMany(keys.map((key) => Buffer.from(key))),
      client.namespace('n').getMany(keys.map((key) => key.slice(2))),
    ]);
    expect(values).toEqual([keys, keys, keys]);
    expect(gets()).toHaveLength(keys.length);
  });

  it('gives each caller large bytes of its own, which later reads leave alone', async () => {
    const [first, second] = [Buffer.alloc(900_000, 'first'), Buffer.alloc(900_000, 'second')];
    await client.setMany({ first, second });
    const alone = (await client.get('first')) as Buffer;
    const all = [alone, ...((await client.getMany(['first', 'first', 'second'])) as Buffer[])];
    expect(all.map((value) => value.equals(first))).toEqual([true, true, true, false]);
    expect(new Set(all.map(({ buffer }) => buffer)).size).toBe(all.length);
    expect(all.map(({ buffer }) => buffer.byteLength)).toEqual(all.map(() => first.length));
  });

  it('shares while the client is still connecting', async () => {
    await using early = new Henge({ seeds: server.address });
    expect(await times(3, () => early.get('key'))).toEqual(['old', 'old', 'old']);
    expect(gets()).toHaveLength(1);
  });

  it('keeps keys with the same hash apart', async () => {
    const [one, other] = collidingKeys();
    await client.setMany({ [one]: 1, [other]: 2 });
    expect(await client.getMany([one, other, one])).toEqual([1, 2, 1]);
  });

  it('gives each caller an object and bytes of its own', async () => {
    await client.setMany({ object: { bytes: Buffer.from('a') }, bytes: Buffer.from('a') });
    const objects = await times(2, () => client.get<{ bytes: Buffer }>('object'));
    const buffers = await times(2, () => client.get<Buffer>('bytes'));
    objects[0]?.bytes.fill('b');
    buffers[0]?.fill('b');
    expect([objects[1], buffers[1], gets().length]).toEqual([{ bytes: Buffer.from('a') }, Buffer.from('a'), 2]);
  });

  it('shares only between reads of the same method and level', async () => {
    const reads = [
      () => client.get('key'),
      () => client.get('key', { read: 'quorum' }),
      () => client.get('key', { read: 'nearest' }),
      () => client.has('key'),
      async () => (await client.getEntry('key'))?.value,
    ];
    const values = await Promise.all([...reads, ...reads].map((read) => read()));
    expect(values.slice(5)).toEqual(['old', 'old', 'old', true, 'old']);
    expect(gets().map(({ flags }) => flags & RequestFlag.LEVEL_MASK)).toEqual([0, 1, 2, 0, 0]);
  });

  it('does not share a request that was sent', async () => {
    server.intercept = ({ opcode }) => (opcode === Opcode.GET ? { delayMs: 50 } : 'serve');
    const first = client.get('key');
    await until(() => gets().length === 1);
    server.items.delete('key');
    expect(await Promise.all([first, client.get('key')])).toEqual(['old', undefined]);
  });

  it('does not share across a clear', async () => {
    await Promise.all([client.get('key', { read: 'quorum' }), client.clear(), client.get('key', { read: 'quorum' })]);
    expect(gets()).toHaveLength(2);
  });

  it.for([1, 2, 3])('serves reads between writes as if each had its own request (seed %i)', async (seed) => {
    const random = seededRandom(seed);
    const model = new Map<string, number>();
    const expected: unknown[] = [];
    const reads: Promise<unknown>[] = [];
    const writes: Promise<unknown>[] = [];
    for (let step = 0; step < 3_000; step++) {
      const text = `ü${Math.floor(random() * 8)}`;
      const key = random() < 0.5 ? text : Buffer.from(text);
      const choice = random();
      if (choice < 0.05) {
        model.delete(text);
        writes.push(client.delete(key));
      } else if (choice < 0.15) {
        model.set(text, (model.get(text) ?? 0) + 1);
        writes.push(client.increment(key));
      } else {
        expected.push(model.get(text));
        reads.push(client.get(key));
      }
    }
    await Promise.all(writes);
    expect(await Promise.all(reads)).toEqual(expected);
    expect(gets().length).toBeLessThanOrEqual(writes.length + 8);
  });

  it.for([
    [30, 2_000],
    [2_000, 30],
  ])('keeps the deadline of each caller: %i and %i ms', async (deadlines) => {
    server.intercept = ({ opcode }) => (opcode === Opcode.GET ? { delayMs: 100 } : 'serve');
    const reads = deadlines.map((deadlineMs) => client.get('key', { deadlineMs }).catch(({ code }) => code));
    expect(await Promise.all(reads)).toEqual(deadlines.map((ms) => (ms === 30 ? 'DEADLINE' : 'old')));
    expect(gets().map(({ deadlineMs }) => deadlineMs > 1_000)).toEqual([true]);
  });

  it('aborts only the caller whose signal fires', async () => {
    const controller = new AbortController();
    const [first, second] = [client.get('key', { signal: controller.signal }), client.get('key')];
    controller.abort();
    expect([(await errorOf(first)).code, await second, gets().length]).toEqual(['ABORTED', 'old', 1]);
  });

  it('repeats the request for all callers, and fails them all', async () => {
    server.intercept = ({ opcode }) => (opcode === Opcode.GET && gets().length === 1 ? 'reset' : 'serve');
    expect([await times(2, () => client.get('key')), gets().length]).toEqual([['old', 'old'], 2]);
    server.intercept = () => ({ status: Status.REFUSED });
    expect(await times(2, async () => (await errorOf(client.get('key'))).code)).toEqual(['REFUSED', 'REFUSED']);
  });

  it('lets no read join after close()', async () => {
    const before = client.get('key');
    void client.close();
    expect([(await errorOf(client.get('key'))).code, await before]).toEqual(['CLOSED', 'old']);
  });
});

describe('with replicas', () => {
  let cluster: ReferenceCluster;

  beforeEach(async () => {
    cluster = await ReferenceCluster.start(3, PORT, { rf: 2 });
  });

  afterEach(async () => {
    await client.close();
    await cluster.stop();
  });

  it.for<ConnectOptions>([{}, { hedge: true }])('serves all callers if the leader is silent: %j', async (options) => {
    client = await Henge.connect({ seeds: cluster.seeds, ...options });
    const [key = ''] = cluster.keysOf(['a', 'b'], 1);
    await client.set(key, 'value');
    cluster.freeze('a');
    expect(await times(3, () => client.get(key))).toEqual(['value', 'value', 'value']);
    expect(cluster.server('b').count(Opcode.GET)).toBe(1);
  });
});
