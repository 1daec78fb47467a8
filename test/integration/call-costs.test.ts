/** What the frequent calls cost the app: requests, writes to sockets, and promises. Lower a figure when it falls. */
import { Socket } from 'node:net';
import { promiseHooks } from 'node:v8';
import { afterAll, beforeAll, expect, it } from 'vitest';

import { HengeRateLimitStore } from '../../src/adapters/rate-limit/index.js';
import { HengeSessionStore } from '../../src/adapters/session/index.js';
import { Henge } from '../../src/index.js';
import { TestCluster } from '../support/cluster.js';

/** Upkeep, such as the renewal of a clock's reading, joins some calls. So the cheapest of so many counts. */
const CALLS = 40;
const LENGTH_BYTES = 4;

type Costs = Record<'requests' | 'writes' | 'promises', number>;

let cluster: TestCluster;
let client: Henge;
let store: HengeSessionStore;

beforeAll(async () => {
  cluster = await TestCluster.start('a');
  client = await Henge.connect({ seeds: cluster.seeds, deadlineMs: 30_000 });
  store = new HengeSessionStore(client);
});

afterAll(async () => {
  await store.close();
  await client.close();
  await cluster[Symbol.asyncDispose]();
});

function framesIn(bytes: Buffer): number {
  let count = 0;
  for (let at = 0; at < bytes.length; at += LENGTH_BYTES + bytes.readUInt32LE(at)) count++;
  return count;
}

/** `call` takes a callback, so that the test adds no promise of its own. */
function costsOf(call: (done: (error?: unknown) => void) => void): Promise<Costs> {
  const { write } = Socket.prototype;
  return new Promise((resolve, reject) => {
    const costs = { requests: 0, writes: 0, promises: 0 };
    Socket.prototype.write = function (this: Socket, ...given: Parameters<Socket['write']>) {
      if (cluster.seeds.includes(`127.0.0.1:${this.remotePort}`) && given[0].length > 0) {
        costs.writes++;
        costs.requests += framesIn(given[0] as Buffer);
      }
      return write.apply(this, given);
    } as Socket['write'];
    const stop = promiseHooks.onInit(() => costs.promises++);
    call((error) => {
      stop();
      Reflect.deleteProperty(Socket.prototype, 'write');
      if (error) reject(error);
      else resolve(costs);
    });
  });
}

const load = (): string => 'loaded';
const session = { cookie: { originalMaxAge: 60_000 }, user: 7 };

it.for<[string, (n: number) => Promise<unknown>, Costs]>([
  ['a get', () => client.get('key'), { requests: 1, writes: 1, promises: 1 }],
  ['a set', (n) => client.set('key', n), { requests: 1, writes: 1, promises: 1 }],
  ['a miss', (n) => client.getOrSet(`plain:${n}`, load), { requests: 2, writes: 2, promises: 14 }],
  [
    'a miss with two tags',
    (n) => client.getOrSet(`tagged:${n}`, load, { tags: ['a', 'b'] }),
    { requests: 5, writes: 2, promises: 23 },
  ],
  ['a free lock', () => client.withLock('job', load), { requests: 2, writes: 2, promises: 13 }],
])('%s costs what is pinned here', async ([, call, pinned]) => {
  const costs = await cheapestOf((n, done) => void call(n).then(() => done(), done));
  // The call of `then` above makes one.
  expect({ ...costs, promises: costs.promises - 1 }).toEqual(pinned);
});

it('a session write costs what is pinned here', async () => {
  // As express-session makes them.
  const generated = () => Object.defineProperty({ ...session }, 'req', { value: {} });
  const costs = await cheapestOf((n, done) => store.set(`id${n}`, generated(), done));
  expect(costs).toEqual({ requests: 1, writes: 1, promises: 11 });
});

it('a plain object is read first, since its id may be in use', async () => {
  const costs = await cheapestOf((n, done) => store.set(`plain${n}`, { ...session }, done));
  expect(costs).toEqual({ requests: 2, writes: 2, promises: 16 });
});

it('a session load costs what is pinned here', async () => {
  await store.set('loaded', { ...session });
  expect(await cheapestOf((_, done) => store.get('loaded', done))).toEqual({ requests: 1, writes: 1, promises: 7 });
});

it('a hit of a rate limiter costs what is pinned here', async () => {
  const limits = new HengeRateLimitStore(client, { name: 'api' });
  limits.init({ windowMs: 60_000 });
  const costs = await cheapestOf((_, done) => void limits.increment('visitor').then(() => done(), done));
  // The call of `then` above makes one.
  expect({ ...costs, promises: costs.promises - 1 }).toEqual({ requests: 1, writes: 1, promises: 7 });
});

async function cheapestOf(call: (n: number, done: (error?: unknown) => void) => void): Promise<Costs> {
  const all: Costs[] = [];
  for (let n = 0; n < CALLS; n++) all.push(await costsOf((done) => call(n, done)));
  const least = (name: keyof Costs): number => Math.min(...all.map((costs) => costs[name]));
  // The `await` above makes one promise.
  return { requests: least('requests'), writes: least('writes'), promises: least('promises') - 1 };
}
