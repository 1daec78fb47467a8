/** Stands in for a slow database that all instances share. Price changes are lines of a file. */
import { appendFile, readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

const CHANGES = process.env.SHOP_FILE ?? new URL('prices.log', import.meta.url);
const QUERY_MS = 300;
const RAISE_CENTS = 50;

const PRODUCTS = [
  { id: 'sencha', name: 'Sencha', cents: 850, categories: ['Tea', 'Gifts'] },
  { id: 'assam', name: 'Assam', cents: 600, categories: ['Tea'] },
  { id: 'rooibos', name: 'Rooibos', cents: 450, categories: ['Tea'] },
  { id: 'sidamo', name: 'Sidamo', cents: 1_200, categories: ['Coffee', 'Gifts'] },
  { id: 'santos', name: 'Santos', cents: 900, categories: ['Coffee'] },
  { id: 'java', name: 'Java', cents: 1_050, categories: ['Coffee'] },
  { id: 'teapot', name: 'Teapot', cents: 2_400, categories: ['Gifts'] },
];

export const CATEGORIES = ['Tea', 'Coffee', 'Gifts'];

/** Resolves to a Map with the products of each of these categories. */
export async function findProducts(wanted) {
  const raised = (await readFile(CHANGES, { encoding: 'utf8', flag: 'a+' })).split('\n');
  await sleep(QUERY_MS);
  const rowOf = ({ id, name, cents }) => ({
    id,
    name,
    cents: cents + RAISE_CENTS * raised.filter((line) => line === id).length,
  });
  const rowsIn = (category) => PRODUCTS.filter(({ categories }) => categories.includes(category)).map(rowOf);
  return new Map(wanted.map((category) => [category, rowsIn(category)]));
}

/** Resolves to false if there is no such product. */
export async function raisePrice(id) {
  if (!PRODUCTS.some((product) => product.id === id)) return false;
  await appendFile(CHANGES, `${id}\n`);
  return true;
}
