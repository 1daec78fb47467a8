/**
 * The Express app of the suite `express`: one route behind a rate limiter and a session.
 * Arguments: the app's port, the kind of its stores, and their server's port.
 */
import { RedisStore as RedisSessions } from 'connect-redis';
import express from 'express';
import { type Store as LimitStore, MemoryStore, rateLimit } from 'express-rate-limit';
import session from 'express-session';
import { RedisStore as RedisLimits } from 'rate-limit-redis';
import { createClient } from 'redis';
import { HengeRateLimitStore } from '../../src/adapters/rate-limit/index.js';
import { HengeSessionStore, type SessionStoreOptions } from '../../src/adapters/session/index.js';
import { Henge } from '../../src/index.js';

interface Stores {
  readonly sessions: session.Store;
  readonly limits: LimitStore;
}

const [port, kind, serverPort] = process.argv.slice(2);

const STORES = {
  henge: () => onHenge({}),
  'henge, every touch': () => onHenge({ touchAfter: 0 }),
  redis: () => onRedis(false),
  'redis, no touch': () => onRedis(true),
  memory: async (): Promise<Stores> => ({ sessions: new session.MemoryStore(), limits: new MemoryStore() }),
};
export type StoreKind = keyof typeof STORES;

async function onHenge(options: SessionStoreOptions): Promise<Stores> {
  const henge = await Henge.connect({ seeds: `127.0.0.1:${serverPort}` });
  return { sessions: new HengeSessionStore(henge, options), limits: new HengeRateLimitStore(henge, { name: 'bench' }) };
}

/** As the READMEs of both packages set them up. */
async function onRedis(disableTouch: boolean): Promise<Stores> {
  const client = await createClient({ url: `redis://127.0.0.1:${serverPort}` }).connect();
  return {
    sessions: new RedisSessions({ client, disableTouch }),
    limits: new RedisLimits({ sendCommand: (...words: string[]) => client.sendCommand(words) }),
  };
}

const { sessions, limits } = await STORES[kind as StoreKind]();
const app = express();
app.use(rateLimit({ store: limits, windowMs: 60_000, limit: 1e9 }));
const cookie = { maxAge: 30 * 60_000 };
app.use(session({ store: sessions, secret: 'bench', resave: false, saveUninitialized: false, cookie }));
app.get('/login', (request, response) => {
  Object.assign(request.session, { account: { id: 7, name: 'Ada Lovelace', roles: ['reader', 'writer'] } });
  response.send('ok');
});
app.get('/me', (request, response) => {
  const { account } = request.session as { account?: object };
  response.status(account === undefined ? 401 : 200).json(account);
});
app.listen(Number(port), '127.0.0.1');
