/** Caches and session stores that were written for Redis. */
import { join } from 'node:path';
import { createKeyv } from '@keyv/redis';
import { RedisStore } from 'connect-redis';
import express from 'express';
import expressSession from 'express-session';
import { createClient } from 'redis';
import { describe, expect, it, onTestFinished } from 'vitest';
import { PYTHON, ROOT } from '../../../rig/paths.js';
import { serveExpress, Visitor } from '../../support/web.js';
import { hasDjango, outputOf } from './programs.js';
import { KEYS, type SharedCluster } from './shared-cluster.js';

declare module 'express-session' {
  interface SessionData {
    user: string;
  }
}

export function describeFrameworks(cluster: SharedCluster): void {
  describe('connect-redis', () => {
    it('shares sessions between apps at different nodes, until the user logs out', async () => {
      await using first = await serveSessions(await sessionStore(cluster.url('a')));
      await using second = await serveSessions(await sessionStore(cluster.url('b')));
      const visitor = new Visitor();
      const id = await visitor.read(first, '/login/ada');
      expect(await visitor.read(second, '/me')).toBe('ada');
      expect(await cluster.ioredis('c').ttl(`sess:${id}`)).toBeGreaterThan(3_500);
      await visitor.read(second, '/logout');
      expect(await visitor.read(first, '/me')).toBe('nobody');
    });

    it('lists and clears the sessions of all nodes', async () => {
      const store = await sessionStore(cluster.url('a'));
      await using site = await serveSessions(store);
      const ids = await Promise.all(KEYS.slice(0, 20).map((user) => new Visitor().read(site, `/login/${user}`)));
      const sessions = (await store.all()) as { id: string }[];
      expect(sessions.map(({ id }) => id).sort()).toEqual(ids.sort());
      await store.clear();
      expect(await store.length()).toBe(0);
    });
  });

  describe('@keyv/redis', () => {
    function keyvOf(namespace: string) {
      const keyv = createKeyv(cluster.url('a'), { namespace, throwOnErrors: true });
      onTestFinished(() => keyv.disconnect());
      return keyv;
    }

    it('stores values one by one and in batches', async () => {
      const keyv = keyvOf('shop');
      await keyv.set('cart', { items: [1, 2] }, 1_000_000);
      await keyv.setMany(KEYS.map((key, value) => ({ key, value, ttl: 1_000_000 })));
      expect(await keyv.get('cart')).toEqual({ items: [1, 2] });
      expect(await keyv.getMany([...KEYS, 'missing'])).toEqual([...KEYS.keys(), undefined]);
      expect(await keyv.deleteMany(KEYS.slice(1))).toEqual(KEYS.slice(1).map(() => true));
      expect(await keyv.hasMany(KEYS.slice(0, 2))).toEqual([true, false]);
    });

    it('iterates over its namespace, and clears nothing else', async () => {
      const [shop, blog] = [keyvOf('shop'), keyvOf('blog')];
      await blog.set('post', 'text');
      await shop.setMany(KEYS.map((key) => ({ key, value: 1 })));
      const found: string[] = [];
      for await (const [key] of shop.iterator()) found.push(key);
      expect(found.sort()).toEqual(KEYS.toSorted());
      await shop.clear();
      expect(await cluster.ioredis('b').keys('*')).toEqual(['blog::post']);
    });
  });

  describe.skipIf(!hasDjango)("Django's cache", () => {
    it('serves the cache API, cached pages and sessions', async () => {
      const program = join(ROOT, 'test/programs/django_cache.py');
      expect(await outputOf(PYTHON, [program, cluster.url('a'), cluster.url('b')])).toMatch(/Ran [1-9].*\n\nOK\n$/);
    });
  });
}

async function sessionStore(url: string): Promise<RedisStore> {
  const client = await createClient({ url }).connect();
  onTestFinished(() => client.close());
  return new RedisStore({ client });
}

function serveSessions(store: RedisStore) {
  const app = express();
  const cookie = { maxAge: 3_600_000 };
  app.use(expressSession({ store, secret: 'secret', cookie, resave: false, saveUninitialized: false }));
  app.get('/login/:user', (request, response) => {
    request.session.user = request.params.user;
    response.send(request.sessionID);
  });
  app.get('/me', (request, response) => response.send(request.session.user ?? 'nobody'));
  app.get('/logout', (request, response, next) => {
    request.session.destroy((error) => (error ? next(error) : response.end()));
  });
  return serveExpress(app);
}
