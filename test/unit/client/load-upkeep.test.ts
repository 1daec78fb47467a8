/** What a client keeps for its running loads: the timers of their leases, and the maps in which they are found. */
import { afterEach, expect, it, vi } from 'vitest';
import { Renewals } from '../../../src/client/loading/renewals.js';
import { TransientMap } from '../../../src/client/loading/transient-map.js';
import { fakeHenge } from '../../../src/client/testing/index.js';

afterEach(() => {
  vi.useRealTimers();
});

it('loads that begin together share a timer, which renews each until its end and stops with the last', () => {
  vi.useFakeTimers();
  const renewals = new Renewals({
    get now() {
      return Date.now();
    },
    every(ms, run) {
      const timer = setInterval(run, ms);
      return () => clearInterval(timer);
    },
  });
  const [short, long, late] = [vi.fn(), vi.fn(), vi.fn()];
  const [endShort, endLong] = [renewals.add(short), renewals.add(long)];
  expect(vi.getTimerCount()).toBe(1);
  vi.advanceTimersByTime(600);
  endShort();
  const endLate = renewals.add(late);
  vi.advanceTimersByTime(450);
  expect([short, long, late].map(({ mock }) => mock.calls.length)).toEqual([1, 2, 0]);
  endLong();
  endLate();
  renewals.add(late)();
  expect(vi.getTimerCount()).toBe(0);
});

it('a transient map keeps its entries while others come and go, also in a loop over its keys', () => {
  const map = new TransientMap<number, string>();
  for (let key = 0; key < 1_000; key++) map.set(key, `value ${key}`);
  for (const key of map.keys()) if (key % 500 !== 0) map.delete(key);
  expect([map.keys(), map.get(500), map.size, map.delete(1)]).toEqual([[0, 500], 'value 500', 2, false]);
});

it('keys share a load only if their bytes are equal', async () => {
  await using cache = fakeHenge();
  const keys = [Buffer.of(0xff), '\xff', '\uffffb\xff', '\uffffs\uffffb\xff', Buffer.from('\uffffb\xff')];
  expect(await Promise.all(keys.map((key, at) => cache.getOrSet(key, () => at)))).toEqual([0, 1, 2, 3, 2]);
});
