/** Loads on the adapters, with the options that change which calls they make. Each build brings its own adapters. */
import { once } from 'node:events';
import { get } from 'node:http';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import fastifyRateLimit, { type RateLimitPluginOptions } from '@fastify/rate-limit';
import { BentoCache, bentostore } from 'bentocache';
import express from 'express';
import { type Options, rateLimit } from 'express-rate-limit';
import fastify from 'fastify';
import { Keyv } from 'keyv5';
import { createStorage } from 'unstorage';
import * as bentocache from '../../../../src/adapters/bentocache.js';
import * as keyv from '../../../../src/adapters/keyv.js';
import * as limits from '../../../../src/adapters/rate-limit/index.js';
import * as session from '../../../../src/adapters/session/index.js';
import * as unstorage from '../../../../src/adapters/unstorage.js';
import { HOUR_MS } from '../../session-apps.js';
import { serveExpress } from '../../web.js';
import { type Build, TODAY } from '../builds.js';
import { type App, type Calls, type Load, Overwrites, present, unserved } from './load.js';

const ADAPTERS = { bentocache, keyv, 'rate-limit': limits, session, unstorage };
/** Fewer than the hot caller's requests, so that refunds which lag behind lead to a false 429. */
const REFUNDED_LIMIT = 70;

export const ADAPTER_LOADS: readonly Load[] = [
  { name: 'express-limit-skip-successful', prepare: (app) => expressLimit(app, { skipSuccessfulRequests: true }, 200) },
  {
    name: 'express-limit-skip-failed-at-quorum',
    options: { ack: 'quorum' },
    prepare: (app) => expressLimit(app, { skipFailedRequests: true }, 404),
  },
  { name: 'fastify-limit', prepare: (app) => fastifyLimit(app, {}) },
  { name: 'fastify-limit-continue-exceeding', prepare: (app) => fastifyLimit(app, { continueExceeding: true }) },
  { name: 'nest-limit', prepare: nestLimit },
  { name: 'sessions', rare: ['change', 'login and logout'], prepare: (app) => sessions(app, {}) },
  {
    name: 'sessions-touch-always',
    rare: ['change', 'login and logout'],
    prepare: (app) => sessions(app, { touchAfter: 0 }),
  },
  { name: 'keyv', prepare: keyvCalls },
  { name: 'unstorage', rare: ['clear'], prepare: unstorageCalls },
  { name: 'bentocache', prepare: bentocacheCalls },
];

function adapterOf<Name extends keyof typeof ADAPTERS>(build: Build, name: Name): (typeof ADAPTERS)[Name] {
  if (build === TODAY) return ADAPTERS[name];
  return createRequire(import.meta.url)(join(build.main, `../../../dist-client/${name}.cjs`));
}

/** The route responds with `status`, for which `options` must refund the hit. */
async function expressLimit(
  { build, client, name, own }: App,
  options: Partial<Options>,
  status: number,
): Promise<Calls> {
  const store = new (adapterOf(build, 'rate-limit').HengeRateLimitStore)(client, { name });
  const app = express();
  app.use(rateLimit({ store, windowMs: HOUR_MS, limit: REFUNDED_LIMIT, keyGenerator: ({ path }) => path, ...options }));
  app.use(({ query }, response) => void sleep(Number(query.ms)).then(() => response.status(status).end()));
  app.use(((_error, _request, response, _next) => response.status(500).end()) as express.ErrorRequestHandler);
  const site = own(await serveExpress(app));
  return {
    request: async (key, draw) => {
      const [response] = await once(get(`${site.url}/${key}?ms=${Math.round(300 * draw)}`), 'response');
      const { statusCode } = response.resume();
      if (statusCode !== status) throw unserved(`STATUS_${statusCode}`);
    },
  };
}

/** The hot caller exceeds this limit, so a 429 counts as served. */
async function fastifyLimit({ build, client, name, own }: App, options: RateLimitPluginOptions): Promise<Calls> {
  const store = adapterOf(build, 'rate-limit').fastifyRateLimitStore(client, { name });
  const app = own(fastify());
  await app.register(fastifyRateLimit, {
    store,
    timeWindow: HOUR_MS,
    max: 10,
    keyGenerator: ({ url }) => url,
    ...options,
  });
  await app.get('/*', async () => 'page').ready();
  return {
    request: async (key) => {
      const { statusCode } = await app.inject(`/${key}`);
      if (statusCode !== 200 && statusCode !== 429) throw unserved(`STATUS_${statusCode}`);
    },
  };
}

async function nestLimit({ build, client, name }: App): Promise<Calls> {
  const storage = new (adapterOf(build, 'rate-limit').HengeThrottlerStorage)(client, { name, protect: true });
  return { hit: (key) => storage.increment(key, HOUR_MS, 1_000, HOUR_MS, 'default') };
}

/** Calls the store as express-session does, which would hide the failure of a save behind its response. */
async function sessions({ build, client, name, keys }: App, options: session.SessionStoreOptions): Promise<Calls> {
  const store = new (adapterOf(build, 'session').HengeSessionStore)(client, { name, ...options });
  const renewed = () => ({ user: 'ada', cookie: { originalMaxAge: HOUR_MS, expires: new Date(Date.now() + HOUR_MS) } });
  const load = async (id: string) => Object.assign(await present(store.get<object>(id)), renewed());
  await Promise.all(keys.map((id) => store.set(id, renewed())));
  return {
    read: load,
    visit: async (id) => store.touch(id, await load(id)),
    change: async (id, draw) => store.set(id, Object.assign(await load(id), { draw })),
    'login and logout': async (_, draw) => {
      await store.set(`new-${draw}`, renewed());
      await store.destroy(`new-${draw}`);
    },
  };
}

async function keyvCalls({ build, client, name, keys }: App): Promise<Calls> {
  const cache = new Keyv({ store: new (adapterOf(build, 'keyv').KeyvHenge)(client), namespace: name });
  await Promise.all(keys.map((key) => cache.set(key, 'kept')));
  const overwrites = new Overwrites();
  return {
    get: (key) => overwrites.present(key, cache.get(key)),
    getMany: async () => {
      const read = cache.getMany([...keys]);
      const valueAt = async (at: number) => (await read)[at];
      await Promise.all(keys.map((key, at) => overwrites.present(key, valueAt(at))));
    },
    set: (key, draw) => overwrites.watch(key, present(cache.set(key, 'kept', draw < 0.5 ? HOUR_MS : undefined))),
    'delete and set': (key) => Promise.all([cache.delete(`other:${key}`), present(cache.set(`other:${key}`, 1))]),
  };
}

async function unstorageCalls({ build, client, name }: App): Promise<Calls> {
  const storage = createStorage({ driver: adapterOf(build, 'unstorage').default({ client, base: name }) });
  return {
    getItem: (key) => storage.getItem(key),
    setItem: (key) => storage.setItem(key, { key }, { ttl: 60 }),
    removeItem: (key) => storage.removeItem(key),
    clear: () => storage.clear(),
  };
}

async function bentocacheCalls({ build, client, name }: App): Promise<Calls> {
  const main = bentostore({ prefix: name }).useL2Layer(adapterOf(build, 'bentocache').hengeDriver({ client }));
  const bento = new BentoCache({ default: 'main', stores: { main }, suppressL2Errors: false });
  return {
    get: (key) => bento.get({ key }),
    set: (key) => bento.set({ key, value: key, ttl: '1m' }),
    delete: (key) => bento.delete({ key }),
  };
}
