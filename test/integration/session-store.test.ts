import { once } from 'node:events';
import fastifyCookie from '@fastify/cookie';
import fastifySession from '@fastify/session';
import express, { type ErrorRequestHandler } from 'express';
import expressSession from 'express-session';
import fastify from 'fastify';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { HengeSessionStore, type SessionStoreOptions } from '../../src/adapters/session/index.js';
import { fakeHenge } from '../../src/client/testing/index.js';
import { Henge, type HengeError, type Keyspace } from '../../src/index.js';
import { TestCluster } from '../support/cluster.js';
import { RELEASES } from '../support/releases/builds.js';
import { MixedCluster } from '../support/releases/mixed-cluster.js';
import { type Site, serveExpress, serveFastify, Visitor } from '../support/web.js';

declare module 'express-session' {
  interface SessionData {
    user: string;
  }
}
declare module 'fastify' {
  interface Session {
    user: string;
  }
}

const SECRET = 'a secret of at least thirty-two characters';
const HOUR_MS = 3_600_000;
/** Generous, for a busy machine. */
const PATIENT = { deadlineMs: 20_000 };

interface AppOptions {
  readonly cookie?: { maxAge?: number };
  /** /slow waits for this between loading and saving its session. */
  readonly pause?: () => Promise<void>;
}

function expressApp(store: HengeSessionStore, { cookie = { maxAge: HOUR_MS }, pause }: AppOptions = {}): Promise<Site> {
  const app = express();
  app.use(expressSession({ store, secret: SECRET, cookie, rolling: true, resave: false, saveUninitialized: false }));
  app.get('/login/:user', (request, response, next) => {
    request.session.regenerate((error) => {
      if (error) return next(error);
      request.session.user = request.params.user;
      request.session.save((failure) => (failure ? next(failure) : response.send(request.sessionID)));
    });
  });
  app.get('/me', (request, response) => response.send(request.session.user ?? 'nobody'));
  app.get('/slow{/:user}', async (request, response) => {
    await pause?.();
    if (request.params.user) request.session.user = request.params.user;
    response.send('done');
  });
  app.get('/logout', (request, response, next) => {
    request.session.destroy((error) => (error ? next(error) : response.send('bye')));
  });
  app.use(((error, _request, response, _next) => response.status(500).send(error.code)) as ErrorRequestHandler);
  return serveExpress(app);
}

async function fastifyApp(store: HengeSessionStore, { cookie = { maxAge: HOUR_MS }, pause }: AppOptions = {}) {
  const app = fastify({ routerOptions: { maxParamLength: 4_000 } });
  await app.register(fastifyCookie);
  const settings = { secret: SECRET, cookie: { ...cookie, secure: false }, saveUninitialized: false };
  await app.register(fastifySession, { store, ...settings });
  app.setErrorHandler((error: HengeError, request, reply) => {
    // Otherwise the plugin tries to save the session again, for the error page.
    Object.assign(request, { session: null });
    return reply.status(500).send(error.code);
  });
  app.get<{ Params: { user: string } }>('/login/:user', async (request) => {
    await request.session.regenerate();
    request.session.user = request.params.user;
    return request.session.sessionId;
  });
  app.get('/me', async (request) => request.session.user ?? 'nobody');
  app.get<{ Params: { user?: string } }>('/slow/:user?', async (request) => {
    await pause?.();
    if (request.params.user) request.session.user = request.params.user;
    return 'done';
  });
  app.get('/logout', (request) => request.session.destroy().then(() => 'bye'));
  return serveFastify(app);
}

const FRAMEWORKS = [
  ['express-session', expressApp],
  ['@fastify/session', fastifyApp],
] as const;

const storeOn = (keys: Keyspace, options?: SessionStoreOptions) =>
  new HengeSessionStore(keys, { ...PATIENT, ...options });

/** One node with the default replication factor, which refuses `quorum`. */
let single: TestCluster;
let henge: Henge;
/** Its near cache must not be used. */
let other: Henge;

