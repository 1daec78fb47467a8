/** A price list with a cache. It runs unchanged in every region, and knows only the cluster of its own. */
import express from 'express';
import { Henge } from 'henge';
import { findPrice, PRODUCTS, raisePrice } from './database.js';
import { renderPage } from './page.js';

const shop = new Henge(process.env.HENGE_URL, { deadlineMs: 5_000 }).namespace('shop');
const app = express();

async function productOf(id) {
  let isCached = true;
  const load = () => {
    isCached = false;
    return findPrice(id);
  };
  const price = await shop.getOrSet(`price:${id}`, load, { ttl: '1h' });
  return { id, price, isCached };
}

app.param('id', (_request, response, next, id) =>
  PRODUCTS.includes(id) ? next() : response.status(404).send('There is no such product.'),
);

app.get('/favicon.ico', (_request, response) => response.sendStatus(204));

app.get('/', async (_request, response) => {
  response.send(renderPage(process.env.REGION ?? 'Shop', await Promise.all(PRODUCTS.map(productOf))));
});

app.get('/products/:id', async (request, response) => response.json(await productOf(request.params.id)));

app.post('/products/:id/raise', async (request, response) => {
  // Change the database first, and then invalidate. The delete crosses to the other region.
  await raisePrice(request.params.id);
  await shop.delete(`price:${request.params.id}`);
  response.redirect(303, '/');
});

app.listen(process.env.PORT ?? 3031, '127.0.0.1', (error) => {
  if (error) throw error;
});
