import { appendFile, readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { Injectable, NotFoundException } from '@nestjs/common';

const PRICES = new Map([
  ['sencha', 8],
  ['espresso', 11],
]);
/** Has a line for each raise of a price. */
const FILE = process.env.SHOP_FILE ?? new URL('raises.log', import.meta.url);

/** Stands in for a slow database that all instances share. */
@Injectable()
export class ProductsService {
  async findAll() {
    await sleep(300);
    const raises = (await readFile(FILE, { encoding: 'utf8', flag: 'a+' })).split('\n');
    return Array.from(PRICES, ([id, price]) => ({ id, price: price + raises.filter((line) => line === id).length }));
  }

  async raisePrice(id: string): Promise<void> {
    if (!PRICES.has(id)) throw new NotFoundException('There is no such product.');
    await appendFile(FILE, `${id}\n`);
  }
}