beforeAll(async () => {
  single = await TestCluster.start('a', '--memory=16mb', '--max-value=256kb', '--workers=1');
  henge = await Henge.connect({ seeds: single.seeds, ...PATIENT });
  other = await Henge.connect({ seeds: single.seeds, near: true, ...PATIENT });
});

afterAll(async () => {
  await Promise.all([henge.close(), other.close()]);
  await single[Symbol.asyncDispose]();
});

describe.each(FRAMEWORKS)('%s', (_name, start) => {
  it('shares a login and a logout between two instances on a single default node, past the near cache', async () => {
    await using first = await start(storeOn(henge));
    await using second = await start(storeOn(other));
    const ada = new Visitor();

    const id = await ada.read(first, '/login/ada');

    expect([await ada.read(second, '/me'), await ada.read(second, '/me')]).toEqual(['ada', 'ada']);
    const stored = JSON.parse(String(await henge.get(`session:${id}`)));
    expect(stored).toMatchObject({ user: 'ada', cookie: { expires: expect.any(String), path: '/' } });
    const thief = new Visitor(ada.cookie);
    expect(await ada.read(first, '/logout')).toBe('bye');
    expect(await thief.read(second, '/me')).toBe('nobody');
    expect(other.metrics().near.hits).toBe(0);
  });

  it.each([
    ['as long as its cookie', { maxAge: HOUR_MS }, HOUR_MS],
    ['for a day if its cookie has no expiry', {}, 24 * HOUR_MS],
    ['for 100 years at most', { maxAge: 200 * 8_766 * HOUR_MS }, 100 * 8_766 * HOUR_MS],
  ])('keeps a session %s, from its last request on', async (_how, cookie, ttlMs) => {
    await using site = await start(storeOn(henge), { cookie });
    const ada = new Visitor();
    const key = `session:${await ada.read(site, '/login/ada')}`;
    const share = async () => Number(await henge.ttl(key)) / ttlMs;
    expect(await share()).toBeCloseTo(1, 1);
    await henge.touch(key, ttlMs / 2);

    expect(await ada.read(site, '/me')).toBe('ada');

    expect(await share()).toBeCloseTo(1, 1);
  });

  it.each(['/slow', '/slow/eve'])(
    'does not let a request to %s revive a session that ended meanwhile',
    async (path) => {
      const pause = vi.fn(async () => expect(await new Visitor(ada.cookie).read(second, '/logout')).toBe('bye'));
      await using first = await start(storeOn(henge, { touchAfter: 0 }), { pause });
      await using second = await start(storeOn(other));
      const ada = new Visitor();
      await ada.visit(first, '/login/ada');

      expect(await ada.read(first, path)).toBe('done');

      expect(pause).toHaveBeenCalledOnce();
      expect(await ada.read(second, '/me')).toBe('nobody');
    },
  );

  it('saves a session that two instances write at the same time', async () => {
    await using first = await start(storeOn(henge));
    await using second = await start(storeOn(other));
    const ada = new Visitor();
    await ada.visit(first, '/login/ada');

    const pages = await Promise.all(
      Array.from({ length: 20 }, (_, n) => ada.read(n % 2 ? first : second, `/slow/u${n}`)),
    );

    expect(new Set(pages)).toEqual(new Set(['done']));
    expect(await ada.read(first, '/me')).toMatch(/^u\d+$/);
  });

  it('passes an outage on, and does not take it for a missing session', async () => {
    await using fake = fakeHenge();
    await using site = await start(storeOn(fake));
    const ada = new Visitor();
    await ada.visit(site, '/login/ada');

    fake.fail();

    expect(await ada.visit(site, '/me')).toMatchObject({ status: 500, text: 'UNREACHABLE' });
    fake.recover();
    expect(await ada.read(site, '/me')).toBe('ada');
  });
});

