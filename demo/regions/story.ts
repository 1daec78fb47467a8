/** The steps that the example shows by itself. Every price and time in it comes from the shops' responses. */
import { execFile } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { withoutHenge } from '../../rig/daemon.js';
import { MAIN } from '../../rig/paths.js';
import { stopping } from '../app.js';
import type { DemoCluster } from '../cluster.js';
import { type Ocean, ONE_WAY_MS } from './ocean.js';

export interface Region {
  /** For `henge region add`. */
  readonly name: string;
  readonly title: string;
  readonly cluster: DemoCluster;
  /** The URL of its app. */
  readonly shop: string;
}

interface Product {
  readonly price: number;
  readonly isCached: boolean;
}

/** Long enough for `henge region list` to call the link behind. */
const CUT_MS = 6_000;
/** Time to read a step. */
const PAUSE_MS = 1_000;
const POLL_MS = 5;
const CROSSING_MS_MAX = 60_000;
const { signal } = stopping;

export async function tellStory(ocean: Ocean, eu: Region, us: Region): Promise<void> {
  console.log(`\nTwo regions follow each other, with a round trip of ${2 * ONE_WAY_MS} ms between them.`);
  await follow(ocean, eu, us);
  await follow(ocean, us, eu);
  for (const region of [eu, us]) for (const id of ['tea', 'coffee', 'cocoa']) await read(region, id);

  await heading('1. A change crosses.');
  await show(us, 'tea');
  await awaitPrice(us, 'tea', await raise(eu, 'tea'), performance.now());

  await heading('2. The link is cut. Both shops go on, but neither hears of the other.');
  ocean.cut();
  const [tea, coffee] = [await raise(eu, 'tea'), await raise(us, 'coffee')];
  await sleep(CUT_MS, undefined, { signal });
  await show(us, 'tea', ', the old price');
  await show(eu, 'coffee', ', the old price');
  say(us, '$ henge region list');
  const [table = ''] = (await henge(us, 'region', 'list')).split('\n\n');
  console.log(table.replace(/^/gm, ' '.repeat(12)));

  await heading('3. The link heals. The changes arrive, and all else stays cached.');
  ocean.heal();
  const healedAtMs = performance.now();
  await Promise.all([awaitPrice(us, 'tea', tea, healedAtMs), awaitPrice(eu, 'coffee', coffee, healedAtMs)]);
  for (const region of [eu, us]) await show(region, 'cocoa');
}

async function heading(text: string): Promise<void> {
  await sleep(PAUSE_MS, undefined, { signal });
  console.log(`\n${text}`);
}

const say = ({ title }: Region, text: string): void => console.log(`   ${title.padEnd(9)}${text}`);

const textOf = (id: string, { price, isCached }: Product): string =>
  `${id} costs $${price} (from the ${isCached ? 'cache' : 'database'})`;

async function follow(ocean: Ocean, follower: Region, { name, cluster }: Region): Promise<void> {
  say(follower, `$ henge region add ${name} henge://... --prefix shop:`);
  await henge(follower, 'region', 'add', name, await ocean.urlOf(cluster.seeds), '--prefix=shop:');
}

async function henge({ cluster }: Region, ...words: readonly string[]): Promise<string> {
  const all = [MAIN, ...words, `--seeds=${cluster.seeds.join(',')}`, '--deadline=10s'];
  return (await promisify(execFile)(process.execPath, all, { env: withoutHenge(), signal })).stdout;
}

async function ask({ shop }: Region, path: string, method = 'GET'): Promise<Response> {
  signal.throwIfAborted();
  const response = await fetch(shop + path, { method, redirect: 'manual' });
  if (response.status >= 400) throw new Error(`${method} ${shop}${path} failed with status ${response.status}.`);
  return response;
}

const read = async (region: Region, id: string) => (await (await ask(region, `products/${id}`)).json()) as Product;

async function show(region: Region, id: string, remark = ''): Promise<void> {
  say(region, textOf(id, await read(region, id)) + remark);
}

/** Resolves to the new price. */
async function raise(region: Region, id: string): Promise<number> {
  await ask(region, `products/${id}/raise`, 'POST');
  const { price } = await read(region, id);
  say(region, `raises ${id} to $${price}`);
  return price;
}

async function awaitPrice(region: Region, id: string, price: number, sinceMs: number): Promise<void> {
  while (performance.now() - sinceMs < CROSSING_MS_MAX) {
    const product = await read(region, id);
    const afterMs = Math.round(performance.now() - sinceMs);
    if (product.price >= price) return say(region, `${textOf(id, product)} after ${afterMs} ms`);
    await sleep(POLL_MS);
  }
  throw new Error(`The new price of ${id} has not reached ${region.title} after ${CROSSING_MS_MAX} ms.`);
}
