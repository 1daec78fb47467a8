/** A load that knows what each of its calls must return. Its keys are even, so a fault of any node meets some. */
import type { Keyspace } from '../../../../src/client/index.js';
import { noise } from '../stock.js';
import { type App, type Calls, expectValue, type Load, Overwrites, STOCKED, unserved, wrong } from './load.js';

/** Needs several packets. */
const PAGE = noise('page', 4_000);
const QUORUM = { ack: 'quorum' } as const;

export const CHECKED_LOAD: Load = {
  name: 'results',
  isEven: true,
  callsPerStep: 6,
  rare: ['get behind clear and set'],
  async prepare(app) {
    const cache = app.client.namespace(app.name);
    const stock = (key: string) => [
      cache.set(`page:${key}`, PAGE, STOCKED),
      cache.set(`register:${key}`, 0, STOCKED),
      cache.set(`count:${key}`, 0, STOCKED),
    ];
    await Promise.all(app.keys.flatMap(stock));
    return { ...pages(cache), ...registers(cache), ...counters(cache), ...ownWrites(cache, app) };
  },
};

function pages(cache: Keyspace): Calls {
  const overwrites = new Overwrites();
  return {
    'get page': async (key) => {
      const read = cache.get(`page:${key}`);
      if (!(await overwrites.explain(key, read))) expectValue(await read, PAGE);
    },
    'set page': (key) => overwrites.watch(key, cache.set(`page:${key}`, PAGE)),
  };
}

/** The numbers that a key was given: the last that was sent, and the highest that was acknowledged. */
class Progress {
  readonly #keys = new Map<string, { sent: number; acknowledged: number }>();

  of(key: string) {
    const progress = this.#keys.get(key) ?? { sent: 0, acknowledged: 0 };
    this.#keys.set(key, progress);
    return progress;
  }
}

/** Each write stores a higher number. A read must see all writes that were acknowledged before it began. */
function registers(cache: Keyspace): Calls {
  const [progress, overwrites] = [new Progress(), new Overwrites()];
  const reading = (read: 'primary' | 'quorum') => async (key: string) => {
    const { acknowledged } = progress.of(key);
    const result = cache.get<number>(`register:${key}`, { read });
    if (await overwrites.explain(key, result)) return;
    const found = await result;
    if (found === undefined) throw wrong('MISS');
    if (found < acknowledged) throw wrong('OLD_VALUE');
  };
  const writing = (options?: typeof QUORUM) => async (key: string) => {
    const register = progress.of(key);
    const value = ++register.sent;
    await overwrites.watch(key, cache.set(`register:${key}`, value, options));
    register.acknowledged = Math.max(register.acknowledged, value);
  };
  return {
    get: reading('primary'),
    'get at quorum': reading('quorum'),
    set: writing(),
    'set at quorum': writing(QUORUM),
  };
}

/** An increment is neither lost nor applied twice. One that failed may have been applied. */
function counters(cache: Keyspace): Calls {
  const progress = new Progress();
  return {
    'increment at quorum': async (key) => {
      const counter = progress.of(key);
      const before = counter.acknowledged;
      counter.sent++;
      const count = await cache.increment(`count:${key}`, 1, QUORUM);
      if (count <= before || count > counter.sent) throw wrong('WRONG_COUNT');
      counter.acknowledged = Math.max(counter.acknowledged, count);
    },
  };
}

/** A read follows a write of a new key without awaiting it. If both succeed, the read must have the write. */
function ownWrites(cache: Keyspace, { harm }: App): Calls {
  let made = 0;
  const behind = (write: (space: Keyspace, key: string) => Promise<unknown>) => async (key: string) => {
    const space = cache.namespace(`own${made++}`);
    const [, found] = await Promise.all([write(space, key), space.get(key)]);
    // The guarantees let a read pass a write that waits for a lost node. A client may take a slow node for lost, and
    // the read then counts like one that waited and failed.
    if (found === 'new' || harm === 'lost') return;
    throw harm === 'slow' ? unserved('PASSED_OWN_WRITE') : wrong('LACKS_OWN_WRITE');
  };
  return {
    'get behind set': behind((space, key) => space.set(key, 'new')),
    'get behind tagged set': behind((space, key) => space.set(key, 'new', { tags: [key] })),
    'get behind clear and set': behind((space, key) => Promise.all([space.clear(), space.set(key, 'new')])),
  };
}
