/** Admission of HTTP requests, and what happens to a caller that stands still. */
import { Socket } from 'node:net';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Budget } from '../../../src/daemon/http/budget.js';
import { Transfer } from '../../../src/daemon/http/cache/transfer.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test('requests beyond the queue get 503 at once, and those in it are served', async () => {
  const budget = new Budget(1);
  const results = await Promise.allSettled(Array.from({ length: 300 }, () => budget.run(async () => 'served')));
  expect(results.filter(({ status }) => status === 'fulfilled')).toHaveLength(1 + 256);
  expect(results.at(-1)).toMatchObject({ reason: { status: 503 } });
});

test('requests wait for as long as the queue advances, and get 503 when it stands still', async () => {
  const budget = new Budget(10);
  const results = Promise.allSettled([10, 10, 10, 10, 10].map((bytes) => budget.take(bytes)));
  for (let served = 0; served < 3; served++) {
    await vi.advanceTimersByTimeAsync(25_000);
    budget.release(10);
  }
  await vi.advanceTimersByTimeAsync(60_000);
  expect((await results).slice(3)).toMatchObject([{ status: 'fulfilled' }, { reason: { status: 503 } }]);
});

test('a small request passes a large one, and one that gives up takes nothing', async () => {
  const [budget, caller] = [new Budget(10), new AbortController()];
  await budget.take(6);
  const large = budget.take(6, caller.signal);
  await budget.take(4);
  caller.abort();
  await expect(large).rejects.toThrow(/aborted/);
  budget.release(10);
  expect([budget.tryTake(10), budget.tryTake(1)]).toEqual([true, false]);
});

test('a caller may stand still until another request needs its memory', async () => {
  const budget = new Budget(10);
  const transfer = new Transfer(new Socket(), budget);
  transfer.room.tryResize(10);
  const onFailed = vi.fn(() => transfer.close());
  transfer.awaitCaller(new Promise(() => {})).catch(onFailed);
  await vi.advanceTimersByTimeAsync(600_000);
  expect(onFailed).not.toHaveBeenCalled();
  await Promise.all([budget.take(1), vi.advanceTimersByTimeAsync(1_000)]);
  expect(onFailed).toHaveBeenCalledWith(expect.objectContaining({ status: 408 }));
});

test('a slow caller goes on although others wait', async () => {
  const transfer = new Transfer(new Socket(), new Budget(10));
  transfer.isInTheWay = () => true;
  for (let steps = 0; steps < 5; steps++) {
    const step = transfer.awaitCaller(new Promise((resolve) => setTimeout(resolve, 15_000, 'sent')));
    await vi.advanceTimersByTimeAsync(15_000);
    expect(await step).toBe('sent');
  }
});
