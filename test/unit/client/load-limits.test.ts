/** The limit of loaders protects an origin, and harms none. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { takeTimeFrom } from '../../../src/client/base/timers.js';
import { fakeHenge } from '../../../src/client/testing/index.js';
import { pass } from '../../support/steady-time.js';

/** The last few loaders of a slow wave look like backends of their own. */
const LAST_STALLED = 3;

let afterRun: () => Promise<void>;

// No socket is involved, so time can run ahead.
beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'performance', 'Date'] });
  takeTimeFrom(globalThis);
  let isRunning = true;
  const ended = (async () => {
    while (isRunning) await vi.advanceTimersByTimeAsync(5);
  })();
  afterRun = () => {
    isRunning = false;
    return ended;
  };
});
afterEach(async () => {
  await afterRun();
  vi.useRealTimers();
  takeTimeFrom();
});

class Backend {
  open = 0;
  openMost = 0;
  constructor(private readonly ms: number) {}
  readonly query = async () => {
    this.openMost = Math.max(this.openMost, ++this.open);
    await pass(this.ms);
    return this.open--;
  };
}
const times = <T>(length: number, call: (at: number) => Promise<T>) =>
  Promise.all(Array.from({ length }, (_, at) => call(at)));

it.each([
  [100, 20, undefined, 2_000],
  [1, 300, undefined, 100],
  [20, 20, 10, 10],
])('%i loaders with %i nested loads each, at loadsMax %s, run %i together', async (pages, items, loadsMax, most) => {
  await using cache = fakeHenge({ loadsMax });
  const backend = new Backend(20);
  const loadPage = (page: number) => times(items, (item) => cache.getOrSet(`item:${page}:${item}`, backend.query));
  await times(pages, (page) => cache.getOrSet(`page:${page}`, () => loadPage(page)));
  expect(backend.openMost).toBe(most);
});

it('an origin that hangs keeps to its limit, and holds up no other', async () => {
  await using cache = fakeHenge();
  const [reviews, users] = [new Backend(8_000), new Backend(20)];
  let ended = 0;
  const hanging = times(150, (at) => cache.getOrSet(`app:review:${at}`, reviews.query).then(() => ended++));
  await pass(10);
  await times(300, (at) => cache.getOrSet(`app:user:${at}`, users.query));
  expect([ended, reviews.openMost, users.openMost]).toEqual([0, 100, 100]);
  await hanging;
});

it.each([undefined, 10])('a slow database behind many namespaces keeps to loadsMax %s', async (loadsMax) => {
  await using cache = fakeHenge({ loadsMax });
  const [backend, limit] = [new Backend(2_000), loadsMax ?? 100];
  await times(3 * limit, (at) => cache.namespace(`${'abcde'[at % 5]}:${at}`).getOrSet('k', backend.query));
  expect(backend.openMost).toBeLessThanOrEqual(loadsMax ?? 100 + LAST_STALLED);
});

it.each([undefined, 10])('refreshes that hang leave room for misses at loadsMax %s', async (loadsMax) => {
  await using cache = fakeHenge({ loadsMax });
  const [backend, options] = [new Backend(4_000), { ttl: 50, staleWhileRevalidate: '1h' }];
  const limit = loadsMax ?? 100;
  await times(limit, (at) => cache.getOrSet(`k${at}`, () => 0, options));
  await pass(100);
  await times(limit, (at) => cache.getOrSet(`k${at}`, backend.query, options));
  await pass(10);
  await cache.getOrSet('other', () => 1);
  expect(backend.open).toBe(limit / 2);
  const waiting = cache.getOrSet(`k${limit - 1}`, backend.query);
  await pass(10);
  expect(backend.open).toBe(limit / 2 + 1);
  await Promise.all([waiting, pass(9_000)]);
});

it.each(['*:page', 'page:*:html'])('names in keys like %s make no further origins', async (form) => {
  await using cache = fakeHenge();
  const backend = new Backend(2_000);
  const nameOf = (at: number) => `${at}`.replace(/\d/g, (digit) => 'abcdefghij'.charAt(+digit));
  await times(400, (at) => cache.getOrSet(form.replace('*', nameOf(at)), backend.query));
  expect(backend.openMost).toBeLessThanOrEqual(100 + LAST_STALLED);
});
