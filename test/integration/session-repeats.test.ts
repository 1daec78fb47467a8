/** A save is repeated if its response is lost. Another server may have written the session by then. */
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest';
import { HengeSessionStore } from '../../src/adapters/session/index.js';
import { Henge, HengeError, type Keyspace } from '../../src/index.js';
import { TestCluster } from '../support/cluster.js';

const LONG_TIMEOUT = { deadlineMs: 20_000 };

let cluster: TestCluster;
let henge: Henge;
let store: HengeSessionStore;
let other: HengeSessionStore;
let id = '';

beforeAll(async () => {
  cluster = await TestCluster.start('a');
  henge = await Henge.connect({ seeds: cluster.seeds, ...LONG_TIMEOUT });
  store = new HengeSessionStore(henge, LONG_TIMEOUT);
  other = new HengeSessionStore(henge, LONG_TIMEOUT);
});

afterAll(async () => {
  await henge.close();
  await cluster[Symbol.asyncDispose]();
});

afterEach(() => void vi.restoreAllMocks());

const sessionOf = (user: string) => ({ user, cookie: {} });
const userNow = async () => (await other.get<{ user: string }>(id))?.user;

/** Each begins a session, and returns its next save. */
const SAVES = {
  'the first save of express-session': async () => {
    const session = Object.defineProperty(sessionOf('ada'), 'req', { value: {} });
    return () => store.set(id, session);
  },
  'the save of a plain object': async () => () => store.set(id, sessionOf('ada')),
  'the save of a plain object over a session': async () => {
    await store.set(id, sessionOf('old'));
    return () => store.set(id, sessionOf('ada'));
  },
  'the save of a plain object after a logout': async () => {
    await store.destroy(id);
    return () => store.set(id, sessionOf('ada'));
  },
  'the save of a loaded session': async () => {
    await store.set(id, sessionOf('old'));
    const session = Object.assign((await store.get(id)) as object, { user: 'ada' });
    return () => store.set(id, session);
  },
  'compareAndSet of @fastify/session': async () => {
    await store.set(id, sessionOf('old'));
    return () => store.compareAndSet(id, id, sessionOf('ada'));
  },
};
const KINDS = Object.keys(SAVES) as (keyof typeof SAVES)[];

/** The connection breaks with the save's first write on it. */
async function saveWithLoss(kind: keyof typeof SAVES, hasRun: boolean, meanwhile: () => Promise<unknown>) {
  id += 'x';
  const save = await SAVES[kind]();
  const keyspace: Keyspace = Object.getPrototypeOf(Henge.prototype);
  vi.spyOn(keyspace, 'set').mockImplementationOnce(async function (this: Keyspace, ...words) {
    if (hasRun) await this.set(...words);
    await meanwhile();
    throw new HengeError('CONNECTION_LOST', 'lost', { maybeApplied: true });
  });
  await save();
}

it.each(KINDS)('%s does not undo a logout when it is repeated', async (kind) => {
  // compareAndSet reports that the session has ended.
  await saveWithLoss(kind, true, () => other.destroy(id)).catch((error) => expect(error.code).toBe('ENOENT'));

  expect(await userNow()).toBeUndefined();
});

it.each(KINDS)('%s does not undo a later save when it is repeated', async (kind) => {
  await saveWithLoss(kind, true, () => other.set(id, sessionOf('eve')));

  expect(await userNow()).toBe('eve');
});

it.each(KINDS)('%s is repeated if it did not run, also after a renewal', async (kind) => {
  const cookie = { originalMaxAge: 60_000, expires: new Date(Date.now() + 60_000), secure: true };

  await saveWithLoss(kind, false, () => other.touch(id, { cookie }));

  expect(await userNow()).toBe('ada');
});

it('a new generation is stored if it did not run, although the old one was saved meanwhile', async () => {
  id += 'x';
  await store.set(id, sessionOf('old'));
  const keyspace: Keyspace = Object.getPrototypeOf(Henge.prototype);
  vi.spyOn(keyspace, 'set').mockImplementationOnce(async () => {
    await other.set(id, sessionOf('eve'));
    throw new HengeError('CONNECTION_LOST', 'lost', { maybeApplied: true });
  });

  await store.compareAndSet(id, id, { ...sessionOf('ada'), __fastifySessionMetadata: { generation: 'next' } });

  expect(await userNow()).toBe('ada');
});