it('keeps renewed sessions on a full node, which evicts unprotected ones', async () => {
  await using cluster = await TestCluster.start('a', '--memory=16mb', '--max-value=256kb', '--workers=1');
  await using client = await Henge.connect({ seeds: cluster.seeds, ...PATIENT });
  await using byExpress = await expressApp(storeOn(client, { touchAfter: 0 }));
  await using byFastify = await fastifyApp(storeOn(client));
  await using unprotected = await expressApp(storeOn(client, { touchAfter: 0, protect: false }));
  const name = 'a'.repeat(4_000);
  const users = [byExpress, byFastify, unprotected].flatMap((site) =>
    Array.from({ length: 10 }, () => ({ site, visitor: new Visitor() })),
  );
  const visit = (path: string) => Promise.all(users.map(({ site, visitor }) => visitor.read(site, path)));
  await visit(`/login/${name}`);
  await visit('/me');

  // Items that are read are worth more than idle sessions.
  for (let batch = 0; batch < 64; batch++) {
    const keys = Array.from({ length: 256 }, (_, n) => `other:${batch}:${n}`);
    await client.setMany(keys.map((key) => [key, name] as const));
    await client.getMany(keys);
  }

  const areKnown = (await visit('/me')).map((found) => found === name);
  expect(areKnown.slice(0, 20)).not.toContain(false);
  expect(areKnown.slice(20)).toContain(false);
});

it('refuses new sessions while the protected share is full, and keeps and ends the others', async () => {
  await using cluster = await TestCluster.start('a', '--max-protected=20kb', '--workers=1');
  await using client = await Henge.connect({ seeds: cluster.seeds, ...PATIENT });
  const store = storeOn(client);
  await using byExpress = await expressApp(store);
  await using byFastify = await fastifyApp(store);
  const visitors = [byExpress, byFastify].map((site) => ({ site, visitor: new Visitor() }));
  for (const { site, visitor } of visitors) await visitor.visit(site, '/login/ada');
  const fill = async () => {
    for (let n = 0; n < 10_000; n++) await client.set(`filler:${n}`, '', { ttl: '1h', protect: true });
  };
  await expect(fill()).rejects.toMatchObject({ code: 'PROTECTED_FULL' });

  for (const { site } of visitors)
    expect(await new Visitor().visit(site, '/login/bob')).toMatchObject({ status: 500, text: 'PROTECTED_FULL' });

  for (const { site, visitor } of visitors) expect(await visitor.read(site, '/me')).toBe('ada');
  for (const { site, visitor } of visitors) expect(await visitor.read(site, '/logout')).toBe('bye');
  expect(await store.length()).toBe(0);
});

it('keeps every login and every logout when a node is killed, and fails no request', async () => {
  await using cluster = await TestCluster.start('abc', '--workers=1');
  await cluster.isInSync();
  await using client = await Henge.connect({ seeds: cluster.seeds, ...PATIENT });
  // A namespace, which has no `topology`.
  const store = storeOn(client.namespace('shop'));
  await using byExpress = await expressApp(store);
  await using byFastify = await fastifyApp(store);
  const sets = vi.spyOn(Object.getPrototypeOf(Henge.prototype) as Keyspace, 'set');
  const users = Array.from({ length: 60 }, (_, n) => ({ n, site: n % 2 ? byExpress : byFastify, ada: new Visitor() }));
  await Promise.all(users.map(({ n, site, ada }) => ada.visit(site, `/login/u${n}`)));
  const logOut = (some: typeof users) => Promise.all(some.map(({ site, ada }) => ada.read(site, '/logout')));
  const before = await logOut(users.slice(0, 20));

  cluster.node('b').killAll();
  const during = await logOut(users.slice(20, 40));

  expect(new Set([...before, ...during])).toEqual(new Set(['bye']));
  const names = await Promise.all(users.map(({ site, ada }) => ada.read(site, '/me')));
  expect(names).toEqual(users.map(({ n }) => (n < 40 ? 'nobody' : `u${n}`)));
  expect(new Set(sets.mock.calls.map(([, , options]) => options?.ack))).toEqual(new Set(['quorum']));
  sets.mockRestore();
});

