/** Sessions on full nodes: beside other items, under a flood of anonymous sessions, and without any protected room. */
// @module-tag slow
import { afterAll, describe, expect, it, vi } from 'vitest';
import { HengeSessionStore, type SessionStoreOptions } from '../../src/adapters/session/index.js';
import { Henge } from '../../src/index.js';
import { TestCluster } from '../support/cluster.js';
import { expressApp, FORMER_FASTIFY, FRAMEWORKS, fastifyApp, HOUR_MS } from '../support/session-apps.js';
import { type Site, Visitor } from '../support/web.js';

/** Generous, for a busy machine. */
const LONG_TIMEOUT = { deadlineMs: 20_000 };
const SMALL = ['--memory=16mb', '--max-value=256kb', '--workers=1'];
const TEXT = 'a'.repeat(4_000);
/** About this many sessions with TEXT fill the protected share of a small node. */
const SHARE = 1_000;

const storeOn = (henge: Henge, options?: SessionStoreOptions) =>
  new HengeSessionStore(henge, { ...LONG_TIMEOUT, ...options });
let visits = 0;

async function flood(store: HengeSessionStore, count: number, comeBack = false): Promise<void> {
  const visit = async (id: string) => {
    await store.set(id, { cookie: { originalMaxAge: HOUR_MS, expires: new Date(Date.now() + HOUR_MS) }, token: TEXT });
    if (comeBack) await store.get(id);
  };
  for (let done = 0; done < count; done += 50)
    await Promise.all(Array.from({ length: 50 }, () => visit(`${visits++}`)));
}

/** Items that are read often are worth more than idle sessions. */
async function turnOver(henge: Henge): Promise<void> {
  for (let batch = 0; batch < 64; batch++) {
    const keys = Array.from({ length: 256 }, (_, n) => `other:${batch}:${n}`);
    await henge.setMany(keys.map((key) => [key, TEXT] as const));
    for (let reads = 0; reads < 4; reads++) await henge.getMany(keys);
  }
}

async function logIn(site: Site, ...paths: string[]) {
  const visitor = new Visitor();
  for (const path of paths) expect(await visitor.visit(site, path)).toMatchObject({ status: 200 });
  return { name: () => visitor.read(site, '/me'), logOut: () => visitor.read(site, '/logout') };
}

const namesOf = (users: { name(): Promise<string> }[]) => Promise.all(users.map((user) => user.name()));

const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
afterAll(() => warnings.mockRestore());

it('keeps new and renewed sessions on a full node, which evicts unprotected ones', async () => {
  await using cluster = await TestCluster.start('a', ...SMALL);
  await using henge = await Henge.connect({ seeds: cluster.seeds, ...LONG_TIMEOUT });
  await using byExpress = await expressApp(storeOn(henge, { touchAfter: 0 }));
  await using byFastify = await fastifyApp(storeOn(henge));
  await using unprotected = await expressApp(storeOn(henge, { touchAfter: 0, protect: false }));
  const logInTen = (site: Site) =>
    Promise.all(
      Array.from({ length: 10 }, (_, n) => logIn(site, `/add/${TEXT}`, '/name/ada', ...(n % 2 ? ['/me'] : []))),
    );
  const kept = [...(await logInTen(byExpress)), ...(await logInTen(byFastify)), await logIn(byExpress, '/name/ada')];
  const others = await logInTen(unprotected);

  await turnOver(henge);

  expect(new Set(await namesOf(kept))).toEqual(new Set(['ada']));
  expect(await namesOf(others)).toContain('nobody');
});

