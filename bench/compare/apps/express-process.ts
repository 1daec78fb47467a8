/** The app of the part `express`: a product page behind a session and a rate limiter, with five cached reads. */
import { setImmediate as nextIteration } from 'node:timers/promises';
import express from 'express';
import { rateLimit } from 'express-rate-limit';
import session from 'express-session';
import { LOOPBACK } from '../../../rig/ports.js';
import { seededRandom } from '../../../src/bench/workload/seeded-random.js';
import { type Product, productOf, tagsOf } from './product.js';
import { type Backend, openStores, type Renewal, TTL_MS } from './stores/index.js';

export interface Job {
  readonly backend: Backend;
  readonly port: number;
  readonly keepAliveMs: number;
  readonly missShare: number;
  readonly renewal?: Renewal | undefined;
}

const PRODUCTS = 200;

const { backend, port, keepAliveMs, missShare, renewal } = JSON.parse(process.argv[2] ?? '') as Job;
const stores = await openStores(backend);
const random = seededRandom(1);
let misses = 0;

/**
 * A miss is a key that no side has used, with known tags. The database responds in the next iteration of the event
 * loop.
 */
function read(kind: string, id: number, tags?: readonly string[]): Promise<Product> {
  const key = random() < missShare ? `${kind}:${id}:${port}:${misses++}` : `${kind}:${id}`;
  return stores.getOrSet(key, () => nextIteration(productOf(id)), tags);
}

const app = express();
const cookie = { maxAge: TTL_MS };
app.use(session({ store: stores.sessions(renewal), secret: 'bench', resave: false, saveUninitialized: false, cookie }));
app.use(rateLimit({ store: stores.limits(), windowMs: TTL_MS, limit: 1e9, keyGenerator: (one) => one.sessionID }));
app.get('/login', (request, response) => {
  Object.assign(request.session, { account: { id: 7, roles: ['buyer'], cart: [3, 14, 15] } });
  response.end('ok');
});
app.get('/me', (request, response) => {
  if ('account' in request.session) response.json(request.session.account);
  else response.sendStatus(401);
});
app.get('/product', async (request, response) => {
  if (!('account' in request.session)) return void response.sendStatus(401);
  const id = Math.floor(random() * PRODUCTS);
  const tags = tagsOf(id);
  const product = await read('product', id, tags);
  const parts = await Promise.all([
    read('price', id, tags),
    read('reviews', id),
    read('related', id),
    read('seller', id),
  ]);
  const isRight = product.id === id && parts.every((part) => part.id === id);
  response.status(isRight ? 200 : 500).json({ product, parts: parts.map(({ name }) => name) });
});
app.listen(port, LOOPBACK).keepAliveTimeout = keepAliveMs;