it.for(RELEASES)('stores sessions on nodes of $name without protection, and warns', async (release) => {
  await using cluster = await MixedCluster.start(release, 'a', { hasUsers: false });
  const store = new HengeSessionStore(cluster.node('a').address, PATIENT);
  const warning = once(process, 'warning');

  await store.set('id', { user: 'ada' });

  expect(await warning).toMatchObject([{ code: 'HENGE_SESSION_UNPROTECTED' }]);
  expect(await store.get('id')).toEqual({ user: 'ada' });
  await store.destroy('id');
  expect(await store.get('id')).toBeNull();
  await store.close();
});

describe('the store', () => {
  it('lists, counts and clears its own sessions only', async () => {
    const [store, neighbour] = [storeOn(henge, { name: 'a' }), storeOn(henge, { name: 'a:b' })];
    await Promise.all(Array.from({ length: 1_200 }, (_, n) => store.set(`id${n}`, { n })));
    await neighbour.set('id0', { n: -1 });
    await store.destroy('id1');

    expect(await store.length()).toBe(1_199);
    expect(await store.all()).toMatchObject({ id0: { n: 0 }, id1199: { n: 1_199 } });
    await store.clear();

    expect(await store.all()).toEqual({});
    expect(await neighbour.all()).toEqual({ id0: { n: -1 } });
  });

  it('renews a session in Express only if that prolongs it by more than touchAfter', async () => {
    await using site = await expressApp(storeOn(henge, { touchAfter: HOUR_MS / 4 }));
    const ada = new Visitor();
    const key = `session:${await ada.read(site, '/login/ada')}`;
    const { version } = (await henge.getEntry(key)) ?? {};

    expect(await ada.read(site, '/me')).toBe('ada');

    expect(await henge.getEntry(key)).toMatchObject({ version });
  });

  it("loads a session of Express outside a request, with Express's own classes", async () => {
    const store = storeOn(henge);
    await using site = await expressApp(store);
    const id = await new Visitor().read(site, '/login/ada');

    const session = await new Promise((resolve) => store.load(id, (error, found) => resolve(error ?? found)));

    expect(session).toBeInstanceOf(expressSession.Session);
    expect(session).toMatchObject({ id, user: 'ada', cookie: { expires: expect.any(Date) } });
  });

  it('ends a session whose cookie has expired, and takes a new one under its id', async () => {
    const store = storeOn(henge);
    await store.set('reused', { user: 'ada' });

    await store.set('reused', { cookie: { expires: new Date(0) } });

    expect(await store.get('reused')).toBeNull();
    await store.set('reused', { user: 'bob' });
    expect(await store.get('reused')).toEqual({ user: 'bob' });
  });

  it('reports what it cannot store or read, and keeps the old session', async () => {
    const store = storeOn(henge);
    const errorOf = (session: object) => new Promise((resolve) => void store.set('kept', session, resolve));
    await store.set('kept', { user: 'ada' });
    await henge.set('session:foreign', '{');

    expect(await errorOf({ id: 1n })).toBeInstanceOf(TypeError);
    expect(await errorOf({ text: 'x'.repeat(300_000) })).toMatchObject({ code: 'VALUE_TOO_LARGE' });
    await expect(store.get('foreign', () => {})).rejects.toMatchObject({ code: 'CORRUPT_VALUE' });
    expect(await store.get('kept')).toEqual({ user: 'ada' });
  });

  it.each([{ ttl: 0 }, { ttl: '1h' }, { prefix: 'x' }, { protect: 1 }])('refuses the options %o', (options) => {
    expect(() => new HengeSessionStore(henge, options as never)).toThrow(/must be|no option/);
  });
});
