/** A small shop with its sessions, its rate limit and its query cache in Henge. */
import express from 'express';
import { rateLimit } from 'express-rate-limit';
import session from 'express-session';
import { Henge } from 'henge';
import { HengeRateLimitStore } from 'henge/rate-limit';
import { HengeSessionStore } from 'henge/session';
import { CATEGORIES, findProducts, raisePrice } from './database.js';
import { renderPage } from './page.js';

const port = process.env.PORT ?? 3001;
const secret = process.env.SESSION_SECRET ?? 'for this example only';
const henge = new Henge(process.env.HENGE_URL, { deadlineMs: 5_000 });
const queries = henge.namespace('queries');
const app = express();

app.get('/favicon.ico', (_request, response) => response.sendStatus(204));
app.use(rateLimit({ store: new HengeRateLimitStore(henge, { name: 'shop' }), windowMs: 60_000, limit: 60 }));
app.use(
  session({
    store: new HengeSessionStore(henge),
    secret,
    resave: false,
    saveUninitialized: false,
    rolling: true,
    cookie: { maxAge: 30 * 60_000, sameSite: 'lax' },
  }),
);
app.use(express.urlencoded());

/**
 * The products of each category, with one query for all that are not cached. A list carries a tag for each of its
 * products, so a change of one ends it.
 */
async function listsOf(categories) {
  const loaded = [];
  const lists = await queries.getOrSetMany(
    categories,
    (missing) => {
      loaded.push(...missing);
      return findProducts(missing);
    },
    { ttl: '1h', tags: (products) => ['catalog', ...products.map(({ id }) => `product:${id}`)] },
  );
  return categories.map((category, at) => ({ category, products: lists[at], isCached: !loaded.includes(category) }));
}

app.get('/', async (request, response) => {
  const lists = await listsOf(CATEGORIES);
  response.send(renderPage({ port, user: request.session.user, limit: request.rateLimit, lists }));
});

app.post('/products/:id/raise', async (request, response) => {
  if (request.session.user === undefined) return response.status(401).send('Log in first.');
  // Change the database first, and then invalidate.
  if (!(await raisePrice(request.params.id))) return response.status(404).send('There is no such product.');
  await queries.invalidateTags(`product:${request.params.id}`);
  response.redirect(303, '/');
});

app.post('/reload', async (_request, response) => {
  await queries.invalidateTags('catalog');
  response.redirect(303, '/');
});

app.post('/login', (request, response, next) => {
  const name = String(request.body?.name ?? '').trim();
  if (name === '' || name.length > 40) return response.status(400).send('A name has 1 to 40 characters.');
  request.session.regenerate((error) => {
    if (error) return next(error);
    request.session.user = name;
    request.session.save((failure) => (failure ? next(failure) : response.redirect(303, '/')));
  });
});

app.post('/logout', (request, response, next) => {
  request.session.destroy((error) => (error ? next(error) : response.redirect(303, '/')));
});

app.listen(port, '127.0.0.1', (error) => {
  if (error) throw error;
});
