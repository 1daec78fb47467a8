/** Stands in for a database that is replicated to both regions. Price changes are lines of a file. */
import { appendFile, readFile } from 'node:fs/promises';

const CHANGES = process.env.SHOP_FILE ?? new URL('prices.log', import.meta.url);
const FIRST_PRICES = { tea: 8, coffee: 12, cocoa: 5 };

export const PRODUCTS = Object.keys(FIRST_PRICES);

export async function findPrice(id) {
  const raised = (await readFile(CHANGES, { encoding: 'utf8', flag: 'a+' })).split('\n');
  return FIRST_PRICES[id] + raised.filter((line) => line === id).length;
}

export async function raisePrice(id) {
  await appendFile(CHANGES, `${id}\n`);
}
