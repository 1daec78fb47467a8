/** Events of keys, and near caches: real nodes with several workers, one of which is killed. */
import { readFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Henge, type KeyEvent } from '../../src/index.js';
import { TestCluster } from '../support/cluster.js';
import { until } from '../support/steady-time.js';

const TIMEOUT_MS = 120_000;
/** A near cache serves a value for at most this long after its key has changed (docs/client/channels.md). */
const STALE_MS_MAX = 1_500;
const KEYS = Array.from({ length: 60 }, (_, index) => `key:${index}`);
const all = (value: unknown): Record<string, unknown> => Object.fromEntries(KEYS.map((key) => [key, value]));

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start('abc', '--rf=2', '--workers=2', '--memory=32mb');
  await cluster.isInSync();
}, TIMEOUT_MS);

afterAll(async () => {
  await cluster?.[Symbol.asyncDispose]();
});

const connect = (near?: true): Promise<Henge> =>
  Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 15_000, ...(near && { near }) });

/** Reads until `count` events have arrived. Gaps are left out. */
async function take(events: AsyncIterable<KeyEvent>, count: number): Promise<string[]> {
  const taken: string[] = [];
  for await (const event of events) {
    if (event.kind !== 'gap') taken.push(`${event.kind} ${event.key}`);
    if (taken.length === count) break;
  }
  return taken;
}

describe('a watch', { timeout: TIMEOUT_MS }, () => {
  it("reports other clients' changes on all nodes, with keys as its namespace names them", async () => {
    await using watching = await connect();
    await using writing = await connect();
    const iterator = watching.namespace('app').watch('key:')[Symbol.asyncIterator]();
    const begun = await iterator.next();
    expect(begun.value).toEqual({ kind: 'gap', sequence: 1 });

    const app = writing.namespace('app');
    await writing.set('key:0', 'of no namespace');
    await app.set('other', 'of no interest');
    await app.setMany(all('value'));
    await app.deleteMany(KEYS);
    await app.set('key:short', 'value', { ttl: 30 });
    await until(async () => !(await app.has('key:short')));
    const told = await take({ [Symbol.asyncIterator]: () => iterator }, 2 * KEYS.length + 2);
    const wanted = KEYS.flatMap((key) => [`written ${key}`, `deleted ${key}`]);
    expect(told.sort()).toEqual([...wanted, 'written key:short', 'expired key:short'].sort());
  });

  it("keeps an app's own cache up to date, as docs/client/channels.md shows", async () => {
    const text = readFileSync(new URL('../../docs/client/channels.md', import.meta.url), 'utf8');
    const [, example = ''] = /```ts\n(for await \(const event of cache\.watch[^`]*)```/.exec(text) ?? [];
    const AsyncFunction = (async () => undefined).constructor as FunctionConstructor;
    await using cache = await connect();
    await using other = await connect();
    const rates = new Map([['rate:EUR', 1]]);
    const running = AsyncFunction('cache', 'rates', example)(cache, rates) as Promise<void>;
    await until(() => rates.size === 0);
    rates.set('rate:EUR', 1).set('rate:USD', 2);
    await other.set('rate:EUR', 3);
    await until(() => rates.size === 1);
    expect([...rates]).toEqual([['rate:USD', 2]]);
    await cache.close();
    await running;
  });

  it('ends when its signal fires, and with its client', async () => {
    await using client = await connect();
    const controller = new AbortController();
    const aborted = take(client.watch('', { signal: controller.signal }), 1);
    const closed = take(client.watch(), 1);
    controller.abort();
    expect(await aborted).toEqual([]);
    await client.close();
    expect(await closed).toEqual([]);
  });
});

/**
 * Reads until all keys have the value whose write was just acknowledged. A read that begins after the promised time
 * must return it, however slow the machine is.
 */
async function expectFresh(near: Henge, written: unknown): Promise<void> {
  const dueMs = performance.now() + STALE_MS_MAX;
  const fresh = KEYS.map(() => written);
  await until(async () => {
    const isDue = performance.now() > dueMs;
    const values = await near.getMany(KEYS);
    if (isDue) expect(values).toEqual(fresh);
    return isDeepStrictEqual(values, fresh);
  });
}

describe('a client with a near cache', { timeout: TIMEOUT_MS }, () => {
  it('reads from its own memory until another client writes', async () => {
    await using near = await connect(true);
    await using other = await connect();
    await other.setMany(all({ version: 0 }));
    await until(async () => {
      const { hits } = near.metrics().near;
      await near.getMany(KEYS);
      return near.metrics().near.hits - hits === KEYS.length;
    });
    for (let version = 1; version <= 20; version++) {
      await other.setMany(all({ version }));
      await expectFresh(near, { version });
    }
  });

  it('reads its own writes at once', async () => {
    await using near = await connect(true);
    for (let round = 0; round < 200; round++) {
      await Promise.all([near.get('own'), near.set('own', round), near.get('own')]);
      expect(await near.get('own')).toBe(round);
    }
  });

  /** Writes all keys again and again, and reads each one through the near cache before the next write. */
  async function readWhatIsWritten(near: Henge, other: Henge, isOver: (round: number) => boolean): Promise<void> {
    for (let round = 0; !isOver(round); round++) {
      const written = `${round} of ${Math.random()}`;
      await other.setMany(all(written), { ack: 'quorum' });
      await expectFresh(near, written);
    }
  }

  it('reads no value that is outdated by 1.5 s after a node was killed, or after its return', async () => {
    await using near = await connect(true);
    await using other = await connect();
    const iterator = other.watch('unrelated')[Symbol.asyncIterator]();
    await iterator.next();
    await readWhatIsWritten(near, other, (round) => round === 2);
    cluster.node('b').killAll();
    expect((await iterator.next()).value?.kind).toBe('gap');
    await readWhatIsWritten(near, other, (round) => round === 20);
    await cluster.startNode('b');
    let isBack = false;
    const back = cluster.isInSync().then(() => {
      isBack = true;
    });
    await readWhatIsWritten(near, other, () => isBack);
    await back;
    const { hits } = near.metrics().near;
    await until(async () => {
      await near.getMany(KEYS);
      return near.metrics().near.hits > hits;
    });
  });

  it('reads no value that is outdated by 1.5 s while keys move to a joining node', async () => {
    await using near = await connect(true);
    await using other = await connect();
    let isOver = false;
    const joined = (async () => {
      const node = await cluster.startNode('d');
      const left = 'henge_rebalance_slots{state="left"}';
      await until(async () => (await node.metric('henge_slots')) > 0 && (await node.metric(left)) === 0);
      isOver = true;
    })();
    await readWhatIsWritten(near, other, () => isOver);
    await joined;
  });
});