it.each(['a', 'abc'])(
  'keeps sessions, logins and logouts on nodes %s under ten times the flood that fills a share',
  async (names) => {
    await using cluster = await TestCluster.start(names, ...SMALL);
    if (names.length > 1) await cluster.isInSync();
    await using henge = await Henge.connect({ seeds: cluster.seeds, ...LONG_TIMEOUT });
    // Without renewals, only a load shows that a session is in use.
    await using byExpress = await expressApp(storeOn(henge));
    await using byFastify = await fastifyApp(storeOn(henge), { settings: { rolling: false } });
    const store = storeOn(henge);
    await store.set('ended', { user: 'ada' });
    const slow = (await store.get('ended')) as object;
    await store.destroy('ended');
    const users = [await logIn(byExpress, '/name/ada'), await logIn(byFastify, '/name/ada')];

    for (let round = 0; round < 10; round++) {
      await flood(store, names.length > 1 ? 1.5 * SHARE : SHARE);
      for (const site of [byExpress, byFastify])
        users.push(await logIn(site, '/login/ada'), await logIn(site, '/name/ada', '/me'));
    }

    for (const name of names) expect((await henge.stats(name)).evictions).toBeGreaterThan(SHARE);
    expect(new Set(await namesOf(users))).toEqual(new Set(['ada']));
    await store.set('ended', slow);
    expect(await store.get('ended')).toBeNull();
    await expect(henge.set('lock', TEXT, { ttl: '1m', protect: true })).resolves.toBeUndefined();
    if (names.length === 1) return;
    cluster.node('b').killAll();
    expect(new Set(await namesOf(users))).toEqual(new Set(['ada']));
  },
);

it('spends no protection on empty sessions, nor under a flood on the tombstones of missing or empty ones', async () => {
  await using cluster = await TestCluster.start('a', '--max-protected=20kb');
  await using henge = await Henge.connect({ seeds: cluster.seeds, ...LONG_TIMEOUT });
  const store = storeOn(henge);
  const protectedBytes = async () => (await henge.stats('a')).protectedBytes;
  await store.set('empty', { cookie: {} });
  expect(await protectedBytes()).toBe(0);
  await flood(store, 200);
  const before = await protectedBytes();

  await store.destroy('missing');
  await store.destroy('empty');

  expect(await protectedBytes()).toBe(before);
  expect(await henge.has('session:missing')).toBe(true);
});

describe.each([...FRAMEWORKS, FORMER_FASTIFY])('%s, under a flood of visitors who come back', (_name, start) => {
  it('keeps idle logins, also if their sessions grow, and leaves room for locks', async () => {
    await using cluster = await TestCluster.start('a', ...SMALL);
    await using henge = await Henge.connect({ seeds: cluster.seeds, ...LONG_TIMEOUT });
    const store = storeOn(henge);
    await using site = await start(store);
    for (let done = 0; done < 1.5 * SHARE; done += 50) {
      await flood(store, 50, true);
      // The store measures the share in the background. On a busy machine the flood would outrun that.
      await henge.stats('a');
    }
    const user = await logIn(site, '/login/ada', `/add/${TEXT}`);

    await turnOver(henge);

    expect(await user.name()).toBe('ada');
    await expect(henge.set('lock', TEXT, { ttl: '1m', protect: true })).resolves.toBeUndefined();
  });

  it('keeps logins, active users and logouts without any protected room', async () => {
    await using cluster = await TestCluster.start('a', ...SMALL);
    await using henge = await Henge.connect({ seeds: cluster.seeds, ...LONG_TIMEOUT });
    const store = storeOn(henge);
    await using site = await start(store, { pause });
    const users = [await logIn(site, '/login/ada')];
    await flood(store, 1.5 * SHARE, true);
    while (
      await henge.set(`filler${visits++}`, '', { ttl: '1h', protect: true }).then(
        () => true,
        () => false,
      )
    );
    users.push(await logIn(site, '/login/ada'), await logIn(site, '/name/ada'));
    const eve = new Visitor();
    const key = `session:${await eve.read(site, '/login/eve')}`;
    async function pause() {
      expect(await new Visitor(eve.cookie).read(site, '/logout')).toBe('bye');
      for (let round = 0; round < 15; round++) {
        await flood(store, SHARE / 3, true);
        expect(await namesOf(users)).toEqual(['ada', 'ada', 'ada']);
      }
      // As an eviction does, sooner or later.
      await henge.delete(key);
    }

    expect(await eve.read(site, '/slow/eve')).toBe('done');

    expect(await eve.read(site, '/me')).toBe('nobody');
    for (const user of users) expect([await user.logOut(), await user.name()]).toEqual(['bye', 'nobody']);
    expect(warnings.mock.calls).toEqual([[expect.any(String), { code: 'HENGE_SESSION_PROTECTED_FULL' }]]);
  });
});
